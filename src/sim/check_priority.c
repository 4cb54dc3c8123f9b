/*
 * 22: a pod that fits nowhere takes the place of pods of lower priority, and of no more of them
 * than it needs. When all is quiet, large pods of no priority fill the machines; then a few of a
 * high one come. They all run soon, and at no moment are more of the others gone than that.
 * Meanwhile users do nothing, and the pods of other workloads stay as they are: they are small, and
 * not in the way.
 */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "sim_internal.h"
#include "spec/load.h"

#define LOW  "deployments.apps/default/low"
#define HIGH "deployments.apps/default/high"
/* Two of them fit a machine, with room for some small ones. */
#define POD_CPU_MILLI (SIM_CPU_MILLI * 2 / 5)
#define PATIENCE_MS   60000

static void request(struct sim *sim, enum brain_verb verb, const char *key, struct bytes body)
{
    struct sim_machine *machine = users_pick(sim);
    struct event event = {
        .kind = EVENT_REQUEST,
        .request = {.id = ++sim->requests, .verb = verb, .key = key, .body = body}};
    if (machine != NULL)
        machine_step(sim, machine, &event);
}

static void apply(struct sim *sim, const char *key, uint32_t replicas, const char *priority)
{
    char text[1024];
    struct spec_objects objects;
    struct spec_issues issues;
    const char *name = strrchr(key, '/') + 1;
    int size = snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"%s\"},"
        "\"spec\":{\"replicas\":%u,\"selector\":{\"matchLabels\":{\"app\":\"%s\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"%s\"}},\"spec\":{%s\"containers\":[{"
        "\"name\":\"c\",\"image\":\"i:1\",\"resources\":{\"requests\":{\"cpu\":\"%um\"}}}]}}}}",
        name, replicas, name, name, priority, (unsigned)POD_CPU_MILLI);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    ASSERT(spec_load(text, (size_t)size, NULL, NULL, &objects, &issues) == 0 && objects.count == 1);
    request(
        sim, BRAIN_APPLY, key,
        (struct bytes){(const uint8_t *)objects.items[0].canonical, objects.items[0].size_bytes});
    spec_objects_fini(&objects);
    spec_issues_fini(&issues);
}

/* Ready pods of the workload that the machines run. */
static uint32_t count_ready(struct sim *sim, const char *key)
{
    struct brain_object object;
    uint32_t count = 0;
    if (!brain_object(sim_any_brain(sim, UINT32_MAX), key, &object))
        return 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->machines[i]); pod != NULL;
             pod = sim_pods_next(pod))
            count += pod->ready && !pod->stopping &&
                     memcmp(pod->slot.workload_uid, object.uid, sizeof(object.uid)) == 0;
    return count;
}

/* Until so many are Ready; of the others there are never less than `low_min`. */
static bool await_ready(struct sim *sim, const char *key, uint32_t count, uint32_t low_min)
{
    uint64_t give_up_ms = sim->now_ms + PATIENCE_MS;
    while (count_ready(sim, key) != count) {
        if (sim->now_ms > give_up_ms) {
            sim_break(sim, "invariant 22: %u pods of %s are Ready and not %u after %d s",
                      count_ready(sim, key), key, count, PATIENCE_MS / 1000);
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

/* How many of them fit beside what runs: with few machines, one may have many small pods. */
static uint32_t count_places(const struct sim *sim)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        count += (uint32_t)((SIM_CPU_MILLI - sim->machines[i].used_cpu_milli) / POD_CPU_MILLI);
    return count;
}

void check_priority(struct sim *sim)
{
    uint32_t room = count_places(sim);
    uint32_t high = (uint32_t)prng_between(&sim->prng, 1, sim->options.nodes);
    if (room < high)
        return;
    const char *priority = "\"priorityClassName\":\"system-cluster-critical\",";
    apply(sim, LOW, room + 1, "");
    if (!await_ready(sim, LOW, room, 0))
        return;
    apply(sim, HIGH, high, priority);
    if (!await_ready(sim, HIGH, high, room - high) || !sim_run_until(sim, sim->now_ms + 5000))
        return;
    if (count_ready(sim, LOW) != room - high)
        sim_break(sim, "invariant 22: %u pods of low priority are Ready, not %u",
                  count_ready(sim, LOW), room - high);
    request(sim, BRAIN_DELETE, HIGH, (struct bytes){.data = NULL});
    if (!await_ready(sim, LOW, room, 0))
        return;
    request(sim, BRAIN_DELETE, LOW, (struct bytes){.data = NULL});
    (void)sim_await_quiet(sim, "after pods of different priorities");
}
