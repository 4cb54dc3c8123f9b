/* The templates that each slot has run. */
#ifndef SHOAL_CONTROLLERS_STATE_SLOT_HISTORY_H
#define SHOAL_CONTROLLERS_STATE_SLOT_HISTORY_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/workloads.h"

struct slot_history slot_history(const struct control_workload *workload, uint32_t ordinal);
void slot_set_history(struct control_workload *workload, uint32_t ordinal,
                      struct slot_history history);
/* Returns true if the template is the current one, or the slot may still get a pod of it. */
bool slot_uses_template(const struct control *control, const struct control_workload *workload,
                        uint32_t ordinal, uint64_t template_hash);
/* Takes the version of a stored assignment as its slot's history, unless the slot has a better one.
 * The slot may have been scaled away. */
void history_note(struct control_workload *workload, const struct wire_assignment *assignment);
/* Persists the slot's history. Call this before releasing the local assignment. */
void history_persist(const struct reconcile_context *ctx, struct control_workload *workload,
                     const struct wire_assignment *assignment);
/* Deletes the slot history of a deleted workload. */
void history_delete(const struct reconcile_context *ctx, const struct control_workload *workload);
void workload_allocate_slots(struct control_workload *workload, uint32_t count);

#endif
