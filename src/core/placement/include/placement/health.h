/* A node's health, as its member record shows it. */
#ifndef SHOAL_PLACEMENT_HEALTH_H
#define SHOAL_PLACEMENT_HEALTH_H

#include "model/node_health.h"
#include "wire/wire.h"

struct place_health {
    enum node_fault fault;
    /* The node is giving up the pods and volumes that other nodes can take. A node that flaps
     * (keeps becoming unreachable) does so even though it has no fault. */
    bool evacuates;
};

/* Reads the fault from the value of the node's not-ready taint. A node with a fault evacuates if
 * that taint has the effect NoExecute. */
struct place_health place_health_of(const struct wire_member *member);
/* Returns how long a fault must last before the node evacuates. Moving pods is wasted if the fault
 * ends soon, or if most nodes turn out to have a fault too, so the delay leaves time for both. */
uint32_t place_evacuation_delay_ms(enum node_fault fault);
/* Returns for how long the node's volumes had been unable to take writes when it began to evacuate:
 * the time that the agent needs to report the fault, plus the evacuation delay. A replica has
 * missed no writes in that time, so failover does not hold it against the replica's age. Returns 0
 * if the node is not evacuating because of a fault of its volumes' disk. */
uint32_t place_unwritable_ms(struct place_health health);

#endif
