/* Reads a node's fault from its not-ready taint, and defines how long a fault lasts before the node
 * is evacuated. */
#include "placement/health.h"

struct place_health place_health_of(const struct wire_member *member)
{
    for (size_t i = 0; i < member->taints_count; i++) {
        const struct wire_taint *taint = &member->taints[i];
        if (bytes_equal_string(taint->name, MODEL_TAINT_NOT_READY) &&
            node_fault_of(taint->value) != NODE_HEALTHY)
            return (struct place_health){node_fault_of(taint->value),
                                         bytes_equal_string(taint->effect, "NoExecute")};
    }
    return (struct place_health){.fault = NODE_HEALTHY, .evacuates = member->flapping};
}

uint32_t place_evacuation_delay_ms(enum node_fault fault)
{
    return fault == NODE_DISK_FAILED ? 8000 : 30000;
}

uint32_t place_unwritable_ms(struct place_health health)
{
    if (!health.evacuates || health.fault < NODE_DISK_STUCK)
        return 0;
    return place_evacuation_delay_ms(health.fault) +
           (health.fault == NODE_DISK_FAILED ? NODE_FAILING_MS : NODE_STUCK_MS);
}
