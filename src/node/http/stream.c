#include "http/stream.h"

#include <errno.h>
#include <openssl/err.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/platform.h"
#include "src/node/http/connection.h"

struct http_stream {
    struct conn conn;
};

int http_stream_open(const struct http_request *request, struct http_stream **ret_stream,
                     struct error *error)
{
    struct conn conn;
    ASSERT(request->url->tls);
    if (conn_open(request, &conn, error) < 0)
        return -1;
    /* A stream may be silent for hours. Probes keep NAT mappings alive, and detect within a minute
     * that the server has lost power. */
    socket_keep_alive(conn.fd, 30, 10, 3);
    /* HTTP's own framing detects truncation. */
    (void)SSL_set_options(conn.ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
    *ret_stream = MEM_NEW(struct http_stream);
    (*ret_stream)->conn = conn;
    return 0;
}

void http_stream_close(struct http_stream *stream)
{
    conn_close(&stream->conn);
    mem_free(stream);
}

int http_stream_fd(const struct http_stream *stream)
{
    return stream->conn.fd;
}

static ssize_t explain(int kind, struct error *error)
{
    if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE)
        return HTTP_STREAM_AGAIN;
    const char *reason = kind == SSL_ERROR_SYSCALL && errno != 0
                             ? strerror(errno)
                             : ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return error_set(error, ERROR_UNAVAILABLE, "%s",
                     reason != NULL ? reason : "closed by the peer");
}

ssize_t http_stream_read(struct http_stream *stream, void *ret_data, size_t size_bytes,
                         struct error *error)
{
    size_t read_bytes = 0;
    if (SSL_read_ex(stream->conn.ssl, ret_data, size_bytes, &read_bytes) == 1)
        return (ssize_t)read_bytes;
    int kind = SSL_get_error(stream->conn.ssl, 0);
    return kind == SSL_ERROR_ZERO_RETURN ? 0 : explain(kind, error);
}

ssize_t http_stream_write(struct http_stream *stream, struct bytes data, struct error *error)
{
    size_t written_bytes = 0;
    if (SSL_write_ex(stream->conn.ssl, data.data, data.size_bytes, &written_bytes) == 1)
        return (ssize_t)written_bytes;
    return explain(SSL_get_error(stream->conn.ssl, 0), error);
}
