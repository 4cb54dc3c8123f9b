/* Remembers the crashes of a workload's containers in its failure record
 * (model/object/failure_record.h), and decides when they are a problem (docs/adr/0227). */
#ifndef SHOAL_CONTROLLERS_PODS_CRASHES_H
#define SHOAL_CONTROLLERS_PODS_CRASHES_H

#include "control_internal.h"

/* Returns a new reference that describes a crash between two assignments of one pod, or NULL if
 * none counts. `before` may be NULL. */
json_t *crashes_find(const struct wire_assignment *before, const struct wire_assignment *after);
/* Adds that crash, which may be NULL, to the workload's record. */
void crashes_record(const struct reconcile_context *ctx, const struct control_workload *workload,
                    json_t *crash);

#endif
