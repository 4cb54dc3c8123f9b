/* What the Job controller shares with jobs/job_progress_and_ttl.c and jobs/job_pod_results.c. */
#ifndef SHOAL_CONTROLLERS_JOBS_JOB_PARALLELISM_AND_BACKOFF_H
#define SHOAL_CONTROLLERS_JOBS_JOB_PARALLELISM_AND_BACKOFF_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/workloads/controller.h"

#define RESULT_COMPLETE "Complete"

struct job_run {
    uint32_t succeeded, failures, failed_indexes;
    const char *result; /* NULL until the Job has finished. */
    /* The rule of the successPolicy that is met, or JOB_NO_RULE. The Job then finishes once its
     * remaining pods have stopped. */
    uint32_t success_rule;
    bool is_decided; /* The Job has finished or met its successPolicy, and starts no more pods. */
    boot_ms_t deadline_boot_ms;
};
struct job_run job_run_of(const struct workload_view *workload);
/* Returns a new JSON string such as "0-5,7". */
json_t *job_completed_indexes(const struct workload_view *workload);

#endif
