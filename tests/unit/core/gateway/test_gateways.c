/* Tests the Gateway API through `core_step`: the routes that its objects compile into, the rules
 * for tenants, and the status. tests/release/gateway sends the requests. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/prng.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/yaml_reader.h"
#include "model/load.h"
#include "model/object/annotation.h"
#include "model/object/status_register.h"
#include "model/validation/canonical.h"
#include "service/gateway.h"
#include "service/ingress.h"
#include "service/port_requests.h"
#include "shoal/floating.h"
#include "shoal/gateways.h"
#include "store/hlc.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define WEB    "backendRefs: [{name: web, port: 80}]"
#define PARENT "parentRefs: [{name: g, namespace: infra}]"
#define OPEN   "port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}"

static struct cluster c;
static size_t via; /* The peer that takes writes and is read. */
static struct buf text;

/* ---- Objects, named like "HTTPRoute red/a" */

static const char *key_of(const char *name)
{
    static char key[MODEL_KEY_TEXT_BYTES_MAX];
    const int kind_chars = (int)strcspn(name, " ");
    TEXT_FORMAT(key, "custom:%.*s." MODEL_GATEWAY_GROUP "/%s", kind_chars, name,
                name + kind_chars + 1);
    return key;
}

static json_t *parse_yaml(const char *yaml)
{
    struct model_documents documents;
    struct error error = ERROR_INIT;
    ck_assert_msg(
        model_documents_parse(yaml, strlen(yaml), &MODEL_LIMITS_DEFAULT, &documents, &error) == 0,
        "%s", error.message);
    json_t *json = json_incref(documents.items[0].json);
    model_documents_fini(&documents);
    return json;
}

static char *body_of(json_t *spec)
{
    size_t size_bytes;
    json_auto_t *object = json_pack("{s:s, s:{}, s:o}", "apiVersion", MODEL_GATEWAY_GROUP "/v1",
                                    "metadata", "spec", spec);
    return model_dump_generated(object, &size_bytes);
}

static void store(const char *key, const char *body)
{
    cluster_write(&c, via, body[0] != '\0' ? CORE_APPLY : CORE_DELETE, key, body, CORE_ACK_LOCAL,
                  0);
    cluster_run(&c, 100);
}

/* Stores the object with the claims that it inherits. */
static void store_recorded(const char *key, const char *body)
{
    json_auto_t *json = slice_parse(bytes_of_string(body));
    const bool inherits =
        json != NULL && !string_has_prefix(key, "namespaces/") &&
        ingress_record_hosts(core_services(c.peers[via].core), key, bytes_of_string(body),
                             hlc_wall_ms(store_hlc(core_store(c.peers[via].core))) + 1, json);
    MEM_AUTO char *recorded = inherits ? model_dump_generated(json, &(size_t){0}) : NULL;
    store(key, inherits ? recorded : body);
}

/* Stores the object without any check, as if it came from a peer. */
static void put(const char *name, const char *spec)
{
    MEM_AUTO char *body = body_of(parse_yaml(spec));
    store(key_of(name), body);
}

/* Returns the body that the API would store. Free it with `mem_free`. */
static char *as_admitted(const char *name, const char *spec)
{
    size_t size_bytes;
    char namespace_name[64] = "";
    const enum model_gateway_kind kind = model_gateway_kind_of(key_of(name));
    json_auto_t *object = json_pack("{s:{}, s:o}", "metadata", "spec", parse_yaml(spec));
    (void)sscanf(name, "%*s %63[^/]", namespace_name);
    char *body = model_dump_generated(object, &size_bytes);
    const char *owner = services_catch_all_competitor(core_services(c.peers[via].core), kind,
                                                      namespace_name, bytes_of_string(body));
    if (owner == NULL)
        return body;
    mem_free(body);
    model_annotate(object, MODEL_ANNOTATION_CATCH_ALL_OWNER, json_string(owner));
    return model_dump_generated(object, &size_bytes);
}

static void apply(const char *manifest)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(manifest, strlen(manifest), NULL, NULL, &objects, &issues), 0);
    store(model_key_format(&objects.items[0].key, key), objects.items[0].canonical);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

static const char *ingress_for(const char *namespace_name, const char *host)
{
    static char manifest[400];
    TEXT_FORMAT(manifest,
                "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: i, "
                "namespace: %s}, spec: {rules: [{host: '%s', http: {paths: [{path: /, pathType: "
                "Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}",
                namespace_name, host);
    return manifest;
}

static void apply_ingress(const char *namespace_name, const char *host)
{
    apply(ingress_for(namespace_name, host));
}

/* Returns why the API would reject the write, or "". */
static const char *rejection(const char *name, const char *spec)
{
    MEM_AUTO char *body = body_of(parse_yaml(spec));
    buf_clear(&text);
    (void)core_services(c.peers[via].core);
    const bool is_allowed =
        core_gateway_allows(c.peers[via].core, key_of(name), bytes_of_string(body), &text);
    ck_assert(is_allowed == (text.size_bytes == 0));
    return buf_text(&text);
}

static void describe_route(const struct model_ingress_route *route)
{
    const struct model_route_options *options = route->options;
    buf_printf(&text, "%s%s%s:%s%s%s %s%s%s", options->serves_http ? "http " : "",
               options->serves_https ? "https " : "", options->owner, route->host, route->path,
               route->exact ? "$" : "", options->conditions.method, options->conditions.headers,
               options->conditions.parameters);
    if (options->status != 0)
        buf_printf(&text, "=> %u%s", options->status, options->location.host);
    else
        buf_printf(&text, "=> %s/%s%s", options->service_namespace, route->service,
                   options->backend_h2 ? " h2" : "");
    if (options->ip != 0)
        buf_printf(&text, " @%u", options->ip & 0xff);
    if (options->weight != options->weight_total)
        buf_printf(&text, " %u/%u", options->weight, options->weight_total);
    if (options->limit_ms != 0 || options->mirror.share != 0)
        buf_printf(&text, " %ums %u", (unsigned)options->limit_ms, options->mirror.share);
    buf_printf(&text, "%s%s%s;", route->replacement, options->edits.request,
               options->edits.response);
}

/* Describes the routes and certificates that the object compiles into. */
static const char *routes(const char *name)
{
    struct core *core = c.peers[via].core;
    struct model_ingress ingress = {.routes_count = 0};
    struct arena arena;
    arena_init(&arena, 0);
    buf_clear(&text);
    struct store_object object = existing_object(core, key_of(name));
    (void)services_ingress_routes(core_services(core), object.key, object.body, &arena, &ingress);
    for (size_t i = 0; i < ingress.routes_count; i++)
        describe_route(&ingress.routes[i]);
    for (size_t i = 0; i < ingress.certificates_count; i++) {
        const struct model_ingress_certificate *entry = &ingress.certificates[i];
        buf_printf(&text, "tls %s/%s", entry->secret_namespace, entry->secret);
        for (size_t j = 0; j < entry->shared_count; j++)
            buf_printf(&text, " %s:%s", entry->shared[j].value, entry->shared[j].key);
    }
    arena_fini(&arena);
    return buf_text(&text);
}

static const char *status_key_of(const char *name)
{
    static char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object object = existing_object(c.peers[via].core, key_of(name));
    ck_assert(model_status_key_of(object.key, object.uid, key));
    return key;
}

static struct store_object stored_status(const char *name)
{
    cluster_run(&c, 1500);
    const struct store_object *status = core_get(c.peers[via].core, status_key_of(name));
    return status != NULL ? *status : (struct store_object){.key = NULL};
}

static void describe_conditions(const json_t *holder)
{
    JSON_ARRAY_FOREACH (condition, json_object_get(holder, "conditions"))
        if (!string_equal(field_text(condition, "type"), field_text(condition, "reason")))
            buf_printf(&text, "%s=%s:%s ", field_text(condition, "type"),
                       field_text(condition, "status"), field_text(condition, "reason"));
}

/* Describes the conditions that report a problem, with brackets around each listener or parent. */
static const char *problems(const char *name)
{
    json_auto_t *status = slice_parse(slice_member(stored_status(name).body, "status"));
    buf_clear(&text);
    describe_conditions(status);
    for (size_t i = 0; i < 2; i++)
        JSON_ARRAY_FOREACH (item, json_object_get(status, i == 0 ? "listeners" : "parents")) {
            buf_append_text(&text, "[");
            describe_conditions(item);
            if (i == 0)
                buf_printf(&text, "%d", (int)field_number(item, "attachedRoutes", -1));
            buf_append_text(&text, "]");
        }
    return status != NULL ? buf_text(&text) : "no status";
}

static void start(size_t peers_count)
{
    cluster_init(&c, peers_count, 1000);
    for (size_t i = 0; i < peers_count; i++)
        cluster_start(&c, i);
    cluster_run(&c, 3000);
    via = 0;
    apply("{apiVersion: v1, kind: Service, metadata: {name: web, namespace: red}, spec: {ports: ["
          "{name: a, port: 80}, {name: b, port: 81, appProtocol: kubernetes.io/h2c}]}}");
    apply("{apiVersion: v1, kind: Service, metadata: {name: web, namespace: blue},"
          " spec: {ports: [{port: 80}]}}");
    put("GatewayClass /shoal", "{controllerName: shoal.dev/gateway}");
    put("Gateway infra/g", "{gatewayClassName: shoal, listeners: [{name: a, " OPEN "}]}");
}

static void setup(void)
{
    start(1);
}

static void teardown(void)
{
    buf_fini(&text);
    cluster_fini(&c);
}

/* ---- The compiler */

#define PARTLY      "[PartiallyInvalid=True:UnsupportedValue ]"
#define UNSUPPORTED "[Accepted=False:UnsupportedValue ]"

static const struct {
    const char *kind, *rules, *routes, *problems;
} rules[] = {
    {"HTTP", "{" WEB "}", "http infra:/ => red/web;", "[]"},
    {"HTTP", "{}", "http infra:/ => 500;", "[]"},
    {"HTTP",
     "{matches: [{path: {type: Exact, value: /a}, method: PUT}, {headers: [{name: A, value: b}, "
     "{name: a, value: c}], queryParams: [{name: q, value: r}]}], " WEB "}",
     "http infra:/a$ PUT=> red/web;http infra:/ A=b\nq=r\n=> red/web;", "[]"},
    {"HTTP",
     "{backendRefs: [{name: web, port: 81, weight: 3}, {name: web, port: 80, weight: 0}, "
     "{name: gone, port: 80}]}",
     "http infra:/ => red/web h2 3/4;http infra:/ => 500 1/0;",
     "[ResolvedRefs=False:BackendNotFound ]"},
    {"HTTP", "{backendRefs: [{name: web, port: 99}]}", "http infra:/ => 500;",
     "[ResolvedRefs=False:BackendNotFound ]"},
    {"HTTP", "{backendRefs: [{name: web, kind: Pod, port: 80}]}", "http infra:/ => 500;",
     "[ResolvedRefs=False:InvalidKind ]"},
    {"HTTP", "{backendRefs: [{name: gone, namespace: blue, port: 80}]}", "http infra:/ => 500;",
     "[ResolvedRefs=False:RefNotPermitted ]"},
    {"HTTP",
     "{filters: [{type: RequestMirror, requestMirror: {backendRef: {name: web, namespace: blue, "
     "port: 80}}}], " WEB "}",
     "http infra:/ => red/web;", "[ResolvedRefs=False:RefNotPermitted ]"},
    {"HTTP",
     "{filters: [{type: RequestMirror, requestMirror: {percent: 5, backendRef: {name: web, port: "
     "80}}}], timeouts: {request: 2s, backendRequest: 500ms}, " WEB "}",
     "http infra:/ => red/web 500ms 50000;", "[]"},
    {"HTTP",
     "{filters: [{type: URLRewrite, urlRewrite: {hostname: h, path: {type: ReplacePrefixMatch, "
     "replacePrefixMatch: /b/}}}], backendRefs: [{name: web, port: 80, filters: [{type: "
     "ResponseHeaderModifier, responseHeaderModifier: {add: [{name: A, value: b}], remove: "
     "[C]}}]}]}",
     "http infra:/ => red/web/b-Host\n+Host: h\n-C\n+A: b\n;", "[]"},
    {"HTTP", "{filters: [{type: RequestRedirect, requestRedirect: {hostname: h}}]}",
     "http infra:/ => 302h;", "[]"},
    {"HTTP", "{filters: [{type: ExtensionRef}], " WEB "}", "http infra:/ => 500;",
     "[ResolvedRefs=False:InvalidKind ]"},
    {"HTTP", "{filters: [{type: ExternalAuth}], " WEB "}", "http infra:/ => 500;", UNSUPPORTED},
    {"HTTP",
     "{filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: "
     "Transfer-Encoding, value: chunked}]}}], " WEB "}",
     "http infra:/ => 500;", UNSUPPORTED},
    {"HTTP",
     "{filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: A, value: "
     "\"b\\r\\nC: d\"}]}}], " WEB "}",
     "http infra:/ => 500;", UNSUPPORTED},
    {"HTTP", "{matches: [{path: {type: RegularExpression, value: /a}}]}, {" WEB "}",
     "http infra:/ => red/web;", PARTLY},
    {"HTTP",
     "{matches: [{path: {type: RegularExpression}}], filters: [{type: ExternalAuth}]}, {" WEB "}",
     "http infra:/ => 500;", UNSUPPORTED},
    {"HTTP",
     "{filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Host, value: "
     "a b}]}}], " WEB "}",
     "http infra:/ => 500;", UNSUPPORTED},
    {"HTTP",
     "{filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: "
     "/../x}}}], " WEB "}",
     "http infra:/ => 500;", UNSUPPORTED},
    {"HTTP", "{matches: 7}", "", UNSUPPORTED},
    {"GRPC", "{matches: [{method: {service: a.B, method: C}}, {method: {service: D}}], " WEB "}",
     "http infra:/a.B/C$ => red/web h2;http infra:/D => red/web h2;", "[]"},
    {"GRPC", "{matches: [{method: {method: C}}]}, {}", "http infra:/ => 503;", PARTLY},
};

START_TEST(rules_compile_into_routes)
{
    char name[32], spec[600];
    TEXT_FORMAT(name, "%sRoute red/r", rules[_i].kind);
    TEXT_FORMAT(spec, "{" PARENT ", rules: [%s]}", rules[_i].rules);
    put(name, spec);
    ck_assert_str_eq(routes(name), rules[_i].routes);
    ck_assert_str_eq(problems(name), rules[_i].problems);
}
END_TEST

#define TLS         "port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: s}]}"
#define NOT_ALLOWED "[Accepted=False:NotAllowedByListeners ]"

static const struct {
    const char *listeners, *route, *routes, *problems;
} attachments[] = {
    {"{name: a, hostname: '*.a.io', " OPEN "}",
     PARENT ", hostnames: [x.y.a.io, a.io, '*.io', '*.a.io', '*.b.a.io', xa.io]",
     "http red:x.y.a.io/ => 500;http infra:*.a.io/ => 500;http red:*.b.a.io/ => 500;"
     "http https red:x.y.a.io => 404;http https red:*.b.a.io => 404;",
     "[]"},
    {"{name: a, hostname: a.io, " OPEN "}, {name: b, hostname: a.io, " TLS
     ", allowedRoutes: {namespaces: {from: All}}}",
     PARENT, "http https infra:a.io/ => 500;", "[]"},
    {"{name: a, hostname: a.io, " OPEN "}", PARENT ", hostnames: ['*.a.io']", "",
     "[Accepted=False:NoMatchingListenerHostname ]"},
    {"{name: a, " OPEN "}", "parentRefs: [{name: g, namespace: infra, sectionName: b}]", "",
     "[Accepted=False:NoMatchingParent ]"},
    {"{name: a, " OPEN "}", "parentRefs: [{name: g, namespace: infra, port: 81}]", "",
     "[Accepted=False:NoMatchingParent ]"},
    {"{name: a, " OPEN "}", "parentRefs: [{name: g}]", "", "no status"},
    {"{name: a, port: 80, protocol: HTTP}", PARENT, "", NOT_ALLOWED},
    {"{name: a, port: 22, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}", PARENT, "",
     NOT_ALLOWED},
    {"{name: a, port: 80, protocol: HTTP, allowedRoutes: {kinds: [{kind: GRPCRoute}], namespaces: "
     "{from: All}}}",
     PARENT, "", NOT_ALLOWED},
    {"{name: a, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: Selector, selector: "
     "{matchLabels: {kubernetes.io/metadata.name: blue}}}}}",
     PARENT, "", NOT_ALLOWED},
};

START_TEST(routes_attach_to_listeners)
{
    char spec[400];
    TEXT_FORMAT(spec, "{%s, rules: [{}]}", attachments[_i].route);
    put("HTTPRoute red/r", spec);
    TEXT_FORMAT(spec, "{gatewayClassName: shoal, listeners: [%s]}", attachments[_i].listeners);
    put("Gateway infra/g", spec);
    ck_assert_str_eq(routes("HTTPRoute red/r"), attachments[_i].routes);
    ck_assert_str_eq(problems("HTTPRoute red/r"), attachments[_i].problems);
}
END_TEST

#define FULL_ROUTE                                                                                 \
    "{parentRefs: [{name: g, namespace: infra, sectionName: a, port: 80}], hostnames: [a.io], "    \
    "rules: [{matches: [{path: {type: Exact, value: /}, method: GET, headers: [{name: a, value: "  \
    "b}], queryParams: [{name: a, value: b}]}], timeouts: {request: 1s}, filters: [{type: "        \
    "RequestMirror, requestMirror: {fraction: {numerator: 1, denominator: 2}, backendRef: {name: " \
    "web}}}, {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: a, value: b}], "   \
    "remove: [a]}}, {type: RequestRedirect, requestRedirect: {port: 1, statusCode: 301, path: "    \
    "{type: ReplaceFullPath, replaceFullPath: /}}}], backendRefs: [{name: web, weight: 1}]}]}"

static const char *const samples[][2] = {
    {"HTTPRoute red/r", FULL_ROUTE},
    {"GRPCRoute red/r", "{" PARENT ", rules: [{matches: [{method: {service: a, method: b}}]}]}"},
    {"Gateway infra/g",
     "{gatewayClassName: shoal, listeners: [{name: a, hostname: a.io, " TLS
     ", allowedRoutes: {kinds: [{kind: HTTPRoute}], namespaces: {from: Selector, "
     "selector: {matchExpressions: [{key: a, operator: NotIn, values: [b]}]}}}}]}"},
    {"ReferenceGrant blue/r", "{from: [{group: a, kind: b, namespace: c}], to: [{kind: Service}]}"},
};

static void try_boundaries(const char *name, json_t *spec, json_t *parent, const json_t *values);

static void try_value(const char *name, json_t *spec, json_t *parent, const char *key, size_t index,
                      const json_t *values)
{
    json_auto_t *original =
        json_incref(key != NULL ? json_object_get(parent, key) : json_array_get(parent, index));
    for (size_t i = 0; i <= json_array_size(values); i++) {
        json_t *value = i < json_array_size(values) ? json_array_get(values, i) : original;
        ck_assert_int_eq(key != NULL ? json_object_set(parent, key, value)
                                     : json_array_set(parent, index, value),
                         0);
        MEM_AUTO char *body = body_of(json_incref(spec));
        (void)core_gateway_allows(c.peers[0].core, key_of(name), bytes_of_string(body), &text);
        store(key_of(name), body);
        (void)routes(name);
        (void)routes("HTTPRoute red/other");
    }
    try_boundaries(name, spec, original, values);
}

static void try_boundaries(const char *name, json_t *spec, json_t *parent, const json_t *values)
{
    JSON_OBJECT_FOREACH (key, child, json_is_object(parent) ? parent : NULL)
        try_value(name, spec, parent, key, 0, values);
    for (size_t i = 0; i < json_array_size(parent); i++)
        try_value(name, spec, parent, NULL, i, values);
}

/* A definition may permit anything, so every field gets every type and extreme. */
START_TEST(no_value_crashes_the_core)
{
    json_auto_t *spec = parse_yaml(samples[_i][1]);
    json_auto_t *values = json_pack("[n, i, I, s, s, o, {}, [n]]", 0, (json_int_t)INT64_MAX, "",
                                    "*/\n", json_sprintf("/%2000d", 1));
    put("HTTPRoute red/other",
        "{" PARENT ", rules: [{backendRefs: [{name: a, namespace: blue}]}]}");
    try_boundaries(samples[_i][0], spec, spec, values);
}
END_TEST

/* ---- Tenants */

#define GRANT(from, to)                                                                            \
    "{from: [{group: " MODEL_GATEWAY_GROUP ", " from "}], to: [{group: '', " to "}]}"

START_TEST(a_reference_to_another_namespace_needs_a_grant)
{
    put("HTTPRoute red/r",
        "{" PARENT ", rules: [{backendRefs: [{name: web, namespace: blue, port: 80}]}]}");
    put("ReferenceGrant red/a", GRANT("kind: HTTPRoute, namespace: red", "kind: Service"));
    put("ReferenceGrant blue/a", GRANT("kind: GRPCRoute, namespace: red", "kind: Service"));
    put("ReferenceGrant blue/b", GRANT("kind: HTTPRoute, namespace: infra", "kind: Service"));
    put("ReferenceGrant blue/c", GRANT("kind: HTTPRoute, namespace: red", "kind: Secret"));
    put("ReferenceGrant blue/d",
        GRANT("kind: HTTPRoute, namespace: red", "kind: Service, name: x"));
    ck_assert_str_eq(routes("HTTPRoute red/r"), "http infra:/ => 500;");
    put("ReferenceGrant blue/e", GRANT("kind: HTTPRoute, namespace: red", "kind: Service"));
    ck_assert_str_eq(routes("HTTPRoute red/r"), "http infra:/ => blue/web;");
    ck_assert_str_eq(problems("HTTPRoute red/r"), "[]");
    store(key_of("ReferenceGrant blue/e"), "");
    ck_assert_str_eq(problems("HTTPRoute red/r"), "[ResolvedRefs=False:RefNotPermitted ]");

    put("Gateway infra/g", "{gatewayClassName: shoal, listeners: [{name: a, port: 443, protocol: "
                           "HTTPS, tls: {certificateRefs: [{name: s, namespace: blue}]}, "
                           "allowedRoutes: {namespaces: {from: All}}}]}");
    put("HTTPRoute red/r", "{" PARENT ", hostnames: [a.io]}");
    ck_assert_str_eq(routes("Gateway infra/g"), "");
    put("ReferenceGrant blue/e", GRANT("kind: Gateway, namespace: infra", "kind: Secret, name: s"));
    ck_assert_str_eq(routes("Gateway infra/g"), "tls blue/s red:a.io");
}
END_TEST

#define ROUTE_FOR(host) "{" PARENT ", hostnames: ['" host "'], rules: [{}]}"
#define GATEWAY_FOR(host)                                                                          \
    "{gatewayClassName: shoal, listeners: [{name: a, hostname: '" host "', " OPEN "}]}"

START_TEST(a_host_belongs_to_one_namespace_across_ingresses_and_routes)
{
    apply_ingress("blue", "a.io");
    put("HTTPRoute blue/r", "{parentRefs: [{name: g}], hostnames: [b.io]}");
    ck_assert_str_eq(rejection("HTTPRoute blue/s", ROUTE_FOR("a.io")), "");
    ck_assert_str_eq(rejection("HTTPRoute red/r", ROUTE_FOR("a.io")),
                     "the host a.io belongs to the namespace blue; use another host, or a Gateway "
                     "of that namespace that allows this route");
    ck_assert_str_ne(rejection("GRPCRoute red/r", ROUTE_FOR("b.io")), "");
    ck_assert_str_ne(rejection("Gateway infra/g", GATEWAY_FOR("b.io")), "");

    put("HTTPRoute red/r", ROUTE_FOR("a.io")); /* Accepted during a partition. */
    put("Gateway red/g", GATEWAY_FOR("b.io"));
    apply_ingress("red", "b.io");
    ck_assert_str_eq(services_host_owner(core_services(c.peers[0].core), "b.io"), "blue");
    ck_assert_str_eq(routes("HTTPRoute red/r"), "");
    ck_assert_str_eq(routes("Gateway red/g"), "");
    ck_assert_str_eq(problems("HTTPRoute red/r"), "[Accepted=False:HostTaken ]");
    ck_assert_ptr_nonnull(strstr(problems("Gateway red/g"), "Conflicted=True:HostnameConflict"));
    ck_assert_str_eq(rejection("HTTPRoute red/r", ROUTE_FOR("a.io")), ""); /* It stays editable. */
    store("ingresses.networking.k8s.io/blue/i", "");
    ck_assert_str_eq(routes("HTTPRoute red/r"), "http red:a.io/ => 500;");
    ck_assert_str_eq(problems("HTTPRoute red/r"), "[]");
}
END_TEST

#define OWN_ROUTE(hosts) "{parentRefs: [{name: g}], hostnames: [" hosts "]}"

static const char *owner_of(const char *host)
{
    const char *owner = services_host_owner(core_services(c.peers[0].core), host);
    return owner != NULL ? owner : "";
}

START_TEST(a_hostname_is_reserved_before_it_is_served)
{
    put("HTTPRoute red/r", OWN_ROUTE("a.io, x.b.io"));
    put("Gateway red/h", "{gatewayClassName: later, listeners: [{hostname: c.io, " OPEN "}]}");
    ck_assert_str_eq(rejection("Gateway blue/g", GATEWAY_FOR("a.io")),
                     "the host a.io belongs to the namespace red; use another host");
    ck_assert_str_ne(rejection("HTTPRoute blue/r", ROUTE_FOR("c.io")), "");
    ck_assert_str_eq(routes("HTTPRoute red/r"), "");
    apply_ingress("blue", "*.b.io");
    ck_assert_str_eq(routes("HTTPRoute red/r"), "http https red:x.b.io => 404;");
    ck_assert_str_ne(rejection("HTTPRoute red/r", OWN_ROUTE("y.b.io")), "");
}
END_TEST

#define HOSTLESS       "{gatewayClassName: shoal, listeners: [{" OPEN "}]}"
#define HOSTLESS_GUEST "{" PARENT ", rules: [{}]}"

/* Each half is accepted by a node that has not seen the other. */
static void put_catch_all_at_once(void)
{
    MEM_AUTO char *route = as_admitted("HTTPRoute red/r", OWN_ROUTE(""));
    MEM_AUTO char *gateway = as_admitted("Gateway red/g", HOSTLESS);
    ck_assert_str_eq(rejection("HTTPRoute red/r", OWN_ROUTE("")), "");
    ck_assert_str_eq(rejection("Gateway red/g", HOSTLESS), "");
    store(key_of("HTTPRoute red/r"), route);
    store(key_of("Gateway red/g"), gateway);
}

START_TEST(neither_half_of_a_catch_all_can_prepare_to_take_it)
{
    put("Gateway red/g", GATEWAY_FOR("red.io"));
    put("HTTPRoute red/r", OWN_ROUTE("red.io"));
    apply_ingress("blue", "");
    put_catch_all_at_once();
    ck_assert_str_eq(owner_of(""), "blue");
    ck_assert_str_eq(problems("HTTPRoute red/r"), "[Accepted=False:HostTaken ]");
    ck_assert_str_ne(rejection("HTTPRoute red/new", OWN_ROUTE("")), "");
}
END_TEST

START_TEST(a_catch_all_outlasts_its_oldest_route)
{
    put("HTTPRoute blue/first", HOSTLESS_GUEST);
    put_catch_all_at_once();
    put("HTTPRoute blue/second", HOSTLESS_GUEST);
    store(key_of("HTTPRoute blue/first"), "");
    ck_assert_str_eq(owner_of(""), "infra");
    /* Once it is free, it goes to whoever writes again. */
    store(key_of("HTTPRoute blue/second"), "");
    ck_assert_str_eq(owner_of(""), "");
    put_catch_all_at_once();
    ck_assert_str_eq(owner_of(""), "red");
}
END_TEST

START_TEST(a_shared_host_returns_to_its_listener)
{
    put("HTTPRoute red/r", ROUTE_FOR("red.io"));
    put("Gateway infra/g", GATEWAY_FOR("a.io"));
    ck_assert_str_eq(rejection("HTTPRoute red/r", ROUTE_FOR("a.io")), "");
    put("HTTPRoute red/r", ROUTE_FOR("a.io"));
    ck_assert_str_eq(owner_of("a.io"), "infra");
    ck_assert_str_ne(rejection("HTTPRoute red/r", OWN_ROUTE("a.io")), "");
    store(key_of("Gateway infra/g"), "");
    ck_assert_str_ne(rejection("Gateway blue/g", GATEWAY_FOR("a.io")), "");
    ck_assert_str_eq(rejection("Gateway infra/g", GATEWAY_FOR("a.io")), "");
    put("Gateway infra/g", GATEWAY_FOR("a.io"));
    ck_assert_str_eq(routes("HTTPRoute red/r"), "http infra:a.io/ => 500;");
}
END_TEST

START_TEST(a_class_takes_nothing_from_ingresses)
{
    static const char class[] = "{controllerName: shoal.dev/gateway}";
    put("GatewayClass /shoal", "{controllerName: example.com/other}");
    put("Gateway red/g", GATEWAY_FOR("x.a.io"));
    apply_ingress("blue", "*.a.io");
    ck_assert_ptr_nonnull(strstr(rejection("GatewayClass /shoal", class), "cannot change"));
    ck_assert_ptr_nonnull(strstr(rejection("GatewayClass /new", class), "in the Gateway red/g"));
    apply_ingress("blue", "x.a.io");
    ck_assert_str_eq(rejection("GatewayClass /new", class), "");
    put("GatewayClass /new", class);
    ck_assert_str_eq(owner_of("x.a.io"), "blue");
}
END_TEST

START_TEST(a_listener_keeps_its_host_from_an_older_route)
{
    put("GRPCRoute red/r", "{parentRefs: [{name: h, namespace: infra}], hostnames: [a.io]}");
    put("Gateway infra/h", "{gatewayClassName: shoal, listeners: [{name: a, hostname: a.io, port: "
                           "80, protocol: HTTP}, {name: b, " OPEN "}]}");
    ck_assert_str_eq(services_host_owner(core_services(c.peers[0].core), "a.io"), "infra");
}
END_TEST

START_TEST(a_wildcard_cannot_take_a_top_level_domain_from_a_catch_all)
{
    ck_assert_str_eq(rejection("Gateway red/g", GATEWAY_FOR("*.com")), "");
    apply_ingress("blue", "");
    ck_assert_str_ne(rejection("Gateway red/g", GATEWAY_FOR("*.com")), "");
    ck_assert_str_ne(rejection("HTTPRoute red/r", ROUTE_FOR("*.com")), "");
    ck_assert_str_eq(rejection("Gateway red/g", GATEWAY_FOR("*.a.com")), "");
    put("Gateway blue/g", GATEWAY_FOR("*.com"));
    ck_assert_str_eq(rejection("Gateway red/g", GATEWAY_FOR("x.a.com")), "");
}
END_TEST

START_TEST(only_the_owner_of_a_wildcard_delegates_its_names)
{
    put("Gateway infra/g", GATEWAY_FOR("*.a.io"));
    put("Gateway red/g", "{gatewayClassName: shoal, listeners: [{" OPEN "}]}");
    ck_assert_str_eq(rejection("HTTPRoute red/r", ROUTE_FOR("x.a.io")), "");
    ck_assert_str_ne(rejection("HTTPRoute red/r", "{parentRefs: [{name: g}], hostnames: [x.a.io]}"),
                     "");
    ck_assert_str_ne(rejection("Gateway red/g", GATEWAY_FOR("x.a.io")), "");
    apply_ingress("infra", "*.c.io");
    ck_assert_str_eq(rejection("Gateway red/g", GATEWAY_FOR("x.y.c.io")), "");
    put("HTTPRoute infra/r", ROUTE_FOR("*.c.io"));
    ck_assert_str_ne(rejection("Gateway red/g", GATEWAY_FOR("x.y.c.io")), "");
    ck_assert_str_ne(rejection("Gateway red/g", GATEWAY_FOR("*.y.a.io")), "");
    ck_assert_str_eq(rejection("HTTPRoute red/r", ROUTE_FOR("*.y.a.io")), "");
    put("Gateway infra/g",
        "{gatewayClassName: shoal, listeners: [{hostname: '*.a.io', port: 80, protocol: HTTP}]}");
    ck_assert_str_ne(rejection("HTTPRoute red/r", ROUTE_FOR("x.a.io")), "");
}
END_TEST

/* Builds a route whose lists have `count` items each. */
static const char *large_route(size_t count, struct buf *spec)
{
    buf_append_text(spec, "{" PARENT ", hostnames: [");
    for (size_t i = 0; i < count; i++)
        buf_printf(spec, "h%zu.io, ", i);
    buf_append_text(spec, "], rules: [");
    for (size_t i = 0; i < count; i++) {
        buf_append_text(spec, "{matches: [");
        for (size_t j = 0; j < count; j++)
            buf_append_text(spec, "{}, ");
        buf_append_text(spec, "]}, ");
    }
    buf_append_text(spec, "]}");
    return buf_text(spec);
}

START_TEST(a_namespace_exhausts_only_its_own_budget)
{
    buf_auto_t spec = BUF_INIT;
    ck_assert_str_eq(rejection("HTTPRoute red/a", large_route(16, &spec)), "");
    put("HTTPRoute red/a", buf_text(&spec));
    ck_assert_ptr_nonnull(strstr(rejection("HTTPRoute red/b", ROUTE_FOR("a.io")), "4097 routes"));
    put("HTTPRoute red/b", ROUTE_FOR("a.io"));
    put("HTTPRoute blue/b", ROUTE_FOR("b.io"));
    ck_assert_str_eq(routes("HTTPRoute red/b"), "");
    ck_assert_str_eq(problems("HTTPRoute red/b"),
                     "[Accepted=False:OverBudget ResolvedRefs=False:OverBudget ]");
    ck_assert_str_eq(routes("HTTPRoute blue/b"), "http blue:b.io/ => 500;");

    buf_clear(&spec);
    buf_append_text(&spec, "{gatewayClassName: shoal, listeners: [");
    for (size_t i = 0; i < 17; i++)
        buf_printf(&spec, "{name: a%zu, " OPEN "}, ", i);
    buf_append_text(&spec, "]}");
    ck_assert_str_eq(rejection("Gateway infra/g", buf_text(&spec)), ""); /* No route blocks it. */
    put("Gateway infra/g", buf_text(&spec));
    ck_assert_str_eq(routes("HTTPRoute red/a"), "");
    buf_clear(&spec);
    ck_assert_ptr_nonnull(
        strstr(rejection("HTTPRoute gray/a", large_route(16, &spec)), "256 combinations"));
}
END_TEST

START_TEST(hostnames_are_limited_even_if_they_are_not_served)
{
    buf_auto_t spec = BUF_INIT, name = BUF_INIT;
    buf_append_text(&spec, "{gatewayClassName: other, listeners: [");
    for (size_t i = 0; i < 64; i++)
        buf_append_text(&spec, "{hostname: a.io, protocol: HTTP}, ");
    buf_append_text(&spec, "]}");
    MEM_AUTO char *body = body_of(parse_yaml(buf_text(&spec)));
    for (size_t i = 0; i < 128; i++) {
        buf_clear(&name);
        buf_printf(&name, "Gateway red/g%zu", i);
        cluster_write(&c, 0, CORE_APPLY, key_of(buf_text(&name)), body, CORE_ACK_LOCAL, 0);
    }
    ck_assert_ptr_nonnull(strstr(rejection("HTTPRoute red/r", ROUTE_FOR("a.io")), "16384"));
    ck_assert_str_eq(rejection("Gateway red/g0", buf_text(&spec)), "");
}
END_TEST

/* ---- Random writes. A host that is served stays in its namespace until that gives it up. */

enum random_kind { RANDOM_INGRESS, RANDOM_GATEWAY, RANDOM_ROUTE, RANDOM_LABEL, RANDOM_CLASS };

struct random_write {
    enum random_kind kind;
    const char *namespace_name, *parent; /* The latter is the namespace of a route's Gateway. */
    const char *host;                    /* NULL if the object does not exist. */
    char key[MODEL_KEY_TEXT_BYTES_MAX], body[1000];
};

#define PICK(prng, array) (array)[prng_below(prng, (int)ARRAY_LENGTH(array))]
static const uint64_t seeds[] = {1, 2, 4, 7, 31, 72};
static const char *const tenants[] = {"red", "blue", "infra"};
static const char *const random_hosts[] = {"x.a.io", "*.a.io", ""};
static struct random_write written[40];
static size_t written_count;

static void set_custom(struct random_write *write, const char *name, const char *spec)
{
    MEM_AUTO char *body = as_admitted(name, spec);
    TEXT_COPY(write->key, key_of(name));
    TEXT_COPY(write->body, body);
}

static void set_built_in(struct random_write *write, const char *manifest)
{
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(manifest, strlen(manifest), NULL, NULL, &objects, &issues), 0);
    model_key_format(&objects.items[0].key, write->key);
    TEXT_COPY(write->body, objects.items[0].canonical);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

static struct random_write draw_write(struct prng *prng, enum random_kind kind, const char *tenant)
{
    static const char *const classes[] = {"shoal", "shoal", "late"};
    static const char *const from[] = {"All", "Same", "Selector, selector: {matchLabels: {a: b}}"};
    static const char *const controllers[] = {"shoal.dev/gateway", "example.com/other",
                                              "shoal.dev/gateway, parametersRef: {}"};
    struct random_write write = {.kind = kind, .namespace_name = tenant};
    buf_auto_t name = BUF_INIT, spec = BUF_INIT;
    write.parent = PICK(prng, tenants);
    write.host = PICK(prng, random_hosts);
    const char *class = PICK(prng, classes);
    const bool coin = prng_below(prng, 2) == 0;
    if (kind == RANDOM_INGRESS) {
        set_built_in(&write, ingress_for(tenant, write.host));
    } else if (kind == RANDOM_LABEL) {
        buf_printf(&spec,
                   "{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {a: %s}}}",
                   tenant, coin ? "b" : "c");
        set_built_in(&write, buf_text(&spec));
    } else if (kind == RANDOM_GATEWAY) {
        buf_printf(&name, "Gateway %s/g", tenant);
        buf_printf(&spec,
                   "{gatewayClassName: %s, listeners: [{hostname: '%s', port: 80, protocol: HTTP, "
                   "allowedRoutes: {namespaces: {from: %s}}}]}",
                   class, write.host, PICK(prng, from));
    } else if (kind == RANDOM_ROUTE) {
        const char *quote = write.host[0] != '\0' ? "'" : "";
        buf_printf(&name, "HTTPRoute %s/r%d", tenant, (int)prng_below(prng, 2));
        buf_printf(&spec,
                   "{parentRefs: [%s{name: g, namespace: %s}], hostnames: [%s%s%s], rules: [{}]}",
                   coin ? "{name: g}, " : "", write.parent, quote, write.host, quote);
    } else {
        buf_printf(&name, "GatewayClass /%s", class);
        buf_printf(&spec, "{controllerName: %s}", coin ? controllers[0] : PICK(prng, controllers));
    }
    if (name.size_bytes > 0)
        set_custom(&write, buf_text(&name), buf_text(&spec));
    if (kind != RANDOM_LABEL && prng_below(prng, kind == RANDOM_INGRESS ? 2 : 4) == 0) {
        write.host = NULL;
        write.body[0] = '\0';
    }
    return write;
}

static bool api_accepts(const struct random_write *write)
{
    const struct services *services = core_services(c.peers[0].core);
    const struct bytes body = bytes_of_string(write->body);
    struct model_ingress ingress;
    buf_clear(&text);
    if (write->host == NULL || write->kind == RANDOM_LABEL)
        return true;
    if (write->kind != RANDOM_INGRESS)
        return core_gateway_allows(c.peers[0].core, write->key, body, &text);
    ck_assert_int_eq(model_ingress_decode(body, &ingress, &ERROR_INIT), 0);
    const bool is_allowed = services_ingress_allows(services, write->key, &ingress, 0, &text);
    model_ingress_fini(&ingress);
    return is_allowed;
}

/* Returns the index in `tenants` of the namespace that has routes for the host, or -1. The default
 * route with which an HTTPRoute closes a reserved name counts only if `counts_closed` is set. */
static int find_server(const char *host, bool counts_closed)
{
    const char *owner = owner_of(host);
    bool has_route = false;
    for (size_t i = 0; i < written_count && !has_route; i++) {
        struct model_ingress ingress;
        struct arena arena;
        arena_init(&arena, 0);
        if (services_ingress_routes(core_services(c.peers[0].core), written[i].key,
                                    bytes_of_string(written[i].body), &arena, &ingress)) {
            for (const struct model_ingress_route *route = ingress.routes;
                 route < ingress.routes + ingress.routes_count; route++)
                has_route |=
                    string_equal(route->host, host) &&
                    (counts_closed || written[i].kind != RANDOM_ROUTE || route->path[0] != '\0') &&
                    string_equal(owner, route->options != NULL ? route->options->owner
                                                               : ingress.namespace_name);
            model_ingress_fini(&ingress);
        }
        arena_fini(&arena);
    }
    for (int i = 0; i < (int)ARRAY_LENGTH(tenants) && has_route; i++)
        if (string_equal(tenants[i], owner))
            return i;
    return -1;
}

static struct random_write *find_written(const char *key)
{
    for (size_t i = 0; i < written_count; i++)
        if (string_equal(written[i].key, key))
            return &written[i];
    snprintf(written[written_count].key, sizeof(written[0].key), "%s", key);
    return &written[written_count++];
}

/* Returns true if the write may end the owner's claim to the host. */
static bool gives_up(const struct random_write *write, const char *owner, const char *host)
{
    const struct random_write *old = find_written(write->key);
    if (write->kind == RANDOM_CLASS)
        return strstr(write->body, "shoal.dev") == NULL;
    if (write->kind == RANDOM_LABEL || old->host == NULL || !string_equal(old->host, host))
        return false;
    if (host[0] == '\0' && write->kind == RANDOM_ROUTE && string_equal(old->parent, owner))
        return true;
    return string_equal(write->namespace_name, owner) &&
           (write->kind == RANDOM_ROUTE || host[0] == '\0' || write->host == NULL ||
            !string_equal(write->host, host));
}

/* Returns true if the write asks a Gateway of the wildcard's owner for the name under it. */
static bool asks_for_name(const struct random_write *write, const char *owner)
{
    return write->kind == RANDOM_ROUTE && write->host == random_hosts[0] &&
           string_equal(write->parent, owner);
}

/* Stores the writes, which different nodes have accepted at the same time. */
static void store_and_check(const struct random_write *writes, size_t count, struct buf *history)
{
    int before[(int)ARRAY_LENGTH(random_hosts)];
    bool may_move[(int)ARRAY_LENGTH(random_hosts)] = {false}, is_delegated = false;
    for (int i = 0; i < (int)ARRAY_LENGTH(random_hosts); i++)
        before[i] = find_server(random_hosts[i], false);
    /* Requests for a name without routes go to the wildcard. */
    const bool is_under_wildcard = find_server(random_hosts[0], true) < 0;
    if (is_under_wildcard)
        before[0] = before[1];
    for (const struct random_write *write = writes; write < writes + count; write++) {
        for (int i = 0; i < (int)ARRAY_LENGTH(random_hosts); i++)
            may_move[i] |= before[i] >= 0 && gives_up(write, tenants[before[i]], random_hosts[i]);
        is_delegated |= before[1] >= 0 && asks_for_name(write, tenants[before[1]]);
        buf_printf(history, "%s %s %s\n", write > writes ? "+" : "-", write->key, write->body);
        if (write->host != NULL || find_written(write->key)->host != NULL)
            store_recorded(write->key, write->body);
        *find_written(write->key) = *write;
    }
    may_move[0] |= is_under_wildcard && (may_move[1] || is_delegated);
    for (int i = 0; i < (int)ARRAY_LENGTH(random_hosts); i++) {
        const int after = find_server(random_hosts[i], true);
        if (before[i] < 0 || may_move[i] || after < 0 || after == before[i])
            continue;
        fputs(buf_text(history), stderr);
        ck_abort_msg("%s took '%s' from %s", tenants[after], random_hosts[i], tenants[before[i]]);
    }
}

START_TEST(no_sequence_of_writes_takes_a_served_host)
{
    static const enum random_kind kinds[] = {RANDOM_INGRESS, RANDOM_GATEWAY, RANDOM_GATEWAY,
                                             RANDOM_ROUTE,   RANDOM_ROUTE,   RANDOM_ROUTE,
                                             RANDOM_LABEL,   RANDOM_CLASS};
    buf_auto_t history = BUF_INIT;
    struct prng prng;
    prng_seed(&prng, seeds[_i]);
    store(key_of("Gateway infra/g"), "");
    store(key_of("GatewayClass /shoal"), "");
    for (size_t step = 0; step < 400; step++) {
        const char *tenant = PICK(&prng, tenants);
        struct random_write writes[2];
        size_t count = 0;
        for (size_t i = prng_below(&prng, 2); i < 2; i++) {
            writes[count] = draw_write(&prng, PICK(&prng, kinds), tenant);
            /* A tenant can race itself, but not an administrator's write of a class. */
            if (count == 0 || (writes[0].kind != RANDOM_CLASS && writes[1].kind != RANDOM_CLASS))
                count += api_accepts(&writes[count]);
        }
        store_and_check(writes, count, &history);
    }
}
END_TEST

/* ---- Addresses */

static void put_gateway_at(const char *name, const char *ip)
{
    buf_auto_t body = BUF_INIT;
    buf_printf(
        &body,
        "{\"metadata\":{\"annotations\":{\"shoal.dev/floating-address\":\"%s\"}},\"spec\":{"
        "\"gatewayClassName\":\"shoal\",\"listeners\":[{\"port\":80,\"protocol\":\"HTTP\"}]}}",
        ip);
    store(key_of(name), buf_text(&body));
}

#define POOL                                                                                       \
    "{apiVersion: shoal.dev/v1, kind: AddressPool, metadata: {name: p}, spec: {addresses: "        \
    "[192.0.2.1-192.0.2.3]}}"
#define BALANCER(name, ip)                                                                         \
    "{apiVersion: v1, kind: Service, metadata: {name: " name                                       \
    ", annotations: {shoal.dev/floating-address: " ip                                              \
    "}}, spec: {type: LoadBalancer, ports: [{port: 81}]}}"

START_TEST(a_gateway_serves_only_at_its_own_address)
{
    apply(POOL);
    put_gateway_at("Gateway infra/h", "192.0.2.1");
    put("HTTPRoute infra/r", "{parentRefs: [{name: g}, {name: h}], rules: [{}]}");
    ck_assert_str_eq(routes("HTTPRoute infra/r"), "http infra:/ => 500;http infra:/ => 500 @1;");
    ck_assert_str_eq(routes("Gateway infra/h"), "http https infra: => 404 @1;");
    put("HTTPRoute infra/r", "{parentRefs: [{name: h}], rules: [{}]}");
    store("addresspools.shoal.dev//p", "");
    ck_assert_str_eq(routes("HTTPRoute infra/r"), "");
    ck_assert_str_eq(problems("Gateway infra/h"),
                     "Programmed=False:AddressNotUsable [Programmed=False:Invalid 0]");
    apply(POOL);
    ck_assert_str_eq(problems("Gateway infra/h"), "[1]");
}
END_TEST

START_TEST(the_oldest_gateway_or_service_gets_an_address)
{
    apply(POOL);
    apply(BALANCER("old", "192.0.2.1"));
    put_gateway_at("Gateway red/a", "192.0.2.1");
    put_gateway_at("Gateway red/c", "192.0.2.2");
    put_gateway_at("Gateway red/b", "192.0.2.2");
    apply(BALANCER("new", "192.0.2.2"));
    ck_assert_str_eq(routes("Gateway red/a"), "");
    ck_assert_str_eq(routes("Gateway red/b"), "");
    ck_assert_str_eq(routes("Gateway red/c"), "http https red: => 404 @2;");
    const struct services *services = core_services(c.peers[0].core);
    ck_assert_uint_eq(services_find(services, "default", "old")->floating_ip & 0xff, 1);
    ck_assert_uint_ne(services_find(services, "default", "new")->floating_ip & 0xff, 2);
}
END_TEST

START_TEST(a_gateway_that_loses_a_race_gets_another_address)
{
    apply(POOL);
    put_gateway_at("Gateway red/a", "192.0.2.1");
    put_gateway_at("Gateway blue/a", "192.0.2.1");
    apply(BALANCER("other", "192.0.2.2"));
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_FLOATING,
                                 .floating = &(struct floating_report){.links_count = 0}});
    cluster_run(&c, 1500);
    ck_assert_str_eq(routes("Gateway red/a"), "http https red: => 404 @1;");
    ck_assert_str_eq(routes("Gateway blue/a"), "http https blue: => 404 @3;");
}
END_TEST

START_TEST(a_gateway_from_before_the_class_takes_no_address)
{
    store(key_of("GatewayClass /shoal"), "");
    apply(POOL);
    put_gateway_at("Gateway red/a", "192.0.2.1");
    apply(BALANCER("victim", "192.0.2.1"));
    put("GatewayClass /shoal", "{controllerName: shoal.dev/gateway}");
    ck_assert_uint_eq(
        services_find(core_services(c.peers[0].core), "default", "victim")->floating_ip & 0xff, 1);
}
END_TEST

/* ---- The status */

START_TEST(a_gateway_reports_each_listener)
{
    put("Gateway infra/g",
        "{gatewayClassName: shoal, listeners: [{name: a, " OPEN "}, {name: b, " TLS
        "}, {name: c, port: 22, protocol: HTTP}, {name: d, protocol: TCP}]}");
    put("HTTPRoute red/r", "{" PARENT ", hostnames: [a.io, b.io]}");
    ck_assert_str_eq(problems("Gateway infra/g"),
                     "Accepted=True:ListenersNotValid [1]"
                     "[Programmed=False:Invalid ResolvedRefs=False:InvalidCertificateRef 0]"
                     "[Accepted=False:PortUnavailable Programmed=False:Invalid 0]"
                     "[Accepted=False:UnsupportedProtocol Programmed=False:Invalid 0]");
    apply("{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: infra}}");
    ck_assert_ptr_nonnull(strstr(problems("Gateway infra/g"), "[1][0]["));
}
END_TEST

START_TEST(other_controllers_are_left_alone)
{
    buf_auto_t body = BUF_INIT;
    put("GatewayClass /other", "{controllerName: example.com/other}");
    put("Gateway infra/g", "{gatewayClassName: shoal, listeners: [{name: a, " OPEN "}]}");
    put("Gateway red/g", "{gatewayClassName: other, listeners: [{hostname: a.io, " OPEN "}]}");
    put("HTTPRoute red/r", "{parentRefs: [{name: g}]}");
    ck_assert_str_eq(problems("GatewayClass /other"), "no status");
    ck_assert_str_eq(problems("Gateway red/g"), "no status");
    ck_assert_str_eq(problems("HTTPRoute red/r"), "no status");
    ck_assert_str_eq(routes("Gateway red/g"), "");
    /* Its listeners share their hosts as Shoal's do. */
    ck_assert_str_eq(rejection("HTTPRoute blue/r",
                               "{parentRefs: [{name: g, namespace: red}], hostnames: [a.io]}"),
                     "");

    put("HTTPRoute red/r", "{parentRefs: [{name: g}, {name: g, namespace: infra}]}");
    buf_printf(&body,
               "{\"after\":1,\"object\":\"%s\",\"status\":{\"parents\":[{\"conditions\":[{"
               "\"status\":\"True\",\"type\":\"Theirs\"}],\"controllerName\":\"other\"}]}}",
               key_of("HTTPRoute red/r"));
    store(status_key_of("HTTPRoute red/r"), buf_text(&body));
    ck_assert_str_eq(problems("HTTPRoute red/r"), "[Theirs=True: ][]");
    put("HTTPRoute red/r", "{parentRefs: [{name: g}]}");
    ck_assert_str_eq(problems("HTTPRoute red/r"), "[Theirs=True: ]");
}
END_TEST

static int64_t observed_generation(const char *name)
{
    json_auto_t *status = slice_parse(slice_member(stored_status(name).body, "status"));
    return field_number(json_array_get(json_object_get(status, "conditions"), 0),
                        "observedGeneration", 0);
}

START_TEST(one_node_writes_and_another_takes_over)
{
    start(3);
    const struct store_object first = stored_status("Gateway infra/g");
    ck_assert_int_eq(observed_generation("Gateway infra/g"), 1);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(stored_status("Gateway infra/g").version.hlc, first.version.hlc);
    const size_t writer = (size_t)(first.version.node - c.peers[0].node);
    cluster_kill(&c, writer);
    via = (writer + 1) % 3;
    cluster_write(&c, via, CORE_APPLY, key_of("HTTPRoute red/r"),
                  "{\"spec\":{\"parentRefs\":[{\"name\":\"g\",\"namespace\":\"infra\"}]}}",
                  CORE_ACK_LOCAL, 0);
    cluster_run(&c, 40000);
    ck_assert_str_eq(problems("Gateway infra/g"), "[1]");
    json_auto_t *status =
        slice_parse(slice_member(stored_status("Gateway infra/g").body, "status"));
    ck_assert_uint_eq(json_array_size(json_object_get(status, "addresses")), 2);
    teardown();
}
END_TEST

static const struct {
    enum model_gateway_kind kind;
    const char *spec, *field;
} invalid_fields[] = {
    {MODEL_HTTP_ROUTE, "[]", "spec"},
    {MODEL_HTTP_ROUTE, "{\"rules\":[{\"filters\":[1]}]}", "filters"},
    {MODEL_HTTP_ROUTE, "{\"rules\":[{\"matches\":[{\"method\":{}}]}]}", "method"},
    {MODEL_GRPC_ROUTE, "{\"rules\":[{\"matches\":[{\"method\":\"GET\"}]}]}", "method"},
    {MODEL_HTTP_ROUTE, "{\"rules\":[{\"backendRefs\":[{\"port\":65536}]}]}", "port"},
    {MODEL_HTTP_ROUTE, "{\"rules\":[{\"backendRefs\":[{\"weight\":-1}]}]}", "weight"},
    {MODEL_HTTP_ROUTE,
     "{\"rules\":[{\"filters\":[{\"type\":\"RequestMirror\",\"requestMirror\":{\"fraction\":{"
     "\"denominator\":0}}}]}]}",
     "denominator"},
    {MODEL_GATEWAY, "{\"listeners\":[{\"allowedRoutes\":{\"namespaces\":{\"from\":\"Any\"}}}]}",
     "from"},
    {MODEL_GATEWAY,
     "{\"listeners\":[{\"allowedRoutes\":{\"namespaces\":{\"from\":\"Selector\"}}}]}", "selector"},
    {MODEL_REFERENCE_GRANT, "{\"to\":[{\"name\":1}]}", "name"},
    {MODEL_REFERENCE_GRANT, "{\"to\":[{},{},{},{},{},{},{},{},{},{},{},{},{},{},{},{},{}]}", "to"},
};

START_TEST(an_invalid_field_is_named)
{
    struct model_gateway_object object;
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, "{\"spec\":%s}", invalid_fields[_i].spec);
    model_gateway_decode(invalid_fields[_i].kind, "shop", bytes_of_buf(&body), &object);
    ck_assert_pstr_eq(object.problem.subject, invalid_fields[_i].field);
    ck_assert_uint_eq(object.rules_count + object.to_count, 0);
    model_gateway_fini(&object);
}
END_TEST

static void put_recorded(const char *name, const char *spec)
{
    MEM_AUTO char *body = as_admitted(name, spec);
    store_recorded(key_of(name), body);
}

START_TEST(the_loser_of_a_race_waits_for_the_last_claim_of_the_winner)
{
    const char *host = _i == 0 ? "a.io" : "";
    const char *route = _i == 0 ? OWN_ROUTE("a.io") : OWN_ROUTE("");
    apply_ingress("red", host);
    apply_ingress("blue", host);
    put_recorded("Gateway red/g", "{gatewayClassName: shoal, listeners: [{" OPEN "}]}");
    put_recorded("HTTPRoute red/second", route);
    store("ingresses.networking.k8s.io/red/i", "");
    put_recorded("HTTPRoute red/third", route);
    store(key_of("HTTPRoute red/second"), "");
    put_recorded("HTTPRoute red/third", route);
    put_recorded("HTTPRoute blue/r", route);
    ck_assert_str_eq(owner_of(host), "red");
    /* A new class revives no inherited claim. */
    store(key_of("GatewayClass /shoal"), "");
    put("GatewayClass /shoal", "{controllerName: shoal.dev/gateway}");
    ck_assert_str_eq(owner_of(host), "blue");
}
END_TEST

#define OPEN_GATEWAY "{gatewayClassName: shoal, listeners: [{" OPEN "}]}"

START_TEST(claims_that_missed_the_winner_inherit_its_date)
{
    const char *host = _i % 2 == 0 ? "a.io" : "";
    if (_i >= 2)
        store(key_of("GatewayClass /shoal"), "");
    apply_ingress("red", host);
    apply_ingress("blue", host);
    put("Gateway red/g", OPEN_GATEWAY);
    put("HTTPRoute red/r", _i % 2 == 0 ? OWN_ROUTE("a.io") : OWN_ROUTE(""));
    put("GatewayClass /shoal", "{controllerName: shoal.dev/gateway}");
    cluster_run(&c, 2000);
    store("ingresses.networking.k8s.io/red/i", "");
    ck_assert_str_eq(owner_of(host), "red");
    apply_ingress("red", host);
    store(key_of("HTTPRoute red/r"), "");
    ck_assert_str_eq(owner_of(host), "red");
}
END_TEST

/* As through a node that does not know the owner's claim yet. */
START_TEST(an_edit_does_not_claim_with_the_age_of_its_object)
{
    const char *host = _i == 0 ? "a.io" : "";
    put("Gateway blue/g", _i < 2 ? OPEN_GATEWAY : "{gatewayClassName: shoal}");
    put("HTTPRoute blue/r", _i < 2 ? OWN_ROUTE("b.io") : OWN_ROUTE(""));
    apply_ingress("red", host);
    MEM_AUTO char *body = body_of(parse_yaml(_i == 0   ? OWN_ROUTE("a.io")
                                             : _i == 1 ? OWN_ROUTE("")
                                                       : OPEN_GATEWAY));
    for (int i = 0; i < 2; i++) {
        store_recorded(key_of(_i < 2 ? "HTTPRoute blue/r" : "Gateway blue/g"), body);
        ck_assert_str_eq(owner_of(host), "red");
    }
}
END_TEST

START_TEST(a_catch_all_does_not_inherit_the_age_of_its_older_half)
{
    put("HTTPRoute blue/r", OWN_ROUTE(""));
    apply_ingress("red", "a.io");
    put_recorded("Gateway blue/g", OPEN_GATEWAY);
    put_recorded("Gateway blue/g", OPEN_GATEWAY);
    apply_ingress("red", ""); /* Stands for an older claim that arrives late. */
    ck_assert_str_eq(owner_of(""), "red");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/gateway");
    TCase *tcase = tcase_create("one node"), *nodes = tcase_create("three nodes");
    TCase *random = tcase_create("random");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, rules_compile_into_routes, 0, ARRAY_LENGTH(rules));
    tcase_add_loop_test(tcase, routes_attach_to_listeners, 0, ARRAY_LENGTH(attachments));
    tcase_add_loop_test(tcase, no_value_crashes_the_core, 0, ARRAY_LENGTH(samples));
    tcase_add_test(tcase, a_reference_to_another_namespace_needs_a_grant);
    tcase_add_test(tcase, a_host_belongs_to_one_namespace_across_ingresses_and_routes);
    tcase_add_test(tcase, a_hostname_is_reserved_before_it_is_served);
    tcase_add_test(tcase, neither_half_of_a_catch_all_can_prepare_to_take_it);
    tcase_add_test(tcase, a_catch_all_outlasts_its_oldest_route);
    tcase_add_test(tcase, a_shared_host_returns_to_its_listener);
    tcase_add_test(tcase, a_class_takes_nothing_from_ingresses);
    tcase_add_test(tcase, a_gateway_that_loses_a_race_gets_another_address);
    tcase_add_test(tcase, a_gateway_from_before_the_class_takes_no_address);
    tcase_add_test(tcase, a_listener_keeps_its_host_from_an_older_route);
    tcase_add_test(tcase, a_wildcard_cannot_take_a_top_level_domain_from_a_catch_all);
    tcase_add_test(tcase, only_the_owner_of_a_wildcard_delegates_its_names);
    tcase_add_test(tcase, a_namespace_exhausts_only_its_own_budget);
    tcase_add_test(tcase, hostnames_are_limited_even_if_they_are_not_served);
    tcase_add_test(tcase, a_gateway_serves_only_at_its_own_address);
    tcase_add_test(tcase, the_oldest_gateway_or_service_gets_an_address);
    tcase_add_test(tcase, a_gateway_reports_each_listener);
    tcase_add_test(tcase, other_controllers_are_left_alone);
    tcase_add_loop_test(tcase, an_invalid_field_is_named, 0, ARRAY_LENGTH(invalid_fields));
    tcase_set_timeout(nodes, 60);
    tcase_add_test(nodes, one_node_writes_and_another_takes_over);
    tcase_add_checked_fixture(random, setup, teardown);
    tcase_set_timeout(random, 60);
    tcase_add_loop_test(random, no_sequence_of_writes_takes_a_served_host, 0, ARRAY_LENGTH(seeds));
    suite_add_tcase(suite, random);
    tcase_add_loop_test(tcase, the_loser_of_a_race_waits_for_the_last_claim_of_the_winner, 0, 2);
    tcase_add_loop_test(tcase, claims_that_missed_the_winner_inherit_its_date, 0, 4);
    tcase_add_loop_test(tcase, an_edit_does_not_claim_with_the_age_of_its_object, 0, 3);
    tcase_add_test(tcase, a_catch_all_does_not_inherit_the_age_of_its_older_half);
    suite_add_tcase(suite, tcase);
    suite_add_tcase(suite, nodes);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
