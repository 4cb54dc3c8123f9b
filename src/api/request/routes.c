/* Finds what the path of a request names. */
#include "src/api/request/routes.h"
#include "base/array.h"
#include "base/text.h"
#include "model/validation/name.h"
#include "src/api/hooks.h"
#include "src/api/server/route.h"

#include <string.h>

const struct route *route_at(const struct route_tables *base, size_t index)
{
    for (size_t i = 0; index >= base->routes_count; base = &features_api[i++]->tables) {
        if (features_api[i] == NULL)
            return NULL;
        index -= base->routes_count;
    }
    return &base->routes[index];
}

const struct subresource *subresource_at(const struct route_tables *base, size_t index)
{
    for (size_t i = 0; index >= base->subresources_count; base = &features_api[i++]->tables) {
        if (features_api[i] == NULL)
            return NULL;
        index -= base->subresources_count;
    }
    return &base->subresources[index];
}

bool subresource_applies(const struct subresource *subresource, const struct model_kind_info *kind)
{
    return subresource->parent != NULL ? kind == subresource->parent : subresource->supported(kind);
}

const struct subresource *subresource_find(const struct api *api,
                                           const struct model_kind_info *kind, const char *name)
{
    const struct subresource *row;
    for (size_t i = 0; (row = subresource_at(api->routes, i)) != NULL; i++)
        if (string_equal(row->name, name) && subresource_applies(row, kind))
            return row;
    return NULL;
}

static bool is(const struct api_request *request, size_t index, const char *text)
{
    return index < request->parts_count && string_equal(request->parts[index], text);
}

static const char *part_at(const struct api_request *request, size_t index)
{
    return index < request->parts_count ? request->parts[index] : "";
}

/* Turns the older form of a watch, with the segment "watch", into the list that it stands for. */
static void rewrite_watch(struct api_request *request)
{
    const char *selector = request_query(request, "fieldSelector");
    buf_auto_t text = BUF_INIT;
    request_override_query(request, "watch", "true");
    if (request->url.name[0] == '\0')
        return;
    buf_printf(&text, "metadata.name=%s", request->url.name);
    /* A forwarded request has this term already. Authorization recognizes it only on its own. */
    if (selector != NULL && selector[0] != '\0' && !string_equal(selector, buf_text(&text)))
        buf_printf(&text, ",%s", selector);
    request_override_query(request, "fieldSelector", buf_text(&text));
    request->url.name = "";
}

/* Parses [watch/][namespaces/{namespace}/]{resource}[/{name}[/{subresource}]] below the version. */
static void parse_url(struct api_request *request)
{
    bool core = is(request, 0, "api");
    size_t at = core ? 2 : 3;
    if ((!core && !is(request, 0, "apis")) || request->parts_count <= at)
        return;
    struct resource_url url = {.group = core ? "" : request->parts[1],
                               .version = request->parts[at - 1],
                               .namespace_name = ""};
    const bool watches =
        request->method == HTTP1_GET && is(request, at, "watch") && request->parts_count > at + 1;
    at += watches;
    /* A Namespace has its own subresources, whose names never collide with resource names. */
    if (is(request, at, "namespaces") && request->parts_count >= at + 3 &&
        subresource_find(request->api, &model_kind_namespace, request->parts[at + 2]) == NULL) {
        url.namespace_name = request->parts[at + 1];
        at += 2;
    }
    url.resource = request->parts[at];
    url.name = part_at(request, at + 1);
    url.subresource = part_at(request, at + 2);
    request->url = url;
    if (request->parts_count > at + 3 - watches)
        request->malformed = "has extra segments after the subresource";
    else if (url.namespace_name[0] != '\0' && !model_is_namespace_name(url.namespace_name))
        request->malformed = "has an invalid namespace name";
    else if (watches)
        rewrite_watch(request);
}

const struct model_kind_info *route_kind_of(const struct resource_url *url)
{
    const struct model_kind_info *kind =
        url->resource != NULL ? model_kind_find_resource(url->group, url->version, url->resource)
                              : NULL;
    /* Namespace permissions must not reach cluster-scoped objects. */
    return kind != NULL && (kind->namespaced || url->namespace_name[0] == '\0') ? kind : NULL;
}

/* Matches a route pattern, and stores the "{name}" segment in `request->name`. */
static bool matches(struct api_request *request, const char *path)
{
    const char *name = NULL;
    size_t index = 0;
    for (; *path == '/'; index++) {
        const char *part = path + 1;
        size_t length = strcspn(part, "/");
        path = part + length;
        if (index >= request->parts_count)
            return false;
        if (string_equal(part, "..."))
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

static void find_route(struct api_request *request)
{
    const struct route *row;
    for (size_t i = 0; request->route == NULL && (row = route_at(request->api->routes, i)) != NULL;
         i++) {
        if (!matches(request, row->path))
            continue;
        if (row->method == request->method)
            request->route = row;
        else
            request->other_method = true;
    }
}

static enum access_rule rule_of(const struct api_request *request)
{
    const struct model_kind_info *kind = route_kind_of(&request->url);
    const struct subresource *subresource =
        kind != NULL ? subresource_find(request->api, kind, request->url.subresource) : NULL;
    if (request->route != NULL)
        return request->route->rule;
    if (request->url.resource != NULL)
        return subresource != NULL ? subresource->rule : RULE_RESOURCE;
    /* Clients probe for API versions, and expect a 404 for those that do not exist. */
    bool discovers = request->method == HTTP1_GET &&
                     (is(request, 0, "api") || is(request, 0, "apis") || is(request, 0, "openapi"));
    return discovers ? RULE_AUTHENTICATED : RULE_UNSERVED;
}

void route_resolve(struct api_request *request)
{
    if (request->resolved)
        return;
    request->resolved = true;
    if (request->malformed == NULL)
        parse_url(request);
    if (request->malformed == NULL)
        find_route(request);
    request->rule = request->malformed == NULL ? rule_of(request) : RULE_AUTHENTICATED;
}

enum access_rule route_rule_of(struct api *api, const char *verb, const char *path)
{
    static const struct {
        const char *verb;
        enum http1_method method;
    } verbs[] = {{"get", HTTP1_GET}, {"post", HTTP1_POST},  {"create", HTTP1_POST},
                 {"put", HTTP1_PUT}, {"update", HTTP1_PUT}, {"delete", HTTP1_DELETE}};
    /* Treat unknown verbs as PATCH, which no non-resource route accepts. */
    struct api_request request = {.api = api, .method = HTTP1_PATCH};
    for (size_t i = 0; i < ARRAY_LENGTH(verbs); i++)
        if (string_equal(verbs[i].verb, verb))
            request.method = verbs[i].method;
    request_parse_path(&request, path, strlen(path));
    route_resolve(&request);
    bool is_path = request.malformed == NULL && request.url.resource == NULL;
    enum access_rule rule = is_path ? request.rule : RULE_UNSERVED;
    request_clear(&request);
    return rule;
}
