/* /shoal/v1/nodes/NAME/net: runs a network connectivity check on the named node. */
#include "api/host/node.h"
#include "src/api/admin/admin.h"
#include "src/api/lookup/lookup.h"

static void on_done(void *user, json_t *probes)
{
    struct api_request *request = request_resume(user);
    if (request != NULL)
        respond_json(request, 200,
                     json_pack("{s:s, s:s, s:O}", "kind", "NetworkCheck", "node",
                               request->api->host.node_name, "probes", probes));
    json_decref(probes);
}

void net_handle(struct api_request *request)
{
    struct api *api = request->api;
    uint64_t node;
    if (nodes_count_named(api, request->name, false, &node) == 0) {
        respond_not_found(request, &model_kind_node, request->name);
        return;
    }
    if (node != relay_self(api))
        relay(request, node, "the node");
    else
        api->host.node->net_check(api->host.context, on_done, request_await(request, true));
}
