/* The part of the Job controller that treats a gang as one unit (proto/placement.md 17). */
#ifndef SHOAL_CONTROLLERS_JOBS_GANG_H
#define SHOAL_CONTROLLERS_JOBS_GANG_H

#include "src/core/controllers/workloads/controller.h"

/* Returns true if an attempt has begun and is not over. */
static inline bool gang_is_running(const struct gang_attempts *gang, boot_ms_t now_boot_ms)
{
    return gang->begun > gang->ended && now_boot_ms < gang->over_boot_ms;
}

/* Begins a round if the gang is placed in part. `first_wall_ms` is when the oldest of its pods that
 * have not started was created, or UINT64_MAX if it has none. */
void gang_note_round(struct gang_attempts *gang, const struct model_workload *spec,
                     wall_ms_t first_wall_ms, struct instant now);
/* Returns true if the gang's pods may preempt others, join an attempt and start. After a failure,
 * they wait until `retry_boot_ms`. */
bool gang_may_start(const struct workload_view *workload, boot_ms_t retry_boot_ms);
/* Limits `actions` to what the gang as a whole allows. Returns when that changes. */
boot_ms_t gang_decide(const struct workload_view *workload, boot_ms_t retry_boot_ms,
                      struct slot_action *actions);

#endif
