/* networking.k8s.io/v1 Ingress: routes HTTP requests to Services by host and path. */
#include "model/decode/ingress.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/features/certificates/model/acme_annotations.h"
#include "src/model/decode/access_annotations.h"
#include "src/model/decode/cors_annotations.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/foreign_annotations.h"
#include "src/model/validation/formats.h"

/* ---- ingress-nginx annotations, which are common in real manifests */

/* Returns true if `text` is safe to put in an HTTP request line. */
static bool is_path_text(const char *text)
{
    size_t length = 0;
    while ((unsigned char)text[length] > ' ' && text[length] != 0x7f)
        length++;
    return length <= MODEL_INGRESS_PATH_BYTES_MAX && text[length] == '\0';
}

static bool is_flag(const char *text)
{
    return STRING_IS_ONE_OF(text, "true", "false");
}

static bool is_off(const char *text)
{
    return string_equal(text, "off");
}

static bool is_number(const char *text)
{
    size_t length = strlen(text);
    return length > 0 && length < 7 && strspn(text, "0123456789") == length;
}

static bool is_size(const char *text)
{
    uint64_t bytes;
    return model_ingress_size(text, &bytes);
}

static bool is_total(const char *text)
{
    return is_number(text) && strtoul(text, NULL, 10) >= MODEL_INGRESS_WEIGHT_TOTAL;
}

/* Returns true for a valid header or cookie name. */
static bool is_name(const char *text)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    size_t length = strlen(text);
    return length > 0 && length <= 128 && strspn(text, letters) == length;
}

/* Returns true for a valid header value without surrounding spaces. */
static bool is_header_value(const char *text)
{
    size_t length = strlen(text);
    for (size_t i = 0; i < length; i++)
        if (text[i] < ' ' || text[i] > '~')
            return false;
    return length > 0 && length <= 1024 && text[0] != ' ' && text[length - 1] != ' ';
}

static bool is_cookie_attribute(const char *text)
{
    return is_header_value(text) && strchr(text, ';') == NULL;
}

static bool is_cookie_age(const char *text)
{
    size_t length = strlen(text);
    return length > 0 && length < 11 && strspn(text, "0123456789") == length;
}

static bool is_same_site(const char *text)
{
    return string_in_list(
        text, (const char *const[]){"None", "Lax", "Strict", "none", "lax", "strict", NULL});
}

static bool is_affinity(const char *text)
{
    return string_equal(text, "cookie");
}

static bool is_affinity_mode(const char *text)
{
    return STRING_IS_ONE_OF(text, "balanced", "persistent");
}

static bool is_cookie_name(const char *text)
{
    return is_cookie_attribute(text) && strpbrk(text, " \"(),/:<=>?@[\\]{}") == NULL;
}

#define FLAG    is_flag, "must be \"true\" or \"false\""
#define SECONDS is_number, "must be a number of seconds, such as \"60\""
#define NAME    is_name, "must consist of letters, digits, '-' and '_'"
#define HEADERS model_cors_is_names, "must be a list of header names, such as \"Accept, X-Api-Key\""

/* Known ingress-nginx annotations, except those for access control. An entry without `fits` is
 * rejected, because ignoring that annotation would be unsafe. Unlisted annotations cause a warning.
 */
static const struct {
    const char *name;
    bool (*fits)(const char *value);
    /* The error message for an invalid value. If `fits` is NULL, the reason why the annotation is
     * not supported. */
    const char *reason;
} annotations[] = {
    {"rewrite-target", is_path_text, "must be a path of at most 4096 bytes, without spaces"},
    {"use-regex", FLAG},
    {"ssl-redirect", FLAG},
    {"force-ssl-redirect", FLAG},
    {"proxy-body-size", is_size, "must be a size, such as \"8m\""},
    {"proxy-read-timeout", SECONDS},
    {"proxy-send-timeout", SECONDS},
    {"affinity", is_affinity, "must be \"cookie\""},
    {"affinity-mode", is_affinity_mode, "must be \"balanced\" or \"persistent\""},
    {"session-cookie-name", is_cookie_name, "must be a cookie name, such as \"route\""},
    {"session-cookie-path", is_cookie_attribute, "must be a path without ';'"},
    {"session-cookie-domain", is_cookie_attribute, "must be a domain, such as \"example.com\""},
    {"session-cookie-max-age", is_cookie_age, "must be a number of seconds, such as \"3600\""},
    {"session-cookie-expires", is_cookie_age, "must be a number of seconds, such as \"3600\""},
    {"session-cookie-samesite", is_same_site, "must be \"None\", \"Lax\" or \"Strict\""},
    {"session-cookie-secure", FLAG},
    {"proxy-ssl-verify", is_off,
     "must be \"off\", because the proxy cannot verify the certificates of pods"},
    {"enable-cors", FLAG},
    {"cors-allow-origin", model_cors_is_origins,
     "must be \"*\" or a list of origins without a path, such as \"https://example.com, "
     "http://localhost:3000\""},
    {"cors-allow-methods", model_cors_is_names, "must be a list of methods, such as \"GET, POST\""},
    {"cors-allow-headers", HEADERS},
    {"cors-expose-headers", HEADERS},
    {"cors-allow-credentials", FLAG},
    {"cors-max-age", model_cors_is_age, "must be a number of seconds, such as \"3600\""},
    {"canary", FLAG},
    {"canary-weight", is_number, "must be an integer, such as \"20\""},
    {"canary-weight-total", is_total, "must be an integer from 100 to 999999"},
    {"canary-by-header", NAME},
    {"canary-by-header-value", is_header_value,
     "must be a header value: ASCII without surrounding spaces"},
    {"canary-by-cookie", NAME},
    {"canary-by-header-pattern", NULL,
     "headers can only be matched exactly; use canary-by-header-value"},
    {"permanent-redirect", NULL, "requests would not be redirected"},
    {"temporal-redirect", NULL, "requests would not be redirected"},
    {"configuration-snippet", NULL, "the ingress proxy is not nginx"},
    {"server-snippet", NULL, "the ingress proxy is not nginx"},
};

static void check_annotation(struct model_checker *checker, const char *name, const char *value,
                             const struct model_path *path)
{
    size_t i = 0;
    while (i < ARRAY_LENGTH(annotations) && !string_equal(name, annotations[i].name))
        i++;
    if (i == ARRAY_LENGTH(annotations)) {
        bool is_h2, is_tls;
        if (!string_equal(name, "backend-protocol") ||
            !model_ingress_protocol(value, &is_h2, &is_tls))
            model_check_warn(checker, path, "is ignored");
    } else if (annotations[i].fits == NULL) {
        model_check_report(checker, path, MODEL_REASON_NOT_SUPPORTED, "is not supported: %s",
                           annotations[i].reason);
    } else if (!annotations[i].fits(value)) {
        model_check_report(checker, path, MODEL_REASON_INVALID, "%s", annotations[i].reason);
    }
}

static void check_steps(struct model_checker *checker, const char *text, bool has_weight,
                        uint32_t weight_total, const struct model_path *path)
{
    struct model_canary_steps steps;
    struct error error = ERROR_INIT;
    if (has_weight)
        model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                           "cannot be set together with canary-weight");
    else if (model_canary_steps_parse(text, weight_total, &steps, &error) < 0)
        model_check_report(checker, path, MODEL_REASON_INVALID, "%s", error.message);
}

static void check_canary(struct model_checker *checker, const json_t *pairs,
                         const struct model_path *path)
{
    const char *canary = model_json_text(pairs, MODEL_INGRESS_ANNOTATION "canary");
    const char *weight = model_json_text(pairs, MODEL_INGRESS_ANNOTATION "canary-weight");
    const char *total = model_json_text(pairs, MODEL_INGRESS_ANNOTATION "canary-weight-total");
    const char *header = model_json_text(pairs, MODEL_INGRESS_ANNOTATION "canary-by-header");
    const char *value = model_json_text(pairs, MODEL_INGRESS_ANNOTATION "canary-by-header-value");
    const char *errors = model_json_text(pairs, MODEL_ANNOTATION_CANARY_ERRORS);
    const char *mirror = model_json_text(pairs, MODEL_ANNOTATION_CANARY_MIRROR);
    const char *steps = model_json_text(pairs, MODEL_ANNOTATION_CANARY_STEPS);
    unsigned long most = total != NULL ? strtoul(total, NULL, 10) : MODEL_INGRESS_WEIGHT_TOTAL;
    if (weight != NULL && model_check_has_no_errors(checker) && strtoul(weight, NULL, 10) > most)
        model_check_report(
            checker, MODEL_PATH_MAP_KEY(path, MODEL_INGRESS_ANNOTATION "canary-weight"),
            MODEL_REASON_INVALID, "must not exceed canary-weight-total, which is %lu", most);
    if (value != NULL && header == NULL)
        model_check_report(
            checker, MODEL_PATH_MAP_KEY(path, MODEL_INGRESS_ANNOTATION "canary-by-header-value"),
            MODEL_REASON_INVALID, "requires canary-by-header, which names the header");
    if (steps != NULL)
        check_steps(checker, steps, weight != NULL, (uint32_t)most,
                    MODEL_PATH_MAP_KEY(path, MODEL_ANNOTATION_CANARY_STEPS));
    if (canary == NULL &&
        (weight != NULL || steps != NULL || header != NULL || errors != NULL || mirror != NULL))
        model_check_warn(
            checker, path,
            "a canary also requires " MODEL_INGRESS_ANNOTATION
            "canary: \"true\"; without it, this Ingress gets all requests for its paths");
}

struct access_check {
    struct model_checker *checker;
    const struct model_path *path;
};

static void report_access(void *context, const char *key, enum model_reason reason,
                          const char *message)
{
    const struct access_check *model_check_ingress = context;
    model_check_report(model_check_ingress->checker,
                       MODEL_PATH_MAP_KEY(model_check_ingress->path, key), reason, "%s", message);
}

static void check_model(struct model_checker *checker, const json_t *pairs,
                        const struct model_path *path)
{
    static const char *const exempting[] = {"auth-type", "auth-url", "allowlist-source-range",
                                            "whitelist-source-range", "canary"};
    char key[64];
    bool is_public = json_object_get(pairs, MODEL_ANNOTATION_SERVED_MODEL) != NULL;
    if (!is_public && json_object_get(pairs, MODEL_ANNOTATION_MODEL_PATHS) != NULL)
        model_check_report(
            checker, MODEL_PATH_MAP_KEY(path, MODEL_ANNOTATION_MODEL_PATHS), MODEL_REASON_INVALID,
            "requires " MODEL_ANNOTATION_SERVED_MODEL "; without it, all paths are forwarded");
    for (size_t i = 0; i < ARRAY_LENGTH(exempting); i++) {
        TEXT_FORMAT(key, MODEL_INGRESS_ANNOTATION "%s", exempting[i]);
        const char *value = model_json_text(pairs, key);
        is_public = is_public && (value == NULL || string_equal(value, "false"));
    }
    if (is_public)
        model_check_warn(checker, MODEL_PATH_MAP_KEY(path, MODEL_ANNOTATION_SERVED_MODEL),
                         "this Ingress requires no API key, so anyone who can reach a node can use "
                         "the model; see `shoal help access key`");
}

static void check_annotations(struct model_checker *checker, const json_t *object,
                              const struct model_path *path)
{
    static const char prefix[] = MODEL_INGRESS_ANNOTATION;
    json_t *pairs = json_object_get(json_object_get(object, "metadata"), "annotations");
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "annotations");
    bool has_access = false;
    JSON_OBJECT_FOREACH (key, value, pairs) {
        if (strncmp(key, prefix, sizeof(prefix) - 1) != 0)
            continue;
        if (model_is_access_annotation(key + sizeof(prefix) - 1))
            has_access = true;
        else
            check_annotation(checker, key + sizeof(prefix) - 1, json_text(value),
                             MODEL_PATH_MAP_KEY(at, key));
    }
    KUBE_LOCAL_TREE(object_meta, typed, json_object_get(object, "metadata"));
    model_check_access(typed, report_access, &(struct access_check){checker, at});
    if (has_access &&
        string_equal(json_text(json_object_get(pairs, MODEL_INGRESS_ANNOTATION "canary")), "true"))
        model_check_warn(
            checker, at,
            "the main Ingress's access rules and limits apply to a canary; this canary "
            "gets no requests if it has other passwords or address lists");
    check_canary(checker, pairs, at);
    check_model(checker, pairs, at);
    model_check_acme_annotations(checker, object, at);
    model_check_foreign_annotations(checker, object, true, path);
}

/* ---- cross-field validation */

void model_check_ingress_backend(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    if (json_object_get(object, "service") == NULL && model_check_has_no_errors(checker))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must have a service, such as {name: web, port: {number: 80}}");
}

void model_check_service_backend_port(struct model_checker *checker, json_t *object,
                                      const struct model_path *path)
{
    bool named = json_object_get(object, "name") != NULL;
    bool numbered = json_object_get(object, "number") != NULL;
    /* Kubernetes reports the error at the backend. */
    const struct model_path *at = model_check_is_manifest(checker) ? path : path->parent->parent;
    if (named == numbered)
        model_check_report(checker, at, named ? MODEL_REASON_INVALID : MODEL_REASON_REQUIRED,
                           "must have either the number or the name of a Service port");
}

void model_check_http_ingress_path(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    const char *text = model_json_text(object, "path"), *type = model_json_text(object, "pathType");
    const struct model_path *at = MODEL_PATH_KEY(path, "path");
    bool exact = type != NULL && string_equal(type, "Exact");
    size_t path_bytes;
    int rest;
    if (text == NULL && exact)
        model_check_report(checker, at, MODEL_REASON_INVALID, "is required when pathType is Exact");
    else if (text == NULL && type != NULL && string_equal(type, "Prefix"))
        model_check_ratcheted(checker, at, MODEL_REASON_INVALID,
                              "is required when pathType is Prefix; use / for all paths");
    if (text == NULL)
        return;
    bool is_supported = model_ingress_pattern(text, &path_bytes, &rest);
    if (text[0] != '/' || strstr(text, "//") != NULL || strstr(text, "/./") != NULL ||
        strstr(text, "/../") != NULL || strcspn(text, "?#") < path_bytes || !is_path_text(text))
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "'%.*s' must be a plain path that starts with '/'",
                           MODEL_SHOWN_CHARS_MAX, text);
    else if (!is_supported || (exact && text[path_bytes] != '\0'))
        model_check_report(
            checker, at, MODEL_REASON_NOT_SUPPORTED,
            "'%.*s' is an unsupported pattern; use a plain path, optionally followed by (/|$)(.*)",
            MODEL_SHOWN_CHARS_MAX, text);
}

static void check_host(struct model_checker *checker, const char *host,
                       const struct model_path *path)
{
    const char *plain = host != NULL && string_has_prefix(host, "*.") ? host + 2 : host;
    if (host != NULL && (!model_format_fits(MODEL_FORMAT_SUBDOMAIN, plain) ||
                         model_format_fits(MODEL_FORMAT_IP, plain)))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "'%.*s' must be a hostname, such as www.example.com or *.example.com; "
                           "omit it to match all hosts",
                           MODEL_SHOWN_CHARS_MAX, host);
}

void model_check_ingress_rule(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    check_host(checker, model_json_text(object, "host"), MODEL_PATH_KEY(path, "host"));
}

void model_check_ingress_tls(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    const json_t *hosts = json_object_get(object, "hosts");
    const struct model_path *at = MODEL_PATH_KEY(path, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++)
        check_host(checker, json_text(json_array_get(hosts, i)), MODEL_PATH_INDEX(at, i));
    if (json_object_get(object, "secretName") == NULL)
        model_check_warn(
            checker, path,
            "has no secretName and there is no default certificate, so these hosts are "
            "served without TLS");
}

static void check_rewrite(struct model_checker *checker, const json_t *object, const json_t *paths,
                          const struct model_path *path)
{
    const json_t *meta = json_object_get(object, "metadata");
    const char *target = model_json_text(json_object_get(meta, "annotations"),
                                         MODEL_INGRESS_ANNOTATION "rewrite-target");
    size_t bytes;
    int rest;
    bool all;
    for (size_t i = 0; i < json_array_size(paths) && target != NULL; i++) {
        const char *text = model_json_text(json_array_get(paths, i), "path");
        if (text != NULL && model_ingress_pattern(text, &bytes, &rest) &&
            !model_ingress_rewrite(target, rest, &bytes, &all))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), "path"),
                               MODEL_REASON_INVALID,
                               "does not match rewrite-target '%.*s', which must end with the "
                               "path's last capture group, such as /$2 for /api(/|$)(.*)",
                               MODEL_SHOWN_CHARS_MAX, target);
    }
}

void model_check_ingress(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    const json_t *spec = json_object_get(object, "spec");
    const json_t *rules = json_object_get(spec, "rules");
    const struct model_path *at = MODEL_PATH_KEY(path, "spec");
    const struct model_path *list = MODEL_PATH_KEY(at, "rules");
    check_annotations(checker, object, path);
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const struct model_path *http = MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "http");
        const json_t *rule = json_object_get(json_array_get(rules, i), "http");
        check_rewrite(checker, object, json_object_get(rule, "paths"),
                      MODEL_PATH_KEY(http, "paths"));
    }
    if (json_array_size(rules) == 0 && json_object_get(spec, "defaultBackend") == NULL &&
        model_check_has_no_errors(checker))
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "must have rules or a defaultBackend");
}

/* ---- Columns */

static void fill_hosts(const json_t *object, struct model_cell *cell)
{
    const json_t *rules = field_at(object, "spec.rules");
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const char *host = field_text(json_array_get(rules, i), "host");
        buf_printf(&cell->text, "%s%s", i > 0 ? "," : "", host[0] != '\0' ? host : "*");
    }
    if (cell->text.size_bytes == 0)
        buf_append_text(&cell->text, "*");
}

static void fill_address(const json_t *object, struct model_cell *cell)
{
    const json_t *list = field_at(object, "status.loadBalancer.ingress");
    json_list_join(list, "ip", ",", &cell->text);
}

static void fill_ports(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text,
                    json_array_size(field_at(object, "spec.tls")) > 0 ? "80, 443" : "80");
}

static const struct model_column columns[] = {
    {"Class", "string", false, NULL, "spec.ingressClassName"},
    {"Hosts", "string", false, fill_hosts, NULL},
    {"Address", "string/blank", false, fill_address, NULL},
    {"Ports", "string", false, fill_ports, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_ingress = {
    .kind = MODEL_KIND_INGRESS,
    MODEL_GROUP_VERSION("networking.k8s.io", "v1"),
    .name = "Ingress",
    .plural = "ingresses",
    .singular = "ingress",
    .short_name = "ing",
    .namespaced = true,
    .keeps_replaced = model_keeps_small,
    .writable = true,
    .schema = &model_schema_ingress,
    MODEL_LIST(columns),
};
