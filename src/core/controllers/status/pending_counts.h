/* Counts the pods that wait for a node. They appear in a status, but no controller decides anything
 * from them. */
#ifndef SHOAL_CONTROLLERS_STATUS_PENDING_COUNTS_H
#define SHOAL_CONTROLLERS_STATUS_PENDING_COUNTS_H

#include "src/core/controllers/control_internal.h"

/* `slot` is an index into the view's slots, or their count if the pod's slot is gone. */
typedef void (*pending_visit)(void *context, uint32_t slot, uint64_t template_hash);

/* Visits the stored Pending pods of a workload. If there are any, it also visits the other vacant
 * slots, with the last pod's template, because only a limited number is stored. O(1) if there are
 * none. */
void pending_each(const struct control *control, const struct store *store,
                  const struct control_workload *workload, const struct workload_view *view,
                  pending_visit visit, void *context);
/* Adds those pods to `view`, which is then good only for a controller's `status`. */
void pending_add_to_view(const struct control *control, const struct store *store,
                         const struct control_workload *workload, struct workload_view *view);

#endif
