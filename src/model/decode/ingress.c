#include "model/decode/ingress.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "access_annotations.h"
#include "base/json_foreach.h"
#include "decoder.h"
#include "encoding/json/json.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "validation/foreign_annotations.h"

/* Default idle timeout. It exceeds ingress-nginx's 60 s because model inference can take
 * minutes. */
#define IDLE_TIMEOUT_S_DEFAULT 300

/* ---- ingress-nginx syntax */

bool model_ingress_pattern(const char *path, size_t *ret_path_bytes, int *ret_rest)
{
    static const struct {
        const char *end;
        int rest;
    } forms[] = {{"(/|$)(.*)", 2}, {"/?(.*)", 1}, {"/(.*)", 1}, {"(.*)", 1}, {"/*", 0}};
    size_t plain_bytes = strcspn(path, "()[]{}|*+?^$\\");
    size_t path_bytes = strlen(path);
    *ret_path_bytes = path_bytes;
    *ret_rest = 0;
    if (path[plain_bytes] == '\0')
        return true;
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        size_t end_bytes = strlen(forms[i].end);
        if (path_bytes < end_bytes || path_bytes - end_bytes > plain_bytes ||
            strcmp(path + path_bytes - end_bytes, forms[i].end) != 0)
            continue;
        *ret_path_bytes = path_bytes - end_bytes;
        *ret_rest = forms[i].rest;
        return true;
    }
    return false;
}

bool model_ingress_rewrite(const char *target, int rest, size_t *ret_bytes, bool *ret_all)
{
    const char *dollar = strchr(target, '$');
    *ret_bytes = dollar != NULL ? (size_t)(dollar - target) : strlen(target);
    *ret_all = dollar == NULL;
    return target[0] == '/' && (dollar == NULL || (dollar[1] == '0' + rest && dollar[2] == '\0'));
}

bool model_ingress_size(const char *text, uint64_t *ret_bytes)
{
    static const char units[] = "kmg";
    char *end;
    if (text[0] < '0' || text[0] > '9')
        return false;
    uint64_t number = strtoull(text, &end, 10);
    const char *unit = end[0] != '\0' ? strchr(units, end[0] | 0x20) : NULL;
    unsigned shift = unit != NULL ? 10 * (unsigned)(unit - units + 1) : 0;
    *ret_bytes = number == 0 ? UINT64_MAX : number << shift;
    return (end[0] == '\0' || (unit != NULL && end[1] == '\0')) && number <= UINT64_MAX >> 30;
}

bool model_ingress_percent(const char *text, uint32_t *ret_percent)
{
    size_t digits_count = strspn(text, "0123456789");
    *ret_percent = (uint32_t)strtoul(text, NULL, 10);
    return digits_count > 0 && digits_count <= 3 && strcmp(text + digits_count, "%") == 0 &&
           *ret_percent <= 100;
}

/* ---- Decoding */

static const char *annotation(const struct model_pairs *annotations, const char *name)
{
    char key[128];
    (void)snprintf(key, sizeof(key), MODEL_INGRESS_ANNOTATION "%s", name);
    return model_pairs_get(annotations, key);
}

static bool is_true(const char *text)
{
    return text != NULL && strcmp(text, "true") == 0;
}

static uint64_t seconds_of(const char *text, uint64_t default_s)
{
    return text != NULL ? strtoull(text, NULL, 10) : default_s;
}

static void decode_protection(const struct model_pairs *annotations, struct model_ingress *ingress)
{
    const char *wanted = annotation(annotations, "ssl-redirect");
    if (is_true(annotation(annotations, "force-ssl-redirect")))
        ingress->redirect = MODEL_INGRESS_REDIRECT_ALL;
    else if (wanted != NULL && strcmp(wanted, "false") == 0)
        ingress->redirect = MODEL_INGRESS_REDIRECT_NONE;
    for (size_t i = 0; i < ingress->certificates_count; i++)
        ingress->certificates[i].requires_tls =
            ingress->certificates[i].secret[0] != '\0' || is_true(wanted);
    ingress->unenforced = "";
    for (size_t i = 0; i < annotations->count && ingress->unenforced[0] == '\0'; i++)
        if (model_foreign_annotation_protects(annotations->items[i].key,
                                              annotations->items[i].value))
            ingress->unenforced = annotations->items[i].key;
}

static void decode_options(const struct model_pairs *annotations, struct model_ingress *ingress)
{
    const char *size = annotation(annotations, "proxy-body-size");
    uint64_t read_s =
        seconds_of(annotation(annotations, "proxy-read-timeout"), IDLE_TIMEOUT_S_DEFAULT);
    uint64_t send_s = seconds_of(annotation(annotations, "proxy-send-timeout"), read_s);
    const char *class = model_pairs_get(annotations, "kubernetes.io/ingress.class");
    ingress->idle_timeout_ms = 1000 * (read_s > send_s ? read_s : send_s);
    ingress->body_bytes_max = UINT64_MAX;
    if (size != NULL)
        (void)model_ingress_size(size, &ingress->body_bytes_max);
    const char *protocol = annotation(annotations, "backend-protocol");
    ingress->backend_h2 = protocol != NULL && strcmp(protocol, "GRPC") == 0;
    if (ingress->class_name[0] == '\0' && class != NULL)
        ingress->class_name = class;
}

static const char *text_or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static struct model_ingress_canary decode_canary(const struct model_pairs *annotations)
{
    const char *weight = annotation(annotations, "canary-weight");
    const char *total = annotation(annotations, "canary-weight-total");
    const char *errors = model_pairs_get(annotations, MODEL_ANNOTATION_CANARY_ERRORS);
    const char *stopped = model_pairs_get(annotations, MODEL_ANNOTATION_CANARY_STOPPED);
    const char *steps = model_pairs_get(annotations, MODEL_ANNOTATION_CANARY_STEPS);
    struct error ignored = ERROR_INIT;
    uint32_t errors_max_percent = 100;
    if (errors != NULL)
        (void)model_ingress_percent(errors, &errors_max_percent);
    if (!is_true(annotation(annotations, "canary")))
        return (struct model_ingress_canary){
            .header = "", .header_value = "", .cookie = "", .stopped = ""};
    struct model_ingress_canary canary = {
        .header = text_or_empty(annotation(annotations, "canary-by-header")),
        .header_value = text_or_empty(annotation(annotations, "canary-by-header-value")),
        .cookie = text_or_empty(annotation(annotations, "canary-by-cookie")),
        .weight = weight != NULL && stopped == NULL ? (uint32_t)strtoul(weight, NULL, 10) : 0,
        .weight_total =
            total != NULL ? (uint32_t)strtoul(total, NULL, 10) : MODEL_INGRESS_WEIGHT_TOTAL,
        .mirrors = is_true(model_pairs_get(annotations, MODEL_ANNOTATION_CANARY_MIRROR)),
        .errors_max_percent = errors_max_percent,
        .stopped = text_or_empty(stopped),
    };
    if (steps != NULL)
        (void)model_canary_steps_parse(steps, canary.weight_total, &canary.steps, &ignored);
    return canary;
}

static void decode_service(struct model_decoder *decoder, const json_t *backend,
                           struct model_ingress_route *route)
{
    const json_t *service = model_decode_object(decoder, backend, "service");
    const json_t *port = model_decode_object(decoder, service, "port");
    char number[8];
    route->service = model_decode_text(decoder, service, "name");
    route->port = model_decode_text(decoder, port, "name");
    if (route->port[0] != '\0')
        return;
    int length = snprintf(number, sizeof(number), "%u",
                          (unsigned)model_decode_integer(decoder, port, "number", 0, 1, 65535));
    route->port = model_arena_text(&decoder->arena, number, (size_t)length);
}

static void decode_path(struct model_decoder *decoder, const json_t *item, const char *rewrite,
                        struct model_ingress_route *route)
{
    static const char *const types[] = {"Exact", "Prefix", "ImplementationSpecific", NULL};
    const char *path = model_decode_text(decoder, item, "path");
    size_t path_bytes, replacement_bytes = 0;
    int rest;
    route->exact = model_decode_choice(decoder, item, "pathType", types, 1) == 0;
    if (!model_ingress_pattern(path, &path_bytes, &rest) ||
        path_bytes > MODEL_INGRESS_PATH_BYTES_MAX ||
        (rewrite != NULL &&
         !model_ingress_rewrite(rewrite, rest, &replacement_bytes, &route->replaces_all)))
        model_decode_fail(decoder, "path");
    route->path = path_bytes > 0 ? model_arena_text(&decoder->arena, path, path_bytes) : "/";
    route->replacement =
        replacement_bytes > 0 ? model_arena_text(&decoder->arena, rewrite, replacement_bytes) : "";
    decode_service(decoder, model_decode_object(decoder, item, "backend"), route);
}

static size_t count_paths(const json_t *rules)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (rule, rules) {
        const json_t *http = json_object_get(rule, "http");
        count += json_array_size(json_object_get(http, "paths"));
    }
    return count;
}

static void decode_rules(struct model_decoder *decoder, const json_t *spec, const char *rewrite,
                         struct model_ingress *ingress)
{
    const json_t *rules = model_decode_list(decoder, spec, "rules");
    const json_t *default_backend = model_decode_object(decoder, spec, "defaultBackend");
    /* The default backend adds a route for each rule's host and one for all other hosts. */
    size_t count = count_paths(rules) + json_array_size(rules) + 1;
    if (json_array_size(rules) > MODEL_INGRESS_RULES_MAX ||
        count > MODEL_INGRESS_RULES_MAX * (MODEL_INGRESS_PATHS_MAX + 1) + 1 ||
        (rewrite != NULL && strlen(rewrite) > MODEL_INGRESS_PATH_BYTES_MAX)) {
        model_decode_fail(decoder, "rules");
        return;
    }
    struct model_ingress_route *routes =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_ingress_route, count);
    struct model_ingress_route *route = routes;
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const json_t *rule = model_decode_item(decoder, rules, i);
        const char *host = model_decode_text(decoder, rule, "host");
        const json_t *paths =
            model_decode_list(decoder, model_decode_object(decoder, rule, "http"), "paths");
        for (size_t j = 0; j < json_array_size(paths); j++, route++) {
            *route = (struct model_ingress_route){.host = host};
            decode_path(decoder, model_decode_item(decoder, paths, j), rewrite, route);
        }
        if (default_backend == NULL || host[0] == '\0')
            continue;
        /* A rule without paths covers its whole host. */
        const char *path = json_array_size(paths) > 0 ? "" : "/";
        *route = (struct model_ingress_route){.host = host, .path = path, .replacement = ""};
        decode_service(decoder, default_backend, route++);
    }
    if (default_backend != NULL) {
        *route = (struct model_ingress_route){.host = "", .path = "", .replacement = ""};
        decode_service(decoder, default_backend, route++);
    }
    ingress->routes = routes;
    ingress->routes_count = (size_t)(route - routes);
}

/* Lists the distinct hosts of the routes. Quadratic only in the number of rules, because the routes
 * of a rule share one host pointer. */
static void list_hosts(struct model_decoder *decoder, struct model_ingress *ingress)
{
    struct model_ingress_host hosts[MODEL_INGRESS_RULES_MAX + 1];
    size_t count = 0;
    for (size_t i = 0; i < ingress->routes_count; i++) {
        const struct model_ingress_route *route = &ingress->routes[i];
        size_t known = 0;
        if (i > 0 && route->host == route[-1].host)
            continue;
        while (known < count && strcmp(hosts[known].name, route->host) != 0)
            known++;
        if (known < count)
            continue;
        bool is_fallback = count > 0 && route->host[0] == '\0' && route->path[0] == '\0';
        hosts[count++] = (struct model_ingress_host){route->host, is_fallback};
    }
    if (count == 0)
        return;
    ingress->hosts = MODEL_ARENA_ARRAY(&decoder->arena, struct model_ingress_host, count);
    memcpy(ingress->hosts, hosts, count * sizeof(hosts[0]));
    ingress->hosts_count = count;
}

static void decode_certificates(struct model_decoder *decoder, const json_t *spec,
                                struct model_ingress *ingress)
{
    const json_t *list = model_decode_list(decoder, spec, "tls");
    size_t count = json_array_size(list);
    ingress->certificates =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_ingress_certificate, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        struct model_ingress_certificate *certificate = &ingress->certificates[i];
        certificate->secret = model_decode_text(decoder, item, "secretName");
        certificate->secret_namespace = ingress->namespace_name;
        certificate->hosts =
            model_decode_strings(decoder, item, "hosts", &certificate->hosts_count);
    }
    ingress->certificates_count = count;
}

struct model_ingress model_ingress_empty(const char *namespace_name, const char *name)
{
    return (struct model_ingress){
        .namespace_name = namespace_name,
        .name = name,
        .class_name = "",
        .redirect = MODEL_INGRESS_REDIRECT_NONE,
        .unenforced = "",
        .body_bytes_max = UINT64_MAX,
        .idle_timeout_ms = 1000 * IDLE_TIMEOUT_S_DEFAULT,
        .canary = decode_canary(&(struct model_pairs){.count = 0}),
        .access = {.secret = "",
                   .realm = "",
                   .forward = {"", "", "", "", "", "", "", ""},
                   .problem = ""},
    };
}

bool model_ingress_class_served(struct bytes body)
{
    json_auto_t *class = model_body_parse(body);
    return strcmp(field_text(class, "spec.controller"), MODEL_INGRESS_CONTROLLER) == 0;
}

int model_ingress_decode(struct bytes canonical, struct model_ingress *ret_ingress,
                         struct error *error)
{
    struct model_decoder decoder = {.invalid_field = ""};
    model_json_prepare();
    json_auto_t *root = model_body_parse(canonical);
    const json_t *spec = model_decode_object(&decoder, root, "spec");
    const json_t *meta = model_decode_object(&decoder, root, "metadata");
    if (spec == NULL || meta == NULL)
        model_decode_fail(&decoder, "spec");
    struct model_pairs annotations = model_decode_pairs(&decoder, meta, "annotations");
    struct model_ingress ingress = {
        .namespace_name = model_decode_text(&decoder, meta, "namespace"),
        .name = model_decode_text(&decoder, meta, "name"),
        .class_name = model_decode_text(&decoder, spec, "ingressClassName"),
    };
    decode_certificates(&decoder, spec, &ingress);
    decode_rules(&decoder, spec, annotation(&annotations, "rewrite-target"), &ingress);
    list_hosts(&decoder, &ingress);
    decode_options(&annotations, &ingress);
    decode_protection(&annotations, &ingress);
    ingress.canary = decode_canary(&annotations);
    ingress.access = model_decode_access(&decoder, meta);
    if (model_decode_end(&decoder, error) != 0)
        return -1;
    ingress.memory = decoder.arena.chunks;
    *ret_ingress = ingress;
    return 0;
}

void model_ingress_fini(struct model_ingress *ingress)
{
    model_arena_free(ingress->memory);
    *ingress = (struct model_ingress){.memory = NULL};
}
