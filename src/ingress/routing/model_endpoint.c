#include "routing/model_endpoint.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"

/* ---- Rules */

struct endpoint endpoint_of(const struct route *routes, size_t count, const struct route *found)
{
    struct endpoint endpoint = {found, routes_count_alike(routes, count, found), found};
    for (size_t i = endpoint.count; i-- > 0;)
        if (found[i].model != NULL && found[i].access != NULL && access_restricts(found[i].access))
            endpoint.rules = &found[i];
    return endpoint;
}

const struct route *endpoint_find_model(const struct endpoint *endpoint, const char *name)
{
    for (size_t i = 0; i < endpoint->count; i++)
        if (endpoint->routes[i].model != NULL && string_equal(endpoint->routes[i].model, name))
            return &endpoint->routes[i];
    return NULL;
}

bool endpoint_serves(const struct endpoint *endpoint, const struct route *route)
{
    return route->model != NULL && access_implies(endpoint->rules->access, route->access);
}

const struct route *endpoint_apply_rules(const struct endpoint *endpoint, const struct route *route,
                                         struct endpoint_route *space)
{
    const struct access_policy *shared = endpoint->rules->access, *own = route->access;
    space->route = *route;
    space->route.cors = endpoint->rules->cors;
    if (shared == NULL)
        return &space->route;
    space->access = *shared;
    space->route.access = &space->access;
    if (own != NULL && rate_limits_exist(&own->limits)) {
        space->access.limits = own->limits;
        space->access.unlimited = own->unlimited;
    }
    return &space->route;
}

/* ---- Paths */

/* Model servers offer their administration on the same port, without a password, and some of it
 * below /v1. Only paths that are known to be harmless are therefore forwarded. */
static const char *const inference_paths[] = {
    /* OpenAI */
    "/audio/speech",
    "/audio/transcriptions",
    "/audio/translations",
    "/chat/completions",
    "/completions",
    "/embeddings",
    "/images/edits",
    "/images/generations",
    "/images/variations",
    "/moderations",
    "/responses",
    "/responses/input_tokens",
    /* Anthropic */
    "/messages",
    "/messages/count_tokens",
    /* vLLM and llama.cpp */
    "/classify",
    "/detokenize",
    "/infill",
    "/rerank",
    "/score",
    "/tokenize",
    /* Ollama */
    "/api/chat",
    "/api/embed",
    "/api/embeddings",
    "/api/generate",
    "/api/show",
};

static struct bytes without_query(struct bytes target)
{
    const uint8_t *query = memchr(target.data, '?', target.size_bytes);
    return (struct bytes){target.data,
                          query != NULL ? (size_t)(query - target.data) : target.size_bytes};
}

static struct bytes skip(struct bytes text, size_t size_bytes)
{
    return (struct bytes){text.data + size_bytes, text.size_bytes - size_bytes};
}

static bool is_inference_path(struct bytes method, struct bytes path)
{
    if (bytes_have_prefix(path, "/v1/") || bytes_have_prefix(path, "/v2/"))
        path = skip(path, strlen("/v1"));
    if (bytes_equal_string(method, "GET"))
        return bytes_equal_string(path, "/realtime");
    for (size_t i = 0; i < ARRAY_LENGTH(inference_paths); i++)
        if (bytes_equal_string(path, inference_paths[i]))
            return bytes_equal_string(method, "POST");
    return false;
}

/* A server may be configured to expect the route's path in front of its own. */
bool endpoint_is_inference(const struct route *route, struct bytes method, struct bytes target)
{
    const struct bytes path = without_query(target);
    size_t prefix_bytes = strlen(route->path);
    prefix_bytes -= prefix_bytes > 0 && route->path[prefix_bytes - 1] == '/';
    return is_inference_path(method, path) || (bytes_have_prefix(path, route->path) &&
                                               is_inference_path(method, skip(path, prefix_bytes)));
}

static bool matches_pattern(struct bytes pattern, struct bytes path)
{
    if (pattern.data[pattern.size_bytes - 1] != '*')
        return bytes_equal(pattern, path);
    return --pattern.size_bytes <= path.size_bytes &&
           memcmp(pattern.data, path.data, pattern.size_bytes) == 0;
}

bool endpoint_is_listed(const struct route *route, struct bytes target)
{
    static const char separators[] = ", \t\r\n";
    buf_auto_t folded = BUF_INIT;
    for (const char *at = route->model_paths; *(at += strspn(at, separators)) != '\0';) {
        const struct bytes pattern = {(const uint8_t *)at, strcspn(at, separators)};
        /* A server could read "/files/..%2Fadmin" as a path that "/files/" does not cover. */
        if (matches_pattern(pattern, without_query(target)))
            return routes_fold(target, &folded);
        at += pattern.size_bytes;
    }
    return false;
}
