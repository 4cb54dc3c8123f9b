/* Invariant 19: a workload's replicas are spread evenly after placement and after healing. No node
 * has two more replicas than a node with free capacity. The check creates a new workload, because
 * assignments are sticky and older workloads may be uneven. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/sim/src/checks/eligibility.h"

static uint32_t replicas_on(struct sim_node *node, const uint8_t workload_uid[static 16])
{
    uint32_t count = 0;
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))
        count += !pod->stopping && memcmp(pod->slot.workload_uid, workload_uid, 16) == 0;
    return count;
}

void check_spread(struct sim *sim, uint32_t number, const char *when)
{
    const struct store_object *object = NULL;
    uint32_t most = 0, least = UINT32_MAX, most_at = 0, least_at = 0;
    if (number == SIM_NO_WORKLOAD || sim->result->broken ||
        (object = core_get(sim_any_core(sim, UINT32_MAX), sim->workloads[number].key)) == NULL)
        return;
    json_auto_t *template = sim_template_parse(object->body);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        uint32_t count = replicas_on(node, object->uid);
        if (node->core == NULL)
            continue;
        if (count > most) {
            most = count;
            most_at = i;
        }
        if (count < least && sim_node_fits(node, template)) {
            least = count;
            least_at = i;
        }
    }
    if (least != UINT32_MAX && most > least + 1)
        sim_break(sim, "invariant 19: %s, m%u has %u replicas of %s and m%u has %u", when, most_at,
                  most, sim->workloads[number].key, least_at, least);
}

/* Waits until no disk is stalled, because a node with a stalled disk accepts no pods. */
static void await_disks(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].disk_busy_until_ms > sim->now_ms)
            (void)sim_run_until(sim, sim->nodes[i].disk_busy_until_ms + 1);
}

uint32_t check_spread_begin(struct sim *sim)
{
    uint32_t number = sim->workloads_count;
    ASSERT(number < SIM_WORKLOADS_MAX);
    uint32_t replicas = (uint32_t)prng_between(&sim->prng, 2, 8);
    await_disks(sim);
    sim->workloads_count++;
    TEXT_FORMAT(sim->workloads[number].key, "deployments.apps/default/w%u", number);
    char *body = users_body(sim, number, replicas, NULL);
    users_put(sim, number, body, replicas);
    mem_free(body);
    if (!sim_await_quiet(sim, "after a new workload"))
        return SIM_NO_WORKLOAD;
    check_spread(sim, number, "when placed");
    return number;
}
