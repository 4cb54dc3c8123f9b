/* Records what this node's pods have reserved, and decides whether another pod fits
 * (proto/placement.md 2).
 *
 * Other nodes choose a node for a pod from gossip, which may be out of date, and several of them
 * can choose this one at the same moment. If their choice were final, the node would be
 * overcommitted. Every pod must therefore be admitted here, against local state that is always
 * current. A stale view then costs only a decline, and an attempt on the next node.
 *
 * INVARIANTS
 *
 * - Each total in `struct place_allocator` is the sum over its entries, one for each pod.
 *   `place_allocator_validate` checks that.
 * - An admission without `force`, or a resize, never raises a total above the capacity. For GPUs,
 *   `devices_used` defines which part of the total counts.
 *
 * A total can still exceed the capacity, because a device can fail, and because some pods are
 * admitted with `force`. A pod that is found running after a restart uses its resources whether or
 * not they fit. A pod that preempts reserves its resources while its victims still hold theirs, so
 * that no third pod takes what they free. It starts only once `place_allocator_is_clear` is true.
 *
 * GPUs are counted here like other devices. gpu_choice.c decides which GPUs a pod gets, and
 * shared_gpus.c lets several pods use one. */
#include "placement/allocator.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/pod/gpu_sharing.h"
#include "src/core/placement/allocator_internal.h"
#include "src/core/placement/published_hash.h"
#include "src/core/placement/shortage.h"

TREE_GENERATE_BY_ARRAY(place_entries, place_entry, link, pod_uid)

static void entry_free(struct place_entry *entry)
{
    for (size_t i = 0; i < entry->host_ports_count; i++) {
        /* The entry owns this string, but the field is const. Copying the pointer frees it without
         * a cast. */
        MEM_AUTO char *host_ip = NULL;
        memcpy(&host_ip, &entry->host_ports[i].host_ip, sizeof(host_ip));
    }
    mem_free(entry->host_ports);
    mem_free(entry->gpu_ids);
    mem_free(entry);
}

void place_allocator_init(struct place_allocator *allocator, const struct wire_resources *capacity)
{
    *allocator = (struct place_allocator){.capacity = *capacity};
    RB_INIT(&allocator->entries);
    allocator->capacity.devices = NULL;
    allocator->capacity.gpus = NULL;
    allocator->capacity.devices_count = allocator->capacity.gpus_count = 0;
    allocator->capacity.unknown = (struct bytes){.data = NULL};
    place_allocator_set_devices(allocator, capacity);
}

/* Returns the index of a kind of device, and adds the kind with a capacity of 0 if it is new.
 * Entries refer to kinds by index, so a kind is never removed, even if the node no longer has it.
 * Returns PLACE_DEVICES_MAX if the table is full. */
static size_t ensure_device(struct place_allocator *allocator, const char *name)
{
    size_t at = 0;
    while (at < allocator->devices_count && !string_equal(allocator->devices[at].name, name))
        at++;
    if (at == allocator->devices_count && at < PLACE_DEVICES_MAX)
        snprintf(allocator->devices[allocator->devices_count++].name, PLACE_DEVICE_NAME_MAX, "%s",
                 name);
    return at;
}

void place_allocator_set_devices(struct place_allocator *allocator,
                                 const struct wire_resources *capacity)
{
    ASSERT(capacity->devices_count <= PLACE_DEVICES_MAX);
    for (size_t i = 0; i < allocator->devices_count; i++)
        allocator->devices[i].capacity = 0;
    for (size_t i = 0; i < capacity->devices_count; i++) {
        char name[PLACE_DEVICE_NAME_MAX];
        TEXT_FORMAT(name, "%.*s", BYTES_ARGS(capacity->devices[i].name));
        const size_t at = ensure_device(allocator, name);
        if (at < PLACE_DEVICES_MAX)
            allocator->devices[at].capacity = capacity->devices[i].count;
    }
    mem_free(allocator->gpus.items);
    allocator->gpus = place_gpus_copy(place_gpus_of(capacity));
    held_gpus_settle(allocator);
}

void place_allocator_fini(struct place_allocator *allocator)
{
    for (struct place_entry *entry; (entry = RB_ROOT(&allocator->entries)) != NULL;) {
        RB_REMOVE(place_entries, &allocator->entries, entry);
        entry_free(entry);
    }
    mem_free(allocator->gpus.items);
}

static struct place_entry *find(const struct place_allocator *allocator,
                                const uint8_t pod_uid[static 16])
{
    struct place_entry key;
    struct place_entries entries = allocator->entries; /* RB_FIND rejects a const tree. */
    ARRAY_COPY(key.pod_uid, pod_uid);
    return RB_FIND(place_entries, &entries, &key);
}

/* Returns how much of the kind of device at index `at` counts against its capacity. Two kinds
 * differ from what is reserved. On a node that lists its GPUs, GPU memory is checked for each GPU,
 * so its sum counts as 0. GPUs that have failed are no longer in the capacity, so they do not count
 * as used either. */
static uint64_t devices_used(const struct place_allocator *allocator, size_t at)
{
    const struct place_device *device = &allocator->devices[at];
    if (allocator->gpus.count > 0 && string_equal(device->name, MODEL_GPU_MEMORY))
        return 0;
    return string_equal(device->name, MODEL_GPU)
               ? device->used - min_u64(device->used, held_gpus_lost_count(allocator, false))
               : device->used;
}

/* Returns true if one of the pod's extended resources is short, and writes why to `reason`. A pod
 * that can join a shared GPU needs no free one. */
static bool lacks_devices(const struct place_allocator *allocator,
                          const struct model_workload *workload, struct place_reason *reason)
{
    const struct model_requests *requests = &workload->requests;
    const bool joins = held_gpus_can_share(allocator, workload);
    for (size_t i = 0; i < requests->extended_count; i++) {
        const struct model_resource *request = &requests->extended[i];
        const size_t at = place_allocator_device_index(allocator, request->name);
        const bool is_known = at < PLACE_DEVICES_MAX,
                   is_gpu = string_equal(request->name, MODEL_GPU);
        if (is_gpu && joins)
            continue;
        if ((is_gpu && held_gpus_are_short(allocator, requests, reason)) ||
            is_short_of(request->name, AMOUNT_COUNT, request->count,
                        is_known ? devices_used(allocator, at) : 0,
                        is_known ? allocator->devices[at].capacity : 0, reason))
            return true;
    }
    return false;
}

bool place_allocator_yield_ports(struct place_allocator *allocator,
                                 const uint8_t pod_uid[static 16], bool yields)
{
    struct place_entry *entry = find(allocator, pod_uid);
    if (entry == NULL || entry->host_ports_count == 0 || entry->yields_ports == yields)
        return false;
    entry->yields_ports = yields;
    return yields;
}

const struct model_host_port *place_conflicting_port(const struct model_host_port *wanted,
                                                     size_t wanted_count,
                                                     const struct model_host_port *used,
                                                     size_t used_count)
{
    for (size_t i = 0; i < used_count; i++)
        for (size_t j = 0; j < wanted_count; j++)
            if (model_host_port_conflicts(&used[i], &wanted[j]))
                return &wanted[j];
    return NULL;
}

/* Returns one of `ports` that conflicts with a host port of a pod other than `own`, or NULL.
 * `namespace_name` is that of the pod that wants them. A pod that yields its ports blocks only pods
 * of its own namespace; see `place_allocator_yield_ports`. */
static const struct model_host_port *taken_port(const struct place_allocator *allocator,
                                                const struct place_entry *own,
                                                const char *namespace_name,
                                                const struct model_host_port *ports, size_t count)
{
    struct place_entries entries = allocator->entries;
    const struct model_host_port *port = NULL;
    struct place_entry *entry = NULL;
    RB_FOREACH (entry, place_entries, &entries)
        if (port == NULL && entry != own &&
            (!entry->yields_ports || string_equal(entry->namespace_name, namespace_name)))
            port = place_conflicting_port(ports, count, entry->host_ports, entry->host_ports_count);
    return port;
}

bool place_allocator_fits(const struct place_allocator *allocator,
                          const struct model_workload *workload, struct place_reason *reason)
{
    const struct model_requests *requests = &workload->requests;
    const struct wire_resources *capacity = &allocator->capacity;
    model_privileges_t rejected = workload->privileges & allocator->forbidden;
    if (rejected != 0) {
        place_reason_set(reason, CAUSE_OTHER, "the node forbids %s (agent --forbid)",
                         model_privilege_name(rejected));
        return false;
    }
    if (workload->user_namespace && allocator->userns_problem[0] != '\0') {
        place_reason_set(reason, CAUSE_OTHER, "cannot use hostUsers: false: %.130s",
                         allocator->userns_problem);
        return false;
    }
    if (is_short_of("pods", AMOUNT_COUNT, 1, allocator->pods, capacity->pods, reason) ||
        is_short_of("cpu", AMOUNT_MILLI, requests->cpu_milli, allocator->cpu_milli,
                    capacity->cpu_milli, reason) ||
        is_short_of("memory", AMOUNT_BYTES, requests->memory_bytes, allocator->memory_bytes,
                    capacity->memory_bytes, reason) ||
        is_short_of("ephemeral-storage", AMOUNT_BYTES, requests->ephemeral_bytes,
                    allocator->ephemeral_bytes, capacity->ephemeral_bytes, reason))
        return false;
    if (lacks_devices(allocator, workload, reason))
        return false;
    const struct model_host_port *port =
        taken_port(allocator, NULL, string_or_empty(workload->namespace_name), workload->host_ports,
                   workload->host_ports_count);
    if (port != NULL)
        place_reason_set(reason, CAUSE_HOST_PORT, "host port %u is in use", port->port);
    return port == NULL;
}

/* Fills in a new entry, inserts it, and adds its requests to the totals. It does not check whether
 * they fit. */
static void reserve(struct place_allocator *allocator, struct place_entry *entry,
                    const struct model_workload *workload)
{
    const struct model_requests *requests = &workload->requests;
    entry->cpu_milli = requests->cpu_milli;
    entry->memory_bytes = requests->memory_bytes;
    entry->ephemeral_bytes = requests->ephemeral_bytes;
    TEXT_FORMAT(entry->namespace_name, "%s", string_or_empty(workload->namespace_name));
    entry->is_batch = place_is_batch(workload);
    allocator->pods++;
    allocator->cpu_milli += entry->cpu_milli;
    allocator->memory_bytes += entry->memory_bytes;
    allocator->ephemeral_bytes += entry->ephemeral_bytes;
    /* After a restart, a running pod can be adopted before the node has reported the kind of device
     * that it holds. The kind is added now, so that the device counts as used once it is
     * reported. */
    for (size_t i = 0; i < requests->extended_count; i++) {
        const struct model_resource *request = &requests->extended[i];
        const size_t at =
            request->count > 0 ? ensure_device(allocator, request->name) : PLACE_DEVICES_MAX;
        if (at < PLACE_DEVICES_MAX) {
            entry->devices[at] += request->count;
            allocator->devices[at].used += request->count;
        }
    }
    entry->host_ports = MEM_NEW_ARRAY(struct model_host_port, workload->host_ports_count);
    for (size_t i = 0; i < workload->host_ports_count; i++) {
        entry->host_ports[i] = workload->host_ports[i];
        entry->host_ports[i].host_ip = mem_strdup(workload->host_ports[i].host_ip);
        entry->host_ports_count++;
    }
    ASSERT(RB_INSERT(place_entries, &allocator->entries, entry) == NULL);
    entry->gpu_group = requests->gpu_group;
    entry->gpu_memory_mib = model_requests_count(requests, MODEL_GPU_MEMORY);
    entry->gpus_count = model_requests_count(requests, MODEL_GPU);
    entry->gpu_ids = requests->gpu_ids != NULL ? mem_strdup(requests->gpu_ids) : NULL;
    if (entry->gpus_count > 0)
        held_gpus_add(allocator, entry);
}

bool place_allocator_admit(struct place_allocator *allocator, const uint8_t pod_uid[static 16],
                           const struct model_workload *workload, bool force,
                           struct place_reason *reason)
{
    *reason = (struct place_reason){.cause = CAUSE_NONE};
    if (find(allocator, pod_uid) != NULL)
        return true;
    if (!place_allocator_fits(allocator, workload, reason) && !force)
        return false;
    struct place_entry *entry = MEM_NEW(struct place_entry);
    ARRAY_COPY(entry->pod_uid, pod_uid);
    reserve(allocator, entry, workload);
    /* Forced pods may have overcommitted a resource. A pod that requests none of it is still
     * admitted, so only the resources that this pod requests must be within the capacity. */
    const struct wire_resources *capacity = &allocator->capacity;
    ASSERT(force || allocator->pods <= capacity->pods);
    ASSERT(force || entry->cpu_milli == 0 || allocator->cpu_milli <= capacity->cpu_milli);
    ASSERT(force || entry->memory_bytes == 0 || allocator->memory_bytes <= capacity->memory_bytes);
    ASSERT(force || entry->ephemeral_bytes == 0 ||
           allocator->ephemeral_bytes <= capacity->ephemeral_bytes);
    return true;
}

/* Returns true if `wanted` raises the entry's CPU or memory to more than the node has beside
 * `others`. A resource that stays the same or shrinks is not checked. */
static bool cannot_grow(const struct place_allocator *allocator, const struct place_entry *entry,
                        const struct wire_resources *wanted, const struct wire_resources *others,
                        struct place_reason *reason)
{
    const struct wire_resources *capacity = &allocator->capacity;
    return (wanted->cpu_milli > entry->cpu_milli &&
            is_short_of("cpu", AMOUNT_MILLI, wanted->cpu_milli, others->cpu_milli,
                        capacity->cpu_milli, reason)) ||
           (wanted->memory_bytes > entry->memory_bytes &&
            is_short_of("memory", AMOUNT_BYTES, wanted->memory_bytes, others->memory_bytes,
                        capacity->memory_bytes, reason));
}

enum place_resize place_allocator_resize(struct place_allocator *allocator,
                                         const uint8_t pod_uid[static 16], uint64_t cpu_milli,
                                         uint64_t memory_bytes, struct place_reason *reason)
{
    struct place_entry *entry = find(allocator, pod_uid);
    ASSERT(entry != NULL);
    const struct wire_resources wanted = {.cpu_milli = cpu_milli, .memory_bytes = memory_bytes};
    const struct wire_resources others = {.cpu_milli = allocator->cpu_milli - entry->cpu_milli,
                                          .memory_bytes =
                                              allocator->memory_bytes - entry->memory_bytes};
    *reason = (struct place_reason){.cause = CAUSE_NONE};
    if (cannot_grow(allocator, entry, &wanted, &(struct wire_resources){.pods = 0}, reason))
        return PLACE_RESIZE_INFEASIBLE;
    if (cannot_grow(allocator, entry, &wanted, &others, reason))
        return PLACE_RESIZE_DEFERRED;
    /* A resize never raises a total above the capacity. */
    ASSERT(cpu_milli <= entry->cpu_milli ||
           others.cpu_milli + cpu_milli <= allocator->capacity.cpu_milli);
    ASSERT(memory_bytes <= entry->memory_bytes ||
           others.memory_bytes + memory_bytes <= allocator->capacity.memory_bytes);
    entry->cpu_milli = cpu_milli;
    entry->memory_bytes = memory_bytes;
    allocator->cpu_milli = others.cpu_milli + cpu_milli;
    allocator->memory_bytes = others.memory_bytes + memory_bytes;
    return PLACE_RESIZED;
}

void place_allocator_release(struct place_allocator *allocator, const uint8_t pod_uid[static 16])
{
    struct place_entry *entry = find(allocator, pod_uid);
    if (entry == NULL)
        return;
    ASSERT(allocator->pods > 0);
    const bool had_gpus = entry->gpus_count > 0;
    if (had_gpus)
        held_gpus_remove(allocator, entry);
    allocator->pods--;
    allocator->cpu_milli -= entry->cpu_milli;
    allocator->memory_bytes -= entry->memory_bytes;
    allocator->ephemeral_bytes -= entry->ephemeral_bytes;
    for (size_t i = 0; i < allocator->devices_count; i++)
        allocator->devices[i].used -= entry->devices[i];
    RB_REMOVE(place_entries, &allocator->entries, entry);
    entry_free(entry);
    if (had_gpus)
        held_gpus_settle(allocator);
    ASSERT(allocator->pods > 0 || (allocator->cpu_milli == 0 && allocator->memory_bytes == 0 &&
                                   allocator->ephemeral_bytes == 0));
}

bool place_allocator_holds(const struct place_allocator *allocator,
                           const uint8_t pod_uid[static 16])
{
    return find(allocator, pod_uid) != NULL;
}

bool place_allocator_set_yielding(struct place_allocator *allocator,
                                  const uint8_t pod_uid[static 16], bool yields)
{
    struct place_entry *entry = find(allocator, pod_uid);
    if (entry == NULL || entry->yields == yields)
        return false;
    entry->yields = yields;
    return true;
}

void place_allocator_nominate(struct place_allocator *allocator, const uint8_t pod_uid[static 16],
                              const struct model_workload *workload)
{
    struct place_reason reason;
    place_allocator_release(allocator, pod_uid);
    (void)place_allocator_admit(allocator, pod_uid, &(struct model_workload){.name = NULL}, true,
                                &reason);
    find(allocator, pod_uid)->fetching_hash =
        published_hash(workload->namespace_name, workload->files_hash);
}

void place_allocator_save_card(const struct place_allocator *allocator,
                               struct wire_assignment *assignment)
{
    const struct place_entry *entry =
        allocator->gpu_holders != NULL ? find(allocator, assignment->pod_uid) : NULL;
    if (entry == NULL)
        return;
    assignment->held_gpus = entry->gpus;
    assignment->gpu_card = entry->gpu_card;
    assignment->gpu_group = entry->gpu_group;
}

void place_allocator_restore_card(struct place_allocator *allocator,
                                  const struct wire_assignment *assignment)
{
    struct place_entry *entry = find(allocator, assignment->pod_uid);
    if (entry == NULL || entry->gpus_count == 0)
        return;
    if (assignment->gpu_card != 0 && assignment->gpu_group != 0) {
        shared_gpus_leave(allocator, entry);
        entry->gpus = 0;
        entry->has_started = false;
        entry->gpu_group = assignment->gpu_group;
        shared_gpus_enter(allocator, entry, assignment->gpu_card);
    }
    if (assignment->held_gpus != 0)
        held_gpus_confirm(allocator, entry, assignment->held_gpus);
    else
        held_gpus_settle(allocator);
}

bool place_allocator_confirm_gpus(struct place_allocator *allocator,
                                  const uint8_t pod_uid[static 16], place_gpu_set_t gpus)
{
    struct place_entry *entry = gpus != 0 ? find(allocator, pod_uid) : NULL;
    if (entry == NULL || entry->gpus_count == 0)
        return false;
    const bool differs = entry->gpus != gpus;
    if (differs || !entry->has_started)
        held_gpus_confirm(allocator, entry, gpus);
    return differs;
}

bool place_allocator_is_clear(const struct place_allocator *allocator,
                              const uint8_t pod_uid[static 16])
{
    const struct place_entry *own = find(allocator, pod_uid);
    const struct wire_resources *capacity = &allocator->capacity;
    if (own == NULL || (own->gpu_group != 0 && own->gpu_card == 0) ||
        (own->gpus_count > 0 && own->gpus == 0 && allocator->gpus.count > 0) ||
        allocator->pods > capacity->pods || allocator->cpu_milli > capacity->cpu_milli ||
        allocator->memory_bytes > capacity->memory_bytes ||
        allocator->ephemeral_bytes > capacity->ephemeral_bytes)
        return false;
    for (size_t i = 0; i < allocator->devices_count; i++)
        if (own->devices[i] > 0 && devices_used(allocator, i) > allocator->devices[i].capacity)
            return false;
    return taken_port(allocator, own, own->namespace_name, own->host_ports,
                      own->host_ports_count) == NULL;
}

void place_allocator_validate(const struct place_allocator *allocator)
{
    uint64_t cpu_milli = 0;
    uint64_t memory_bytes = 0;
    uint64_t ephemeral_bytes = 0;
    uint64_t devices[PLACE_DEVICES_MAX] = {0};
    uint32_t pods = 0;
    struct place_entry *entry = NULL;
    struct place_entries entries = allocator->entries;
    RB_FOREACH (entry, place_entries, &entries) {
        cpu_milli += entry->cpu_milli;
        memory_bytes += entry->memory_bytes;
        ephemeral_bytes += entry->ephemeral_bytes;
        for (size_t i = 0; i < allocator->devices_count; i++)
            devices[i] += entry->devices[i];
        pods++;
    }
    for (size_t i = 0; i < allocator->devices_count; i++)
        ASSERT(devices[i] == allocator->devices[i].used);
    ASSERT(cpu_milli == allocator->cpu_milli);
    ASSERT(memory_bytes == allocator->memory_bytes);
    ASSERT(ephemeral_bytes == allocator->ephemeral_bytes);
    ASSERT(pods == allocator->pods);
    held_gpus_validate(allocator);
}

static void report_device(struct wire_resources *resources, const char *name, uint64_t count)
{
    if (count > 0)
        resources->devices[resources->devices_count++] =
            (struct wire_device_count){.name = bytes_of_string(name), .count = (uint32_t)count};
}

static void report_fetching(struct wire_node_status *status, uint64_t hash)
{
    for (size_t i = 0; i < status->fetching_count; i++)
        if (status->fetching[i] == hash)
            return;
    if (status->fetching_count < WIRE_NODE_STATUS_FETCHING_COUNT_MAX)
        status->fetching[status->fetching_count++] = hash;
}

void place_allocator_report(const struct place_allocator *allocator, struct place_report *space,
                            struct wire_node_status *status)
{
    struct place_entries entries = allocator->entries;
    struct place_entry *entry = NULL;
    uint64_t devices[PLACE_DEVICES_MAX] = {0};
    status->allocated = (struct wire_resources){.cpu_milli = allocator->cpu_milli,
                                                .memory_bytes = allocator->memory_bytes,
                                                .ephemeral_bytes = allocator->ephemeral_bytes,
                                                .pods = allocator->pods,
                                                .devices = space->allocated};
    status->ending = (struct wire_resources){.devices = space->ending};
    status->fetching = space->fetching;
    status->fetching_count = 0;
    RB_FOREACH (entry, place_entries, &entries) {
        if (entry->fetching_hash != 0)
            report_fetching(status, entry->fetching_hash);
        if (!place_entry_is_ending(entry))
            continue;
        status->ending.pods++;
        status->ending.cpu_milli += entry->cpu_milli;
        status->ending.memory_bytes += entry->memory_bytes;
        status->ending.ephemeral_bytes += entry->ephemeral_bytes;
        for (size_t i = 0; i < allocator->devices_count; i++)
            devices[i] += entry->devices[i];
    }
    status->has_ending = status->ending.pods > 0;
    status->shared_gpus = space->shared_gpus;
    status->shared_gpus_count = 0;
    const uint64_t staying_count = shared_gpus_report(allocator, status);
    for (size_t i = 0; i < allocator->devices_count; i++) {
        const struct place_device *device = &allocator->devices[i];
        const bool is_gpu = string_equal(device->name, MODEL_GPU);
        /* Correct the GPUs that will become free. A shared GPU will not if another pod on it stays,
         * and neither will one that has failed. */
        if (is_gpu)
            devices[i] -=
                min_u64(devices[i], staying_count + held_gpus_lost_count(allocator, true));
        report_device(&status->allocated, device->name,
                      is_gpu ? devices_used(allocator, i) : device->used);
        report_device(&status->ending, device->name, devices[i]);
    }
    status->allocated.held_gpus = held_gpus_all(allocator) | held_gpus_awaited(allocator);
    status->ending.held_gpus = held_gpus_ending(allocator);
}
