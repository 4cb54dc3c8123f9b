/* What the Job controller shares with batch/job_progress.c. */
#ifndef SHOAL_CONTROLLERS_KINDS_JOB_H
#define SHOAL_CONTROLLERS_KINDS_JOB_H

#include "control_internal.h"
#include "controller.h"

#define RESULT_COMPLETE "Complete"

struct job_run {
    uint32_t succeeded, failures, failed_indexes;
    const char *result; /* NULL until the Job has finished. */
    boot_ms_t deadline_boot_ms;
};
struct job_run job_run_of(const struct workload_view *workload);
bool job_has_succeeded(const struct workload_view *workload, const struct slot_assignments *slot);

#endif
