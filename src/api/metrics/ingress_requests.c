/* /shoal/v1/requests[?namespace=NAME]: the request statistics of each node's ingress proxy.
 * /shoal/v1/requests/here returns those of one node. */
#include "api/host/ingress.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/metrics/metrics.h"
#include "src/api/peers/gather.h"

/* ---- This node */

static void add_keys(const struct api_requests *requests, json_t *route)
{
    if (requests->keys_count == 0 && requests->wrong_keys_count == 0)
        return;
    json_t *keys = json_object();
    for (size_t i = 0; i < requests->keys_count; i++)
        json_object_set_new(keys, requests->keys[i].name,
                            json_integer((json_int_t)requests->keys[i].count));
    json_object_update_new(route,
                           json_pack("{s:s, s:o, s:I}", "model", requests->model, "keys", keys,
                                     "wrongKeys", (json_int_t)requests->wrong_keys_count));
}

static void add_route(void *user, const struct api_requests *requests)
{
    uint64_t count = 0;
    for (size_t i = 0; i < 6; i++)
        count += requests->by_code[i];
    json_t *buckets = json_array();
    for (size_t i = 0; i < API_DURATIONS_COUNT; i++)
        json_array_append_new(buckets, json_pack("[I, I]", (json_int_t)requests->durations_ms[i],
                                                 (json_int_t)requests->by_duration[i]));
    json_t *route = json_pack(
        "{s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "ingress", requests->ingress, "host",
        requests->host, "path", requests->path, "service", requests->service, "count",
        (json_int_t)count, "failed", (json_int_t)(requests->by_code[0] + requests->by_code[5]),
        "durationMs", (json_int_t)requests->duration_ms, "open", (json_int_t)requests->open_count,
        "waiting", (json_int_t)requests->waiting_count, "buckets", buckets);
    add_keys(requests, route);
    json_array_append_new(user, route);
}

static json_t *local_requests(const struct api_host *host)
{
    json_t *routes = json_array();
    host->ingress->each_route(host->context, add_route, routes);
    return json_pack("{s:s, s:o}", "node", host->node_name, "routes", routes);
}

void requests_local(struct api_request *request)
{
    respond_json(request, 200, local_requests(&request->api->host));
}

/* ---- All nodes */

static void keep_routes_of(const char *namespace_name, json_t *routes)
{
    buf_auto_t prefix = BUF_INIT;
    buf_printf(&prefix, "%s/", namespace_name);
    for (size_t i = json_array_size(routes); i-- > 0;)
        if (!string_has_prefix(field_text(json_array_get(routes, i), "ingress"), buf_text(&prefix)))
            json_array_remove(routes, i);
}

static void finish(void *state, struct api_request *request)
{
    const char *namespace_name = request_query(request, "namespace");
    const bool is_filtered = namespace_name != NULL && namespace_name[0] != '\0';
    int nodes_count = 0;
    for (size_t i = 0; is_filtered && i < json_array_size(state); i++)
        keep_routes_of(namespace_name, json_object_get(json_array_get(state, i), "routes"));
    CORE_MEMBERS_FOREACH (member, request->api->host.core)
        nodes_count += member->status == CORE_MEMBER_ALIVE || member->status == CORE_MEMBER_SUSPECT;
    respond_json(
        request, 200,
        json_pack("{s:s, s:i, s:O}", "kind", "RequestsList", "nodes", nodes_count, "items", state));
}

void requests_list(struct api_request *request)
{
    static const struct gather_handler handler = {
        .take = gather_append, .finish = finish, .free = gather_decref};
    gather(request, PEER_TARGET("/shoal/v1/requests/here"), local_requests(&request->api->host),
           &handler, json_array());
}
