/* Converts the `deploy` section and its legacy service-level equivalents: replicas, resources,
 * placement and updates. */
#include <string.h>

#include "base/json_text.h"
#include "convert.h"
#include "model/encoding/json_field.h"
#include "model/units/quantity.h"

#define GPU "nvidia.com/gpu"

/* ---- Replicas */

void deploy_replicas(struct service *service, json_t *value, const struct model_path *path)
{
    service->replicas = convert_number(service->conversion, value, path, 1);
}

enum service_kind deploy_kind(struct conversion *conversion, json_t *mode,
                              const struct model_path *path, enum service_kind otherwise)
{
    const char *text = mode != NULL ? convert_text(conversion, mode, path) : NULL;
    if (text == NULL)
        return otherwise;
    if (strcmp(text, "global") == 0)
        return SERVICE_DAEMON_SET;
    if (strcmp(text, "replicated-job") == 0)
        return SERVICE_JOB;
    if (strcmp(text, "replicated") != 0)
        convert_error(conversion, path,
                      "unsupported mode '%.40s': must be replicated, global or replicated-job",
                      text);
    return SERVICE_DEPLOYMENT;
}

/* ---- Resources */

static void set_resource(struct service *service, const char *when, const char *name,
                         json_t *quantity)
{
    json_t *resources = json_object_get(service->container, "resources");
    if (quantity == NULL)
        return;
    if (resources == NULL) {
        resources = json_object();
        (void)json_object_set_new(service->container, "resources", resources);
    }
    json_t *group = json_object_get(resources, when);
    if (group == NULL) {
        group = json_object();
        (void)json_object_set_new(resources, when, group);
    }
    (void)json_object_set_new(group, name, quantity);
}

static void set_cpus(struct service *service, json_t *value, const struct model_path *path,
                     const char *when)
{
    const char *text = convert_text(service->conversion, value, path);
    uint64_t milli = 0;
    char quantity[MODEL_QUANTITY_TEXT_BYTES_MAX];
    if (text == NULL)
        return;
    if (model_quantity_parse_milli(text, &milli) == MODEL_QUANTITY_OK)
        set_resource(service, when, "cpu",
                     json_string(model_quantity_format_milli(milli, quantity)));
    else
        convert_error(service->conversion, path, "'%.40s' is not a number of CPUs", text);
}

void deploy_cpus(struct service *service, json_t *value, const struct model_path *path)
{
    set_cpus(service, value, path, "limits");
}

void deploy_memory(struct service *service, json_t *value, const struct model_path *path)
{
    set_resource(service, "limits", "memory", convert_size(service->conversion, value, path));
}

void deploy_memory_requested(struct service *service, json_t *value, const struct model_path *path)
{
    set_resource(service, "requests", "memory", convert_size(service->conversion, value, path));
}

static void read_cpus_requested(struct service *service, json_t *value,
                                const struct model_path *path)
{
    set_cpus(service, value, path, "requests");
}

static void set_gpus(struct service *service, json_t *count, const struct model_path *path)
{
    int64_t number = 1;
    if (count == NULL || (json_is_string(count) && strcmp(json_text(count), "all") == 0))
        convert_note(service->conversion, path, "requesting one GPU; set a count to request more");
    else
        number = convert_number(service->conversion, count, path, 1);
    set_resource(service, "limits", GPU, json_sprintf("%lld", (long long)number));
}

/* Converts a list such as [{driver: nvidia, count: 1, capabilities: [gpu]}]. */
static void read_devices(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_t *device = json_array_get(value, i);
        const struct model_path *at = MODEL_PATH_INDEX(path, i);
        json_t *ids = json_object_get(device, "device_ids");
        json_t *count = ids != NULL ? json_integer((json_int_t)json_array_size(ids))
                                    : json_incref(json_object_get(device, "count"));
        if (ids != NULL)
            set_resource(service, "limits", GPU, json_sprintf("%zu", json_array_size(ids)));
        else
            set_gpus(service, count, count != NULL ? MODEL_PATH_KEY(at, "count") : at);
        json_decref(count);
    }
}

void deploy_gpus(struct service *service, json_t *value, const struct model_path *path)
{
    if (json_is_array(value))
        read_devices(service, value, path);
    else
        set_gpus(service, value, path);
}

static void read_limits(struct service *service, json_t *value, const struct model_path *path)
{
    static const struct convert_field fields[] = {
        {.name = "cpus", .read = deploy_cpus},
        {.name = "memory", .read = deploy_memory},
        {.name = "pids", .note = "each node sets the process limit for its pods"},
        {.name = NULL}};
    convert_fields(service, value, path, fields);
}

static void read_reservations(struct service *service, json_t *value, const struct model_path *path)
{
    static const struct convert_field fields[] = {
        {.name = "cpus", .read = read_cpus_requested},
        {.name = "memory", .read = deploy_memory_requested},
        {.name = "devices", .read = read_devices, .is_list = true},
        {.name = "generic_resources", .note = "request devices under resources.limits"},
        {.name = NULL}};
    convert_fields(service, value, path, fields);
}

static void read_resources(struct service *service, json_t *value, const struct model_path *path)
{
    static const struct convert_field fields[] = {
        {.name = "limits", .read = read_limits},
        {.name = "reservations", .read = read_reservations},
        {.name = NULL}};
    convert_fields(service, value, path, fields);
}

/* ---- Placement */

static json_t *child(json_t *object, const char *key)
{
    json_t *found = json_object_get(object, key);
    if (found == NULL) {
        found = json_object();
        (void)json_object_set_new(object, key, found);
    }
    return found;
}

/* Maps a Swarm attribute such as "node.labels.zone" to a node label. Returns NULL if there is no
 * equivalent. */
static const char *label_of(const char *field)
{
    static const char labels[] = "node.labels.";
    if (strncmp(field, labels, sizeof(labels) - 1) == 0)
        return field + sizeof(labels) - 1;
    if (strcmp(field, "node.hostname") == 0)
        return "kubernetes.io/hostname";
    if (strcmp(field, "node.platform.arch") == 0)
        return "kubernetes.io/arch";
    return NULL;
}

/* Returns the pod's node selector term, creating it if needed. All constraints share one term, so
 * that all must match. */
static json_t *expressions_of(struct service *service)
{
    json_t *required = child(child(child(service->pod, "affinity"), "nodeAffinity"),
                             "requiredDuringSchedulingIgnoredDuringExecution");
    if (json_object_get(required, "nodeSelectorTerms") == NULL)
        convert_push(required, "nodeSelectorTerms", json_object());
    return json_array_get(json_object_get(required, "nodeSelectorTerms"), 0);
}

/* Converts a constraint such as "node.labels.disk == ssd". */
static void read_constraint(struct service *service, const char *text,
                            const struct model_path *path)
{
    char field[128], verb[3], value[128];
    if (sscanf(text, " %127[^ =!] %2[=!] %127s", field, verb, value) != 3 ||
        (strcmp(verb, "==") != 0 && strcmp(verb, "!=") != 0)) {
        convert_error(service->conversion, path,
                      "invalid constraint '%.80s': must be node.labels.NAME == VALUE or != VALUE",
                      text);
        return;
    }
    const char *label = label_of(field);
    if (strcmp(field, "node.role") == 0)
        return; /* Ignored: Shoal nodes have no roles. */
    if (label == NULL)
        convert_note(service->conversion, path, "ignored: nodes have no %s", field);
    else
        convert_push(expressions_of(service), "matchExpressions",
                     json_pack("{s:s, s:s, s:[s]}", "key", label, "operator",
                               verb[0] == '=' ? "In" : "NotIn", "values", value));
}

static void read_constraints(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++)
        read_constraint(service, json_text(json_array_get(list, i)), MODEL_PATH_INDEX(path, i));
    json_decref(list);
}

static json_t *own_pods(const struct service *service)
{
    return json_pack("{s:{s:s}}", "matchLabels", "app", service->object_name);
}

/* Converts a list such as [{spread: node.labels.zone}]. */
static void read_preferences(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        const char *label = label_of(field_text(json_array_get(value, i), "spread"));
        if (label == NULL)
            convert_error(service->conversion, MODEL_PATH_INDEX(path, i),
                          "must have the form `spread: node.labels.NAME`");
        else
            convert_push(service->pod, "topologySpreadConstraints",
                         json_pack("{s:i, s:s, s:s, s:o}", "maxSkew", 1, "topologyKey", label,
                                   "whenUnsatisfiable", "ScheduleAnyway", "labelSelector",
                                   own_pods(service)));
    }
}

static void read_replicas_per_node(struct service *service, json_t *value,
                                   const struct model_path *path)
{
    int64_t count = convert_number(service->conversion, value, path, 0);
    if (count > 1)
        convert_note(service->conversion, path,
                     "ignored: replicas are spread over nodes where possible; only a limit of 1 "
                     "can be enforced");
    if (count == 1)
        convert_push(child(child(service->pod, "affinity"), "podAntiAffinity"),
                     "requiredDuringSchedulingIgnoredDuringExecution",
                     json_pack("{s:s, s:o}", "topologyKey", "kubernetes.io/hostname",
                               "labelSelector", own_pods(service)));
}

static void read_placement(struct service *service, json_t *value, const struct model_path *path)
{
    static const struct convert_field fields[] = {
        {.name = "constraints", .read = read_constraints},
        {.name = "preferences", .read = read_preferences, .is_list = true},
        {.name = "max_replicas_per_node", .read = read_replicas_per_node},
        {.name = NULL}};
    convert_fields(service, value, path, fields);
}

/* ---- Updates */

static void read_update(struct service *service, json_t *value, const struct model_path *path)
{
    static const struct convert_field known[] = {
        {.name = "parallelism"}, {.name = "delay"},
        {.name = "order"},       {.name = "failure_action"},
        {.name = "monitor"},     {.name = "max_failure_ratio"},
        {.name = NULL}};
    convert_fields(service, value, path, known);
    int64_t parallelism = convert_number(service->conversion, json_object_get(value, "parallelism"),
                                         MODEL_PATH_KEY(path, "parallelism"), 1);
    json_t *delay = json_object_get(value, "delay");
    bool start_first = strcmp(field_text(value, "order"), "start-first") == 0;
    service->rolls_back = strcmp(field_text(value, "failure_action"), "rollback") == 0;
    if (service->kind != SERVICE_DEPLOYMENT)
        return;
    /* A parallelism of 0 updates all pods at once. */
    json_t *step = parallelism > 0 ? json_integer(parallelism) : json_string("100%");
    (void)json_object_set_new(service->workload, "strategy",
                              json_pack("{s:{s:o, s:i}}", "rollingUpdate",
                                        start_first ? "maxSurge" : "maxUnavailable", step,
                                        start_first ? "maxUnavailable" : "maxSurge", 0));
    if (delay != NULL)
        (void)json_object_set_new(service->workload, "minReadySeconds",
                                  json_integer(convert_seconds(service->conversion, delay,
                                                               MODEL_PATH_KEY(path, "delay"))));
}

void deploy_read(struct service *service, json_t *value, const struct model_path *path)
{
    static const struct convert_field fields[] = {
        {.name = "mode"}, /* See `deploy_kind`. */
        {.name = "replicas", .read = deploy_replicas},
        {.name = "resources", .read = read_resources},
        {.name = "placement", .read = read_placement},
        {.name = "update_config", .read = read_update},
        {.name = "rollback_config"}, /* Ignored: rollbacks use update_config. */
        {.name = "restart_policy"},  /* Ignored: containers are always restarted. */
        {.name = "endpoint_mode"},
        {.name = "labels"}, /* Ignored: these are service labels, not container labels. */
        {.name = NULL}};
    convert_fields(service, value, path, fields);
}
