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
/* More than a good share of memory waits to be sent. */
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
};
/* Without events until stream_set_events. */
struct stream *stream_new_part(uv_loop_t *loop, const struct stream_part *part, void *user);
void stream_part_connected(struct stream *stream);
void stream_part_received(struct stream *stream, struct bytes data);
void stream_part_drained(struct stream *stream);
void stream_part_ended(struct stream *stream);

/* "192.0.2.1", "2001:db8::1". */
void stream_peer(const struct stream *stream, char text[static 46]);

#endif
