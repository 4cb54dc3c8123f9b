/* Serves /version, the health checks, and API discovery. */
#include <string.h>

#include "base/architecture.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/custom/definitions.h"
#include "src/api/custom/local_groups.h"
#include "src/api/kinds/kinds.h"
#include "src/api/read/aggregated_discovery.h"
#include "src/api/read/cached_documents.h"
#include "src/api/read/read.h"
#include "src/api/request/routes.h"

void health_handle(struct api_request *request)
{
    respond(request, 200, "text/plain", (struct bytes){(const uint8_t *)"ok", 2});
}

/* Serves /version with every field that Kubernetes returns, as the Python client requires. */
void version_handle(struct api_request *request)
{
    const struct api *api = request->api;
    buf_auto_t git = BUF_INIT;
    buf_printf(&git, "v1.34.0+shoal%s", api->host.version);
    const char *commit = string_or_empty(api->host.commit);
    size_t digits = strspn(commit, "0123456789abcdef");
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:s, s:s%, s:s, s:s, s:s, s:s, s:s, s:s}", "major", "1",
                           "minor", "34", "gitVersion", buf_text(&git), "gitCommit", commit, digits,
                           "gitTreeState", commit[digits] == '-' ? "dirty" : "clean", "buildDate",
                           "", "goVersion", "", "compiler", "gcc", "platform",
                           "linux/" ARCHITECTURE, "shoalVersion", api->host.version));
}

/* ---- Resources of an API group version */

static json_t *resource(const struct model_kind_info *info)
{
    json_t *verbs = info->writable ? json_pack("[s,s,s*,s,s,s,s,s]", "create", "delete",
                                               info->defines_namespace ? NULL : "deletecollection",
                                               "get", "list", "patch", "update", "watch")
                                   : json_pack("[s,s,s]", "get", "list", "watch");
    if (api_kind(info)->has_own_writes) {
        json_array_insert_new(verbs, 0, json_string("delete"));
        json_array_append_new(verbs, json_string("patch"));
        json_array_append_new(verbs, json_string("update"));
    }
    json_t *json =
        json_pack("{s:s, s:s, s:b, s:s, s:o}", "name", info->plural, "singularName", info->singular,
                  "namespaced", (int)info->namespaced, "kind", info->name, "verbs", verbs);
    if (info->short_name != NULL)
        json_object_set_new(json, "shortNames",
                            json_pack("[s, s*]", info->short_name, info->other_short_name));
    if (info->category != NULL)
        json_object_set_new(json, "categories", json_pack("[s]", info->category));
    if (info->custom != NULL) {
        const json_t *spec = info->custom->definition->spec;
        json_object_set(json, "shortNames", field_at(spec, "names.shortNames"));
        json_object_set(json, "categories", field_at(spec, "names.categories"));
    }
    return json;
}

/* HEAD and OPTIONS have no verbs of their own. */
static const char *const method_verbs[HTTP1_TRACE + 1] = {[HTTP1_DELETE] = "delete",
                                                          [HTTP1_GET] = "get",
                                                          [HTTP1_PATCH] = "patch",
                                                          [HTTP1_POST] = "create",
                                                          [HTTP1_PUT] = "update"};

static void add_subresources(const struct api *api, json_t *list,
                             const struct model_kind_info *info)
{
    const struct subresource *part;
    for (size_t i = 0; (part = subresource_at(api->routes, i)) != NULL; i++) {
        if (part->kind == NULL || !subresource_applies(part, info))
            continue;
        buf_auto_t path = BUF_INIT;
        json_t *verbs = json_array();
        for (size_t method = 0; method < part->methods_count; method++)
            if (method_verbs[part->methods[method]] != NULL)
                json_array_append_new(verbs, json_string(method_verbs[part->methods[method]]));
        buf_printf(&path, "%s/%s", info->plural, part->name);
        json_t *json = json_pack("{s:s, s:s, s:b, s:s, s:o}", "name", buf_text(&path),
                                 "singularName", "", "namespaced", (int)info->namespaced, "kind",
                                 part->kind[0] != '\0' ? part->kind : info->name, "verbs", verbs);
        if (part->group[0] != '\0') {
            json_object_set_new(json, "group", json_string(part->group));
            json_object_set_new(json, "version", json_string(part->version));
        }
        json_array_append_new(list, json);
    }
}

static void add_metered(json_t *list, const char *plural, const char *kind, bool namespaced)
{
    json_array_append_new(list, json_pack("{s:s, s:s, s:b, s:s, s:[s,s]}", "name", plural,
                                          "singularName", "", "namespaced", (int)namespaced, "kind",
                                          kind, "verbs", "get", "list"));
}

static void add_reviews(json_t *list, const char *group, const char *version)
{
    for (size_t i = 0; i < REVIEWS_COUNT; i++)
        if (string_equal(review_resources[i].group, group) && string_equal(version, "v1"))
            json_array_append_new(list, json_pack("{s:s+, s:s, s:b, s:s, s:[s]}", "name",
                                                  review_resources[i].singular, "s", "singularName",
                                                  review_resources[i].singular, "namespaced",
                                                  (int)review_resources[i].namespaced, "kind",
                                                  review_resources[i].kind, "verbs", "create"));
}

static json_t *resources_of(struct api *api, const char *group, const char *version)
{
    json_t *list = json_array();
    const struct model_kind_info *info = NULL;
    for (size_t i = 0; (info = kinds_served(api, i)) != NULL; i++) {
        if (!model_kind_has_version(info, group, version))
            continue;
        json_array_append_new(list, resource(info));
        add_subresources(api, list, info);
    }
    if (string_equal(group, METRICS_GROUP) && string_equal(version, METRICS_VERSION)) {
        add_metered(list, "nodes", "NodeMetrics", false);
        add_metered(list, "pods", "PodMetrics", true);
    }
    add_reviews(list, group, version);
    return list;
}

static json_t *resource_list(const struct api_request *request)
{
    bool core = request->parts_count == 2;
    const char *group = core ? "" : request->parts[1];
    const char *version = request->parts[request->parts_count - 1];
    json_t *list = resources_of(request->api, group, version);
    if (json_array_size(list) == 0) {
        json_decref(list);
        return NULL;
    }
    buf_auto_t group_version = BUF_INIT;
    buf_printf(&group_version, "%s%s%s", group, core ? "" : "/", version);
    return json_pack("{s:s, s:s, s:s, s:o}", "kind", "APIResourceList", "apiVersion", "v1",
                     "groupVersion", buf_text(&group_version), "resources", list);
}

/* Serves /api/v1 and /apis/GROUP/VERSION. */
void resources_handle(struct api_request *request)
{
    const char *group = request->parts_count == 2 ? "" : request->parts[1];
    if (!documents_respond(request, NULL, documents_group_stamp(request->api, group),
                           resource_list))
        respond_unserved(request);
}

/* ---- API groups */

static json_t *core_group_list(const struct api_request *request)
{
    json_t *version = aggregated_discovery_version("v1", resources_of(request->api, "", "v1"));
    return aggregated_discovery_list(
        json_pack("[o]", aggregated_discovery_group("", json_pack("[o]", version))));
}

void core_versions_handle(struct api_request *request)
{
    if (aggregated_discovery_is_wanted(request)) {
        (void)documents_respond(request, AGGREGATED_DISCOVERY_TYPE, 0, core_group_list);
        return;
    }
    /* Every node serves the API, so the client should keep the address that it used. */
    json_t *address = present_text(bytes_of_string(buf_text(&request->host)));
    respond_json(request, 200,
                 json_pack("{s:s, s:[s], s:[{s:s, s:o}]}", "kind", "APIVersions", "versions", "v1",
                           "serverAddressByClientCIDRs", "clientCIDR", "0.0.0.0/0", "serverAddress",
                           address));
}

/* Extensions follow the local groups, whatever their priority, so they cannot take over a short
 * name. */
static json_t *groups_by_name(struct api *api)
{
    json_t *groups = discovery_local_groups(api);
    for (const struct extension *at = NULL; (at = extensions_next(api, at)) != NULL;)
        discovery_add_version(groups, at->group, at->version);
    return groups;
}

static json_t *aggregate_version(struct api *api, const char *group, const char *version)
{
    const struct extension *extension = extensions_find(api, group, version);
    if (extension == NULL)
        return aggregated_discovery_version(version, resources_of(api, group, version));
    json_t *json = aggregated_discovery_version(version, json_incref(extension->resources));
    if (!extension->is_available || extension->resources == NULL)
        json_object_set_new(json, "freshness", json_string("Stale"));
    return json;
}

static json_t *aggregate(struct api *api, const char *name, const json_t *group)
{
    json_t *versions = json_array();
    JSON_ARRAY_FOREACH (item, json_object_get(group, "versions")) {
        const char *version = field_text(item, "version");
        json_array_append_new(versions, aggregate_version(api, name, version));
    }
    return aggregated_discovery_group(name, versions);
}

void respond_unserved(struct api_request *request)
{
    static const char text[] = "404 page not found\n";
    json_auto_t *groups = groups_by_name(request->api);
    if (request->parts_count > 1 && string_equal(request->parts[0], "apis") &&
        json_object_get(groups, request->parts[1]) == NULL)
        respond(request, 404, "text/plain; charset=utf-8",
                (struct bytes){(const uint8_t *)text, sizeof(text) - 1});
    else
        respond_failure(request, 404, "NotFound", NULL, "%s is not served", request->path);
}

static json_t *group_list(const struct api_request *request)
{
    bool aggregated = aggregated_discovery_is_wanted(request);
    json_t *groups = groups_by_name(request->api), *list = json_array();
    JSON_OBJECT_FOREACH (name, group, groups)
        json_array_append_new(list, aggregated ? aggregate(request->api, name, group)
                                               : json_incref(group));
    json_decref(groups);
    return aggregated ? aggregated_discovery_list(list)
                      : json_pack("{s:s, s:s, s:o}", "kind", "APIGroupList", "apiVersion", "v1",
                                  "groups", list);
}

void groups_handle(struct api_request *request)
{
    const char *type = aggregated_discovery_is_wanted(request) ? AGGREGATED_DISCOVERY_TYPE : NULL;
    (void)documents_respond(request, type, documents_stamp(request->api), group_list);
}

static json_t *named_group(const struct api_request *request)
{
    json_auto_t *groups = groups_by_name(request->api);
    json_t *group = json_incref(json_object_get(groups, request->name));
    json_object_set_new(group, "kind", json_string("APIGroup"));
    json_object_set_new(group, "apiVersion", json_string("v1"));
    return group;
}

void group_handle(struct api_request *request)
{
    if (!documents_respond(request, NULL, documents_stamp(request->api), named_group))
        respond_unserved(request);
}
