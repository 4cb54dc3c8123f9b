/* Paths to handlers. */
#include <string.h>

#include "access.h"
#include "delete.h"
#include "kinds.h"
#include "route.h"
#include "spec/absent.h"

static const struct route routes[] = {
    {HTTP_GET, "/healthz", health_handle, NULL},
    {HTTP_GET, "/livez", health_handle, NULL},
    {HTTP_GET, "/readyz", health_handle, NULL},
    {HTTP_GET, "/version", version_handle, NULL},
    {HTTP_GET, "/metrics", metrics_handle, NULL},
    {HTTP_GET, "/api", core_versions_handle, NULL},
    {HTTP_GET, "/api/v1", resources_handle, NULL},
    {HTTP_GET, "/apis", groups_handle, NULL},
    {HTTP_GET, "/apis/{name}", group_handle, NULL},
    {HTTP_GET, "/apis/{group}/{version}", resources_handle, NULL},
    {HTTP_GET, "/openapi/v2", openapi_handle, NULL},
    {HTTP_GET, "/apis/metrics.k8s.io/v1beta1/...", usage_all_handle, NULL},
    {HTTP_GET, "/openapi/v3", openapi_v3_list, NULL},
    {HTTP_GET, "/openapi/v3/api/{version}", openapi_v3_document, NULL},
    {HTTP_GET, "/openapi/v3/apis/{group}/{version}", openapi_v3_document, NULL},
    {HTTP_GET, "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{name}",
     nodes_lease_handle, NULL},
    {HTTP_GET, "/apis/coordination.k8s.io/v1/...", leases_handle, NULL},
    {HTTP_HEAD, "/apis/coordination.k8s.io/v1/...", leases_handle, NULL},
    {HTTP_POST, "/apis/coordination.k8s.io/v1/...", leases_handle, NULL},
    {HTTP_PUT, "/apis/coordination.k8s.io/v1/...", leases_handle, NULL},
    {HTTP_PATCH, "/apis/coordination.k8s.io/v1/...", leases_handle, NULL},
    {HTTP_DELETE, "/apis/coordination.k8s.io/v1/...", leases_handle, NULL},
    {HTTP_POST, "/apis/authentication.k8s.io/{version}/selfsubjectreviews", self_review_handle,
     NULL},
    {HTTP_POST, "/apis/authentication.k8s.io/v1/tokenreviews", token_review_handle, NULL},
    {HTTP_POST, "/apis/authorization.k8s.io/v1/subjectaccessreviews", subject_review_handle, NULL},
    {HTTP_POST, "/apis/authorization.k8s.io/v1/namespaces/{name}/localsubjectaccessreviews",
     subject_review_handle, NULL},
    {HTTP_POST, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", access_review_handle,
     NULL},
    {HTTP_POST, "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", rules_review_handle, NULL},
    {HTTP_GET, "/shoal/v1/access", accesses_list, NULL},
    {HTTP_POST, "/shoal/v1/access", accesses_create, NULL},
    {HTTP_DELETE, "/shoal/v1/access/{name}", accesses_delete, NULL},
    {HTTP_POST, "/shoal/v1/access/{name}/token", accesses_give, NULL},
    {HTTP_GET, "/shoal/v1/backup", backup_handle, NULL},
    {HTTP_GET, "/shoal/v1/bans", bans_list, NULL},
    {HTTP_GET, "/shoal/v1/blobs/{name}", blobs_handle, NULL},
    {HTTP_GET, "/shoal/v1/events/{name}", events_own, NULL},
    {HTTP_GET, "/shoal/v1/gossip", gossip_handle, NULL},
    {HTTP_GET, "/shoal/v1/gossip/trace", trace_handle, NULL},
    {HTTP_GET, "/shoal/v1/images", images_list, NULL},
    {HTTP_POST, "/shoal/v1/images", NULL, images_load_begin},
    {HTTP_DELETE, "/shoal/v1/images", images_remove, NULL},
    {HTTP_DELETE, "/shoal/v1/images/unused", images_remove_unused, NULL},
    {HTTP_POST, "/shoal/v1/images/pull", images_pull, NULL},
    {HTTP_GET, "/shoal/v1/keys", keys_list, NULL},
    {HTTP_POST, "/shoal/v1/keys", keys_step, NULL},
    {HTTP_POST, "/shoal/v1/leave", leave_handle, NULL},
    {HTTP_GET, "/shoal/v1/nodes/{name}/net", net_handle, NULL},
    {HTTP_PUT, "/shoal/v1/nodes/{name}/ban", bans_put, NULL},
    {HTTP_DELETE, "/shoal/v1/nodes/{name}/ban", bans_delete, NULL},
    {HTTP_GET, "/shoal/v1/requests", requests_list, NULL},
    {HTTP_GET, "/shoal/v1/requests/here", requests_here, NULL},
    {HTTP_POST, "/shoal/v1/roster/reset", roster_reset_handle, NULL},
    {HTTP_GET, "/shoal/v1/servers", servers_handle, NULL},
    {HTTP_GET, "/shoal/v1/usage", usage_handle, NULL},
    {HTTP_GET, "/shoal/v1/volumes", volumes_list, NULL},
    {HTTP_GET, "/shoal/v1/volumes/here", volumes_here, NULL},
    {HTTP_POST, "/shoal/v1/volumes/move", volumes_move, NULL},
    {HTTP_POST, "/shoal/v1/volumes/copy", volumes_copy, NULL},
    {HTTP_GET, "/shoal/v1/volumes/data", volumes_data, NULL},
    {HTTP_GET, "/shoal/v1/ended", logs_ended_handle, NULL},
};

/* ---- subresources */

static bool is_pod(const struct spec_kind_info *kind)
{
    return kind->kind == SPEC_KIND_POD;
}

static bool is_scalable(const struct spec_kind_info *kind)
{
    return kind->scalable;
}

static bool is_writable(const struct spec_kind_info *kind)
{
    return kind->writable;
}

static bool is_account(const struct spec_kind_info *kind)
{
    return kind->kind == SPEC_KIND_SERVICEACCOUNT;
}

/* With the object around it, as in Kubernetes. Nobody writes it: it is made from what runs. */
static void status_handle(struct api_connection *connection, const struct resource_path *path)
{
    struct resource_path whole = *path;
    whole.subresource = NULL;
    objects_handle(connection, &whole);
}

static bool has_status(const struct spec_kind_info *kind)
{
    return kind->writable || is_pod(kind) || kind->kind == SPEC_KIND_NODE;
}

static const struct subresource subresources[] = {
    {"log", is_pod, logs_handle, {HTTP_GET}, 1, "", "", "Pod"},
    {"exec", is_pod, exec_handle, {HTTP_POST, HTTP_GET}, 2, "", "", "PodExecOptions"},
    {"ephemeralcontainers",
     is_pod,
     ephemeral_handle,
     {HTTP_GET, HTTP_PATCH, HTTP_PUT},
     3,
     "",
     "",
     "Pod"},
    {"attach", is_pod, attach_handle, {HTTP_POST, HTTP_GET}, 2, "", "", "PodAttachOptions"},
    {"portforward",
     is_pod,
     portforward_handle,
     {HTTP_POST, HTTP_GET},
     2,
     "",
     "",
     "PodPortForwardOptions"},
    {"scale",
     is_scalable,
     scale_handle,
     {HTTP_GET, HTTP_PATCH, HTTP_PUT},
     3,
     "autoscaling",
     "v1",
     "Scale"},
    {"token",
     is_account,
     serviceaccounts_token_handle,
     {HTTP_POST},
     1,
     "authentication.k8s.io",
     "v1",
     "TokenRequest"},
    {"eviction", is_pod, evict_handle, {HTTP_POST}, 1, "policy", "v1", "Eviction"},
    {"status", has_status, status_handle, {HTTP_GET}, 1, "", "", NULL},
    {"plan", spec_kind_is_workload, plan_handle, {HTTP_POST}, 1, "", "", NULL},
    {"why", spec_kind_is_workload, why_handle, {HTTP_GET}, 1, "", "", NULL},
    {"history", is_writable, history_handle, {HTTP_GET}, 1, "", "", NULL},
};
#define SUBRESOURCES_COUNT (sizeof(subresources) / sizeof(subresources[0]))

const struct subresource *subresource_at(size_t index)
{
    return index < SUBRESOURCES_COUNT ? &subresources[index] : NULL;
}

const struct subresource *subresource_find(const struct spec_kind_info *kind, const char *name)
{
    for (size_t i = 0; i < SUBRESOURCES_COUNT; i++)
        if (strcmp(subresources[i].name, name) == 0 && subresources[i].offered(kind))
            return &subresources[i];
    return NULL;
}

static void serve_subresource(struct api_connection *connection, const struct resource_path *path)
{
    const struct subresource *found = subresource_find(path->kind, path->subresource);
    if (found == NULL) {
        respond_failure(connection, 404, "NotFound", NULL, "%s/%s is not served",
                        path->kind->plural, path->subresource);
        return;
    }
    for (size_t i = 0; i < found->methods_count; i++)
        if (found->methods[i] == connection->request.method) {
            found->handle(connection, path);
            return;
        }
    if (found->handle == status_handle)
        respond_failure(connection, 405, "MethodNotAllowed", NULL,
                        "the status of %s is made from what runs: nobody writes it",
                        path->kind->plural);
    else
        respond_failure(connection, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                        http_method_str(connection->request.method));
}

/* ---- objects: /api/v1/..., /apis/GROUP/VERSION/... */

static void serve_resource(struct api_connection *connection, const struct resource_path *path)
{
    connection->request.subject = *path;
    if (path->subresource != NULL)
        serve_subresource(connection, path);
    else
        objects_handle(connection, path);
}

static bool is(const struct request *request, size_t index, const char *text)
{
    return index < request->parts_count && strcmp(request->parts[index], text) == 0;
}

/* {plural}[/{name}[/{sub}]] or namespaces/{ns}/{plural}[/{name}[/{sub}]] below the version. */
static bool parse_resource(const struct request *request, const char *group, const char *version,
                           size_t at, struct resource_path *path)
{
    *path = (struct resource_path){.namespace_name = ""};
    /* A namespace has subresources, too; there are no kinds of their names. */
    if (is(request, at, "namespaces") && request->parts_count >= at + 3 &&
        subresource_find(&spec_kind_namespace, request->parts[at + 2]) == NULL) {
        path->namespace_name = request->parts[at + 1];
        at += 2;
    }
    if (at >= request->parts_count)
        return false;
    path->kind = spec_kind_find_resource(group, version, request->parts[at]);
    if (at + 1 < request->parts_count)
        path->name = request->parts[at + 1];
    if (at + 2 < request->parts_count)
        path->subresource = request->parts[at + 2];
    /* Rights in a namespace must not reach what belongs to the whole cluster. */
    return path->kind != NULL && request->parts_count <= at + 3 &&
           (path->kind->namespaced || path->namespace_name[0] == '\0');
}

static bool resource_of(const struct request *request, struct resource_path *path)
{
    if (is(request, 0, "api") && is(request, 1, "v1"))
        return parse_resource(request, "", "v1", 2, path);
    if (is(request, 0, "apis") && request->parts_count > 3)
        return parse_resource(request, request->parts[1], request->parts[2], 3, path);
    return false;
}

/* A kind that Kubernetes has is not unknown, but not offered yet. */
static void refuse_path(struct api_connection *connection)
{
    const struct request *request = &connection->request;
    bool core = is(request, 0, "api");
    size_t at = core ? 2 : 3;
    if (is(request, at, "namespaces") && request->parts_count > at + 2)
        at += 2;
    const struct spec_absent *absent =
        request->parts_count > at
            ? spec_absent_find_resource(core ? "" : request->parts[1], request->parts[core ? 1 : 2],
                                        request->parts[at])
            : NULL;
    const char *instead = absent != NULL ? spec_absent_instead(absent->name) : NULL;
    if (instead != NULL)
        respond_failure(connection, 404, "NotFound", NULL, "Shoal does not offer %s: %s",
                        absent->plural, instead);
    else if (absent != NULL)
        respond_failure(connection, 404, "NotFound", NULL, "Shoal does not offer %s yet",
                        absent->plural);
    else
        respond_failure(connection, 404, "NotFound", NULL, "%s is not served", request->path);
}

/* ---- paths */

/* Sets request->name to what stands for "{name}". */
static bool matches(struct request *request, const char *path)
{
    const char *name = NULL;
    size_t index = 0;
    for (; *path == '/'; index++) {
        const char *part = path + 1;
        size_t length = strcspn(part, "/");
        path = part + length;
        if (index >= request->parts_count)
            return false;
        if (strcmp(part, "...") == 0)
            return true;
        if (strncmp(part, "{name}", length) == 0)
            name = request->parts[index];
        else if (part[0] != '{' && (strlen(request->parts[index]) != length ||
                                    memcmp(request->parts[index], part, length) != 0))
            return false;
    }
    request->name = name;
    return index == request->parts_count;
}

/* NULL: none. `ret_path_known`: there is one with another method. */
static const struct route *route_find(struct request *request, bool *ret_path_known)
{
    *ret_path_known = false;
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
        if (matches(request, routes[i].path)) {
            if (routes[i].method == request->method)
                return &routes[i];
            *ret_path_known = true;
        }
    return NULL;
}

void route_headers(struct api_connection *connection)
{
    bool path_known = false;
    if (connection->request.not_text)
        return;
    const struct route *found = route_find(&connection->request, &path_known);
    if (found != NULL && found->begin != NULL && access_is_allowed(connection))
        found->begin(connection);
}

void route(struct api_connection *connection)
{
    struct request *request = &connection->request;
    struct resource_path path;
    bool path_known = false;
    const struct route *found = route_find(request, &path_known);
    if (!access_allows(connection))
        return;
    if (request->too_large)
        respond_failure(connection, 413, "RequestEntityTooLarge", NULL,
                        "a request body is at most %zu bytes", API_BODY_BYTES_MAX);
    else if (request->not_text)
        respond_failure(connection, 400, "BadRequest", NULL,
                        "the URL is not UTF-8 where it is %%-encoded, or holds a NUL");
    else if (found != NULL && found->handle != NULL)
        found->handle(connection);
    else if (path_known)
        respond_failure(connection, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                        http_method_str(request->method));
    else if (resource_of(request, &path))
        serve_resource(connection, &path);
    else
        refuse_path(connection);
}
