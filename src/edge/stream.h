/*
 * A TCP connection, with TLS or without: bytes in, bytes out. Output that the kernel does not take
 * is kept, so whoever writes must look at stream_is_full and wait.
 *
 * Callbacks come from the loop only, never from within a function of this header. After
 * stream_close none comes any more.
 */
#ifndef SHOAL_EDGE_STREAM_H
#define SHOAL_EDGE_STREAM_H

#include <stdbool.h>

#include <uv.h>

#include "base/buf.h"
#include "proxy/budget.h"

struct stream;
typedef struct ssl_st SSL;

struct stream_events {
    void *user;
    void (*connected)(void *user); /* of stream_connect */
    void (*received)(void *user, struct bytes data);
    void (*drained)(void *user); /* it was full, and is not any more */
    void (*ended)(void *user);   /* nothing more will come, or it has failed */
};

/* Takes the next connection. `ssl`: a server's, taken over; NULL: none. NULL: there is none. */
struct stream *stream_accept(uv_stream_t *listener, SSL *ssl, const struct stream_events *events);
/* IPv4, host order. */
struct stream *stream_connect(uv_loop_t *loop, uint32_t ip, uint16_t port,
                              const struct stream_events *events);
/* Others may listen to it from now on. */
void stream_set_events(struct stream *stream, const struct stream_events *events);

void stream_write(struct stream *stream, struct bytes data);
/* Returns true if output waits because the other end is slow. */
bool stream_is_full(const struct stream *stream);
/* Returns how many streams of this process have output that the kernel has not taken yet. */
size_t stream_sending_count(void);
/* Nothing is received until it is resumed; what has been read already may still come. */
void stream_pause(struct stream *stream);
void stream_resume(struct stream *stream);

/* Sends what was written, then closes; what the other end does not read in time is dropped. */
void stream_finish(struct stream *stream);
void stream_close(struct stream *stream); /* at once; NULL is fine */

/* A part of another connection that looks like one of its own (HTTP/2): what is done with it goes
 * to these functions, and what comes for it is told by stream_part_*, from the loop. After `finish`
 * or `close` no other is called. */
struct stream_part {
    void (*write)(void *user, struct bytes data);
    bool (*is_full)(const void *user);
    void (*pause)(void *user);
    void (*resume)(void *user);
    void (*finish)(void *user);
    void (*close)(void *user);
    size_t (*buffered_bytes)(const void *user); /* NULL: none */
};
/* Without events until stream_set_events. */
struct stream *stream_new_part(uv_loop_t *loop, const struct stream_part *part, void *user);
void stream_part_connected(struct stream *stream);
void stream_part_received(struct stream *stream, struct bytes data);
void stream_part_drained(struct stream *stream);
void stream_part_ended(struct stream *stream);

/* Takes over a connected stream socket. No `connected` event follows. */
struct stream *stream_open(uv_loop_t *loop, int fd, const struct stream_events *events);
/* Sets how long sent data may stay unacknowledged or unread (TCP_USER_TIMEOUT). */
void stream_set_timeout(struct stream *stream, int timeout_ms);

/* State that belongs to a connection for as long as it is open, whoever receives its events. */
struct stream_owner {
    void (*closed)(struct stream_owner *owner); /* from within stream_close; not for parts */
    void (*sent)(struct stream_owner *owner);   /* TLS has sent something */
    bool is_preferred;                          /* see struct budget_usage */
};
void stream_set_owner(struct stream *stream, struct stream_owner *owner);
/* Returns NULL if none was set. */
struct stream_owner *stream_owner(const struct stream *stream);

/* ---- memory (shed.c) */

/* Returns the bytes of buffers that the stream holds. */
size_t stream_buffered_bytes(const struct stream *stream);
/* Limits each read from this stream to `size_bytes`; 0: the default. */
void stream_limit_reads(struct stream *stream, size_t size_bytes);
/* While set, all streams read in small pieces. */
void stream_set_thrifty(bool thrifty);
/* Notes that an accepted stream has moved a part of a request or response. NULL is fine. */
void stream_note_progress(struct stream *stream);
/* Calls `due` once, between two reads, when streams have carried `size_bytes` more. */
void stream_after_traffic(size_t size_bytes, void (*due)(void *context), void *context);
/* Counts bytes as traffic that no stream carried, such as decompressed headers. */
void stream_note_traffic(size_t size_bytes);
/* Returns what each open stream from stream_accept holds itself, as an array that the caller
 * frees. Until the array is reordered, stream_usage returns a stream's element to add to. */
struct budget_usage *stream_measure_begin(size_t *ret_count);
struct budget_usage *stream_usage(const struct stream *stream);
/* Ends an accepted stream as if it had failed. Unlike the other functions, it calls `ended`. */
void stream_abort(struct stream *stream);

/* "192.0.2.1", "2001:db8::1". */
void stream_peer(const struct stream *stream, char text[static 46]);

#endif
