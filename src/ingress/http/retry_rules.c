/* Decides whether a request can be sent to another pod, and keeps the copy that this needs. */
#include "base/bytes.h"
#include "src/ingress/http/http_internal.h"

/* Maximum size of a request that is kept for a retry. */
#define SENT_BYTES_MAX ((size_t)64 << 10)

void retries_forget_sent(struct downstream *client)
{
    if (client->shadow != NULL || (client->idempotent && !client->responded))
        return;
    client->sent_is_complete = false;
    buf_fini(&client->sent);
}

bool retries_is_repeatable(const struct downstream *client)
{
    const struct http1_framing *body = &client->request_body;
    return client->idempotent && client->body == NULL &&
           (body->done || (body->body == HTTP1_BODY_SIZED &&
                           client->sent.size_bytes + body->left_bytes <= SENT_BYTES_MAX));
}

void retries_remember(struct downstream *client, struct bytes data)
{
    client->sent_is_complete =
        client->sent_is_complete && client->sent.size_bytes + data.size_bytes <= SENT_BYTES_MAX;
    if (client->sent_is_complete)
        buf_append_bytes(&client->sent, data);
    else
        buf_fini(&client->sent);
}

bool retries_may_retry(const struct downstream *client)
{
    return !client->responded && client->idempotent && client->sent_is_complete &&
           client->response.size_bytes == 0;
}
