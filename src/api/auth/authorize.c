/* Authorizes requests and formats the denial messages. */
#include "authorize.h"

#include <string.h>

#include "rbac.h"

static const char *verb_of(const struct request *request, bool one)
{
    if (request->rule == RULE_RESOURCE_CREATE)
        return "create";
    switch (request->method) {
    case HTTP1_POST:
        return "create";
    case HTTP1_PUT:
        return "update";
    case HTTP1_PATCH:
        return "patch";
    case HTTP1_DELETE:
        return one ? "delete" : "deletecollection";
    default:
        return one ? "get" : "list";
    }
}

/* Returns the name if the field selector is exactly "metadata.name=NAME", or else "". As in
 * Kubernetes, a rule with `resourceNames` then allows the list or watch. */
static const char *selected_name(const struct request *request)
{
    static const char prefix[] = "metadata.name=";
    const char *selector = request_query(request, "fieldSelector");
    if (selector == NULL || strncmp(selector, prefix, strlen(prefix)) != 0)
        return "";
    const char *name = selector + strlen(prefix);
    return strpbrk(name, ",=!\\/% \t\r\n") == NULL ? name : "";
}

struct access_attrs access_attrs_of(const struct request *request)
{
    const struct resource_url *url = &request->url;
    if (url->resource == NULL ||
        (request->rule != RULE_RESOURCE && request->rule != RULE_RESOURCE_CREATE))
        return (struct access_attrs){.verb = verb_of(request, true),
                                     .path = request->path,
                                     .rule = request->rule,
                                     .group = "",
                                     .subresource = "",
                                     .namespace_name = "",
                                     .name = ""};
    struct access_attrs attrs = {.verb = verb_of(request, url->name[0] != '\0'),
                                 .group = url->group,
                                 .resource = url->resource,
                                 .subresource = url->subresource,
                                 .namespace_name = url->namespace_name,
                                 .name = url->name};
    bool reads = strcmp(attrs.verb, "get") == 0 || strcmp(attrs.verb, "list") == 0;
    /* The handlers of fixed routes may ignore the selector. */
    if (url->name[0] == '\0' && request->method == HTTP1_GET && request->route == NULL)
        attrs.name = selected_name(request);
    if (reads && url->subresource[0] == '\0' && request_flag(request, "watch"))
        attrs.verb = "watch";
    /* As in Kubernetes, a Namespace object belongs to its own namespace. */
    if (url->namespace_name[0] == '\0' && strcmp(url->resource, "namespaces") == 0)
        attrs.namespace_name = url->name;
    return attrs;
}

/* Responds with 403, in Kubernetes' wording. */
static void reject(struct api_connection *connection, const struct access_attrs *attrs)
{
    struct buf text = BUF_INIT;
    const char *slash = attrs->path == NULL && attrs->subresource[0] != '\0' ? "/" : "";
    if (attrs->path != NULL) {
        buf_printf(&text, "forbidden: User \"%s\" cannot %s path \"%s\"", connection->user.name,
                   attrs->verb, attrs->path);
    } else {
        buf_append_text(&text, attrs->resource);
        if (attrs->group[0] != '\0')
            buf_printf(&text, ".%s", attrs->group);
        if (attrs->name[0] != '\0')
            buf_printf(&text, " \"%s\"", attrs->name);
        buf_printf(&text,
                   " is forbidden: User \"%s\" cannot %s resource \"%s%s%s\" in API group \"%s\"",
                   connection->user.name, attrs->verb, attrs->resource, slash, attrs->subresource,
                   attrs->group);
        if (attrs->namespace_name[0] != '\0')
            buf_printf(&text, " in the namespace \"%s\"", attrs->namespace_name);
        else
            buf_append_text(&text, " at the cluster scope");
    }
    respond_failure(connection, 403, "Forbidden", NULL, "%s", buf_text(&text));
    buf_fini(&text);
}

bool access_may(struct api *api, const struct access_user *user, const struct access_attrs *attrs)
{
    const struct access_attrs node_metrics = {.verb = attrs->verb,
                                              .group = "",
                                              .resource = "nodes",
                                              .subresource = "metrics",
                                              .namespace_name = "",
                                              .name = api->host.node_name};
    if (access_permits(user, attrs))
        return true;
    return !access_is_owner(user) && (rbac_permits(api, user, attrs) ||
                                      (attrs->path != NULL && attrs->rule == RULE_NODE_METRICS &&
                                       rbac_permits(api, user, &node_metrics)));
}

/* Returns true if impersonation was requested but denied. Such a request must not fall back to the
 * client's own identity. */
static bool may_not_impersonate(const struct api_connection *connection)
{
    const struct request *request = &connection->request;
    return !connection->impersonating &&
           (request->as_user.size_bytes > 0 || request->as_group.size_bytes > 0);
}

bool access_is_allowed(struct api_connection *connection)
{
    struct access_attrs attrs = access_attrs_of(&connection->request);
    return !may_not_impersonate(connection) &&
           access_may(connection->api, &connection->user, &attrs);
}

bool access_requires(struct api_connection *connection, const struct access_attrs *attrs)
{
    bool may = access_may(connection->api, &connection->user, attrs);
    if (!may)
        reject(connection, attrs);
    return may;
}

bool access_allows(struct api_connection *connection)
{
    const struct request *request = &connection->request;
    struct access_attrs attrs = access_attrs_of(request);
    if (may_not_impersonate(connection) && connection->user.role != ACCESS_NOBODY) {
        respond_failure(connection, 403, "Forbidden", NULL,
                        "users \"%s\" is forbidden: User \"%s\" cannot impersonate it%s",
                        buf_text(&request->as_user), connection->user.name,
                        access_is_owner(&connection->user) ? " with unknown groups" : "");
        return false;
    }
    if (access_is_allowed(connection)) {
        /* Requests that any pod may send could flood the log, so their handlers decide. */
        if (attrs.path != NULL && request->route != NULL && request->method != HTTP1_GET &&
            request->rule != RULE_AUTHENTICATED && !connection->user.is_node)
            access_log(connection, http1_method_str(request->method), request->path);
        return true;
    }
    if (connection->user.role == ACCESS_NOBODY)
        respond_failure(connection, 401, "Unauthorized", NULL, "Unauthorized");
    else
        reject(connection, &attrs);
    return false;
}

void access_log(struct api_connection *connection, const char *verb, const char *what)
{
    const struct api_host *host = &connection->api->host;
    struct buf text = BUF_INIT;
    buf_printf(&text, "%s %s by %s%s", verb, what, connection->user.name,
               connection->impersonating ? " (impersonated)" : "");
    host->log(host->context, buf_text(&text));
    buf_fini(&text);
}
