/* Predicts which pods this node would take over if their nodes failed (docs/adr/0088). */
#ifndef SHOAL_SUCCESSORS_H
#define SHOAL_SUCCESSORS_H

#include "shoal/core.h"

/* A position among all slots that stays valid across changes. A zeroed cursor is the start. */
struct core_slot_cursor {
    uint8_t workload_uid[16];
    uint32_t ordinal;
};

/* `body` is the workload version that the pod runs. `rank` is 0 if this node is the first
 * successor. Both pointers are valid until the callback returns. */
typedef void (*core_takeover_visit)(void *context, const struct wire_assignment *pod,
                                    struct bytes body, uint32_t rank);

/* Visits the pods of other nodes for which this node is one of the first successors. These include
 * the pods of a failed node that were not replaced yet. Pods are skipped if this node runs the same
 * template, and most pods of a template that was already visited are skipped too.
 *
 * Works for about a millisecond and advances `cursor`. Returns true, and resets the cursor, after
 * the last slot. All calls together take O(slots * members). */
bool core_each_takeover(struct core *core, struct core_slot_cursor *cursor,
                        core_takeover_visit visit, void *context);

#endif
