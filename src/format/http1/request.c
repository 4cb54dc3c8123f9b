#include "http1/request.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/bytes.h"

void http1_request_begin(struct buf *out, const char *method, const char *host,
                         const char *target_format, ...)
{
    va_list arguments;
    buf_printf(out, "%s ", method);
    va_start(arguments, target_format);
    buf_vprintf(out, target_format, arguments);
    va_end(arguments);
    buf_append_text(out, " HTTP/1.1\r\n");
    (void)http1_request_field(out, "Host", host);
}

bool http1_request_field(struct buf *out, const char *name, const char *value)
{
    if (value == NULL)
        return true;
    for (const char *at = value; *at != '\0'; at++)
        if (((uint8_t)*at < ' ' && *at != '\t') || *at == 0x7f)
            return false;
    buf_printf(out, "%s: %s\r\n", name, value);
    return true;
}

void http1_request_end(struct buf *out, enum http1_body body, uint64_t body_bytes)
{
    ASSERT(body != HTTP1_BODY_TO_END);
    if (body == HTTP1_BODY_SIZED)
        buf_printf(out, "Content-Length: %" PRIu64 "\r\n", body_bytes);
    else if (body == HTTP1_BODY_CHUNKED)
        buf_append_text(out, "Transfer-Encoding: chunked\r\n");
    buf_append_text(out, "\r\n");
}

void http1_request_end_with(struct buf *out, struct bytes body)
{
    http1_request_end(out, body.size_bytes > 0 ? HTTP1_BODY_SIZED : HTTP1_BODY_NONE,
                      body.size_bytes);
    buf_append_bytes(out, body);
}

void http1_write_chunk(struct buf *out, struct bytes data)
{
    buf_printf(out, "%zx\r\n", data.size_bytes);
    buf_append_bytes(out, data);
    buf_append_text(out, "\r\n");
}
