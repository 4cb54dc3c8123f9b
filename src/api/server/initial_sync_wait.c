/* Rejects reads as well as writes until the node has synchronized. Clients would act on a false 404
 * or empty list: Helm would reinstall a release with new passwords, and an operator would create a
 * second database. A damaged node without peers serves root on that node, with a warning. */
#include "src/api/server/initial_sync_wait.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "shoal/durability.h"
#include "src/api/admin/admin.h"
#include "src/api/auth/roles.h"
#include "src/api/request/routes.h"

/* Returns true for routes about this node or the membership, which are served before
 * synchronization. */
static bool is_about_node(const struct route *route)
{
    static const char *const prefixes[] = {
        "/healthz",           "/livez",           "/version",         "/metrics",
        "/shoal/v1/gossip",   "/shoal/v1/keys",   "/shoal/v1/nodes/", "/shoal/v1/quarantines",
        "/shoal/v1/rollback", "/shoal/v1/servers"};
    for (size_t i = 0; i < ARRAY_LENGTH(prefixes); i++)
        if (string_has_prefix(route->path, prefixes[i]))
            return true;
    return route->rule == RULE_NODE || route->rule == RULE_OWNER_OR_NODE ||
           route->rule == RULE_CLUSTER_VIEWER_OR_NODE;
}

bool bootstrap_excludes(struct api_request *request)
{
    const struct route *route = request->route;
    if (core_has_synchronized(request->api->host.core))
        return false;
    /* No token is accepted, because the lost write may have been its revocation. */
    if (core_awaits_administrator(request->api->host.core) && !request->client.needs_auth &&
        access_is_owner(&request->user))
        return false;
    if (request->method != HTTP1_GET)
        return route == NULL || route->handle != leave_handle;
    if (request->url.resource != NULL)
        return !string_equal(request->url.resource, "nodes");
    return route != NULL && route->rule != RULE_AUTHENTICATED &&
           !access_rule_reads_query(route->rule) && !is_about_node(route);
}

void bootstrap_warn(struct api_request *request)
{
    if (core_awaits_administrator(request->api->host.core))
        respond_warning(request, core_unsynchronized_message(request->api->host.core));
}

void bootstrap_reject(struct api_request *request)
{
    respond_header(request, "Retry-After", "1");
    respond_failure(request, 503, "ServiceUnavailable", NULL, "%s",
                    core_unsynchronized_message(request->api->host.core));
}
