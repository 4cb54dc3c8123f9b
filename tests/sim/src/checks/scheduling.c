/* Invariant 17: pending slots have a reason. */
#include <string.h>

#include "model/decode/workload.h"
#include "tests/sim/src/sim_internal.h"

struct ready_slots {
    bool ready[1024];
};

void check_reasons_of(struct sim *sim, struct sim_node *node, const char *key)
{
    struct model_workload spec;
    struct error error = ERROR_INIT;
    struct ready_slots slots = {.ready = {false}};
    uint8_t uid[16];
    char text[512];
    const struct store_object *object = core_get(node->core, key);
    if (object == NULL || model_workload_decode(object->body, &spec, &error) < 0)
        return;
    memcpy(uid, object->uid, sizeof(uid));
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(node->core), .workload_uid = uid)
        if (assignment->ready && assignment->slot.ordinal < 1024)
            slots.ready[assignment->slot.ordinal] = true;
    for (uint32_t i = 0; i < spec.replicas && i < 1024; i++) {
        (void)core_why_pending(node->core, uid, i, text, sizeof(text));
        if (!slots.ready[i] && text[0] == '\0')
            sim_break(sim, "invariant 17: m%u gives no reason why slot %u of %s is pending",
                      node->index, i, key);
    }
    model_workload_fini(&spec);
}

void check_reasons(struct sim *sim)
{
    uint32_t number = (uint32_t)prng_below(&sim->prng, sim->options.nodes);
    struct sim_node *node = &sim->nodes[number];
    if (node->core == NULL || node->stalled || sim->workloads_count == 0)
        return;
    uint32_t workload = (uint32_t)prng_below(&sim->prng, sim->workloads_count);
    check_reasons_of(sim, node, sim->workloads[workload].key);
}
