/* A TLS connection for programs that run an event loop and speak HTTP themselves. Opening it
 * blocks; reading and writing do not. The process must ignore SIGPIPE. */
#ifndef SHOAL_HTTP_STREAM_H
#define SHOAL_HTTP_STREAM_H

#include <sys/types.h>

#include "http/client.h"

/* Returned instead of a size if the call must be repeated when the socket is ready. */
#define HTTP_STREAM_AGAIN (-2)
/* A read into a buffer of this size leaves no decrypted bytes behind, which polling would miss. */
#define HTTP_STREAM_READ_BYTES_MIN 16384

struct http_stream;

/* Connects to the request's URL, which must be an https:// URL, and completes the handshake. Sends
 * no request. Fails like `http_begin`. */
int http_stream_open(const struct http_request *request, struct http_stream **ret_stream,
                     struct error *error);
void http_stream_close(struct http_stream *stream);
int http_stream_fd(const struct http_stream *stream); /* Only for polling. */

/* These return the number of bytes transferred, HTTP_STREAM_AGAIN, or -1 with ERROR_UNAVAILABLE. A
 * read returns 0 at the end. After HTTP_STREAM_AGAIN, the next write must start with the same
 * bytes. */
ssize_t http_stream_read(struct http_stream *stream, void *ret_data, size_t size_bytes,
                         struct error *error);
ssize_t http_stream_write(struct http_stream *stream, struct bytes data, struct error *error);

#endif
