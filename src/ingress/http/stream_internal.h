/* State shared by stream.c, stream_output.c, stream_memory.c and stream_socket.c. */
#ifndef SHOAL_INGRESS_HTTP_STREAM_INTERNAL_H
#define SHOAL_INGRESS_HTTP_STREAM_INTERNAL_H

#include <bsd/sys/queue.h>
#include <openssl/types.h>

#include "src/ingress/http/stream.h"
#include "src/ingress/scheduler/read_scheduler.h"

/* Maximum memory of a TLS session that counts toward BUDGET_STATE. The rest counts toward
 * BUDGET_BUFFERS. An idle session of OpenSSL 3.5 takes up to 26 KiB. */
#define TLS_STATE_BYTES ((size_t)28 << 10)
/* About what SSL_new allocates. */
#define TLS_NEW_BYTES (10 << 10)
/* A memory BIO never shrinks, so it is replaced after it has held more than this many bytes. */
#define BIO_KEPT_BYTES 2048

struct stream {
    uv_tcp_t tcp;
    uv_timer_t linger;
    uv_shutdown_t shutdown;
    int handles_count; /* Open handles. The stream is freed when the last closes. */
    struct stream_events events;
    /* Set for a virtual stream, whose `tcp` is unused; NULL for a real connection. */
    const struct stream_part *part;
    void *part_user;
    struct stream_owner *owner; /* May be NULL. */
    SSL *ssl;                   /* May be NULL. */
    int64_t tls_bytes;          /* Memory that OpenSSL allocated for this stream. */
    bool has_tls;               /* Stays set when `stream_abort` frees the session. */
    bool is_handshaking;        /* As a client. `connected` is still to come. */
    int timeout_ms;
    bool is_corked;
    struct buf corked; /* Output that waits for `stream_uncork`. */
    size_t unsent_bytes, writes_count, read_bytes_max;
    struct charge charge;     /* Closed for a virtual stream, and while a request pays for it. */
    LIST_ENTRY(stream) entry; /* Linked while the charge is open. */
    /* Only for accepted streams: */
    bool accepted, has_destination;
    uint32_t destination_ip;
    /* Only for scheduled streams, which are the accepted ones and those to pods: */
    struct reader reader;
    uint32_t pod_ip;
    bool is_interrupted, has_failed;
    struct buf postponed; /* The input that `stream_interrupt` has returned. */
    bool is_probed, was_full, paused, finishing, closed;
    bool resets; /* Closing the socket sends a TCP reset. */
};

struct stream_write {
    uv_write_t request;
    struct stream *stream;
    size_t size_bytes;
    uint8_t data[];
};

/* ---- stream_output.c */

BIO *stream_bio_new(void);
/* Adds the growth of OpenSSL's heap to the stream's usage. `before_bytes` is the heap's earlier
 * size. */
void stream_charge_tls(struct stream *stream, int64_t before_bytes);
/* Sends the pending TLS output. */
void stream_flush_tls(struct stream *stream);

/* ---- stream_memory.c */

/* Includes a newly charged stream in measurements, until `stream_close_charge`. */
void stream_track(struct stream *stream);
/* Calls the function of `stream_after_each_read`. */
void stream_end_read(void);

/* ---- stream_socket.c */

/* Disables Nagle's algorithm and enables detection of dead peers. */
void stream_set_options(struct stream *stream);
/* Gets the peer's address in the format of `struct address`. */
void stream_peer_ip(const struct stream *stream, uint8_t ret_ip[static 16]);

#endif
