#include "src/ingress/http2/h2_pod_response.h"

#include "base/bytes.h"
#include "base/text.h"
#include "http1/head.h"

void h2_pod_response_add_field(struct h2_pod_response *response, struct bytes name,
                               struct bytes value)
{
    if (name.data[0] == ':') { /* The only pseudo-header of a response is ":status". */
        TEXT_FORMAT(response->status, "%.*s", BYTES_ARGS(value));
        return;
    }
    response->has_length |= http1_equals_nocase(name, "content-length");
    buf_append_bytes(&response->fields, name);
    buf_append_text(&response->fields, ": ");
    buf_append_bytes(&response->fields, value);
    buf_append_text(&response->fields, "\r\n");
}

void h2_pod_response_put_head(struct h2_pod_response *response, bool ends, struct buf *out)
{
    if (response->status[0] == '1') {
        response->has_length = false;
        return; /* Skip interim responses. */
    }
    response->chunked = !ends && !response->has_length;
    buf_printf(out, "HTTP/1.1 %s \r\nConnection: close\r\n", response->status);
    buf_append(out, response->fields.data, response->fields.size_bytes);
    if (response->chunked)
        buf_append_text(out, "Transfer-Encoding: chunked\r\n");
    else if (!response->has_length && !string_equal(response->status, "204"))
        buf_append_text(out, "Content-Length: 0\r\n");
    buf_append_text(out, "\r\n");
}

void h2_pod_response_put_end(struct h2_pod_response *response, struct buf *out)
{
    if (!response->chunked)
        return;
    response->chunked = false;
    buf_append_text(out, "0\r\n");
    buf_append(out, response->fields.data, response->fields.size_bytes);
    buf_append_text(out, "\r\n");
}
