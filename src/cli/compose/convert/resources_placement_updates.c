/* Converts the `deploy` section and its equivalents in the service: resources, placement and
 * updates. */
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "model/units/quantity.h"
#include "src/cli/compose/convert/convert.h"

#define CPU_PERIOD_US 100000 /* The kernel's default. */
#define CPUS_MAX      1e6

/* ---- Resources */

static json_t *resources_of(struct service *service, const char *group)
{
    return map_at(map_at(service->container, "resources"), group);
}

/* Takes ownership of `quantity`. NULL means no limit. */
static void set_limit(struct service *service, const char *resource, json_t *quantity)
{
    if (quantity == NULL)
        return;
    put(resources_of(service, "limits"), resource, quantity);
    /* Kubernetes would reserve the whole limit, but Compose reserves nothing. */
    put_default(resources_of(service, "requests"), resource, json_string("0"));
}

static json_t *cpu_quantity(struct service *service, double cpus, const struct model_path *path)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    if (cpus < 0.001 || cpus > CPUS_MAX)
        return source_error(service->source, path, "must amount to at least 0.001 CPUs");
    return json_string(model_quantity_format_milli((uint64_t)(cpus * 1000 + 0.5), text));
}

void deploy_cpu_limit(struct service *service, json_t *value, const struct model_path *path)
{
    set_limit(service, "cpu", cpu_quantity(service, json_number_value(value), path));
}

void deploy_cpu_quota(struct service *service, json_t *value, const struct model_path *path)
{
    double period_us = (double)field_number(service->model, "cpu_period", CPU_PERIOD_US);
    if (json_integer_value(value) > 0) /* -1 means no limit. */
        set_limit(service, "cpu",
                  cpu_quantity(service, json_number_value(value) / period_us, path));
}

void deploy_cpu_request(struct service *service, json_t *value, const struct model_path *path)
{
    put(resources_of(service, "requests"), "cpu",
        cpu_quantity(service, json_number_value(value), path));
}

void deploy_memory_limit(struct service *service, json_t *value, const struct model_path *path)
{
    set_limit(service, "memory", convert_quantity(value));
}

void deploy_memory_request(struct service *service, json_t *value, const struct model_path *path)
{
    put(resources_of(service, "requests"), "memory", convert_quantity(value));
}

/* Returns the number of GPUs that a request such as {capabilities: [gpu], count: 2} asks for. */
static int64_t count_gpus(struct service *service, const json_t *request,
                          const struct model_path *path)
{
    static const char *const drivers[] = {"", "nvidia", "cdi", NULL};
    const json_t *ids = json_object_get(request, "device_ids");
    int64_t count = field_number(request, "count", (int64_t)json_array_size(ids));
    if (!string_in_list(field_text(request, "driver"), drivers) ||
        json_list_has(json_object_get(request, "capabilities"), "tpu"))
        source_error(service->source, path, "only NVIDIA GPUs can be requested");
    else if (count < 0)
        source_note(service->source, path, "requesting one GPU; set a `count` to request more");
    return count < 0 ? 1 : count < INT32_MAX ? count : INT32_MAX;
}

void deploy_gpus(struct service *service, json_t *value, const struct model_path *path)
{
    int64_t count = 0;
    for (size_t i = 0; i < json_array_size(value); i++)
        count += count_gpus(service, json_array_get(value, i), MODEL_PATH_INDEX(path, i));
    put(resources_of(service, "limits"), MODEL_GPU, json_sprintf("%lld", (long long)count));
}

void deploy_runtime(struct service *service, json_t *value, const struct model_path *path)
{
    if (string_equal(json_text(value), "nvidia"))
        put_default(resources_of(service, "limits"), MODEL_GPU, json_string("1"));
    else if (!string_equal(json_text(value), "runc"))
        source_note(service->source, path, "ignored: nodes have one container runtime");
}

/* A service that asks for all GPUs, and shares one with a service that names it, needs that one. */
static void select_gpus(struct service *service, const char *group, const struct model_path *path)
{
    buf_auto_t ids = BUF_INIT;
    if (gpu_list_ids(service->model, &ids))
        put(service->pod_annotations, MODEL_ANNOTATION_GPU_IDS, json_string(buf_text(&ids)));
    else if (ids.size_bytes > 0 && !string_equal(buf_text(&ids), "all"))
        source_note(service->source, path,
                    "the node chooses the GPUs instead of \"%.80s\"; to select them, give each "
                    "one's index or UUID",
                    buf_text(&ids));
    else if (group != NULL && gpu_is_named(service->conversion->services, group))
        put(service->pod_annotations, MODEL_ANNOTATION_GPU_IDS, json_string(group));
}

void deploy_share_gpu(struct service *service, const struct model_path *path)
{
    const json_t *memory = field_at(service->model, "x-shoal.gpu_memory");
    const char *group = gpu_sharing_group(service->conversion->services, service->model);
    if (memory != NULL) {
        json_t *amount = convert_quantity(memory);
        put_default(resources_of(service, "limits"), MODEL_GPU, json_string("1"));
        put(resources_of(service, "limits"), MODEL_GPU_MEMORY,
            amount != NULL ? amount : json_string("0"));
    }
    select_gpus(service, group, path);
    if (group == NULL)
        return;
    put(service->pod_annotations, MODEL_ANNOTATION_GPU_GROUP,
        naming_gpu_group(service->conversion, group));
    service->is_exclusive = true; /* The GPU may not have the memory for an old and a new pod. */
    source_detail(service->source, path, "shares a GPU with the other services that name it");
}

/* ---- Placement */

/* Maps a Swarm attribute such as "node.labels.zone" to a node label. Returns NULL if there is no
 * equivalent. */
static const char *label_of(const char *field)
{
    static const char labels[] = "node.labels.";
    if (strncmp(field, labels, sizeof(labels) - 1) == 0)
        return field + sizeof(labels) - 1;
    if (string_equal(field, "node.hostname"))
        return "kubernetes.io/hostname";
    if (string_equal(field, "node.platform.arch"))
        return "kubernetes.io/arch";
    return NULL;
}

/* Returns the pod's node selector term, creating it if needed. All constraints share one term, so
 * that all must match. */
static json_t *term_of(struct service *service)
{
    json_t *required = map_at(map_at(map_at(service->pod, "affinity"), "nodeAffinity"),
                              "requiredDuringSchedulingIgnoredDuringExecution");
    return json_array_get(put_default(required, "nodeSelectorTerms", json_pack("[{}]")), 0);
}

/* Converts a constraint such as "node.labels.disk == ssd". */
static void add_constraint(struct service *service, const char *text, const struct model_path *path)
{
    char field[128], verb[3], value[128];
    if (sscanf(text, " %127[^ =!] %2[=!] %127s", field, verb, value) != 3 ||
        !STRING_IS_ONE_OF(verb, "==", "!="))
        source_error(service->source, path, "must be node.labels.NAME == VALUE or != VALUE");
    else if (label_of(field) == NULL)
        source_note(service->source, path, "ignored: nodes have no %s", field);
    else
        push(list_at(term_of(service), "matchExpressions"),
             json_pack("{s:s, s:s, s:[s]}", "key", label_of(field), "operator",
                       verb[0] == '=' ? "In" : "NotIn", "values", value));
}

void deploy_constraints(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        add_constraint(service, text_at(value, i), MODEL_PATH_INDEX(path, i));
}

static json_t *own_pods(const struct service *service)
{
    return json_pack("{s:{s:s}}", "matchLabels", "app",
                     naming_workload(service->conversion, service->name));
}

/* Converts a list such as [{spread: node.labels.zone}]. */
void deploy_preferences(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        const char *label = label_of(field_text(json_array_get(value, i), "spread"));
        if (label == NULL)
            source_error(service->source, MODEL_PATH_INDEX(path, i),
                         "must have the form `spread: node.labels.NAME`");
        else
            push(list_at(service->pod, "topologySpreadConstraints"),
                 json_pack("{s:i, s:s, s:s, s:o}", "maxSkew", 1, "topologyKey", label,
                           "whenUnsatisfiable", "ScheduleAnyway", "labelSelector",
                           own_pods(service)));
    }
}

void deploy_per_node(struct service *service, json_t *value, const struct model_path *path)
{
    if (json_integer_value(value) == 1)
        push(list_at(map_at(map_at(service->pod, "affinity"), "podAntiAffinity"),
                     "requiredDuringSchedulingIgnoredDuringExecution"),
             json_pack("{s:s, s:o}", "topologyKey", "kubernetes.io/hostname", "labelSelector",
                       own_pods(service)));
    else
        source_note(service->source, path,
                    "ignored: replicas are spread over nodes where possible; only a limit of 1 can "
                    "be enforced");
}

/* ---- Updates */

void deploy_update(struct service *service, json_t *value, const struct model_path *path)
{
    int64_t parallelism = field_number(value, "parallelism", 1);
    bool starts_first = text_is(value, "order", "start-first");
    if (service->kind == SERVICE_JOB) {
        source_note(service->source, path, "ignored: the service runs to completion");
        return;
    }
    if (service->kind == SERVICE_DAEMON_SET && starts_first) {
        source_note(service->source, path, "a global service stops each old pod first");
        starts_first = false;
    }
    /* A parallelism of 0 updates all pods at once. */
    put(service->workload, service->kind == SERVICE_DEPLOYMENT ? "strategy" : "updateStrategy",
        json_pack("{s:{s:o, s:i}}", "rollingUpdate", starts_first ? "maxSurge" : "maxUnavailable",
                  parallelism > 0 ? json_integer(parallelism) : json_string("100%"),
                  starts_first ? "maxUnavailable" : "maxSurge", 0));
    if (has_key(value, "delay"))
        put(service->workload, "minReadySeconds",
            json_integer(convert_seconds(json_object_get(value, "delay"), 0)));
}
