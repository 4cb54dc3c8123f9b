/* /shoal/v1/nodes/NAME/net: runs a network connectivity check on the named node. */
#include <string.h>

#include "admin.h"
#include "api/host/node.h"
#include "base/memory.h"

struct checking {
    struct api *api;
    struct api_connection *connection; /* NULL if the client has disconnected. */
};

static void cancel(void *state)
{
    ((struct checking *)state)->connection = NULL;
}

static void on_done(void *user, json_t *probes)
{
    struct checking *checking = user;
    if (checking->connection != NULL) {
        checking->connection->pending = (struct pending){.state = NULL};
        respond_json(checking->connection, 200,
                     json_pack("{s:s, s:s, s:O}", "kind", "NetworkCheck", "node",
                               checking->api->host.node_name, "probes", probes));
    }
    json_decref(probes);
    mem_free(checking);
}

struct search {
    const char *name;
    uint64_t node; /* 0 if not found. */
    bool self;
};

static bool match(void *context, const struct core_member *member)
{
    struct search *search = context;
    const struct bytes name = member->record->name;
    if (name.size_bytes != strlen(search->name) ||
        memcmp(name.data, search->name, name.size_bytes) != 0)
        return true;
    search->node = member->node;
    search->self = member->self;
    return false;
}

void net_handle(struct api_connection *connection)
{
    struct api *api = connection->api;
    struct search search = {.name = connection->request.name};
    core_each_member(api->host.core, match, &search);
    if (search.node == 0) {
        respond_not_found(connection, &model_kind_node, search.name);
        return;
    }
    if (!search.self) {
        relay(connection, search.node, "the node");
        return;
    }
    struct checking *checking = MEM_NEW(struct checking);
    *checking = (struct checking){.api = api, .connection = connection};
    connection->pending = (struct pending){.state = checking, .cancel = cancel, .times_out = true};
    api->host.node->net_check(api->host.context, on_done, checking);
}
