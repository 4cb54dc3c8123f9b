/* Bounds the pause of a workload whose nodes keep dying (proto/placement.md 4). The checks allow
 * for this pause by the deaths that the simulator has counted, never because a node reports it. */
#ifndef SHOAL_SIM_CAUSES_BACKOFF_H
#define SHOAL_SIM_CAUSES_BACKOFF_H

#include "tests/sim/src/sim_internal.h"

void backoff_init(struct sim *sim);
void backoff_free(struct sim *sim);
/* Call for each EFFECT_PERSIST. */
void backoff_note_write(struct sim *sim, const struct sim_node *node, const struct effect *effect);
/* Call when any node declares this one dead. */
void backoff_note_death(struct sim *sim, const struct sim_node *node);
/* Call before an agent starts. `is_lost` returns true for an assignment that the node has on its
 * disk, but whose pod it cannot adopt. */
void backoff_note_start(struct sim *sim, struct sim_node *node,
                        bool (*is_lost)(struct sim *sim, struct sim_node *node,
                                        const uint8_t uid[static 16]));
/* Returns by how much a pause can delay a pod that has been due since `due_ms`. Only one pause is
 * allowed for, so deaths that continue cannot postpone a deadline forever. A NULL `workload_uid`
 * stands for any workload. */
uint64_t backoff_delay_ms(const struct sim *sim, const uint8_t *workload_uid, uint64_t due_ms);

#endif
