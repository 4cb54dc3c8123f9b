/* Converts the settings for model servers: sources, tokens and autoscaling (docs/adr/0279). */
#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "model/object/canary.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"
#include "src/cli/compose/variable_origins.h"

#define NGINX "nginx.ingress.kubernetes.io/"

#define DOWNLOAD_DEADLINE_S 3600
#define REQUESTS_PER_POD    8
#define IDLE_S              300

/* ---- Sources */

void serving_mount_source(struct service *service, const json_t *settings, struct mount mount)
{
    json_t *attributes = json_deep_copy(settings);
    json_object_del(attributes, "secret");
    json_object_del(attributes, "target");
    json_t *csi = json_pack("{s:s, s:o*}", "driver", SOURCE_DRIVER, "volumeAttributes", attributes);
    if (has_key(settings, "secret"))
        put(csi, "nodePublishSecretRef",
            json_pack("{s:s}", "name", field_text(settings, "secret")));
    mount.read_only = true;
    mount.is_seeded = false;
    volumes_add(service, mount.target, "csi", csi, &mount);
    if (service->kind == SERVICE_DEPLOYMENT)
        put(service->workload, "progressDeadlineSeconds", json_integer(DOWNLOAD_DEADLINE_S));
}

void serving_sources(struct service *service, json_t *value, const struct model_path *path)
{
    JSON_ARRAY_FOREACH (item, value)
        serving_mount_source(service, item, (struct mount){.target = field_text(item, "target")});
}

/* ---- Routes */

static void require_token(struct service *service, const char *token,
                          const struct manifest *ingress, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    if (!model_is_api_key(token)) {
        source_error(service->source, path,
                     "must have 1 to %d ASCII characters, without spaces and colons",
                     MODEL_API_KEY_CHARS_MAX);
        return;
    }
    if (has_key(service->model, "ports"))
        source_note(service->source, path, "the service's `ports` do not require the token");
    json_auto_t *users = json_sprintf("Bearer:{PLAIN}%s\n", token);
    convert_name(name, "%s-token", ingress->name);
    environment_describe_secret(service, name, origin_entry(NULL, "the token of a route"));
    (void)convert_emit(
        service->conversion,
        &(struct manifest){.kind = "Secret",
                           .name = name,
                           .app = service->name,
                           .origin = ingress->origin,
                           .body = json_pack("{s:{s:o}}", "data", "auth",
                                             copies_encode(bytes_of_string(json_text(users))))},
        path);
    put(ingress->annotations, NGINX "auth-type", json_string("basic"));
    put(ingress->annotations, COMPOSE_ANNOTATION_AUTH_SECRET, json_string(name));
}

/* The keys are not part of the project, so no revision has a copy that could restore a key. */
static void require_keys(struct service *service, const json_t *route, json_t *annotations,
                         const struct model_path *path)
{
    if (has_key(route, "token"))
        source_error(service->source, path,
                     "cannot be combined with `token`; to keep that as one of the keys, run: shoal "
                     "access key %.63s --add NAME --stdin",
                     field_text(route, "keys"));
    if (has_key(service->model, "ports"))
        source_note(service->source, path, "the service's `ports` do not require a key");
    if (!has_key(route, "model"))
        source_note(
            service->source, path,
            "a key reaches every path of the service; to allow only inference, set `model`");
    put(annotations, NGINX "auth-type", json_string(MODEL_AUTH_TYPE_KEYS));
    put(annotations, COMPOSE_ANNOTATION_AUTH_SECRET, json_string(field_text(route, "keys")));
}

const char *serving_route_path(const json_t *route)
{
    return has_key(route, "path") ? field_text(route, "path") : "/";
}

static bool has_same_cors(const json_t *route, const json_t *other)
{
    const json_t *cors = field_at(route, "cors"), *other_cors = field_at(other, "cors");
    return cors == other_cors || json_equal(cors, other_cors);
}

/* All models of an endpoint are served under one set of rules. */
static void check_endpoint_routes(struct service *service, const json_t *route,
                                  const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, other_service, service->conversion->services)
        JSON_ARRAY_FOREACH (other, field_at(other_service, "x-shoal.ingress")) {
            if (has_key(route, "canary") || has_key(other, "canary") ||
                !text_is(other, "host", field_text(route, "host")) ||
                !string_equal(serving_route_path(other), serving_route_path(route)) ||
                (has_key(other, "model") && has_same_cors(route, other) &&
                 string_equal(field_text(other, "token"), field_text(route, "token")) &&
                 string_equal(field_text(other, "keys"), field_text(route, "keys"))))
                continue;
            source_error(service->source, path,
                         "shares its host and path with service %.63s, so both need a `model` and "
                         "the same `token`, `keys` and `cors`",
                         name);
            return;
        }
}

static bool has_primary_route(const struct conversion *conversion, const json_t *canary)
{
    const char *prefix = serving_route_path(canary);
    JSON_OBJECT_FOREACH (name, other, conversion->services)
        JSON_ARRAY_FOREACH (route, field_at(other, "x-shoal.ingress"))
            if (!has_key(route, "canary") && text_is(route, "host", field_text(canary, "host")) &&
                string_equal(serving_route_path(route), prefix))
                return true;
    return false;
}

/* The value is a percentage, or steps such as "5%:10m, 100%". The Ingress's validation checks it.
 */
static void make_canary(struct service *service, const json_t *route, json_t *annotations,
                        const struct model_path *path)
{
    const json_t *value = json_object_get(route, "canary");
    buf_auto_t text = BUF_INIT;
    if (json_is_integer(value))
        buf_printf(&text, "%lld", (long long)json_integer_value(value));
    for (const char *c = json_text(value); *c != '\0'; c++)
        buf_append(&text, c, *c != '%');
    if (text.size_bytes == 0)
        source_error(service->source, path, "must be a percentage, such as 10%%");
    else if (!has_primary_route(service->conversion, route) || has_key(route, "token") ||
             has_key(route, "keys"))
        source_error(service->source, path,
                     "another service must have the same host and path; its keys apply to both");
    put(annotations, NGINX "canary", json_string("true"));
    put(annotations,
        strchr(buf_text(&text), ':') != NULL ? MODEL_ANNOTATION_CANARY_STEPS
                                             : NGINX "canary-weight",
        json_string(buf_text(&text)));
}

/* An empty list, or one of variables that are not set, must not stand for the default, which allows
 * all origins and all common methods. The Ingress's validation checks the items. */
static void put_cors_lists(struct service *service, const json_t *cors, json_t *annotations,
                           const struct model_path *path)
{
    static const char *const lists[][2] = {{"origins", NGINX "cors-allow-origin"},
                                           {"methods", NGINX "cors-allow-methods"},
                                           {"headers", NGINX "cors-allow-headers"},
                                           {"expose_headers", NGINX "cors-expose-headers"}};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        buf_auto_t text = BUF_INIT;
        JSON_ARRAY_FOREACH (item, field_at(cors, lists[i][0]))
            buf_printf(&text, "%s%s", text.size_bytes > 0 ? ", " : "", json_text(item));
        if (text.size_bytes > 0)
            put(annotations, lists[i][1], json_string(buf_text(&text)));
        else if (i == 0 || has_key(cors, lists[i][0]))
            source_error(service->source, MODEL_PATH_KEY(path, lists[i][0]), "must not be empty");
    }
}

static void enable_cors(struct service *service, const json_t *cors, json_t *annotations,
                        const struct model_path *path)
{
    put(annotations, NGINX "enable-cors", json_string("true"));
    put_cors_lists(service, cors, annotations, path);
    if (json_is_false(field_at(cors, "credentials")))
        put(annotations, NGINX "cors-allow-credentials", json_string("false"));
    if (has_key(cors, "max_age"))
        put(annotations, NGINX "cors-max-age",
            json_sprintf("%lld", (long long)convert_seconds(field_at(cors, "max_age"), 0)));
}

static void serve_model(struct service *service, const json_t *route, json_t *annotations,
                        const struct model_path *path)
{
    buf_auto_t paths = BUF_INIT;
    check_endpoint_routes(service, route, path);
    put(annotations, MODEL_ANNOTATION_SERVED_MODEL, json_string(field_text(route, "model")));
    JSON_ARRAY_FOREACH (item, field_at(route, "paths"))
        buf_printf(&paths, "%s%s", paths.size_bytes > 0 ? ", " : "", json_text(item));
    if (paths.size_bytes > 0)
        put(annotations, MODEL_ANNOTATION_MODEL_PATHS, json_string(buf_text(&paths)));
}

void serving_annotate_route(struct service *service, const json_t *route,
                            const struct manifest *ingress, const struct model_path *path)
{
    if (has_key(route, "canary"))
        make_canary(service, route, ingress->annotations, MODEL_PATH_KEY(path, "canary"));
    if (has_key(route, "token"))
        require_token(service, field_text(route, "token"), ingress, MODEL_PATH_KEY(path, "token"));
    if (has_key(route, "keys"))
        require_keys(service, route, ingress->annotations, MODEL_PATH_KEY(path, "keys"));
    if (has_key(route, "backend_protocol"))
        put(ingress->annotations, NGINX "backend-protocol",
            json_string(field_text(route, "backend_protocol")));
    if (has_key(route, "cors"))
        enable_cors(service, field_at(route, "cors"), ingress->annotations,
                    MODEL_PATH_KEY(path, "cors"));
    if (has_key(route, "model"))
        serve_model(service, route, ingress->annotations, path);
    else if (has_key(route, "paths"))
        source_error(service->source, MODEL_PATH_KEY(path, "paths"),
                     "requires `model`; without it, all paths are forwarded");
    /* Requests wait for a pod for as long as the proxy allows. */
    if (field_number(service->model, "x-shoal.autoscale.min", 1) == 0 ||
        field_at(service->model, "x-shoal.concurrency") != NULL)
        put(ingress->annotations, NGINX "proxy-read-timeout", json_string("600"));
}

void serving_require_route(struct service *service, json_t *value, const struct model_path *path)
{
    if (json_array_size(field_at(service->model, "x-shoal.ingress")) == 0)
        source_error(service->source, path, "requires `ingress`, whose requests it counts");
}

/* ---- Scaling */

void serving_priority(struct service *service, json_t *value, const struct model_path *path)
{
    put(service->pod, "priorityClassName", json_incref(value));
}

void serving_toleration(struct service *service, json_t *value, const struct model_path *path)
{
    put(service->pod, "tolerations",
        json_pack("[{s:s, s:s, s:s, s:O}]", "key", "node.kubernetes.io/unreachable", "operator",
                  "Exists", "effect", "NoExecute", "tolerationSeconds", value));
}

static json_t *requests_metric(const struct service *service)
{
    char backend[NAME_BYTES_MAX];
    convert_name(backend, "%s-ingress", service->name);
    const long long target = field_number(service->model, "x-shoal.concurrency", REQUESTS_PER_POD);
    return json_pack("{s:s, s:{s:{s:s, s:s, s:s}, s:{s:s}, s:{s:s, s:o}}}", "type", "Object",
                     "object", "describedObject", "apiVersion", "v1", "kind", "Service", "name",
                     naming_object(service->conversion, "Service", backend), "metric", "name",
                     "concurrent-requests", "target", "type", "AverageValue", "averageValue",
                     json_sprintf("%lld", target));
}

void serving_autoscale(struct service *service, const struct model_path *path)
{
    const json_t *settings = field_at(service->model, "x-shoal.autoscale");
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "x-shoal"), "autoscale");
    if (settings == NULL)
        return;
    if (service->kind != SERVICE_DEPLOYMENT)
        source_error(service->source, at, "a job or a global service cannot be autoscaled");
    if (service->writes_data && field_number(settings, "max", 1) > 1)
        source_error(service->source, at,
                     "`max` must be 1, because the service writes to a volume");
    /* Every apply would reset the count. Zero turns the service off. */
    if (replicas_of(service->model) != 0)
        json_object_del(service->workload, "replicas");
    json_t *body =
        json_pack("{s:{s:{s:s, s:s, s:s}, s:I, s:I, s:[o], s:{s:{s:I}}}}", "spec", "scaleTargetRef",
                  "apiVersion", "apps/v1", "kind", "Deployment", "name",
                  naming_workload(service->conversion, service->name), "minReplicas",
                  (json_int_t)field_number(settings, "min", 1), "maxReplicas",
                  (json_int_t)field_number(settings, "max", 1), "metrics", requests_metric(service),
                  "behavior", "scaleDown", "stabilizationWindowSeconds",
                  (json_int_t)convert_seconds(json_object_get(settings, "idle"), IDLE_S));
    (void)convert_emit(service->conversion,
                       &(struct manifest){.kind = "HorizontalPodAutoscaler",
                                          .name = service->name,
                                          .app = service->name,
                                          .origin = service->result->name,
                                          .body = body},
                       at);
}
