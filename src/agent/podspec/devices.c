/* Holds the node's inventory of devices, and chooses those of each pod. The core reserves whole
 * GPUs by number, and only counts all other devices. Which of those a pod gets is decided here. */
#include "src/agent/podspec/devices.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "device/device_choice.h"
#include "device/gpu_labels.h"
#include "device/plugins.h"
#include "model/pod/gpu_sharing.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"
#include "runtime/active_pods.h"
#include "runtime/huge_pages.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/pulls.h"
#include "src/agent/podspec/devices_internal.h"
#include "src/agent/podspec/gpu_checks.h"
#include "src/agent/podspec/grant.h"
#include "src/agent/podspec/pod_table.h"

static_assert(DEVICE_WHOLE_GPUS_MAX == WIRE_RESOURCES_GPUS_COUNT_MAX, "every GPU is published");
static_assert(AGENT_SHARES_MAX <= DEVICE_SHARES_MAX, "every allowed share must fit");

/* ---- The inventory */

static uint32_t shares_of(const struct agent_options *options, const char *kind)
{
    uint32_t shares = 1;
    for (size_t i = 0; i < options->shared_kinds_count; i++)
        if (string_equal(options->shared_kinds[i].name, kind))
            shares = options->shared_kinds[i].shares;
    return shares;
}

/* Lists the whole GPUs, and returns the memory of those that are offered. Slices of a GPU have
 * none that could be counted. */
static uint32_t list_gpus(const struct agent *agent)
{
    struct devices *devices = agent->devices;
    struct device_whole_gpu found[DEVICE_WHOLE_GPUS_MAX];
    uint64_t total_mib = 0;
    devices->gpus_count = shares_of(agent->options, MODEL_GPU) > 1
                              ? 0
                              : device_list_whole_gpus(&devices->table, found);
    for (size_t i = 0; i < devices->gpus_count; i++) {
        const struct device_gpu *gpu = found[i].gpu;
        const int64_t bytes = gpu->memory_total_bytes > 0 ? gpu->memory_total_bytes : 0;
        devices->gpus[i] = (struct wire_gpu){
            .number = (uint8_t)gpu->node.minor,
            .index = (uint8_t)gpu->index,
            .uuid = utf8_prefix(gpu->uuid, WIRE_GPU_UUID_BYTES_MAX),
            .model = utf8_prefix(gpu->model, WIRE_GPU_MODEL_BYTES_MAX),
            .memory_mib = saturate_u32((uint64_t)bytes / MODEL_GPU_MEMORY_UNIT_BYTES),
            .healthy = found[i].is_offered};
        total_mib += found[i].is_offered ? devices->gpus[i].memory_mib : 0;
    }
    return saturate_u32(total_mib);
}

static void count_devices(const struct agent *agent)
{
    struct devices *devices = agent->devices;
    devices->counts_count = 0;
    for (size_t i = 0; i < devices->table.kinds_count; i++) {
        const struct device_kind *kind = &devices->table.kinds[i];
        if (device_table_get(&devices->table, kind->name) == kind)
            devices->counts[devices->counts_count++] =
                (struct wire_device_count){.name = bytes_of_string(kind->name),
                                           .count = (uint32_t)device_kind_offered_count(kind) *
                                                    shares_of(agent->options, kind->name)};
    }
    const uint32_t memory_mib = list_gpus(agent);
    if (memory_mib > 0 && devices->counts_count < DEVICE_KINDS_MAX)
        devices->counts[devices->counts_count++] = (struct wire_device_count){
            .name = bytes_of_string(MODEL_GPU_MEMORY), .count = memory_mib};
    for (size_t i = 0; i < devices->huge_pages_count && devices->counts_count < DEVICE_KINDS_MAX;
         i++)
        devices->counts[devices->counts_count++] =
            (struct wire_device_count){.name = bytes_of_string(devices->huge_pages[i].name),
                                       .count = devices->huge_pages[i].count};
}

/* Appends the capacity and the problems, as lines for the log. */
static void describe_devices(const struct agent *agent, struct buf *out)
{
    const struct devices *devices = agent->devices;
    for (size_t i = 0; i < devices->counts_count; i++)
        buf_printf(out, "this node offers %s: %" PRIu32 "\n",
                   (const char *)devices->counts[i].name.data, devices->counts[i].count);
    for (const struct wire_gpu *gpu = devices->gpus; gpu < devices->gpus + devices->gpus_count;
         gpu++)
        buf_printf(out, "GPU %u is /dev/nvidia%u: %.*s, %" PRIu32 " MiB, %.*s\n", gpu->index,
                   gpu->number, BYTES_ARGS(gpu->model), gpu->memory_mib, BYTES_ARGS(gpu->uuid));
    for (size_t i = 0; i < agent->options->shared_kinds_count; i++)
        if (device_table_get(&devices->table, agent->options->shared_kinds[i].name) == NULL)
            buf_printf(out, "--time-slicing names %s, which this node does not have\n",
                       agent->options->shared_kinds[i].name);
    device_table_explain(&devices->table, out);
}

static void log_devices(const struct buf *description)
{
    MEM_AUTO char *lines = mem_strdup(buf_text(description));
    TOKENS_FOREACH (line, lines, "\n")
        agent_log("devices: %s", line);
}

static void read_huge_pages(struct devices *devices)
{
    struct runtime_huge_pages pools[RUNTIME_PAGE_SIZES_MAX];
    char size[MODEL_QUANTITY_TEXT_BYTES_MAX];
    devices->huge_pages_count = runtime_host_huge_pages(pools);
    for (size_t i = 0; i < devices->huge_pages_count; i++) {
        TEXT_FORMAT(devices->huge_pages[i].name, MODEL_HUGE_PAGES_PREFIX "%s",
                    model_quantity_format_whole(pools[i].page_bytes, size));
        devices->huge_pages[i].count = saturate_u32(pools[i].bytes / pools[i].page_bytes);
    }
}

void devices_open(struct agent *agent)
{
    buf_auto_t description = BUF_INIT;
    agent->devices = MEM_NEW(struct devices);
    if (!agent->options->hides_devices)
        read_huge_pages(agent->devices);
    struct device_table saved;
    device_gpus_load(agent->options->run_dir, &saved);
    device_table_find(agent->options->hides_devices ? NULL : "", &saved, DEVICE_SCAN_FIRST,
                      &agent->devices->table);
    device_table_fini(&saved);
    count_devices(agent);
    describe_devices(agent, &description);
    log_devices(&description);
}

void devices_close(struct agent *agent)
{
    if (agent->devices != NULL)
        device_table_fini(&agent->devices->table);
    mem_free(agent->devices);
    agent->devices = NULL;
}

int devices_open_plugins(struct agent *agent, const struct device_plugins_callbacks *callbacks,
                         struct error *error)
{
    return device_plugins_open(agent->loop, DEVICE_PLUGINS_DIR, callbacks, &agent->devices->plugins,
                               error);
}

void devices_close_plugins(struct agent *agent)
{
    device_plugins_publish(NULL, &agent->devices->table);
    device_plugins_close(agent->devices->plugins);
    agent->devices->plugins = NULL;
    agent->devices->counts_count = 0; /* The counts may point to the plugins' freed names. */
}

const struct device_table *devices_inventory(const struct agent *agent)
{
    return &agent->devices->table;
}

bool devices_replace(struct agent *agent, const struct device_table *table)
{
    struct devices *devices = agent->devices;
    buf_auto_t before = BUF_INIT;
    buf_auto_t after = BUF_INIT;
    const bool is_check = table != NULL && table->is_checked;
    const bool was_awaited = is_check && gpu_checks_note(devices, table);
    describe_devices(agent, &before);
    if (table != NULL) {
        device_table_fini(&devices->table);
        devices->table = *table;
    }
    device_plugins_publish(devices->plugins, &devices->table);
    count_devices(agent);
    describe_devices(agent, &after);
    if (string_equal(buf_text(&before), buf_text(&after)))
        return was_awaited;
    devices->recheck_ms = 0;
    log_devices(&after);
    return true;
}

void devices_advertise(const struct agent *agent, struct wire_resources *capacity)
{
    capacity->devices = agent->devices->counts;
    capacity->devices_count = agent->devices->counts_count;
    capacity->gpus = agent->devices->gpus;
    capacity->gpus_count = agent->devices->gpus_count;
}

json_t *devices_labels(const struct agent *agent, const json_t *previous)
{
    return device_gpu_labels(&agent->devices->table,
                             shares_of(agent->options, "nvidia.com/gpu") > 1, previous);
}

/* ---- Allocation */

/* The runtime's limits on pods and containers bound the size. */
struct held {
    struct device_holder *holders; /* Their lists are borrowed. */
    size_t count, capacity;
    bool has_terminating; /* One of the holders is about to release its devices. */
};

/* Returns true if the pod is stopping, or has finished apart from its sidecars and its cleanup. */
static bool is_about_to_release(const struct agent *agent, const struct runtime_pod *pod)
{
    uint8_t uid[16];
    pod_id_parse(pod->id, uid);
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, uid);
    return assignment == NULL || assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
           assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
           assignment->state == WIRE_ASSIGNMENT_STATE_FAILED;
}

static void add_holder(void *user, struct device_holder holder)
{
    struct held *held = user;
    MEM_GROW(held->holders, held->count, held->capacity);
    held->holders[held->count++] = holder;
}

/* Lists everything that holds devices on this node, apart from the reservations of `pod_id`. The
 * caller frees `holders`. */
static struct held find_held(const struct agent *agent, const char *pod_id)
{
    struct held held = {0};
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
        for (size_t i = 0; i < pod->containers_count; i++) {
            const struct runtime_container *container = &pod->containers[i];
            if (container->allocated_devices_count == 0)
                continue;
            add_holder(&held, (struct device_holder){container->allocated_devices,
                                                     container->allocated_devices_count,
                                                     container->devices, container->devices_count});
            held.has_terminating = held.has_terminating || is_about_to_release(agent, pod);
        }
    device_plugins_each_reservation(agent->devices->plugins, pod_id, add_holder, &held);
    return held;
}

/* Assigns each container i a range of the pod's devices, starting at `begins[i]`, and returns the
 * total needed. An init container shares devices with the containers that start after it exits. */
static size_t divide(const struct podspec *podspec, const char *kind,
                     size_t begins[static RUNTIME_CONTAINERS_MAX])
{
    size_t taken = 0, needed = 0;
    for (size_t i = 0; i < podspec->images_count; i++) {
        const struct kube_container *container = podspec->spec.all_containers.items[i];
        size_t requested = model_units_of(container->resources, kind);
        bool ends = i < podspec->spec.fields.init_containers.count &&
                    container->restart_policy != KUBE_RESTART_POLICY_ALWAYS;
        begins[i] = taken;
        needed = taken + requested > needed ? taken + requested : needed;
        taken += ends ? 0 : requested;
    }
    return needed;
}

/* Gives each new library a directory that suits the container's image. */
static void place_libraries(struct podspec *podspec, size_t index, struct device_edits *edits)
{
    const struct image *image = podspec->images[index];
    const char *dir =
        device_library_dir((const char *const *)image->lowerdirs.items, image->lowerdirs.count);
    for (size_t i = 0; i < edits->files_count; i++) {
        buf_auto_t target = BUF_INIT;
        buf_printf(&target, "%s/%s", dir, edits->files[i].target);
        if (edits->files[i].target[0] != '/')
            edits->files[i].target = podspec_strdup(podspec, buf_text(&target));
    }
}

static int add_plugin_edits(const struct agent *agent, struct podspec *podspec,
                            const struct device_request *request, struct pulls_wait *wait,
                            struct error *error)
{
    const int result = device_plugins_allocate(
        agent->devices->plugins, &agent->devices->table, request, &podspec->arena,
        &podspec->grants[request->container_index]->edits, error);
    if (result != 0)
        return result;
    TEXT_FORMAT(wait->reason, "ContainerCreating");
    return error_set(error, ERROR_UNAVAILABLE, "waiting for the device plugin of %s",
                     request->kind->name);
}

static int grant_shares(const struct agent *agent, struct podspec *podspec,
                        const struct device_request *request, struct pulls_wait *wait,
                        struct error *error)
{
    const size_t index = request->container_index, count = request->count;
    if (podspec->grants[index] == NULL)
        podspec->grants[index] = arena_alloc(&podspec->arena, 1, sizeof(*podspec->grants[index]));
    struct podspec_grant *grant = podspec->grants[index];
    if (grant->held_count + count > RUNTIME_DEVICES_MAX)
        return error_set(error, ERROR_LIMIT, "a container can have at most %d devices",
                         RUNTIME_DEVICES_MAX);
    for (size_t i = 0; i < count; i++)
        grant->held[grant->held_count++] = request->shares[i].name;
    device_shares_edits(request->kind, request->shares, count, &podspec->arena, &grant->edits);
    if (request->kind->source == DEVICE_SOURCE_PLUGIN &&
        add_plugin_edits(agent, podspec, request, wait, error) < 0)
        return -1;
    place_libraries(podspec, index, &grant->edits);
    if (grant->edits.overflowed)
        return error_set(error, ERROR_LIMIT,
                         "a container's devices need more than %d mounts, variables or hooks",
                         DEVICE_EDITS_MAX);
    return 0;
}

/* Returns the number of shares that it has chosen, which are from the GPUs that the core has
 * reserved, if the node lists them. */
static size_t choose_shares(const struct agent *agent, const struct device_kind *kind,
                            struct core_pod_gpus gpus, const struct held *held, size_t needed,
                            struct podspec *podspec, struct device_share **ret_chosen)
{
    const bool is_gpu = string_equal(kind->name, MODEL_GPU);
    const uint32_t shares = shares_of(agent->options, kind->name);
    if (is_gpu && agent->devices->gpus_count > 0)
        kind = device_kind_select_gpus(&agent->devices->table, kind, gpus.held, &podspec->arena);
    return is_gpu && gpus.card != 0 && needed == 1
               ? device_choose_shared(kind, shares, held->holders, held->count, gpus.card,
                                      podspec->id, &podspec->arena, ret_chosen)
               : device_choose(kind, shares, held->holders, held->count, needed, &podspec->arena,
                               ret_chosen);
}

static int grant_kind(struct agent *agent, const struct device_kind *kind,
                      struct core_pod_gpus gpus, struct podspec *podspec, struct pulls_wait *wait,
                      struct error *error)
{
    size_t begins[RUNTIME_CONTAINERS_MAX];
    const size_t needed = divide(podspec, kind->name, begins);
    const size_t offered_count =
        device_kind_offered_count(kind) * shares_of(agent->options, kind->name);
    struct device_share *chosen = NULL;
    if (needed == 0)
        return 0;
    if (string_has_prefix(kind->name, "nvidia.com/") && gpu_checks_must_wait(agent)) {
        TEXT_FORMAT(wait->reason, "ContainerCreating");
        return error_set(error, ERROR_UNAVAILABLE, "waiting for the health check of the GPUs");
    }
    const struct held held = find_held(agent, podspec->id);
    const size_t free_count = choose_shares(agent, kind, gpus, &held, needed, podspec, &chosen);
    mem_free(held.holders);
    if (needed > offered_count)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the pod needs %zu %s, but only %zu work on this node; see `shoal status`",
                         needed, kind->name, offered_count);
    if (needed > free_count && held.has_terminating)
        TEXT_FORMAT(wait->reason, DEVICES_WAIT_REASON);
    if (needed > free_count)
        return error_set(
            error, ERROR_UNAVAILABLE,
            "the pod needs %zu %s, but only %zu of %zu are free; the rest do not suit it, "
            "or are held by pods that have not terminated",
            needed, kind->name, free_count, offered_count);
    for (size_t i = 0; i < podspec->images_count; i++) {
        const struct device_request request = {
            podspec->id, i, kind, chosen + begins[i],
            model_units_of(podspec->spec.all_containers.items[i]->resources, kind->name)};
        if (request.count > 0 && grant_shares(agent, podspec, &request, wait, error) < 0)
            return -1;
    }
    return 0;
}

/* Fails if a resource has vanished since the pod was admitted, so that the pod does not start
 * without its devices. Resources that clients add to the Node need no devices. */
static int check_resources_exist(const struct agent *agent, const struct kube_container *container,
                                 struct error *error)
{
    struct core_member self;
    if (!core_member(agent->core, agent->identity.id, &self))
        return 0;
    const struct wire_resources *capacity = &self.record->capacity;
    KUBE_FOREACH (limit, container->resources->limits) {
        bool exists = model_units_of(container->resources, limit.key) == 0;
        for (size_t j = 0; j < capacity->devices_count && !exists; j++)
            exists = bytes_equal_string(capacity->devices[j].name, limit.key);
        if (!exists)
            return error_set(error, ERROR_UNAVAILABLE, "this node no longer has %s", limit.key);
    }
    return 0;
}

int devices_grant(struct agent *agent, const uint8_t pod_uid[static 16], struct podspec *podspec,
                  struct pulls_wait *wait, struct error *error)
{
    const struct device_table *table = &agent->devices->table;
    const struct core_pod_gpus gpus = core_gpus_of_pod(agent->core, pod_uid);
    pod_id_format(pod_uid, podspec->id);
    for (size_t i = 0; i < podspec->images_count; i++)
        if (check_resources_exist(agent, podspec->spec.all_containers.items[i], error) < 0)
            return -1;
    for (size_t i = 0; i < table->kinds_count; i++)
        if (device_table_get(table, table->kinds[i].name) == &table->kinds[i] &&
            grant_kind(agent, &table->kinds[i], gpus, podspec, wait, error) < 0)
            return -1;
    return 0;
}

int devices_prepare_restart(void *user, const struct runtime_pod *pod, size_t container_index,
                            struct error *error)
{
    const struct agent *agent = user;
    const struct runtime_container *container = &pod->containers[container_index];
    const struct device_holder holder = {.names = container->allocated_devices,
                                         .names_count = container->allocated_devices_count};
    return device_plugins_pre_start(agent->devices->plugins, pod->id, container_index, &holder,
                                    error);
}

void devices_release(struct agent *agent, const uint8_t pod_uid[static 16])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod_uid, id);
    device_plugins_release(agent->devices->plugins, id);
}

void devices_assert_free(const struct agent *agent, const struct runtime_pod *pod)
{
    for (size_t i = 0; i < pod->containers_count; i++) {
        const struct runtime_container *container = &pod->containers[i];
        if (container->allocated_devices_count == 0)
            continue;
        const struct held held = find_held(agent, pod->id);
        for (size_t j = 0; j < container->allocated_devices_count; j++)
            for (size_t k = 0; k < held.count; k++)
                ASSERT(!device_holder_overlaps(&held.holders[k], container->allocated_devices[j]));
        mem_free(held.holders);
    }
}
