/* Invariant 22: a pod that fits nowhere preempts only as many lower-priority pods as it needs.
 * Large pods without priority fill the nodes, and then a few high-priority pods are added, which
 * must all run soon. Other workloads are small and stay untouched. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "tests/sim/src/sim_internal.h"

#define LOW  "deployments.apps/default/low"
#define HIGH "deployments.apps/default/high"
/* CPU request of a large pod. Two fit on a node, along with some small pods. */
#define POD_CPU_MILLI (SIM_CPU_MILLI * 2 / 5)
#define TIMEOUT_MS    60000

static void remove_workload(struct sim *sim, const char *key)
{
    struct sim_node *node = users_pick(sim);
    if (node != NULL)
        request_delete(sim, node, key);
}

static void apply(struct sim *sim, const char *key, uint32_t replicas, const char *priority)
{
    char text[1024];
    const char *name = strrchr(key, '/') + 1;
    int size = snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"%s\"},"
        "\"spec\":{\"replicas\":%u,\"selector\":{\"matchLabels\":{\"app\":\"%s\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"%s\"}},\"spec\":{%s\"containers\":[{"
        "\"name\":\"c\",\"image\":\"i:1\",\"resources\":{\"requests\":{\"cpu\":\"%um\"}}}]}}}}",
        name, replicas, name, name, priority, (unsigned)POD_CPU_MILLI);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    struct sim_node *node = users_pick(sim);
    if (node != NULL)
        request_write(sim, node, CORE_APPLY, key, text);
}

/* Counts the workload's Ready pods on all nodes. */
static uint32_t count_ready(struct sim *sim, const char *key)
{
    uint32_t count = 0;
    const struct store_object *object = core_get(sim_any_core(sim, UINT32_MAX), key);
    if (object == NULL)
        return 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            count += pod->ready && !pod->stopping &&
                     memcmp(pod->slot.workload_uid, object->uid, sizeof(object->uid)) == 0;
    return count;
}

/* Waits for `count` Ready pods, checking that at least `low_min` low-priority pods stay Ready. */
static bool await_ready(struct sim *sim, const char *key, uint32_t count, uint32_t low_min)
{
    uint64_t give_up_ms = sim->now_ms + TIMEOUT_MS;
    while (count_ready(sim, key) != count) {
        if (sim->now_ms > give_up_ms) {
            sim_break(sim, "invariant 22: %u pods of %s are Ready instead of %u after %d s",
                      count_ready(sim, key), key, count, TIMEOUT_MS / 1000);
            return false;
        }
        if (!sim_run_until(sim, sim->now_ms + 10))
            return false;
        if (count_ready(sim, LOW) < low_min) {
            sim_break(sim, "invariant 22: only %u pods of low priority are left, not %u",
                      count_ready(sim, LOW), low_min);
            return false;
        }
    }
    return true;
}

/* Returns how many large pods fit next to the running pods. */
static uint32_t count_free_slots(const struct sim *sim)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        count += (uint32_t)((SIM_CPU_MILLI - sim->nodes[i].used_cpu_milli) / POD_CPU_MILLI);
    return count;
}

void check_priority(struct sim *sim)
{
    uint32_t capacity = count_free_slots(sim);
    uint32_t high = (uint32_t)prng_between(&sim->prng, 1, sim->options.nodes);
    if (capacity < high)
        return;
    const char *priority = "\"priorityClassName\":\"system-cluster-critical\",";
    apply(sim, LOW, capacity + 1, "");
    if (!await_ready(sim, LOW, capacity, 0))
        return;
    apply(sim, HIGH, high, priority);
    if (!await_ready(sim, HIGH, high, capacity - high) || !sim_run_until(sim, sim->now_ms + 5000))
        return;
    if (count_ready(sim, LOW) != capacity - high)
        sim_break(sim, "invariant 22: %u pods of low priority are Ready, not %u",
                  count_ready(sim, LOW), capacity - high);
    remove_workload(sim, HIGH);
    if (!await_ready(sim, LOW, capacity, 0))
        return;
    remove_workload(sim, LOW);
    (void)sim_await_quiet(sim, "after pods of different priorities");
}
