/* A node's health, as its member record shows it. */
#ifndef SHOAL_PLACEMENT_HEALTH_H
#define SHOAL_PLACEMENT_HEALTH_H

#include "model/node_health.h"
#include "wire/wire.h"

struct place_health {
    enum node_fault fault;
    /* The node gives up the pods and volumes that others can take. One that flaps does so without a
     * fault. */
    bool evacuates;
};

struct place_health place_health_of(const struct wire_member *member);
/* Returns how long a node waits before it evacuates: for the fault to end, or for other nodes to
 * report theirs. */
uint32_t place_evacuation_delay_ms(enum node_fault fault);
/* Returns for how long the node's volumes had taken no writes when it began to evacuate, or 0. */
uint32_t place_unwritable_ms(struct place_health health);

#endif
