/* Cron scheduling: creates one run per scheduled time, either a CronJob's Job or a Pipeline's
 * PipelineRun. The run's name and UID derive from the time, so nodes that act at once, even across
 * a partition, create the same object. The last scheduled time is recorded in a replicated
 * CronJobProgress object, so a deleted run is not recreated. */
#ifndef SHOAL_CONTROLLERS_JOBS_CRON_SCHEDULING_H
#define SHOAL_CONTROLLERS_JOBS_CRON_SCHEDULING_H

#include "src/core/controllers/reconcile/object_controller.h"

enum schedule_state { SCHEDULE_ACTIVE, SCHEDULE_SUCCEEDED, SCHEDULE_FAILED };

/* The result of a scheduled Job or PipelineRun. */
struct schedule_end {
    enum schedule_state state;
    wall_ms_t ended_wall_ms;
};

struct schedule_kind {
    enum model_kind run_kind;
    bool is_leased; /* Runs that must not overlap or repeat need a majority of the voters. */
    /* Returns a new reference to the run of `object` for a scheduled time, or NULL with `error`
     * set. */
    json_t *(*build)(const struct store_object *object, const char *name, const char *time,
                     struct error *error);
    /* Reads a run's result. `ret_end` is preset to SCHEDULE_ACTIVE. */
    void (*read_end)(const struct store *store, const struct model_key *run,
                     const uint8_t uid[static 16], struct schedule_end *ret_end);
};

/* Marks a Job whose pods run only under the lease of its CronJob (leases/renewal_and_expiry.c). */
#define SCHEDULE_ANNOTATION_LEASED "shoal.dev/forbids-concurrency"

/* Returns true if the CronJob's runs must not overlap or repeat. Both sides of a partition would
 * otherwise start them. */
bool schedule_needs_majority(const struct kube_cron_job_spec *spec);

/* Reconciles an object whose `spec` has the CronJob fields schedule, timeZone, concurrencyPolicy,
 * startingDeadlineSeconds and suspend. The limits are those of its history of runs. */
boot_ms_t schedule_reconcile(const struct schedule_kind *kind, const struct object_view *view,
                             const struct object_writer *writer, uint32_t succeeded_limit,
                             uint32_t failed_limit);

#endif
