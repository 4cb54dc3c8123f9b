/* What a route does besides forwarding: its own response, header changes, a mirror, a time limit.
 */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "src/ingress/http/http_internal.h"

/* The precision of time limits. Each check walks all clients. */
#define LIMITS_MS 50

static void write_redirect(const struct route *route, const struct http1_client *from,
                           struct bytes normal, bool closes, struct buf *out)
{
    const struct target *target = route->target;
    const struct filters *filters = &target->filters;
    buf_auto_t path = BUF_INIT;
    if (target->replacement != NULL)
        routes_rewrite(route, target->replacement, target->replaces_all, normal, &path);
    const struct http1_location location = {
        .status = filters->status,
        .secure = filters->scheme != NULL ? string_equal(filters->scheme, "https") : from->secure,
        .host = filters->host != NULL ? bytes_of_string(filters->host) : from->host,
        /* A new scheme has its own default port. */
        .port = filters->port != 0 || filters->scheme != NULL ? filters->port : from->port,
        .target = path.size_bytes > 0 ? bytes_of_buf(&path) : normal};
    http1_redirect(&location, closes, out);
    if (filters->response_edits != NULL && !http1_edit_fields(out, filters->response_edits)) {
        buf_clear(out);
        http1_write_response(414, "", closes, false, out);
    }
}

void filters_write_response(const struct downstream *client, const struct route *route,
                            const struct http1_client *from, struct bytes normal, bool closes,
                            struct buf *out)
{
    const unsigned status = client->target->filters.status;
    if (status / 100 == 3)
        write_redirect(route, from, normal, closes, out);
    else
        http1_write_response(status,
                             status == 404
                                 ? "No route matches this request."
                                 : "The route has no valid backend or filter. Its status says why.",
                             closes, !client->head_only, out);
}

/* A tunnel has no limit, because its response is complete. */
static bool has_limit(const struct downstream *client)
{
    return client->limit_ms != 0 && client->target != NULL && client->state != CLIENT_TUNNEL;
}

bool filters_enforce_limit(struct downstream *client)
{
    if (!has_limit(client) || uv_now(client->http->loop) < client->limit_ms)
        return false;
    if (client->responded)
        downstream_free(client);
    else
        downstream_respond(client, 504, "The request has exceeded the timeout of its route.");
    return true;
}

static void on_limits(uv_timer_t *timer)
{
    struct http *http = timer->data;
    struct downstream *client;
    bool has_limits = false;
    LIST_FOREACH (client, &http->clients, entry) {
        has_limits = has_limits || has_limit(client);
        if (has_limit(client) && uv_now(http->loop) >= client->limit_ms)
            downstream_time_out(client);
    }
    if (!has_limits)
        uv_timer_stop(timer);
}

bool filters_begin(struct downstream *client)
{
    struct http *http = client->http;
    const struct filters *filters = &client->target->filters;
    if (filters->request_edits != NULL && !http1_edit_fields(&client->sent, filters->request_edits))
        return false;
    if (filters->mirror != NULL &&
        hash64_pair(client->request, http->seed + 1) % INGRESS_MIRROR_ALL < filters->mirror_share) {
        client->shadow = filters->mirror;
        client->shadow->references++;
    }
    if (filters->limit_ms == 0)
        return true;
    client->limit_ms = client->started_ms + filters->limit_ms;
    if (!uv_is_active((uv_handle_t *)&http->limits))
        uv_timer_start(&http->limits, on_limits, LIMITS_MS, LIMITS_MS);
    return true;
}
