/* Limits how long a client may take to send the body of a request, and a pod to read it. */
#include <limits.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "src/ingress/http/http_internal.h"

/* Time limit for a request body of known size: BODY_MS, plus a second for every
 * BODY_BYTES_PER_SECOND_MIN received. These are the defaults of Apache's mod_reqtimeout. */
#define BODY_MS                   20000
#define BODY_BYTES_PER_SECOND_MIN 500

int body_unread_ms_max(const struct downstream *client)
{
    uint64_t timeout_ms = client->target->timeout_ms;
    if (client->request_body.body == HTTP1_BODY_NONE || timeout_ms < STREAM_TIMEOUT_MS)
        return STREAM_TIMEOUT_MS;
    return timeout_ms < INT_MAX ? (int)timeout_ms : INT_MAX;
}

/* Returns the time that a client may have taken for this much of a body. */
static uint64_t body_ms_max(const struct target *target, uint64_t received_bytes)
{
    return (target->timeout_ms < BODY_MS ? target->timeout_ms : BODY_MS) +
           received_bytes / BODY_BYTES_PER_SECOND_MIN * 1000;
}

bool exchange_is_too_slow(const struct downstream *client)
{
    ASSERT(client->state == CLIENT_EXCHANGE);
    if (client->request_body.done || client->request_body.body != HTTP1_BODY_SIZED ||
        client->responded || stream_is_full(client->upstream))
        return false;
    return uv_now(client->http->loop) - client->started_ms - client->held_ms >
           body_ms_max(client->target, client->request_body.data_bytes);
}

void body_await_more(struct downstream *client)
{
    client->deadline_ms =
        min_u64(uv_now(client->http->loop) + client->target->timeout_ms,
                client->started_ms + body_ms_max(client->target, client->request_body.data_bytes));
}
