/* Traffic mirroring. Each copy of a request is a separate client whose stream discards the
 * response. */
#include "base/memory.h"
#include "src/ingress/http/http_internal.h"

static void drop(void *user, struct bytes data)
{
}

static void on_end(void *user)
{
    charge_close(user);
    mem_free(user);
}

static void on_evicted(struct charge *charge)
{
    downstream_free(charge->request);
}

static const struct stream_part part = {.write = drop, .finish = on_end, .close = on_end};

void mirror_request(const struct downstream *client, struct target *version)
{
    struct http *http = client->http;
    if (http->stopping || !budget_has_room(http->budget))
        return; /* A copy is not worth displacing a request. */
    /* The copies of a namespace count as one client. If they pile up, they are evicted first. */
    struct charge *charge = MEM_NEW(struct charge);
    *charge = (struct charge){.evict = on_evicted, .progress_ms = uv_now(http->loop)};
    charge_open(charge, client->target->account);
    struct stream *stream = stream_new_part(http->loop, &part, charge);
    struct downstream *copy =
        downstream_begin(http, stream, charge, client->secure, client->address);
    copy->idempotent = client->idempotent;
    copy->head_only = client->head_only;
    buf_append(&copy->sent, client->sent.data, client->sent.size_bytes);
    exchange_begin_internal(copy, version);
}
