/* Routes requests to their handlers. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/validation/name.h"
#include "shoal/majority.h"
#include "src/api/admin/admin.h"
#include "src/api/admin/restore_entries.h"
#include "src/api/admin/set_aside.h"
#include "src/api/admission/admit.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/audit/record.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/oidc.h"
#include "src/api/auth/sessions.h"
#include "src/api/auth/token_issuer.h"
#include "src/api/auth/trust.h"
#include "src/api/custom/custom.h"
#include "src/api/events/events.h"
#include "src/api/floating/floating.h"
#include "src/api/history/history.h"
#include "src/api/hooks.h"
#include "src/api/kinds/kinds.h"
#include "src/api/leases/leases.h"
#include "src/api/majority/access_confirmation.h"
#include "src/api/metrics/metrics.h"
#include "src/api/nodes/nodes.h"
#include "src/api/openapi/openapi.h"
#include "src/api/problems/problems.h"
#include "src/api/proxy/proxy.h"
#include "src/api/read/read.h"
#include "src/api/request/failures.h"
#include "src/api/server/dashboard.h"
#include "src/api/server/initial_sync_wait.h"
#include "src/api/server/resources.h"
#include "src/api/server/route.h"
#include "src/api/server/writes.h"
#include "src/api/status/status.h"
#include "src/api/streams/streams.h"
#include "src/api/subresources/subresources.h"
#include "src/api/volumes/adopt.h"
#include "src/api/volumes/data.h"
#include "src/api/volumes/disk_usage.h"
#include "src/api/volumes/files.h"
#include "src/api/volumes/move.h"
#include "src/api/volumes/replicas.h"
#include "src/api/volumes/snapshots.h"
#include "src/api/watch/flush.h"
#include "src/api/write/pod_writes.h"
#include "src/api/write/quarantine.h"

#define IN_NAMESPACE "/apis/shoal.dev/v1/namespaces/{namespace}"

static const struct route routes[] = {
    {HTTP1_GET, "/healthz", health_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/livez", health_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/readyz", health_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/readyz/traffic", traffic_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/version", version_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/.well-known/openid-configuration", issuer_configuration_handle, NULL,
     RULE_PUBLIC},
    {HTTP1_GET, "/openid/v1/jwks", issuer_keys_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/dashboard", dashboard_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/dashboard/{name}", dashboard_handle, NULL, RULE_PUBLIC},
    {HTTP1_GET, "/metrics", metrics_handle, NULL, RULE_NODE_METRICS},
    {HTTP1_GET, "/metrics/cadvisor", metrics_pods_handle, NULL, RULE_NODE_METRICS},
    {HTTP1_GET, "/api", core_versions_handle, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/api/v1", resources_handle, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/apis", groups_handle, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/apis/{name}", group_handle, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/apis/{group}/{version}", resources_handle, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/openapi/v2", openapi_v2_document, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/apis/metrics.k8s.io/v1beta1/...", usage_all_handle, NULL, RULE_RESOURCE},
    {HTTP1_GET, "/openapi/v3", openapi_v3_list, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/openapi/v3/api/{version}", openapi_v3_document, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/openapi/v3/apis/{group}/{version}", openapi_v3_document, NULL,
     RULE_AUTHENTICATED},
    {HTTP1_POST, "/apis/authentication.k8s.io/{version}/selfsubjectreviews", self_review_handle,
     NULL, RULE_RESOURCE},
    {HTTP1_POST, "/apis/authentication.k8s.io/v1/tokenreviews", token_review_handle, NULL,
     RULE_RESOURCE},
    {HTTP1_POST, "/apis/authorization.k8s.io/v1/subjectaccessreviews", subject_review_handle, NULL,
     RULE_RESOURCE},
    {HTTP1_POST, "/apis/authorization.k8s.io/v1/namespaces/{name}/localsubjectaccessreviews",
     subject_review_handle, NULL, RULE_RESOURCE},
    {HTTP1_POST, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", access_review_handle,
     NULL, RULE_RESOURCE},
    {HTTP1_POST, "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", rules_review_handle, NULL,
     RULE_RESOURCE},
    {HTTP1_GET, IN_NAMESPACE "/namespacedimages", images_list_namespace, NULL, RULE_RESOURCE},
    {HTTP1_POST, IN_NAMESPACE "/namespacedimages", NULL, images_load_begin, RULE_RESOURCE},
    {HTTP1_DELETE, IN_NAMESPACE "/namespacedimages", images_remove, NULL, RULE_RESOURCE},
    {HTTP1_POST, IN_NAMESPACE "/imagepulls", images_pull, NULL, RULE_RESOURCE},
    {HTTP1_GET, IN_NAMESPACE "/imageblobs/{name}", blobs_handle, NULL, RULE_RESOURCE},
    {HTTP1_GET, "/shoal/v1/access", credentials_list, NULL, RULE_ADMIN},
    {HTTP1_POST, "/shoal/v1/access", credentials_create, NULL, RULE_ADMIN},
    {HTTP1_DELETE, "/shoal/v1/access/{name}", credentials_delete, NULL, RULE_ADMIN},
    {HTTP1_GET, "/shoal/v1/access/{name}/dependents", credentials_dependents, NULL, RULE_ADMIN},
    {HTTP1_POST, "/shoal/v1/access/{name}/restore", credentials_restore, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/access/{name}/token", credentials_add_token, NULL, RULE_ADMIN},
    {HTTP1_GET, "/shoal/v1/backup", backup_handle, NULL, RULE_LOCAL_OWNER},
    {HTTP1_GET, "/shoal/v1/bans", bans_list, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_GET, "/shoal/v1/blobs/{name}", blobs_handle, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/events/{name}/held", events_held_get, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_POST, "/shoal/v1/events/{name}/held", events_held_merge, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_PUT, "/shoal/v1/events/{name}/held", events_held_put, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/gossip", gossip_handle, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_GET, "/shoal/v1/gossip/trace", trace_handle, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/history/{name}", history_query_all, NULL, RULE_QUERY_HISTORY},
    {HTTP1_GET, "/shoal/v1/history/{name}/here", history_query_here, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/images", images_list, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_POST, "/shoal/v1/images", NULL, images_load_begin, RULE_OWNER},
    {HTTP1_DELETE, "/shoal/v1/images", images_remove, NULL, RULE_OWNER},
    {HTTP1_DELETE, "/shoal/v1/images/unused", images_remove_unused, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/images/pull", images_pull, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/keys", keys_list, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_POST, "/shoal/v1/keys", keys_step, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/keys/clients", key_clients_list, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/keys/clients/here", key_clients_local, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/heard", nodes_heard_handle, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/heard/here", nodes_heard_local, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/leave", leave_check, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/leave", leave_handle, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/logs", logs_history_handle, NULL, RULE_QUERY_LOGS},
    {HTTP1_GET, "/shoal/v1/logs/here", logs_history_local, NULL, RULE_CLUSTER_VIEWER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/nodes/{name}/net", net_handle, NULL, RULE_OWNER},
    {HTTP1_PUT, "/shoal/v1/nodes/{name}/ban", bans_put, NULL, RULE_OWNER},
    {HTTP1_DELETE, "/shoal/v1/nodes/{name}/ban", bans_delete, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/problems", problems_handle, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/shoal/v1/quarantines", quarantines_list, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_DELETE, "/shoal/v1/quarantines/{name}", quarantines_release, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/queue", queue_handle, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/shoal/v1/requests", requests_list, NULL, RULE_QUERY_INGRESSES},
    {HTTP1_GET, "/shoal/v1/requests/here", requests_local, NULL, RULE_CLUSTER_VIEWER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/revocations", revocations_check, NULL, RULE_ADMIN},
    {HTTP1_GET, "/shoal/v1/revocations/here", revocations_local, NULL, RULE_OWNER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/rollback", rollback_handle, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/leases/end", leases_end_handle, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/roster/reset", roster_reset_plan, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/roster/reset", roster_reset_handle, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/servers", servers_handle, NULL, RULE_VIEWER},
    {HTTP1_GET, OIDC_PATH, oidc_get, NULL, RULE_PUBLIC},
    {HTTP1_PUT, OIDC_PATH, oidc_put, NULL, RULE_OWNER},
    {HTTP1_DELETE, OIDC_PATH, oidc_delete, NULL, RULE_OWNER},
    {HTTP1_POST, OIDC_PATH "/{name}/restore", entry_restore_provider, NULL, RULE_OWNER},
    {HTTP1_GET, SESSION_PATH, session_get, NULL, RULE_AUTHENTICATED},
    {HTTP1_POST, SESSION_PATH, session_create, NULL, RULE_AUTHENTICATED},
    {HTTP1_DELETE, SESSION_PATH, session_delete, NULL, RULE_AUTHENTICATED},
    {HTTP1_GET, "/shoal/v1/set-aside", set_aside_list, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/set-aside", set_aside_restore, NULL, RULE_OWNER},
    {HTTP1_DELETE, "/shoal/v1/set-aside", set_aside_discard, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/usage", usage_handle, NULL, RULE_CLUSTER_VIEWER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/volumes", volumes_list, NULL, RULE_CLUSTER_VIEWER},
    {HTTP1_POST, "/shoal/v1/volumes/adopt", volumes_adopt, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/volumes/archive", volumes_archive, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/volumes/failover", volumes_failover_plan, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/volumes/failover", volumes_failover, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/volumes/files", volumes_files, NULL, RULE_QUERY_EXEC},
    {HTTP1_POST, "/shoal/v1/volumes/files", volumes_files, NULL, RULE_QUERY_EXEC},
    {HTTP1_GET, "/shoal/v1/volumes/here", volumes_list, NULL, RULE_CLUSTER_VIEWER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/volumes/move", volumes_move_check, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/volumes/move", volumes_move, NULL, RULE_OWNER},
    {HTTP1_DELETE, "/shoal/v1/volumes/move", volumes_move_cancel, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/volumes/renew", volumes_move_renew, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/volumes/copy", volumes_copy, NULL, RULE_OWNER},
    {HTTP1_POST, "/shoal/v1/volumes/precopy", volumes_precopy, NULL, RULE_OWNER},
    {HTTP1_GET, "/shoal/v1/volumes/data", volumes_data, NULL, RULE_NODE},
    {HTTP1_GET, "/shoal/v1/volumes/delta", volumes_delta, NULL, RULE_NODE},
    {HTTP1_GET, "/shoal/v1/volumes/index", volumes_index, NULL, RULE_NODE},
    {HTTP1_GET, "/shoal/v1/volumes/snapshots", volumes_snapshots, NULL, RULE_QUERY_PVC},
    {HTTP1_GET, "/shoal/v1/volumes/snapshots/here", volumes_snapshots_local, NULL,
     RULE_CLUSTER_VIEWER_OR_NODE},
    {HTTP1_GET, "/shoal/v1/ended", logs_terminated_handle, NULL, RULE_CLUSTER_VIEWER_OR_NODE},
};

/* ---- Subresources */

static bool is_scalable(const struct model_kind_info *kind)
{
    return kind->scalable;
}

static bool is_stored(const struct model_kind_info *kind)
{
    return kind->writable && !kind->unreplicated;
}

/* Returns true for Shoal's own kinds that have a status, which only their controllers write. */
static bool has_read_only_status(const struct model_kind_info *kind)
{
    return kind->writable && api_kind(kind)->status != NULL && !status_is_writable(kind);
}

#define PROXY_METHODS                                                                              \
    {HTTP1_POST, HTTP1_DELETE, HTTP1_GET, HTTP1_PATCH, HTTP1_PUT, HTTP1_HEAD, HTTP1_OPTIONS}, 7

static const struct subresource subresources[] = {
    {"log", &model_kind_pod, NULL, logs_handle, {HTTP1_GET}, 1, "", "", "Pod", RULE_RESOURCE},
    {"exec",
     &model_kind_pod,
     NULL,
     exec_handle,
     {HTTP1_POST, HTTP1_GET},
     2,
     "",
     "",
     "PodExecOptions",
     RULE_RESOURCE_CREATE},
    {"ephemeralcontainers",
     &model_kind_pod,
     NULL,
     ephemeral_handle,
     {HTTP1_GET, HTTP1_PATCH, HTTP1_PUT},
     3,
     "",
     "",
     "Pod",
     RULE_RESOURCE},
    {"resize",
     &model_kind_pod,
     NULL,
     resize_handle,
     {HTTP1_GET, HTTP1_PATCH, HTTP1_PUT},
     3,
     "",
     "",
     "Pod",
     RULE_RESOURCE},
    {"attach",
     &model_kind_pod,
     NULL,
     attach_handle,
     {HTTP1_POST, HTTP1_GET},
     2,
     "",
     "",
     "PodAttachOptions",
     RULE_RESOURCE_CREATE},
    {"portforward",
     &model_kind_pod,
     NULL,
     portforward_handle,
     {HTTP1_POST, HTTP1_GET},
     2,
     "",
     "",
     "PodPortForwardOptions",
     RULE_RESOURCE_CREATE},
    {"proxy", &model_kind_pod, NULL, proxy_pod_handle, PROXY_METHODS, "", "", "PodProxyOptions",
     RULE_RESOURCE},
    {"proxy", &model_kind_service, NULL, proxy_service_handle, PROXY_METHODS, "", "",
     "ServiceProxyOptions", RULE_RESOURCE},
    {"proxy",
     &model_kind_node,
     NULL,
     proxy_node_handle,
     {HTTP1_GET, HTTP1_HEAD},
     2,
     "",
     "",
     "NodeProxyOptions",
     RULE_RESOURCE},
    {"scale",
     NULL,
     is_scalable,
     scale_handle,
     {HTTP1_GET, HTTP1_PATCH, HTTP1_PUT},
     3,
     "autoscaling",
     "v1",
     "Scale",
     RULE_RESOURCE},
    {"token",
     &model_kind_serviceaccount,
     NULL,
     serviceaccounts_token_handle,
     {HTTP1_POST},
     1,
     "authentication.k8s.io",
     "v1",
     "TokenRequest",
     RULE_RESOURCE},
    {"binding",
     &model_kind_pod,
     NULL,
     binding_handle,
     {HTTP1_POST},
     1,
     "",
     "",
     "Binding",
     RULE_RESOURCE},
    {"eviction",
     &model_kind_pod,
     NULL,
     evict_handle,
     {HTTP1_POST},
     1,
     "policy",
     "v1",
     "Eviction",
     RULE_RESOURCE},
    {"status",
     NULL,
     status_is_writable,
     status_handle,
     {HTTP1_GET, HTTP1_PATCH, HTTP1_PUT},
     3,
     "",
     "",
     "",
     RULE_RESOURCE},
    {"status",
     NULL,
     has_read_only_status,
     status_handle,
     {HTTP1_GET},
     1,
     "",
     "",
     NULL,
     RULE_RESOURCE},
    {"approval",
     &model_kind_certificatesigningrequest,
     NULL,
     status_handle,
     {HTTP1_GET, HTTP1_PATCH, HTTP1_PUT},
     3,
     "",
     "",
     "CertificateSigningRequest",
     RULE_RESOURCE},
    {"finalize",
     &model_kind_namespace,
     NULL,
     namespace_finalize_handle,
     {HTTP1_PUT},
     1,
     "",
     "",
     "",
     RULE_RESOURCE},
    {"plan",
     NULL,
     model_kind_is_workload,
     plan_handle,
     {HTTP1_POST},
     1,
     "",
     "",
     NULL,
     RULE_RESOURCE},
    {"why", NULL, model_kind_is_workload, why_handle, {HTTP1_GET}, 1, "", "", NULL, RULE_RESOURCE},
    {"history", NULL, is_stored, history_handle, {HTTP1_GET}, 1, "", "", NULL, RULE_RESOURCE},
};

const struct route_tables route_tables = {routes, ARRAY_LENGTH(routes), subresources,
                                          ARRAY_LENGTH(subresources)};

/* Returns true for the requests whose operation in admission is CONNECT. */
static bool is_connection(const struct subresource *subresource)
{
    return subresource->rule == RULE_RESOURCE_CREATE || string_equal(subresource->name, "proxy");
}

static bool open_connection(struct write *write)
{
    if (!admit_connection(write))
        return false;
    subresource_find(write->api, write->path.kind, write->path.subresource)
        ->handle(write->request, &write->request->subject);
    return true;
}

/* A connection stores nothing, but waits for admission as a write does. */
static const struct write_stage connection_stages[] = {
    {WRITE_REVIEWING, open_connection},
    WRITE_STAGES_END,
};

static void serve_subresource(struct api_request *request, const struct resource_path *path)
{
    const struct subresource *found = subresource_find(request->api, path->kind, path->subresource);
    if (found == NULL && path->kind->is_custom) {
        respond_not_found(request, path->kind, path->name);
        return;
    }
    if (found == NULL) {
        buf_auto_t message = BUF_INIT;
        buf_printf(&message, "%s/%s is not served", path->kind->plural, path->subresource);
        respond_status(request, 404, "NotFound", json_object(), buf_text(&message));
        return;
    }
    for (size_t i = 0; i < found->methods_count; i++)
        if (found->methods[i] == request->method) {
            if (is_connection(found))
                write_start(request, connection_stages);
            else
                found->handle(request, path);
            return;
        }
    respond_failure(request, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                    http1_method_str(request->method));
}

/* ---- Resources: /api/v1/... and /apis/GROUP/VERSION/... */

/* Calls the handler, unless the request has a write to resume. */
static void serve_subject(struct api_request *request, const struct resource_path *path)
{
    if (request->write == NULL && path->subresource == NULL)
        objects_handle(request, path);
    else if (request->write == NULL)
        serve_subresource(request, path);
    if (request->write != NULL)
        writes_run(request->write);
}

static void serve_resource(struct api_request *request, const struct model_kind_info *kind)
{
    const struct resource_url *url = &request->url;
    const struct resource_path path = {
        .kind = kind,
        .namespace_name = url->namespace_name,
        .name = url->name[0] != '\0' ? url->name : NULL,
        .subresource = url->subresource[0] != '\0' ? url->subresource : NULL,
    };
    const enum http1_method method = request->method;
    request->subject = path;
    /* The checks of an update, such as webhooks, find the old object by the URL. */
    if (kind->namespaced && path.name != NULL && path.namespace_name[0] == '\0' &&
        (method == HTTP1_PUT || method == HTTP1_PATCH)) {
        respond_not_found(request, kind, path.name);
        return;
    }
    /* A peer that gets the request does not know what kind of token it had. */
    if (request->write == NULL && !kind->unreplicated && trust_note_caller(request)) {
        trust_store(request);
        return;
    }
    if (kind->is_custom)
        custom_begin(request, kind);
    changes_follow_writer(request, &path);
    if (api_kind(kind)->deprecation != NULL && path.subresource == NULL)
        respond_warning(request, api_kind(kind)->deprecation);
    if (path.subresource == NULL || request->tail != NULL || model_may_be_name(kind, path.name))
        quarantine_guard(request, &path, serve_subject);
    else
        respond_not_found(request, kind, path.name);
}

/* ---- Fixed paths */

bool route_authorize(struct api_request *request)
{
    route_resolve(request);
    /* Check this first, because authorization needs the cluster's objects. */
    if (bootstrap_excludes(request)) {
        bootstrap_reject(request);
        return false;
    }
    return audit_on_decision(request, access_allows(request));
}

void route_headers(struct api_request *request)
{
    if (request->route != NULL && request->route->begin != NULL && !safe_mode_excludes(request))
        request->route->begin(request);
}

/* Returns true if the client accepts only a Table for a result that has no such form, such as an
 * access review. */
static bool demands_table(const struct api_request *request)
{
    const char *accept = buf_text(&request->accept);
    if (request->route == NULL || request->route->handle == NULL || request->method != HTTP1_POST ||
        *accept == '\0')
        return false;
    while (*accept != '\0') {
        size_t length = strcspn(accept, ",");
        const char *table = strstr(accept, "as=Table");
        if (table == NULL || table >= accept + length)
            return false;
        accept += length + (accept[length] == ',');
    }
    return true;
}

/* These routes store settings, credentials and image names without a coordinator, so that a
 * revocation on any node prevails (docs/adr/0269). They need a majority like other writes. */
static bool route_needs_majority(const struct api_request *request)
{
    static void (*const writers[])(struct api_request *) = {
        bans_delete,         credentials_add_token,  credentials_create,
        credentials_restore, entry_restore_provider, oidc_put,
        quarantines_release, set_aside_restore,      images_remove,
        session_create};
    HOOKS_FOREACH (table, features_api, needs_majority)
        if ((*table)->needs_majority(request))
            return true;
    for (size_t i = 0; i < ARRAY_LENGTH(writers); i++)
        if (request->route->handle == writers[i])
            return true;
    return false;
}

/* These routes lock someone out, or take over the vote, so they must work without a majority. That
 * is only for root on the node. A token may have been revoked, and its holder could otherwise lock
 * out the other administrators, or make this node a majority of its own. */
static bool route_is_emergency(const struct api_request *request)
{
    static void (*const handlers[])(struct api_request *) = {
        bans_put, credentials_delete, keys_step, oidc_delete, roster_reset_handle};
    for (size_t i = 0; i < ARRAY_LENGTH(handlers); i++)
        if (request->route->handle == handlers[i])
            return true;
    return false;
}

static void serve_route(struct api_request *request)
{
    const bool needs_root = route_is_emergency(request) && !request->client.local;
    /* Requests that any pod may send could flood the log, so their handlers decide. */
    if (request->method != HTTP1_GET && request->rule != RULE_RESOURCE &&
        request->rule != RULE_AUTHENTICATED && !request->user.is_node)
        access_log(request, http1_method_str(request->method), request->path);
    if (needs_root && core_require_majority(request->api->host.core, &ERROR_INIT) < 0)
        respond_error(request, ERROR_UNAVAILABLE,
                      "this node does not reach a majority of the voters, so it cannot confirm "
                      "your access; use another node, or run the command as root on this one");
    else if (needs_root || route_needs_majority(request))
        confirm_access(request, request->route->handle);
    else
        request->route->handle(request);
}

void route(struct api_request *request)
{
    /* The user may have lost the permission while the request waited. A write that has conflicted
     * with the revocation resumes before the open requests are checked again, and would undo it. */
    if (request->client.needs_auth &&
        request->credentials_generation != request->api->credentials.generation)
        access_authenticate(request);
    if (!route_authorize(request))
        return;
    bootstrap_warn(request);
    const struct model_kind_info *kind = route_kind_of(&request->url);
    const struct extension *extension = NULL;
    if (request->too_large)
        respond_failure(request, 413, "RequestEntityTooLarge", NULL,
                        "the request body exceeds the limit of %zu bytes", API_BODY_BYTES_MAX);
    else if (request->malformed != NULL)
        respond_failure(request, 400, "BadRequest", NULL, "the URL %s", request->malformed);
    else if (safe_mode_excludes(request))
        respond_failure(request, 503, "ServiceUnavailable", NULL,
                        "node %s is in safe mode and serves only objects; use another node",
                        request->api->host.node_name);
    else if ((extension = extension_of_request(request)) != NULL)
        extension_serve(request, extension);
    else if (demands_table(request))
        respond_failure(request, 406, "NotAcceptable", NULL,
                        "the result cannot be converted to a Table; accept application/json");
    else if (request->route != NULL && request->route->handle != NULL)
        serve_route(request);
    else if (request->other_method)
        respond_failure(request, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                        http1_method_str(request->method));
    else if (kind != NULL || (kind = definitions_resolve(request)) != NULL)
        serve_resource(request, kind);
    else if (!definitions_fetch(request))
        respond_unserved(request);
}
