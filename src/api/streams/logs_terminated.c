/* Finds the logs of deleted pods by querying all nodes. Each node keeps the logs of its recent
 * pods. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "api/host/logs.h"
#include "base/memory.h"
#include "kinds/kinds.h"
#include "server/gather.h"
#include "streams.h"

struct search {
    uint64_t node;
    json_int_t ended; /* 0 if no node has the logs. */
};

/* Returns {"node": "0123456789abcdef", "ended": MILLISECONDS}. The time is 0 if the logs are not
 * here. */
static json_t *local_result(struct api *api, const char *namespace_name, const char *name)
{
    char node[20];
    (void)snprintf(node, sizeof(node), "%016" PRIx64, relay_self(api));
    return json_pack(
        "{s:s, s:I}", "node", node, "ended",
        (json_int_t)api->host.logs->terminated_at(api->host.context, namespace_name, name));
}

void logs_terminated_handle(struct api_connection *connection)
{
    const char *namespace_name = request_query(&connection->request, "namespace");
    const char *name = request_query(&connection->request, "name");
    if (namespace_name == NULL || name == NULL)
        respond_failure(connection, 400, "BadRequest", NULL,
                        "the name and namespace parameters are required");
    else
        respond_json(connection, 200, local_result(connection->api, namespace_name, name));
}

static void take(void *state, const json_t *local_result)
{
    struct search *search = state;
    json_int_t ended = json_integer_value(json_object_get(local_result, "ended"));
    const char *node = json_string_value(json_object_get(local_result, "node"));
    if (ended <= search->ended || node == NULL)
        return;
    search->ended = ended;
    search->node = strtoull(node, NULL, 16);
}

static void finish(void *state, struct api_connection *connection)
{
    const struct search *search = state;
    const struct resource_path *path = &connection->request.subject;
    if (search->ended == 0)
        pods_reject_unscheduled(connection, path, "it has no logs");
    else if (search->node == relay_self(connection->api))
        logs_serve_terminated(connection, path);
    else
        relay(connection, search->node, "the pod's node");
}

static const struct gather_handler handler = {.take = take, .finish = finish, .free = mem_free};

void logs_find_terminated(struct api_connection *connection, const struct resource_path *path)
{
    json_t *pod = pods_find(connection->api, path->namespace_name, path->name);
    json_decref(pod);
    if (pod != NULL) {
        pods_reject_unscheduled(connection, path, "it has no logs");
        return;
    }
    if (connection->from_peer) {
        logs_serve_terminated(connection, path);
        return;
    }
    struct peer_target target = PEER_TARGET("/shoal/v1/ended");
    peer_target_query(&target, "namespace", path->namespace_name);
    peer_target_query(&target, "name", path->name);
    gather(connection, target, local_result(connection->api, path->namespace_name, path->name),
           &handler, MEM_NEW(struct search));
}
