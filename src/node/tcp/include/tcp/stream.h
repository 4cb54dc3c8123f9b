/* An outgoing TCP or TLS connection on the event loop. Callbacks run from the loop, never from
 * inside a call, and may close the stream. All streams of a process must be on one thread. */
#ifndef SHOAL_TCP_STREAM_H
#define SHOAL_TCP_STREAM_H

#include <uv.h>

#include "base/buf.h"

struct tcp_stream;

struct tcp_stream_options {
    const struct sockaddr *address;
    int fd; /* An unconnected socket, which the stream takes over even on failure, or -1. */
    /* The server's certificate is not verified. A worker gets the socket and could connect it
     * elsewhere, so `fd` should be in the server's own network namespace. */
    bool tls;
    void *user;
    /* Optional. The connection is established. Not called with TLS. */
    void (*on_open)(void *user);
    void (*on_data)(void *user, struct bytes data);
    void (*on_writable)(void *user); /* Optional. The write queue has drained. */
    /* The final callback; the stream is closed. `status` is UV_EOF if the server closed it,
     * UV_EPROTO if TLS failed, or another error of libuv. */
    void (*on_ended)(void *user, int status);
};

/* Returns 0, or an error of libuv if connecting fails at once. The caller may write immediately. */
int tcp_stream_open(uv_loop_t *loop, const struct tcp_stream_options *options,
                    struct tcp_stream **ret_stream);
/* No callbacks follow. The memory is freed when the loop next runs. Accepts NULL. */
void tcp_stream_close(struct tcp_stream *stream);

/* Copies `data`. A broken connection is reported when it is read. */
void tcp_stream_write(struct tcp_stream *stream, struct bytes data);
size_t tcp_stream_queued_bytes(const struct tcp_stream *stream);
/* Closes the write side of a connection without TLS. */
void tcp_stream_shutdown(struct tcp_stream *stream);

#define TCP_READ_BYTES_MAX ((size_t)64 << 10)

/* Limits the size of each read, which is TCP_READ_BYTES_MAX at first. 0 suspends reading. */
void tcp_stream_limit_reads(struct tcp_stream *stream, size_t size_bytes);

#endif
