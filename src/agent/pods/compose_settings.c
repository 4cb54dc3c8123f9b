/* Applies the settings of Compose services that a pod spec cannot express, and warns about
 * `VOLUME`s that nothing is mounted on. */
#include "src/agent/pods/compose_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "base/json/dump.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/pod/compose_settings.h"
#include "model/pod/seed_volumes.h"
#include "model/pod/task_template.h"
#include "model/pod/ulimits.h"
#include "src/agent/podspec/config_files.h"
#include "volume/volume.h"

#define RESTARTED_ANNOTATION "kubectl.kubernetes.io/restartedAt"

#define TEMPLATES_BYTES_MAX ((size_t)1 << 20) /* For all values of a pod that have templates. */

#define HEALTH_INTERVAL_MS 30000 /* Docker's defaults. */
#define HEALTH_TIMEOUT_MS  30000
#define HEALTH_RETRIES     3
#define PERIOD_MS_MIN      1000 /* An image must not keep the node busy. */
/* How long a container without a health check may take to open its port. */
#define LISTEN_MS 30000

/* Returns `otherwise` if `value` is 0. */
static uint32_t setting_of(uint64_t value, uint32_t otherwise)
{
    return value == 0 ? otherwise : value < INT32_MAX ? (uint32_t)value : INT32_MAX;
}

static struct runtime_probe probe_of(const struct image_health_check *check)
{
    uint32_t interval_ms = setting_of(check->interval_ms, HEALTH_INTERVAL_MS);
    uint32_t period_ms = interval_ms < PERIOD_MS_MIN ? PERIOD_MS_MIN : interval_ms;
    /* The check must fail for as long as it would at its own interval. */
    uint64_t failing_ms = (uint64_t)(setting_of(check->retries, HEALTH_RETRIES) - 1) * interval_ms;
    return (struct runtime_probe){.action = {.kind = RUNTIME_ACTION_EXEC,
                                             .argv = (const char *const *)check->command.items,
                                             .argv_count = check->command.count},
                                  .period_ms = period_ms,
                                  .timeout_ms = setting_of(check->timeout_ms, HEALTH_TIMEOUT_MS),
                                  .success_threshold = 1,
                                  .failure_threshold = setting_of(failing_ms / period_ms + 1, 1)};
}

/* Returns `runtime_mount.files_dir` for a ConfigMap, Secret or image volume, or else NULL. */
static const char *files_dir_of(struct podspec *podspec, const char *name)
{
    buf_auto_t path = BUF_INIT;
    for (size_t i = 0; i < podspec->spec.volumes_count; i++) {
        const struct model_volume *volume = &podspec->spec.volumes[i];
        if (volume->kind == MODEL_VOLUME_IMAGE && string_equal(volume->name, name))
            return podspec->pod.volumes[i].name;
        if (volume->kind != MODEL_VOLUME_FILES || !string_equal(volume->name, name))
            continue;
        buf_printf(&path, "%s/" CONFIG_FILES_DATA_LINK, podspec->pod.volumes[i].host_path);
        return (const char *)arena_copy(&podspec->arena, path.data, path.size_bytes).data;
    }
    return NULL;
}

/* Returns a new reference to a mount's entry in an annotation, or NULL. */
static json_t *entry_for_mount(const struct podspec *podspec, const char *key, const char *target)
{
    json_auto_t *entries = json_loads(model_pairs_text(&podspec->spec.annotations, key), 0, NULL);
    return json_incref(json_object_get(entries, target));
}

/* A request to overwrite outlives its purpose in the template, where later files must not get it.
 * Nor must restored data, whose index may not know that the request was carried out. */
static const char *overwrite_of(struct podspec *podspec, const char *target, const char *source,
                                const char *claim)
{
    json_auto_t *request = entry_for_mount(podspec, MODEL_ANNOTATION_OVERWRITE_FILES, target);
    const struct model_volume *files = model_pod_volume(&podspec->spec, source);
    const char *name = files == NULL                       ? NULL
                       : files->kind == MODEL_VOLUME_IMAGE ? files->image
                       : files->items_count > 0            ? files->items[0].value.object
                                                           : NULL;
    if (request == NULL ||
        json_integer_value(json_object_get(request, "epoch")) !=
            json_integer_value(json_object_get(podspec->claim_epochs, claim)) ||
        !string_equal(json_text(json_object_get(request, "source")), string_or_empty(name)))
        return NULL;
    MEM_AUTO char *text = json_dump_text(request, JSON_COMPACT);
    return podspec_strdup(podspec, text);
}

static struct runtime_file_options copy_options(struct podspec *podspec, const char *target,
                                                const char *source, const char *claim,
                                                const json_t *type)
{
    const bool is_one_off =
        model_pairs_get(&podspec->spec.labels, MODEL_LABEL_COMPOSE_ONE_OFF) != NULL;
    return (struct runtime_file_options){
        .is_single = string_equal(json_text(type), "file"),
        .is_one_off = is_one_off,
        .stamp = model_pairs_get(&podspec->spec.annotations, RESTARTED_ANNOTATION),
        .overwrite = overwrite_of(podspec, target, source, claim)};
}

/* The node writes as root, so the target must be an emptyDir, or a PVC that the pod could mount as
 * writable, and not a static PersistentVolume, whose files belong to the host or to a server. */
static int request_copies(struct podspec *podspec, const char *data_dir,
                          struct runtime_container *container, struct error *error)
{
    const char *text = model_pairs_get(&podspec->spec.annotations, MODEL_ANNOTATION_COPY_FILES);
    json_auto_t *sources = text != NULL ? json_loads(text, 0, NULL) : NULL;
    if (sources == NULL)
        return 0;
    struct runtime_mount *mounts =
        arena_alloc(&podspec->arena, container->mounts_count + 1, sizeof(*mounts));
    for (size_t i = 0; i < container->mounts_count; i++) {
        const struct model_volume *volume =
            model_pod_volume(&podspec->spec, container->mounts[i].volume);
        const char *source =
            json_string_value(json_object_get(sources, container->mounts[i].target));
        mounts[i] = container->mounts[i];
        if (source == NULL || volume->read_only)
            continue;
        json_auto_t *type =
            entry_for_mount(podspec, MODEL_ANNOTATION_COPY_TARGETS, mounts[i].target);
        const bool is_temporary = volume->kind == MODEL_VOLUME_EMPTY_DIR && type != NULL;
        if (!is_temporary && volume->kind != MODEL_VOLUME_CLAIM)
            continue;
        const struct runtime_volume *target = &podspec->pod.volumes[volume - podspec->spec.volumes];
        if (is_temporary ||
            (target->persistent && volume_is_data_path(data_dir, target->host_path))) {
            mounts[i].files_dir = files_dir_of(podspec, source);
            mounts[i].gets_files = mounts[i].files_dir != NULL || source[0] == '\0';
            mounts[i].copy = copy_options(podspec, mounts[i].target, source, volume->claim, type);
        } else if (source[0] != '\0') {
            return error_set_cause(
                error, ERROR_INVALID, CAUSE_CANNOT_MOUNT,
                "cannot copy files to %.100s: PVC %s is bound to a static or remote "
                "PersistentVolume; mount the directory read-only, or use a named volume",
                container->mounts[i].target, volume->claim);
        }
    }
    container->mounts = mounts;
    return 0;
}

static bool is_enabled(const struct podspec *podspec, const char *key)
{
    return string_equal(model_pairs_text(&podspec->spec.annotations, key), "true");
}

/* Replaces `*text` if it has placeholders, and deducts the result from `*left_bytes`. */
static bool expand_template(struct podspec *podspec, const struct model_task *values,
                            const char **text, size_t *left_bytes)
{
    buf_auto_t expanded = {.limit_bytes = *left_bytes + 1};
    if (strstr(*text, "{{") == NULL)
        return true;
    model_template_expand(*text, values, &expanded);
    if (expanded.overflowed || expanded.size_bytes > *left_bytes)
        return false;
    *left_bytes -= expanded.size_bytes;
    *text = podspec_strdup(podspec, buf_text(&expanded));
    return true;
}

static int expand_templates(struct podspec *podspec, const struct compose_task *task,
                            struct runtime_container *container, struct error *error)
{
    char service_id[37], slot[16];
    const struct model_pod_facts *facts = &podspec->facts;
    const struct model_task values = {{
        [MODEL_TASK_SERVICE_ID] = service_id,
        [MODEL_TASK_SERVICE_NAME] = container->name,
        [MODEL_TASK_NODE_NAME] = facts->node_name,
        [MODEL_TASK_ID] = facts->pod_uid,
        [MODEL_TASK_NAME] = facts->pod_name,
        [MODEL_TASK_SLOT] = task->slot > 0 ? slot : facts->node_name,
    }};
    const char *hostname =
        model_pairs_text(&podspec->spec.annotations, MODEL_ANNOTATION_HOSTNAME_TEMPLATE);
    size_t left_bytes = TEMPLATES_BYTES_MAX;
    podspec_format_uid(task->workload_uid, service_id);
    TEXT_FORMAT(slot, "%u", task->slot);
    bool fits = expand_template(podspec, &values, &hostname, &left_bytes);
    if (hostname[0] != '\0')
        podspec->pod.hostname = hostname;
    if (is_enabled(podspec, MODEL_ANNOTATION_EXPAND_TEMPLATES)) {
        struct runtime_env *env =
            arena_alloc(&podspec->arena, container->env_count + 1, sizeof(*env));
        for (size_t i = 0; i < container->env_count; i++) {
            env[i] = container->env[i];
            fits = fits && expand_template(podspec, &values, &env[i].value, &left_bytes);
        }
        container->env = env;
    }
    return fits ? 0
                : error_set(error, ERROR_LIMIT, "the templates expand to more than %zu bytes",
                            TEMPLATES_BYTES_MAX);
}

/* Admission has checked what the container adds, so that is what counts. */
static bool adds_capability(const struct runtime_container *container, const char *name)
{
    for (size_t i = 0; i < container->caps_add_count; i++)
        if (string_equal(container->caps_add[i], name))
            return true;
    return container->privileged;
}

static int set_ulimits(struct podspec *podspec, struct runtime_container *container,
                       struct error *error)
{
    static_assert(MODEL_ULIMITS_MAX <= RUNTIME_RLIMITS_MAX, "the runtime takes all limits");
    static_assert(RLIMIT_NPROC == 6 && RLIMIT_NOFILE == 7, "the model has Linux's usual numbers");
    const char *text = model_pairs_text(&podspec->spec.annotations, MODEL_ANNOTATION_ULIMITS);
    struct model_ulimits limits = {.count = 0};
    if (text[0] != '\0' && !model_ulimits_parse(text, &limits))
        return error_set(error, ERROR_INVALID,
                         "the annotation " MODEL_ANNOTATION_ULIMITS " is invalid");
    struct runtime_rlimit *items = arena_alloc(&podspec->arena, limits.count + 1, sizeof(*items));
    for (size_t i = 0; i < limits.count; i++) {
        const struct model_ulimit *limit = &limits.items[i];
        if (limit->capability != NULL && !adds_capability(container, limit->capability))
            return error_set(error, ERROR_INVALID,
                             "container %s: a ulimit %s this high requires the capability %s",
                             container->name, limit->name, limit->capability);
        items[i] = (struct runtime_rlimit){limit->resource, limit->soft, limit->hard};
    }
    container->rlimits = items;
    container->rlimits_count = limits.count;
    return 0;
}

/* Replaces the mounts of device volumes with devices. The container gets device files of its own,
 * so that it cannot change the owner or the mode of the host's. */
static void open_devices(struct podspec *podspec, struct runtime_container *container)
{
    const size_t count = container->mounts_count;
    struct runtime_mount *mounts = arena_alloc(&podspec->arena, count + 1, sizeof(*mounts));
    struct runtime_file *devices = arena_alloc(&podspec->arena, count + 1, sizeof(*devices));
    container->mounts_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct runtime_mount *mount = &container->mounts[i];
        const struct model_volume *volume =
            model_pod_volume(&podspec->spec, container->mounts[i].volume);
        if (volume->kind == MODEL_VOLUME_HOST_PATH && mount->sub_path == NULL &&
            string_has_prefix(volume->name, MODEL_DEVICE_VOLUME_PREFIX))
            devices[container->host_devices_count++] =
                (struct runtime_file){.source = volume->host_path,
                                      .target = mount->target,
                                      .writable = !mount->read_only};
        else
            mounts[container->mounts_count++] = *mount;
    }
    container->mounts = mounts;
    container->host_devices = devices;
}

static void await_ports(const struct podspec *podspec, struct runtime_container *container)
{
    const char *ports = model_pairs_text(&podspec->spec.annotations, MODEL_ANNOTATION_AWAIT_PORTS);
    if (ports[0] != '\0' && container->readiness_probe.action.kind == RUNTIME_ACTION_NONE &&
        container->startup_probe.action.kind == RUNTIME_ACTION_NONE)
        container->startup_probe =
            (struct runtime_probe){.action = {.kind = RUNTIME_ACTION_LISTEN, .path = ports},
                                   .period_ms = PERIOD_MS_MIN,
                                   .failure_threshold = INT32_MAX,
                                   .exhausted_ms = LISTEN_MS};
}

/* Uses the time after which Docker calls a container unhealthy. Kubernetes has no such limit. */
static void limit_health_check(const struct podspec *podspec, uint64_t image_start_ms,
                               struct runtime_probe *probe)
{
    const char *text = model_pairs_get(&podspec->spec.annotations, MODEL_ANNOTATION_START_PERIOD);
    const uint64_t start_ms = text != NULL ? podspec_ms(strtoull(text, NULL, 10)) : image_start_ms;
    if (model_pairs_get(&podspec->spec.labels, MODEL_LABEL_COMPOSE_PROJECT) != NULL)
        probe->exhausted_ms = (uint32_t)min_u64(
            start_ms + (uint64_t)probe->failure_threshold * probe->period_ms, UINT32_MAX);
}

static void limit_restarts(struct podspec *podspec)
{
    const char *limit = model_pairs_get(&podspec->spec.annotations, MODEL_ANNOTATION_RESTART_LIMIT);
    struct runtime_pod *pod = &podspec->pod;
    if (!is_enabled(podspec, MODEL_ANNOTATION_MAY_COMPLETE) ||
        pod->restart_policy != RUNTIME_RESTART_ALWAYS)
        return;
    pod->restarts_max =
        limit != NULL ? (uint32_t)min_u64(strtoull(limit, NULL, 10), UINT32_MAX) : 0;
    pod->restart_policy = limit != NULL && pod->restarts_max == 0 ? RUNTIME_RESTART_NEVER
                                                                  : RUNTIME_RESTART_ON_FAILURE;
}

int compose_settings_apply(struct podspec *podspec, const struct compose_task *task,
                           struct error *error)
{
    size_t first = podspec->spec.fields.init_containers.count;
    const struct image_health_check *check = &podspec->images[first]->config.health_check;
    struct runtime_container *container = &podspec->containers[first];
    if (is_enabled(podspec, MODEL_ANNOTATION_IMAGE_HEALTH_CHECK) && check->command.count > 0 &&
        container->readiness_probe.action.kind == RUNTIME_ACTION_NONE)
        container->readiness_probe = probe_of(check);
    limit_health_check(podspec, check->start_period_ms, &container->readiness_probe);
    await_ports(podspec, container);
    if (request_copies(podspec, task->data_dir, container, error) < 0)
        return -1;
    limit_restarts(podspec);
    open_devices(podspec, container);
    if (set_ulimits(podspec, container, error) < 0)
        return -1;
    return expand_templates(podspec, task, container, error);
}

static size_t trimmed_length(const char *path)
{
    size_t length = strlen(path);
    while (length > 0 && path[length - 1] == '/')
        length--;
    return length;
}

/* Docker would hide a mount above the VOLUME, but here it keeps the data. */
static bool is_mounted(const struct runtime_container *container, const char *path)
{
    for (size_t i = 0; i < container->mounts_count; i++) {
        size_t length = trimmed_length(container->mounts[i].target);
        if (strncmp(path, container->mounts[i].target, length) == 0 &&
            (path[length] == '\0' || path[length] == '/'))
            return true;
    }
    return false;
}

void compose_settings_warn(const struct podspec *podspec, char *ret_warning, size_t size_bytes)
{
    size_t first = podspec->spec.fields.init_containers.count;
    const struct image_strings *volumes = &podspec->images[first]->config.volumes;
    buf_auto_t paths = BUF_INIT;
    ret_warning[0] = '\0';
    if (model_pairs_get(&podspec->spec.labels, MODEL_LABEL_COMPOSE_PROJECT) == NULL)
        return;
    for (size_t i = 0; i < volumes->count && paths.size_bytes < size_bytes; i++)
        if (!is_mounted(&podspec->containers[first], volumes->items[i]))
            buf_printf(&paths, "%s%s", paths.size_bytes > 0 ? ", " : "", volumes->items[i]);
    if (paths.size_bytes > 0)
        snprintf(ret_warning, size_bytes,
                 "The image declares a VOLUME whose data is lost with this pod; to keep it, list "
                 "under `volumes`: %s",
                 buf_text(&paths));
}
