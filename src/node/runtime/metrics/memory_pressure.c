/* Reports memory pressure and evicts pods, as decided by policy/eviction_order.c. Unlike the disk
 * checks, this must not wait behind the background worker's deletions. Pods are measured only while
 * memory is low, and then on the event loop, so that the victim is chosen from current readings. */
#include <stdio.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/runtime/metrics/memory_usage.h"
#include "src/node/runtime/policy/eviction_order.h"
#include "src/node/runtime/runtime_internal.h"

/* Returns the lowest of what the kubelet calls memory.available and allocatableMemory.available. */
static uint64_t read_available_bytes(const struct runtime *runtime)
{
    const uint64_t host_bytes = memory_usage_host_available_bytes();
    const uint64_t root_bytes = memory_usage_available_bytes(""); /* Limited inside a container. */
    const uint64_t pods_bytes = memory_usage_available_bytes(runtime->groups.pods);
    const uint64_t node_bytes = host_bytes < root_bytes ? host_bytes : root_bytes;
    return node_bytes < pods_bytes ? node_bytes : pods_bytes;
}

static bool is_about_to_be_killed(const struct managed_pod *pod)
{
    return pod->stage == POD_CLEAR || pod->is_grace_cut ||
           (pod->record.evicted[0] != '\0' && !pod->record.active_deadline);
}

static struct evict_memory_pod measure_memory(const struct managed_pod *pod)
{
    char name[GROUPS_NAME_BYTES_MAX + RUNTIME_POD_ID_CHARS + 1];
    TEXT_FORMAT(name, "%s/%s", pod->runtime->groups.pods, pod->spec.id);
    return (struct evict_memory_pod){.id = pod->spec.id,
                                     .used_bytes = memory_usage_unreclaimable_bytes(name),
                                     .request_bytes = pod->spec.memory_request_bytes,
                                     .priority = pod->spec.priority,
                                     .is_evicted = is_about_to_be_killed(pod)};
}

static void evict_for_memory(struct runtime *runtime, uint64_t available_bytes)
{
    struct evict_memory_pod *pods = MEM_NEW_ARRAY(struct evict_memory_pod, runtime->pods_count + 1);
    struct memory_shortage *shortage = &runtime->memory_shortage;
    struct managed_pod *pod = NULL;
    char why[RUNTIME_MESSAGE_BYTES_MAX];
    size_t count = 0;
    RB_FOREACH (pod, pod_tree, &runtime->pods)
        if (!pod->adopting && (pod->stage == POD_UP || pod->stage == POD_CLEAR))
            pods[count++] = measure_memory(pod);
    /* What an evicted pod has freed since the first reading is no longer part of its usage. */
    shortage->available_bytes = max_u64(available_bytes, read_available_bytes(runtime));
    shortage->threshold_bytes = runtime->memory_threshold_bytes;
    size_t chosen =
        evict_choose_for_memory(shortage, monotonic_ms(), pods, count, why, sizeof(why));
    pod = chosen < count ? runtime_find(runtime, pods[chosen].id) : NULL;
    /* Sparing a pod with a long grace period would evict the others in its place. */
    if (pod != NULL && managed_pod_is_terminating(pod))
        managed_pod_cut_grace(pod);
    else if (pod != NULL)
        managed_pod_evict(pod, CAUSE_LOW_MEMORY, why);
    mem_free(pods);
}

static void take_available_bytes(struct runtime *runtime, uint64_t available_bytes)
{
    const bool is_low = available_bytes < runtime->memory_threshold_bytes;
    deadline_set(&runtime->deadlines, &runtime->memory_timer, runtime->eviction_interval_ms);
    /* Report first, so that the evicted pod's replacement is not placed here. */
    if (evict_pressure_update(&runtime->memory_pressure, is_low, monotonic_ms()) &&
        runtime->callbacks.on_memory_pressure != NULL)
        runtime->callbacks.on_memory_pressure(runtime->callbacks.user,
                                              runtime->memory_pressure.is_active);
    if (is_low)
        evict_for_memory(runtime, available_bytes);
    else
        runtime->memory_shortage = (struct memory_shortage){.evicted_bytes = 0};
}

struct memory_job {
    struct worker_job job;
    struct runtime *runtime;
    uint64_t available_bytes;
};

static void run_memory_job(struct worker_job *job)
{
    struct memory_job *memory = WORKER_JOB_OWNER(job, struct memory_job);
    memory->available_bytes = read_available_bytes(memory->runtime);
}

static void finish_memory_job(struct worker_job *job, bool closing)
{
    struct memory_job *memory = WORKER_JOB_OWNER(job, struct memory_job);
    if (!closing)
        take_available_bytes(memory->runtime, memory->available_bytes);
    mem_free(memory);
}

void memory_pressure_on_timer(void *user)
{
    struct memory_job *memory = MEM_NEW(struct memory_job);
    *memory = (struct memory_job){.job = {.run = run_memory_job, .done = finish_memory_job},
                                  .runtime = user};
    worker_post(&memory->runtime->metrics, &memory->job);
}

bool runtime_has_memory_pressure(const struct runtime *runtime)
{
    return runtime->memory_pressure.is_active;
}
