/* /shoal/v1/nodes/NAME/net: runs a network connectivity check on the named node. */
#include "admin.h"
#include "api/host/node.h"
#include "base/memory.h"
#include "kinds/kinds.h"
#include "request/pending.h"

struct checking {
    struct api *api;
    struct api_request *request; /* NULL if the client has disconnected. */
};

static void on_done(void *user, json_t *probes)
{
    struct checking *checking = user;
    if (checking->request != NULL) {
        checking->request->pending = (struct pending){.state = NULL};
        respond_json(checking->request, 200,
                     json_pack("{s:s, s:s, s:O}", "kind", "NetworkCheck", "node",
                               checking->api->host.node_name, "probes", probes));
    }
    json_decref(probes);
    mem_free(checking);
}

void net_handle(struct api_request *request)
{
    struct api *api = request->api;
    uint64_t node;
    if (nodes_count_named(api, request->name, false, &node) == 0) {
        respond_not_found(request, &model_kind_node, request->name);
        return;
    }
    if (node != relay_self(api)) {
        relay(request, node, "the node");
        return;
    }
    struct checking *checking = MEM_NEW(struct checking);
    checking->api = api;
    pending_wait(request, &checking->request, true);
    api->host.node->net_check(api->host.context, on_done, checking);
}
