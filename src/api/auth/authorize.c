/* Authorizes requests and formats the denial messages. */
#include "src/api/auth/authorize.h"

#include <string.h>

#include "base/text.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/trust.h"

static const char *verb_of(const struct api_request *request, bool one)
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
static const char *selected_name(const struct api_request *request)
{
    static const char prefix[] = "metadata.name=";
    const char *selector = request_query(request, "fieldSelector");
    if (selector == NULL || !string_has_prefix(selector, prefix))
        return "";
    const char *name = selector + strlen(prefix);
    return strpbrk(name, ",=!\\/% \t\r\n") == NULL ? name : "";
}

struct access_attrs access_attrs_of(const struct api_request *request)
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
    /* The handlers of fixed routes may ignore the selector. */
    if (url->name[0] == '\0' && request->method == HTTP1_GET && request->route == NULL)
        attrs.name = selected_name(request);
    if (string_equal(attrs.verb, "list") && request_flag(request, "watch"))
        attrs.verb = "watch";
    /* As in Kubernetes, a Namespace object belongs to its own namespace. */
    if (url->namespace_name[0] == '\0' && string_equal(url->resource, "namespaces"))
        attrs.namespace_name = url->name;
    return attrs;
}

/* Returns the permission that the request needs. */
static struct access_attrs required_attrs(const struct api_request *request)
{
    struct access_attrs attrs = {.verb = "get",
                                 .group = "",
                                 .subresource = "",
                                 .namespace_name = request_query_text(request, "namespace"),
                                 .name = ""};
    if (request->rule == RULE_QUERY_LOGS) {
        attrs.resource = "pods";
        attrs.subresource = "log";
        attrs.name = request_query_text(request, "pod");
    } else if (request->rule == RULE_QUERY_PVC) {
        attrs.resource = "persistentvolumeclaims";
        attrs.name = request_query_text(request, "name");
    } else if (request->rule == RULE_QUERY_EXEC) {
        attrs.verb = "create";
        attrs.resource = "pods";
        attrs.subresource = "exec";
    } else if (request->rule == RULE_QUERY_INGRESSES) {
        attrs.verb = "list";
        attrs.group = "networking.k8s.io";
        attrs.resource = "ingresses";
    } else if (request->rule == RULE_QUERY_HISTORY) { /* Authorized like current values. */
        const bool is_usage = string_equal(request->name, "usage");
        attrs.verb = "list";
        attrs.group = is_usage ? "metrics.k8s.io" : "";
        attrs.resource = !is_usage ? "events" : attrs.namespace_name[0] != '\0' ? "pods" : "nodes";
    }
    return attrs.resource != NULL ? attrs : access_attrs_of(request);
}

static bool roles_permit(struct api *api, const struct access_user *user,
                         const struct access_attrs *attrs)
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

/* Responds with 403, in Kubernetes' wording. */
static void reject(struct api_request *request, const struct access_attrs *attrs)
{
    buf_auto_t text = BUF_INIT;
    const char *slash = attrs->path == NULL && attrs->subresource[0] != '\0' ? "/" : "";
    if (attrs->path != NULL) {
        buf_printf(&text, "forbidden: User \"%s\" cannot %s path \"%s\"", request->user.name,
                   attrs->verb, attrs->path);
    } else {
        buf_append_text(&text, attrs->resource);
        if (attrs->group[0] != '\0')
            buf_printf(&text, ".%s", attrs->group);
        if (attrs->name[0] != '\0')
            buf_printf(&text, " \"%s\"", attrs->name);
        buf_printf(&text,
                   " is forbidden: User \"%s\" cannot %s resource \"%s%s%s\" in API group \"%s\"",
                   request->user.name, attrs->verb, attrs->resource, slash, attrs->subresource,
                   attrs->group);
        if (attrs->namespace_name[0] != '\0')
            buf_printf(&text, " in the namespace \"%s\"", attrs->namespace_name);
        else
            buf_append_text(&text, " at the cluster scope");
        if (roles_permit(request->api, &request->user, attrs))
            buf_append_text(
                &text, ": it has privileges, so a cluster administrator must remove them (see "
                       "`shoal access list`), or trust its writers with the label " TRUST_LABEL);
    }
    respond_failure(request, 403, "Forbidden", NULL, "%s", buf_text(&text));
}

/* Clients retry after status 503, so a new key of the identity provider causes no failure. */
static void reject_token(struct api_request *request)
{
    const struct error error = request->token_error;
    if (error.code == ERROR_UNAVAILABLE) {
        respond_header(request, "Retry-After", "1");
        respond_failure(request, 503, "ServiceUnavailable", NULL, "%s", error.message);
    } else {
        respond_failure(request, 401, "Unauthorized", NULL, "Unauthorized%s%s",
                        error.code != ERROR_NONE ? ": " : "", error.message);
    }
}

bool access_may(struct api *api, const struct access_user *user, const struct access_attrs *attrs)
{
    return roles_permit(api, user, attrs) && !trust_forbids(api, user, attrs);
}

/* Returns true if impersonation was requested but denied. Such a request must not fall back to the
 * client's own identity. */
static bool may_not_impersonate(const struct api_request *request)
{
    return !request->impersonating &&
           (request->as_user.size_bytes > 0 || request->as_group.size_bytes > 0);
}

bool access_is_allowed(struct api_request *request)
{
    struct access_attrs attrs = required_attrs(request);
    return !may_not_impersonate(request) &&
           (request->rule != RULE_LOCAL_OWNER || request->client.local) &&
           access_may(request->api, &request->user, &attrs);
}

bool access_may_list(struct api_request *request, const struct model_kind_info *kind,
                     const char *namespace_name)
{
    return kind == NULL || access_may(request->api, &request->user,
                                      &(struct access_attrs){.verb = "list",
                                                             .group = kind->group,
                                                             .resource = kind->plural,
                                                             .subresource = "",
                                                             .namespace_name = namespace_name,
                                                             .name = ""});
}

bool access_requires(struct api_request *request, const struct access_attrs *attrs)
{
    bool may = access_may(request->api, &request->user, attrs);
    if (!may) {
        request->lacks_permission = true;
        reject(request, attrs);
    }
    return may;
}

bool access_allows(struct api_request *request)
{
    struct access_attrs attrs = required_attrs(request);
    if (may_not_impersonate(request) && request->user.role != ACCESS_NOBODY) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "users \"%s\" is forbidden: User \"%s\" cannot impersonate it%s",
                        buf_text(&request->as_user), request->user.name,
                        access_is_owner(&request->user) ? " with unknown groups" : "");
        return false;
    }
    if (access_is_allowed(request))
        return true;
    if (request->user.role == ACCESS_NOBODY)
        reject_token(request);
    else if (request->rule == RULE_LOCAL_OWNER && access_is_owner(&request->user))
        respond_failure(request, 403, "Forbidden", NULL,
                        "a backup contains the entire cluster state and can only be created on the "
                        "node itself");
    else
        reject(request, &attrs);
    return false;
}

void access_log(struct api_request *request, const char *verb, const char *what)
{
    const struct api_host *host = &request->api->host;
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s %s by %s%s", verb, what, request->user.name,
               request->impersonating ? " (impersonated)" : "");
    host->log(host->context, buf_text(&text));
}
