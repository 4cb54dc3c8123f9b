/* Moves the volume of a waiting Job to a node that has room for the Job (proto/queue.md 7). The
 * destination drives the move, for one volume at a time. */
#ifndef SHOAL_CONTROLLERS_JOBS_MOVE_VOLUME_TO_JOB_H
#define SHOAL_CONTROLLERS_JOBS_MOVE_VOLUME_TO_JOB_H

#include "src/core/controllers/scheduling/candidates_and_spreading.h"

/* Begins to move a volume to this node if a pod of the workload waits only because of it. Returns
 * true if the workload has such a pod, so that it matters when this node frees resources. */
bool job_volumes_attract(const struct reconcile_context *ctx, struct control_workload *workload,
                         struct candidates *candidates);
/* Takes the next step of that move, if one is due. */
void job_volumes_run(const struct reconcile_context *ctx);

#endif
