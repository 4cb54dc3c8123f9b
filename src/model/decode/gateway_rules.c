/* Decodes the rules of HTTPRoutes and GRPCRoutes. A value of the wrong type makes the whole route
 * invalid. A value that the proxy cannot honor affects only its rule. */
#include "src/model/decode/gateway_rules.h"

#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/units/timestamp.h"
#include "src/model/validation/formats.h"

/* The limits of the specification. */
#define RULE_MATCHES_MAX    64
#define RULE_PATH_BYTES_MAX 1024
/* The headers that one filter adds. A whole head can have 32 KiB. */
#define RULE_EDITS_BYTES_MAX ((size_t)8 << 10)

size_t model_gateway_count(struct derivation *decoder, const char *key, size_t count,
                           size_t count_max)
{
    if (count <= count_max)
        return count;
    derive_fail(decoder, key);
    return 0;
}

const char *model_gateway_text(struct derivation *decoder, const char *key, const char *text)
{
    return model_gateway_count(decoder, key, strlen(text), MODEL_NAME_CHARS_MAX) > 0
               ? derive_text(decoder, text)
               : "";
}

struct model_gateway_ref model_gateway_ref(struct derivation *decoder,
                                           const struct kube_gateway_ref *ref,
                                           struct model_gateway_ref defaults)
{
    return (struct model_gateway_ref){
        .group = ref->has_group ? model_gateway_text(decoder, "group", ref->group) : defaults.group,
        .kind = ref->has_kind ? model_gateway_text(decoder, "kind", ref->kind) : defaults.kind,
        .namespace_name = ref->has_namespace_name
                              ? model_gateway_text(decoder, "namespace", ref->namespace_name)
                              : defaults.namespace_name,
        .name = model_gateway_text(decoder, "name", ref->name),
        .section = model_gateway_text(decoder, "sectionName", ref->section_name),
        .port = (uint16_t)ref->port,
    };
}

struct rule_decoder {
    struct derivation *decoder;
    const struct model_gateway_object *route;
    struct model_gateway_rule *rule;
};

/* Returns false, for the convenience of callers. */
static bool rule_rejects(const struct rule_decoder *state, const char *what)
{
    if (state->rule->unsupported == NULL)
        state->rule->unsupported = what;
    return false;
}

static const char *rule_keep(const struct rule_decoder *state, const struct buf *text)
{
    return model_arena_text(&state->decoder->arena, buf_text(text), text->size_bytes);
}

static bool rule_is_path(const char *path)
{
    size_t size_bytes = 0;
    while (path[size_bytes] > ' ' && path[size_bytes] <= '~' &&
           strchr("?#", path[size_bytes]) == NULL)
        size_bytes++;
    return path[0] == '/' && path[size_bytes] == '\0' && size_bytes <= RULE_PATH_BYTES_MAX &&
           strstr(path, "/../") == NULL && !string_equal(strrchr(path, '/'), "/..");
}

static bool rule_is_header(const char *name, const char *value)
{
    return name[0] != '\0' && model_format_fits(MODEL_FORMAT_HEADER_NAME, name) &&
           model_format_fits(MODEL_FORMAT_HEADER_VALUE, value);
}

/* ---- Matches */

/* Of several items with the same name, only the first counts. */
static bool decode_match_values(const struct rule_decoder *state,
                                struct kube_gateway_value_list list, const char *key,
                                int (*compare)(const char *, const char *), const char **ret_lines)
{
    const size_t count =
        model_gateway_count(state->decoder, key, list.count, MODEL_GATEWAY_ITEMS_MAX);
    const char *names[MODEL_GATEWAY_ITEMS_MAX];
    buf_auto_t lines = BUF_INIT;
    for (size_t i = 0; i < count; i++) {
        const struct kube_gateway_value *item = list.items[i];
        const char *value = item->value;
        size_t first = 0;
        names[i] = item->name;
        if (!string_equal(item->type, "Exact"))
            return rule_rejects(state, "a header or query match whose type is not Exact");
        if (!rule_is_header(names[i], value))
            return rule_rejects(state, "a header or query match with an invalid name or value");
        while (compare(names[first], names[i]) != 0)
            first++;
        if (first == i)
            buf_printf(&lines, "%s=%s\n", names[i], value);
    }
    *ret_lines = rule_keep(state, &lines);
    return true;
}

static bool decode_http_match(const struct rule_decoder *state,
                              const struct kube_gateway_match *item,
                              struct model_gateway_match *match)
{
    struct derivation *decoder = state->decoder;
    const struct kube_gateway_path *path = item->path;
    const char *type = path->type;
    char method[MODEL_NAME_CHARS_MAX + 1];
    if (!slice_text(item->method, method, sizeof(method)) && item->method.size_bytes > 0)
        derive_fail(decoder, "method");
    match->path = derive_text(decoder, path->value);
    match->exact = string_equal(type, "Exact");
    match->conditions.method = derive_text(decoder, method);
    if (!match->exact && !string_equal(type, "PathPrefix"))
        return rule_rejects(state, "a path whose type is neither Exact nor PathPrefix");
    return decode_match_values(state, item->query_params, "queryParams", strcmp,
                               &match->conditions.parameters);
}

/* A gRPC call is a request for the path /SERVICE/METHOD. */
static bool decode_grpc_match(const struct rule_decoder *state,
                              const struct kube_gateway_match *item,
                              struct model_gateway_match *match)
{
    struct derivation *decoder = state->decoder;
    KUBE_LOCAL(gateway_method, wanted, item->method);
    if (item->method.size_bytes > 0)
        derive_fail(decoder, wanted->is_set ? wanted->invalid_field : "method");
    const char *service = wanted->service;
    const char *method = wanted->method;
    buf_auto_t path = BUF_INIT;
    match->exact = method[0] != '\0';
    buf_printf(&path, "/%s%s%s", service, match->exact ? "/" : "", method);
    match->path = rule_keep(state, &path);
    if (!string_equal(wanted->type, "Exact"))
        return rule_rejects(state, "a method match whose type is not Exact");
    return service[0] != '\0' || !match->exact ||
           rule_rejects(state, "a method match without a service");
}

/* Returns false if it has left out a match that is not supported. */
static bool decode_matches(const struct rule_decoder *state, const struct kube_gateway_rule *item)
{
    struct derivation *decoder = state->decoder;
    const size_t count =
        model_gateway_count(decoder, "matches", item->matches.count, RULE_MATCHES_MAX);
    struct model_gateway_match *matches =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_gateway_match, count + 1);
    state->rule->matches = matches;
    /* A rule without matches has an empty one. */
    for (size_t i = 0; i < count || i == 0; i++) {
        const struct kube_gateway_match *given =
            count > 0 ? item->matches.items[i] : &kube_gateway_match_unset;
        struct model_gateway_match match = {.path = "/", .conditions = {"", "", ""}};
        if ((state->route->kind == MODEL_GRPC_ROUTE ? decode_grpc_match
                                                    : decode_http_match)(state, given, &match) &&
            decode_match_values(state, given->headers, "headers", strcasecmp,
                                &match.conditions.headers) &&
            (rule_is_path(match.path) || rule_rejects(state, "a match with an invalid path")))
            matches[state->rule->matches_count++] = match;
    }
    return state->rule->matches_count >= (count > 0 ? count : 1);
}

/* ---- Filters */

/* These headers frame a message. A route that changed them could smuggle a request to a pod, or a
 * response to the client of another route. */
static bool rule_is_framing_header(const char *name)
{
    static const char *const names[] = {"connection", "content-length", "expect",
                                        "keep-alive", "upgrade",        "transfer-encoding",
                                        "te",         "trailer",        "proxy-connection"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (strcasecmp(name, names[i]) == 0)
            return true;
    return false;
}

static void put_header_edit(const struct rule_decoder *state, const char *name, bool removes,
                            const char *value, struct buf *edits)
{
    const bool is_set = removes && value != NULL;
    if (!rule_is_header(name, string_or_empty(value)))
        (void)rule_rejects(state, "a header modifier with an invalid name or value");
    else if (rule_is_framing_header(name) || (strcasecmp(name, "host") == 0 && !is_set))
        (void)rule_rejects(state, "a modifier of a header that belongs to the connection");
    else if (is_set && strcasecmp(name, "host") == 0 &&
             (value[0] == '\0' || strpbrk(value, " \t/\\?#@,") != NULL))
        (void)rule_rejects(state, "a Host header that is not a host with an optional port");
    if (removes)
        buf_printf(edits, "-%s\n", name);
    if (value != NULL)
        buf_printf(edits, "+%s: %s\n", name, value);
}

/* Appends to `*edits`. */
static void decode_header_modifier(const struct rule_decoder *state,
                                   const struct kube_gateway_header_modifier *modifier,
                                   const char **edits)
{
    struct derivation *decoder = state->decoder;
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, *edits);
    (void)model_gateway_count(decoder, "remove", modifier->remove.count, MODEL_GATEWAY_ITEMS_MAX);
    (void)model_gateway_count(decoder, "set", modifier->set.count, MODEL_GATEWAY_ITEMS_MAX);
    (void)model_gateway_count(decoder, "add", modifier->add.count, MODEL_GATEWAY_ITEMS_MAX);
    KUBE_FOREACH (name, modifier->remove)
        put_header_edit(state, name, true, NULL, &text);
    KUBE_FOREACH (item, modifier->set)
        put_header_edit(state, item->name, true, item->value, &text);
    KUBE_FOREACH (item, modifier->add)
        put_header_edit(state, item->name, false, item->value, &text);
    if (text.size_bytes <= RULE_EDITS_BYTES_MAX)
        *edits = rule_keep(state, &text);
    else
        (void)rule_rejects(state, "header modifiers of more than 8 KiB");
}

/* Decodes the parts that a redirect and a rewrite have in common. Returns the host name. */
static const char *decode_new_url(const struct rule_decoder *state,
                                  const struct kube_gateway_url *filter)
{
    struct derivation *decoder = state->decoder;
    struct model_gateway_rule *rule = state->rule;
    const struct kube_gateway_path *path = filter->path;
    const char *type = path->type;
    const char *host = model_gateway_text(decoder, "hostname", filter->hostname);
    if (host[0] != '\0' && !model_format_fits(MODEL_FORMAT_SUBDOMAIN, host))
        (void)rule_rejects(state, "a filter with an invalid hostname");
    if (!path->is_set)
        return host;
    rule->replaces_all = string_equal(type, "ReplaceFullPath");
    const char *text = rule->replaces_all ? path->replace_full_path : path->replace_prefix_match;
    size_t size_bytes = strlen(text);
    /* A prefix consists of whole segments, so its trailing slash means nothing. */
    while (!rule->replaces_all && size_bytes > 0 && text[size_bytes - 1] == '/')
        size_bytes--;
    rule->replacement = size_bytes > 0 ? model_arena_text(&decoder->arena, text, size_bytes) : "/";
    if ((!rule->replaces_all && !string_equal(type, "ReplacePrefixMatch")) ||
        !rule_is_path(rule->replacement))
        (void)rule_rejects(state, "a filter with an invalid path");
    return host;
}

static void decode_redirect(const struct rule_decoder *state, const struct kube_gateway_url *filter)
{
    static const char *const schemes[] = {"", "http", "https", NULL};
    struct derivation *decoder = state->decoder;
    struct model_gateway_rule *rule = state->rule;
    const int64_t status = filter->status_code;
    rule->redirect_status = (uint16_t)status;
    rule->location.host = decode_new_url(state, filter);
    rule->location.scheme = model_gateway_text(decoder, "scheme", filter->scheme);
    rule->location.port = (uint16_t)filter->port;
    if (!string_in_list(rule->location.scheme, schemes) ||
        ((status < 301 || status > 303) && status != 307 && status != 308))
        (void)rule_rejects(state, "a redirect with this scheme or status code");
}

static void decode_rewrite(const struct rule_decoder *state, const struct kube_gateway_url *filter)
{
    const char *host = decode_new_url(state, filter);
    buf_auto_t edits = BUF_INIT;
    if (host[0] == '\0')
        return;
    buf_append_text(&edits, state->rule->edits.request);
    put_header_edit(state, "Host", true, host, &edits);
    state->rule->edits.request = rule_keep(state, &edits);
}

static struct model_gateway_ref decode_service_ref(const struct rule_decoder *state,
                                                   const struct kube_gateway_ref *ref)
{
    return model_gateway_ref(
        state->decoder, ref,
        (struct model_gateway_ref){"", "Service", state->route->namespace_name, "", "", 0});
}

static void decode_mirror(const struct rule_decoder *state,
                          const struct kube_gateway_mirror *filter)
{
    struct derivation *decoder = state->decoder;
    const struct kube_gateway_fraction *fraction = filter->fraction;
    const int64_t total = fraction->denominator;
    const int64_t part = fraction->is_set ? fraction->numerator : filter->percent;
    if (part > total)
        derive_fail(decoder, "numerator");
    if (state->rule->mirror.name != NULL)
        (void)rule_rejects(state, "more than one RequestMirror");
    state->rule->mirror = decode_service_ref(state, filter->backend_ref);
    state->rule->mirror_share = (uint32_t)(part * MODEL_ROUTE_MIRROR_ALL / total);
}

/* `edits` are those of the rule, or of one of its backends, which can have no other filters. */
static void decode_filters(const struct rule_decoder *state,
                           struct kube_gateway_filter_list filters, struct model_route_edits *edits)
{
    struct derivation *decoder = state->decoder;
    const bool is_of_rule = edits == &state->rule->edits;
    *edits = (struct model_route_edits){"", ""};
    filters.count = model_gateway_count(decoder, "filters", filters.count, MODEL_GATEWAY_ITEMS_MAX);
    KUBE_FOREACH (filter, filters) {
        const char *type = filter->type;
        if (string_equal(type, "RequestHeaderModifier"))
            decode_header_modifier(state, filter->request_header_modifier, &edits->request);
        else if (string_equal(type, "ResponseHeaderModifier"))
            decode_header_modifier(state, filter->response_header_modifier, &edits->response);
        else if (string_equal(type, "ExtensionRef"))
            state->rule->has_extension = true;
        else if (!is_of_rule)
            (void)rule_rejects(state, "a filter of a backend that is not a header modifier");
        else if (string_equal(type, "RequestRedirect"))
            decode_redirect(state, filter->request_redirect);
        else if (string_equal(type, "URLRewrite"))
            decode_rewrite(state, filter->url_rewrite);
        else if (string_equal(type, "RequestMirror"))
            decode_mirror(state, filter->request_mirror);
        else
            (void)rule_rejects(state, "a filter of this type");
    }
}

/* ---- Rules */

/* The proxy does not retry after a timeout, so the shorter one always decides. */
static void decode_timeouts(const struct rule_decoder *state,
                            const struct kube_gateway_timeouts *timeouts)
{
    const char *const limits[] = {timeouts->request, timeouts->backend_request};
    struct model_gateway_rule *rule = state->rule;
    for (size_t i = 0; i < 2; i++) {
        struct error ignored = ERROR_INIT;
        uint64_t limit_ms = 0;
        if (duration_parse(limits[i], &limit_ms, &ignored) < 0)
            (void)rule_rejects(state, "a timeout that is not a duration");
        if (limit_ms != 0 && (rule->limit_ms == 0 || limit_ms < rule->limit_ms))
            rule->limit_ms = limit_ms;
    }
}

static void decode_backends(const struct rule_decoder *state, const struct kube_gateway_rule *item)
{
    struct derivation *decoder = state->decoder;
    const size_t count = model_gateway_count(decoder, "backendRefs", item->backend_refs.count,
                                             MODEL_GATEWAY_ITEMS_MAX);
    struct model_gateway_backend *backends =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_gateway_backend, count);
    state->rule->backends = backends;
    state->rule->backends_count = count;
    for (size_t i = 0; i < count; i++) {
        const struct kube_gateway_backend *given = item->backend_refs.items[i];
        KUBE_LOCAL(gateway_ref, ref, given->json);
        derive_fail(decoder, ref->invalid_field);
        backends[i].ref = decode_service_ref(state, ref);
        backends[i].weight = given->weight;
        decode_filters(state, given->filters, &backends[i].edits);
    }
}

void model_gateway_rules(struct derivation *decoder, const struct kube_gateway_route_spec *spec,
                         struct model_gateway_object *route)
{
    const size_t count =
        model_gateway_count(decoder, "rules", spec->rules.count, MODEL_GATEWAY_ITEMS_MAX);
    struct model_gateway_rule *rules =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_gateway_rule, count);
    bool is_unguarded = false;
    route->rules = rules;
    route->rules_count = count;
    for (size_t i = 0; i < route->rules_count; i++) {
        const struct kube_gateway_rule *item = spec->rules.items[i];
        const struct rule_decoder state = {decoder, route, &rules[i]};
        rules[i] = (struct model_gateway_rule){.replacement = "", .location = {"", "", 0}};
        decode_filters(&state, item->filters, &rules[i].edits);
        decode_backends(&state, item);
        const bool lacks_filter = rules[i].unsupported != NULL || rules[i].has_extension;
        is_unguarded |= !decode_matches(&state, item) && lacks_filter;
        decode_timeouts(&state, item->timeouts);
        if (item->retry.size_bytes > 0 || item->session_persistence.size_bytes > 0)
            (void)rule_rejects(&state, "retry or sessionPersistence");
    }
    /* The filter may restrict access, and any rule could get the requests that it was meant for. */
    for (size_t i = 0; i < route->rules_count && is_unguarded; i++)
        if (rules[i].unsupported == NULL)
            rules[i].unsupported = "a rule beside one with an unsupported match and filter";
}
