/* Advances the plans of workloads. */
#ifndef SHOAL_CONTROLLERS_ROLLOUTS_PLANNER_H
#define SHOAL_CONTROLLERS_ROLLOUTS_PLANNER_H

#include "src/core/controllers/rollouts/plan_slots.h"

/* Records the plan's next step, if one is due and this node has the turn. `view` must show the
 * slots of `effective`. */
void planner_run(const struct reconcile_context *ctx, struct control_workload *workload,
                 const struct workload_view *view, const struct effective_plan *effective);

#endif
