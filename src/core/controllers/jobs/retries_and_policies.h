/* What a Job's retry limits, podFailurePolicy and successPolicy mean for its pods. */
#ifndef SHOAL_CONTROLLERS_JOBS_RETRIES_AND_POLICIES_H
#define SHOAL_CONTROLLERS_JOBS_RETRIES_AND_POLICIES_H

#include "model/decode/workload.h"
#include "src/core/controllers/state/index_ranges.h"
#include "wire/wire.h"

/* Returns true if the pod was evicted rather than exiting by itself. */
bool assignment_is_evicted(const struct wire_assignment *assignment);
/* Returns true if the pod was lost when its node restarted, for example after a power failure. */
bool assignment_was_lost(const struct wire_assignment *assignment);

/* Returns what a failed pod means for the Job. */
enum kube_failure_action job_failure_action(const struct model_job *spec,
                                            const struct wire_assignment *assignment);
/* Returns what a disrupted pod means for the Job. Without a podFailurePolicy rule, it counts as a
 * failure only if the Job has no retries (docs/adr/0049). */
enum kube_failure_action job_disruption_action(const struct model_job *spec);
/* Returns what a disrupted attempt of a gang means for the Job. It is ignored unless a
 * podFailurePolicy rule says otherwise, even if the Job has no retries (docs/adr/0208). */
enum kube_failure_action job_attempt_disruption_action(const struct model_job *spec);
/* Returns true if each slot is started at most once (jobs/run_once.h). The result does not apply to
 * a gang, whose pods run in attempts instead. */
bool job_runs_once(const struct model_job *spec);

/* Returns the index of the first rule of the successPolicy that is met. O(rules * slots). */
#define JOB_NO_RULE UINT32_MAX
uint32_t job_success_rule(const struct model_job *spec, uint32_t slots_count,
                          ranges_test has_succeeded, const void *context);

#endif
