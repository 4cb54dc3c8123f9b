/* Resets a client's state for its next request, and gives that request a number and an ID. */
#include <stdio.h>

#include "base/hash.h"
#include "src/ingress/http/http_internal.h"

const char *downstream_next_id(struct http *http, char text[static 33])
{
    uint64_t high = hash64_pair(http->ids_seed, ++http->ids_count);
    snprintf(text, 33, "%016llx%016llx", (unsigned long long)high,
             (unsigned long long)hash64_pair(high, http->ids_seed));
    return text;
}

uint32_t downstream_next_number(struct http *http)
{
    if (++http->requests_count == 0)
        http->requests_count++;
    return http->requests_count;
}

void downstream_note_request(struct downstream *client, const struct http1_head *head)
{
    client->is_1_0 = head->is_1_0;
    client->head_only = http1_equals_nocase(head->method, "HEAD");
    client->idempotent = request_head_is_idempotent(head->method);
    client->closes = head->closes;
    client->upgrades = head->upgrades;
    client->expects_continue = head->expects_continue && client->state != CLIENT_MODEL;
    client->responded = client->pod_closes = client->was_sent = false;
    client->held_ms = client->limit_ms = 0;
    client->status = 0;
    client->tries = 0;
    client->request = downstream_next_number(client->http);
    client->started_ms = uv_now(client->http->loop);
    if (client->state != CLIENT_MODEL) /* Otherwise the body has been read. */
        http1_framing_init(&client->request_body, head);
    buf_clear(&client->response);
    client->sent_is_complete = true;
}
