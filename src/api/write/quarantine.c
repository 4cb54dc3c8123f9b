#include "src/api/write/quarantine.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/api/auth/authorize.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/pending.h"
#include "src/api/request/routes.h"

/* ---- Admission */

struct restriction {
    const struct model_key *written;
    const char *found; /* Key of a quarantined object that restricts the namespace. */
};

static bool find_restriction(void *context, const struct core_quarantine *quarantine,
                             bool is_current)
{
    struct restriction *search = context;
    struct model_key key;
    if (!is_current || !model_key_parse(quarantine->key, &key) ||
        !api_kind(model_kind_info(key.kind))->restricts_namespace)
        return true;
    bool is_itself =
        key.kind == search->written->kind && string_equal(key.name, search->written->name);
    const char *restricted = key.namespace_name[0] != '\0' ? key.namespace_name : key.name;
    if (!is_itself && string_equal(restricted, search->written->namespace_name))
        search->found = quarantine->key;
    return search->found == NULL;
}

bool quarantine_admits(struct api_request *request, const struct model_key *key)
{
    const struct core *core = request->api->host.core;
    struct restriction search = {.written = key};
    if (key->namespace_name[0] == '\0' || access_is_owner(&request->user))
        return true;
    core_each_quarantine(core, find_restriction, &search);
    if (search.found != NULL)
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s restricts this namespace and is quarantined; ask an administrator to "
                        "edit or delete it",
                        search.found);
    return search.found == NULL;
}

void quarantine_guard(struct api_request *request, const struct resource_path *path,
                      void (*handle)(struct api_request *request, const struct resource_path *path))
{
    struct api *api = request->api;
    enum http1_method method = request->method;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (method == HTTP1_GET || method == HTTP1_HEAD || method == HTTP1_DELETE) {
        handle(request, path);
    } else if (core_namespace_is_blocked(api->host.core, path->namespace_name) &&
               !access_is_owner(&request->user)) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "namespace %s accepts only deletions, because its objects crashed agents "
                        "repeatedly; ask an administrator to run `shoal admin quarantine list`",
                        path->namespace_name);
    } else {
        bool named = model_key_of(&key, path->kind, path->namespace_name,
                                  path->name != NULL ? path->name : "(new)");
        core_enter_request(api->host.core, named ? model_key_format(&key, text) : NULL,
                           api_now(api).wall_ms);
        handle(request, path);
        core_leave(api->host.core);
    }
}

/* ---- Safe mode */

bool safe_mode_excludes(struct api_request *request)
{
    static const char *const served[] = {
        "/apis/auth",        "/openapi/",        "/shoal/v1/access",      "/shoal/v1/backup",
        "/shoal/v1/events/", "/shoal/v1/gossip", "/shoal/v1/quarantines", "/shoal/v1/rollback",
        "/shoal/v1/servers"};
    const struct route *route = request->route;
    if (!core_is_in_safe_mode(request->api->host.core))
        return false;
    if (route == NULL)
        return request->url.resource != NULL && request->url.subresource[0] != '\0';
    for (size_t i = 0; i < ARRAY_LENGTH(served); i++)
        if (string_has_prefix(route->path, served[i]))
            return false;
    /* Safe mode still serves health checks and discovery. */
    return route->rule != RULE_PUBLIC && route->rule != RULE_AUTHENTICATED &&
           !access_rule_reads_query(route->rule);
}

/* ---- Quarantine records */

struct listing {
    struct api *api;
    json_t *items;
};

static bool add_item(void *context, const struct core_quarantine *quarantine, bool is_current)
{
    const struct listing *listing = context;
    struct model_key key;
    char version[24], node[256];
    if (!model_key_parse(quarantine->key, &key))
        return true;
    TEXT_FORMAT(version, "%" PRIu64, quarantine->version.hlc);
    json_array_append_new(
        listing->items,
        json_pack("{s:s, s:{s:s, s:s, s:s, s:s}, s:b, s:b, s:b, s:s, s:o}", "id",
                  quarantine->record_key + strlen(CORE_QUARANTINE_PREFIX), "object", "resource",
                  model_kind_info(key.kind)->singular, "namespace", key.namespace_name, "name",
                  key.name, "resourceVersion", version, "request",
                  quarantine->version.node == TRAIL_REQUEST, "current", is_current,
                  "blocksNamespace",
                  core_namespace_is_blocked(listing->api->host.core, key.namespace_name),
                  "reportedBy", nodes_name(listing->api, quarantine->reporter, node), "since",
                  present_time(quarantine->since_wall_ms)));
    return true;
}

void quarantines_list(struct api_request *request)
{
    struct listing listing = {.api = request->api, .items = json_array()};
    core_each_quarantine(request->api->host.core, add_item, &listing);
    respond_json(request, 200,
                 json_pack("{s:s, s:o}", "kind", "QuarantineList", "items", listing.items));
}

void quarantines_release(struct api_request *request)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, CORE_QUARANTINE_PREFIX "%s", request->name);
    const struct core_request core_request = {.verb = CORE_DELETE, .key = key};
    access_log(request, "DELETE", key);
    pending_submit(request, &core_request, quarantines_list);
}
