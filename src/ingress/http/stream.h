/* A TCP byte stream with optional TLS. Output that the kernel does not accept is buffered, so
 * writers must check `stream_is_full` and wait.
 *
 * Callbacks run only from the event loop, never from within these functions, and never after
 * `stream_close`. */
#ifndef SHOAL_INGRESS_HTTP_STREAM_H
#define SHOAL_INGRESS_HTTP_STREAM_H

#include <uv.h>

#include "base/buf.h"
#include "routing/connection_and_memory_budget.h"

#define STREAM_TIMEOUT_MS 30000 /* The default of `stream_set_timeout`. */

struct reader;
struct stream;
typedef struct ssl_st SSL;
typedef struct ssl_ctx_st SSL_CTX;

struct stream_events {
    void *user;
    void (*connected)(void *user); /* `stream_connect` succeeded. */
    void (*received)(void *user, struct bytes data);
    void (*drained)(void *user); /* The stream is no longer full. */
    void (*ended)(void *user);   /* End of input, or an error. */
};

/* Takes over an accepted connection and charges it to `account`, or returns NULL. read_scheduler.h
 * decides when it is read. */
struct stream *stream_accept(uv_loop_t *loop, int fd, struct account *account,
                             const struct stream_events *events);
/* Takes ownership of `ssl`, a server session or NULL for plain TCP, and receives `data` again
 * through it. That waits for the scheduler, because the stream's client may be known only now. */
void stream_restart(struct stream *stream, SSL *ssl, struct bytes data);
/* Connects to `ip`, an IPv4 address in host byte order. */
struct stream *stream_connect(uv_loop_t *loop, uint32_t ip, uint16_t port,
                              const struct stream_events *events);
struct stream_pod {
    uint32_t ip;
    uint16_t port;
    SSL_CTX *tls; /* A client context, or NULL for plain TCP. */
};
/* The same for a tenant's pod. read_scheduler.h decides when it is read. With TLS, `connected`
 * follows the handshake. */
struct stream *stream_connect_pod(uv_loop_t *loop, struct stream_pod to,
                                  const struct stream_events *events);
bool stream_has_tls(const struct stream *stream);
/* Returns true if the stream has ended through an error, such as a timeout or a corrupt TLS record,
 * and not because its peer has closed or reset it. */
bool stream_has_failed(const struct stream *stream);
/* Replaces the callbacks. */
void stream_set_events(struct stream *stream, const struct stream_events *events);

void stream_write(struct stream *stream, struct bytes data);
/* Small writes between these two calls share one TLS record and one system call. Make both calls in
 * the same event loop callback; the stream may be closed in between. They ignore NULL and virtual
 * streams. */
void stream_cork(struct stream *stream);
void stream_uncork(struct stream *stream);
/* Returns true if output is backed up because the peer is slow. */
bool stream_is_full(const struct stream *stream);
/* Returns the number of streams in this process with output that the kernel has not accepted
 * yet. */
size_t stream_sending_count(void);
/* Stops reading until `stream_resume`. Data that was already read may still be delivered. */
void stream_pause(struct stream *stream);
void stream_resume(struct stream *stream);
/* Lets others run before the stream of a client or pod gets more input. Call it from `received`,
 * with the data that remains. `received` is later called with that data, even if it is empty. */
void stream_interrupt(struct stream *stream, struct bytes rest);
/* Makes `reader` wait for the scheduler, at the expense of this stream's client or pod. */
void stream_schedule(const struct stream *stream, struct reader *reader);

/* Flushes the output and then closes. Data that the peer does not read in time is dropped. */
void stream_finish(struct stream *stream);
void stream_close(struct stream *stream); /* Closes immediately. Accepts NULL. */

/* A virtual stream within another connection (HTTP/2). Operations on the stream call these
 * functions. Its events are delivered through `stream_part_*`, from the event loop. No function is
 * called after `finish` or `close`. */
struct stream_part {
    void (*write)(void *user, struct bytes data);
    bool (*is_full)(const void *user); /* This and the next two may be NULL. */
    void (*pause)(void *user);
    void (*resume)(void *user);
    void (*finish)(void *user);
    void (*close)(void *user);
    size_t (*buffered_bytes)(const void *user); /* May be NULL. */
    bool (*probe)(void *user);                  /* Needed only for `stream_probe`. */
};
/* Creates a virtual stream. It has no callbacks until `stream_set_events`. */
struct stream *stream_new_part(uv_loop_t *loop, const struct stream_part *part, void *user);
void stream_part_connected(struct stream *stream);
void stream_part_received(struct stream *stream, struct bytes data);
void stream_part_drained(struct stream *stream);
void stream_part_ended(struct stream *stream);

/* Takes over a connected stream socket. No `connected` event follows. */
struct stream *stream_open(uv_loop_t *loop, int fd, const struct stream_events *events);
/* Sets how long sent data may stay unacknowledged or unread (TCP_USER_TIMEOUT). */
void stream_set_timeout(struct stream *stream, int timeout_ms);
/* Starts sending a TCP keepalive probe every second. Returns false once the peer's host has
 * acknowledged nothing for about 3 s, and all that it sent has been read. The stream
 * itself then survives at least a minute of silence. */
bool stream_probe(struct stream *stream);
/* Returns true if the stream is paused, and so has not noticed that its peer has closed it. */
bool stream_has_hung_up(const struct stream *stream);

/* Per-connection state that stays attached to a stream even when its event callbacks are
 * replaced. */
struct stream_owner {
    /* Called by `stream_close`, except for virtual streams. */
    void (*closed)(struct stream_owner *owner);
    void (*sent)(struct stream_owner *owner); /* Called when TLS has sent data. */
};
void stream_set_owner(struct stream *stream, struct stream_owner *owner);
/* Returns NULL if none was set. */
struct stream_owner *stream_owner(const struct stream *stream);

/* ---- The budget (load_shedding.c) */

/* Charges a connection to a pod that no request pays for any longer. The charge ends with the
 * stream, or with `stream_close_charge`. Evicting it calls `ended`. Ignores virtual streams. */
void stream_open_charge(struct stream *stream, struct account *account,
                        struct charge_address address);
void stream_close_charge(struct stream *stream);
/* Returns the charge of an accepted stream. */
struct charge *stream_charge(struct stream *stream);
/* Returns the size of the stream's buffers. */
size_t stream_buffered_bytes(const struct stream *stream);
/* Returns the memory of its TLS session that `stream_buffered_bytes` leaves out. */
size_t stream_tls_state_bytes(const struct stream *stream);
/* Limits each read from this stream to `size_bytes`. 0 restores the default. */
void stream_limit_reads(struct stream *stream, size_t size_bytes);
/* While set, all streams use small reads. */
void stream_set_small_reads(bool small_reads);
/* Sets a function to call between two reads, where it may close any stream. */
void stream_after_each_read(void (*done)(void *context), void *context);
/* Returns the bytes that all streams have carried so far. */
uint64_t stream_traffic_bytes(void);
/* Counts bytes that no stream carried, such as decompressed headers, as traffic. */
void stream_note_traffic(size_t size_bytes);
/* Adds the memory of each charged stream to its charge. */
void stream_measure(void);
/* Terminates an accepted stream as if it had failed. Unlike the other functions, it calls
 * `ended`. */
void stream_abort(struct stream *stream);
/* Makes the connection end with a TCP reset, unless `stream_finish` has passed all output to the
 * kernel by then. Does nothing for a virtual stream. */
void stream_reset_unless_finished(struct stream *stream);

/* Formats the peer's address, such as "192.0.2.1" or "2001:db8::1". */
void stream_peer(const struct stream *stream, char text[static 46]);
/* Returns the IPv4 address that the peer connected to, before the kernel translated it. Returns 0
 * if that is unknown, or if `stream` is NULL. */
uint32_t stream_destination(struct stream *stream);

#endif
