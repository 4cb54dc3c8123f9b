#include "model/decode/ingress.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/percent.h"
#include "base/text.h"
#include "src/model/decode/access_annotations.h"
#include "src/model/decode/cors_annotations.h"
#include "src/model/decode/derive.h"
#include "src/model/validation/foreign_annotations.h"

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
    for (size_t i = 0; i < ARRAY_LENGTH(forms); i++) {
        size_t end_bytes = strlen(forms[i].end);
        if (path_bytes < end_bytes || path_bytes - end_bytes > plain_bytes ||
            !string_equal(path + path_bytes - end_bytes, forms[i].end))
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

bool model_ingress_protocol(const char *text, bool *ret_h2, bool *ret_tls)
{
    *ret_h2 = strcasecmp(text, "GRPC") == 0 || strcasecmp(text, "GRPCS") == 0;
    *ret_tls = strcasecmp(text, "HTTPS") == 0 || strcasecmp(text, "GRPCS") == 0;
    return *ret_h2 || *ret_tls || strcasecmp(text, "HTTP") == 0;
}

bool model_ingress_percent(const char *text, uint32_t *ret_percent)
{
    size_t digits_count = strspn(text, "0123456789");
    *ret_percent = (uint32_t)strtoul(text, NULL, 10);
    return digits_count > 0 && digits_count <= 3 && string_equal(text + digits_count, "%") &&
           *ret_percent <= 100;
}

/* ---- Decoding */

static const char *annotation(const struct model_pairs *annotations, const char *name)
{
    char key[128];
    TEXT_FORMAT(key, MODEL_INGRESS_ANNOTATION "%s", name);
    return model_pairs_get(annotations, key);
}

static bool is_true(const char *text)
{
    return text != NULL && string_equal(text, "true");
}

static uint64_t seconds_of(const char *text, uint64_t default_s)
{
    return text != NULL ? strtoull(text, NULL, 10) : default_s;
}

static void decode_protection(struct derivation *decoder, const struct model_pairs *annotations,
                              struct model_ingress *ingress)
{
    const char *wanted = annotation(annotations, "ssl-redirect");
    if (is_true(annotation(annotations, "force-ssl-redirect")))
        ingress->redirect = MODEL_INGRESS_REDIRECT_ALL;
    else if (wanted != NULL && string_equal(wanted, "false"))
        ingress->redirect = MODEL_INGRESS_REDIRECT_NONE;
    for (size_t i = 0; i < ingress->certificates_count; i++)
        ingress->certificates[i].requires_tls =
            ingress->certificates[i].secret[0] != '\0' || is_true(wanted);
    ingress->unenforced = "";
    for (size_t i = 0; i < annotations->count && ingress->unenforced[0] == '\0'; i++)
        if (model_foreign_annotation_protects(annotations->items[i].key,
                                              annotations->items[i].value))
            ingress->unenforced = derive_text(decoder, annotations->items[i].key);
}

static void decode_options(const struct model_pairs *annotations, struct model_ingress *ingress)
{
    const char *size = annotation(annotations, "proxy-body-size");
    uint64_t read_s =
        seconds_of(annotation(annotations, "proxy-read-timeout"), IDLE_TIMEOUT_S_DEFAULT);
    uint64_t send_s = seconds_of(annotation(annotations, "proxy-send-timeout"), read_s);
    ingress->idle_timeout_ms = 1000 * (read_s > send_s ? read_s : send_s);
    ingress->body_bytes_max = UINT64_MAX;
    if (size != NULL)
        (void)model_ingress_size(size, &ingress->body_bytes_max);
    const char *protocol = annotation(annotations, "backend-protocol");
    if (protocol != NULL)
        (void)model_ingress_protocol(protocol, &ingress->backend_h2, &ingress->backend_tls);
}

/* Browsers prefer Max-Age to Expires, and ingress-nginx takes seconds for both. */
static struct model_ingress_affinity decode_affinity(struct derivation *decoder,
                                                     const struct model_pairs *annotations)
{
    const char *name = annotation(annotations, "session-cookie-name");
    const char *age = annotation(annotations, "session-cookie-max-age");
    const char *domain = annotation(annotations, "session-cookie-domain");
    const char *same_site = annotation(annotations, "session-cookie-samesite");
    buf_auto_t attributes = BUF_INIT;
    if (annotation(annotations, "affinity") == NULL)
        return (struct model_ingress_affinity){"", "", ""};
    age = age != NULL ? age : annotation(annotations, "session-cookie-expires");
    if (age != NULL)
        buf_printf(&attributes, "; Max-Age=%s", age);
    if (domain != NULL)
        buf_printf(&attributes, "; Domain=%s", domain);
    if (same_site != NULL)
        buf_printf(&attributes, "; SameSite=%s", same_site);
    if (is_true(annotation(annotations, "session-cookie-secure")))
        buf_append_text(&attributes, "; Secure");
    const struct model_ingress_affinity affinity = {
        .cookie = name != NULL ? derive_text(decoder, name) : "INGRESSCOOKIE",
        .path = derive_text(decoder, annotation(annotations, "session-cookie-path")),
        .attributes = derive_text(decoder, buf_text(&attributes))};
    /* An earlier version stored these annotations without checking them. */
    if (strpbrk(affinity.cookie, "\r\n") != NULL || strpbrk(affinity.path, "\r\n") != NULL ||
        strpbrk(affinity.attributes, "\r\n") != NULL)
        derive_fail(decoder, "annotations");
    return affinity;
}

static struct model_ingress_canary decode_canary(struct derivation *decoder,
                                                 const struct model_pairs *annotations)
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
        .header = derive_text(decoder, annotation(annotations, "canary-by-header")),
        .header_value = derive_text(decoder, annotation(annotations, "canary-by-header-value")),
        .cookie = derive_text(decoder, annotation(annotations, "canary-by-cookie")),
        .weight = weight != NULL && stopped == NULL ? (uint32_t)strtoul(weight, NULL, 10) : 0,
        .weight_total =
            total != NULL ? (uint32_t)strtoul(total, NULL, 10) : MODEL_INGRESS_WEIGHT_TOTAL,
        .mirrors = is_true(model_pairs_get(annotations, MODEL_ANNOTATION_CANARY_MIRROR)),
        .errors_max_percent = errors_max_percent,
        .stopped = derive_text(decoder, stopped),
    };
    if (steps != NULL)
        (void)model_canary_steps_parse(steps, canary.weight_total, &canary.steps, &ignored);
    return canary;
}

static void decode_service(struct derivation *decoder, const struct kube_ingress_backend *backend,
                           struct model_ingress_route *route)
{
    const struct kube_ingress_service_backend *service = backend->service;
    const struct kube_service_backend_port *port = service->port;
    char number[8];
    route->service = derive_text(decoder, service->name);
    route->port = derive_text(decoder, port->name);
    if (route->port[0] != '\0')
        return;
    int length = snprintf(number, sizeof(number), "%u", (unsigned)port->number);
    route->port = model_arena_text(&decoder->arena, number, (size_t)length);
}

static void decode_path(struct derivation *decoder, const struct kube_http_ingress_path *item,
                        const char *rewrite, struct model_ingress_route *route)
{
    const char *path = item->path;
    size_t path_bytes, replacement_bytes = 0;
    int rest;
    route->exact = item->path_type == KUBE_PATH_TYPE_EXACT;
    if (!model_ingress_pattern(path, &path_bytes, &rest) ||
        path_bytes > MODEL_INGRESS_PATH_BYTES_MAX ||
        (rewrite != NULL &&
         !model_ingress_rewrite(rewrite, rest, &replacement_bytes, &route->replaces_all)))
        derive_fail(decoder, "path");
    route->path = path_bytes > 0 ? model_arena_text(&decoder->arena, path, path_bytes) : "/";
    route->replacement =
        replacement_bytes > 0 ? model_arena_text(&decoder->arena, rewrite, replacement_bytes) : "";
    decode_service(decoder, item->backend, route);
}

static void decode_rules(struct derivation *decoder, const struct kube_ingress_spec *spec,
                         const char *rewrite, struct model_ingress *ingress)
{
    const struct kube_ingress_backend *default_backend = spec->default_backend;
    /* The default backend adds a route for each rule's host and one for all other hosts. */
    size_t count = spec->rules.count + 1;
    KUBE_FOREACH (rule, spec->rules)
        count += rule->http->paths.count;
    if (spec->rules.count > MODEL_INGRESS_RULES_MAX ||
        count > MODEL_INGRESS_RULES_MAX * (MODEL_INGRESS_PATHS_MAX + 1) + 1 ||
        (rewrite != NULL && strlen(rewrite) > MODEL_INGRESS_PATH_BYTES_MAX)) {
        derive_fail(decoder, "rules");
        return;
    }
    struct model_ingress_route *routes =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_ingress_route, count);
    struct model_ingress_route *route = routes;
    KUBE_FOREACH (rule, spec->rules) {
        const char *host = derive_text(decoder, rule->host);
        KUBE_FOREACH (item, rule->http->paths) {
            *route = (struct model_ingress_route){.host = host};
            decode_path(decoder, item, rewrite, route++);
        }
        if (!default_backend->is_set || host[0] == '\0')
            continue;
        /* A rule without paths covers its whole host. */
        const char *path = rule->http->paths.count > 0 ? "" : "/";
        *route = (struct model_ingress_route){.host = host, .path = path, .replacement = ""};
        decode_service(decoder, default_backend, route++);
    }
    if (default_backend->is_set) {
        *route = (struct model_ingress_route){.host = "", .path = "", .replacement = ""};
        decode_service(decoder, default_backend, route++);
    }
    ingress->routes = routes;
    ingress->routes_count = (size_t)(route - routes);
}

/* Lists the distinct hosts of the routes. Quadratic only in the number of rules, because the routes
 * of a rule share one host pointer. */
static void list_hosts(struct derivation *decoder, struct model_ingress *ingress)
{
    struct model_ingress_host hosts[MODEL_INGRESS_RULES_MAX + 1];
    size_t count = 0;
    for (size_t i = 0; i < ingress->routes_count; i++) {
        const struct model_ingress_route *route = &ingress->routes[i];
        size_t known = 0;
        if (i > 0 && route->host == route[-1].host)
            continue;
        while (known < count && !string_equal(hosts[known].name, route->host))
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

static void decode_certificates(struct derivation *decoder, const struct kube_ingress_spec *spec,
                                struct model_ingress *ingress)
{
    const size_t count = spec->tls.count;
    ingress->certificates =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_ingress_certificate, count);
    for (size_t i = 0; i < count; i++) {
        const struct kube_ingress_tls *item = spec->tls.items[i];
        struct model_ingress_certificate *certificate = &ingress->certificates[i];
        certificate->secret = derive_text(decoder, item->secret_name);
        certificate->secret_namespace = ingress->namespace_name;
        certificate->hosts = derive_strings(decoder, item->hosts);
        certificate->hosts_count = item->hosts.count;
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
        .served_model = "",
        .model_paths = "",
        .affinity = {"", "", ""},
        .cors = {"", ""},
        .canary = decode_canary(NULL, &(struct model_pairs){.count = 0}),
        .access = {.secret = "",
                   .realm = "",
                   .forward = {"", "", "", "", "", "", "", ""},
                   .problem = ""},
    };
}

bool model_ingress_is_model_paths(const char *text)
{
    /* A request without a model is compared with the lists of all routes of its endpoint. */
    enum { PATHS_BYTES_MAX = 1024 };
    static const char separators[] = ", \t\r\n";
    for (const char *at = text; *(at += strspn(at, separators)) != '\0';) {
        if (*at != '/')
            return false;
        while (percent_is_kept((uint8_t)*at, "/:@"))
            at++;
        at += *at == '*';
        if (strchr(separators, *at) == NULL)
            return false;
    }
    return strlen(text) <= PATHS_BYTES_MAX;
}

bool model_ingress_class_served(struct bytes body)
{
    KUBE_LOCAL(ingress_class, class, body);
    return string_equal(class->spec->controller, MODEL_INGRESS_CONTROLLER);
}

int model_ingress_decode(struct bytes canonical, struct model_ingress *ret_ingress,
                         struct error *error)
{
    KUBE_LOCAL(ingress, root, canonical);
    const struct kube_ingress_spec *spec = root->spec;
    struct derivation decoder = {
        .invalid_field = spec->is_set && root->metadata->is_set ? root->invalid_field : "spec"};
    struct model_pairs annotations = root->metadata->annotations;
    struct model_ingress ingress = {
        .namespace_name = derive_text(&decoder, root->metadata->namespace_name),
        .name = derive_text(&decoder, root->metadata->name),
        .class_name = derive_text(
            &decoder, spec->ingress_class_name[0] != '\0'
                          ? spec->ingress_class_name
                          : model_pairs_text(&annotations, "kubernetes.io/ingress.class")),
    };
    decode_certificates(&decoder, spec, &ingress);
    decode_rules(&decoder, spec, annotation(&annotations, "rewrite-target"), &ingress);
    list_hosts(&decoder, &ingress);
    decode_options(&annotations, &ingress);
    decode_protection(&decoder, &annotations, &ingress);
    ingress.served_model =
        derive_text(&decoder, model_pairs_get(&annotations, MODEL_ANNOTATION_SERVED_MODEL));
    const char *paths = model_pairs_text(&annotations, MODEL_ANNOTATION_MODEL_PATHS);
    ingress.model_paths = model_ingress_is_model_paths(paths) ? derive_text(&decoder, paths) : "";
    ingress.affinity = decode_affinity(&decoder, &annotations);
    ingress.cors = model_decode_cors(&decoder, &annotations);
    ingress.canary = decode_canary(&decoder, &annotations);
    ingress.access = model_decode_access(&decoder, root->metadata);
    if (derive_end(&decoder, &ingress.memory, error) < 0)
        return -1;
    *ret_ingress = ingress;
    return 0;
}

void model_ingress_fini(struct model_ingress *ingress)
{
    model_arena_free(ingress->memory);
    *ingress = (struct model_ingress){.memory = NULL};
}
