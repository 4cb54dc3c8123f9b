/* What the core must do for workload pods that have a Pod object (docs/adr/0077). */
#ifndef SHOAL_STEP_RECORDS_POD_OBJECTS_H
#define SHOAL_STEP_RECORDS_POD_OBJECTS_H

#include "src/core/step/core_internal.h"

/* Gives a new mirror or released Pod the UID of its pod. */
void pods_choose_uid(struct store_request *write);
/* Returns true for a workload that can leave its pods behind. `object` may be NULL. */
bool pods_can_be_orphaned(const struct store_object *object);
/* Turns the deletion of a workload into a write of the orphan finalizer, if the request leaves its
 * pods behind. Returns false, and changes nothing, for other requests. */
bool pods_mark_orphaning(const struct core *core, const struct store_object *current,
                         const struct core_request *request, struct store_request *write,
                         struct buf *body);
/* Applies a changed mirror to Services, and sends a local write straight to the pod's node. */
void pods_object_changed(struct core *core, const struct store_change *change);
/* Call before storing an assignment. Notes the start of a Pending pod, and marks a workload whose
 * slot the pod leaves. */
void pods_assignment_arrives(struct core *core, uint64_t node,
                             const struct wire_assignment *assignment);
/* A pod's node can lag behind the phase that this node has shown, because it has lost writes or
 * because another node has run the same Pending pod. Returns `message`, or a copy in `space` with
 * that phase. If the pod has ended, the copy is released, which its node learns (proto/state.md
 * 5.5). */
const struct wire_message *pods_keep_phase(const struct core *core,
                                           const struct wire_message *message,
                                           struct wire_message *space);
/* Updates the assignment in a running pod's tag, which never changes, from the persisted one. */
void pods_update_tag(struct wire_assignment *tag, const struct wire_assignment *last);

#endif
