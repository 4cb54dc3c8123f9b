/* Judges the head of a pod's response, and writes the head that the client gets. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "src/ingress/http/http_internal.h"

bool response_head_is_failure(const struct downstream *client, const struct http1_head *head)
{
    static const char *const grpc_codes[] = {"2", "8", "13", "14"};
    for (size_t i = 0; i < head->fields_count && client->target->pods_speak_h2; i++)
        if (http1_equals_nocase(head->fields[i].name, "grpc-status"))
            for (size_t j = 0; j < ARRAY_LENGTH(grpc_codes); j++)
                if (bytes_equal_string(head->fields[i].value, grpc_codes[j]))
                    return true;
    return head->status >= 500 || head->status == 429;
}

bool response_head_write(const struct downstream *client, const struct http1_head *head,
                         struct buf *out)
{
    const char *edits = client->target->filters.response_edits;
    const struct buf *cors_edits = &client->clearance.cors_edits;
    http1_forward_response(head,
                           client->closes   ? HTTP1_CLOSE
                           : client->is_1_0 ? HTTP1_KEEP_ALIVE
                                            : HTTP1_PERSIST,
                           out);
    affinity_set_cookie(client, out);
    http1_add_fields(out, bytes_of_buf(&client->clearance.cookies));
    return (edits == NULL || http1_edit_fields(out, edits)) &&
           (cors_edits->size_bytes == 0 || http1_edit_fields(out, buf_text(cors_edits)));
}

bool response_head_is_event_stream(const struct http1_head *head)
{
    for (size_t i = 0; i < head->fields_count && head->body == HTTP1_BODY_CHUNKED; i++)
        if (http1_equals_nocase(head->fields[i].name, "content-type"))
            return bytes_have_prefix(head->fields[i].value, "text/event-stream");
    return false;
}

void response_head_add_cors(const struct downstream *client, struct buf *response)
{
    const char *text = buf_text(response);
    const size_t head_bytes = (size_t)(strstr(text, "\r\n\r\n") - text) + strlen("\r\n\r\n");
    buf_auto_t body = BUF_INIT;
    buf_append(&body, response->data + head_bytes, response->size_bytes - head_bytes);
    response->size_bytes = head_bytes;
    (void)http1_edit_fields(response, buf_text(&client->clearance.cors_edits));
    buf_append_bytes(response, bytes_of_buf(&body));
}
