/* Follows the attempts of a gang in its assignments: which has begun, whether it still has all of
 * its ranks, and what ended it (proto/placement.md 17). */
#ifndef SHOAL_CONTROLLERS_JOBS_GANG_ATTEMPTS_H
#define SHOAL_CONTROLLERS_JOBS_GANG_ATTEMPTS_H

#include "src/core/controllers/control_internal.h"

/* What a node remembers of a run-to-completion workload (jobs/job_pod_results.c). */
struct control_run {
    struct slot_outcome *slots; /* For a gang, `succeeded` refers to the last attempt. */
    uint32_t slots_count;
    struct run_progress progress;
    uint64_t progress_hlc; /* The version of the progress object that was last read. */
    uint32_t restarts;
    bool has_succeeded; /* The success was recorded once, so no later attempt can undo it. */
};

/* Merges the "gang" member of a progress object, which may be unset. Returns false if the object's
 * completed indexes are those of an earlier attempt. */
bool attempts_merge(struct control_run *run, const struct kube_job_progress_gang *recorded,
                    boot_ms_t now_boot_ms);
/* Builds the "gang" member of a progress object. Returns a new reference, or NULL if no attempt has
 * begun. */
json_t *attempts_record(const struct gang_attempts *gang);
/* Updates the workload's `run`. The spec must be decoded. O(assignments of the workload). */
void attempts_refresh(const struct control_view *view, const struct control_workload *workload);

#endif
