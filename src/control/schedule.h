/*
 * What runs at set times: one object for each time of a schedule, a Job of a CronJob or a
 * PipelineRun of a Pipeline. Name and uid of that object follow from the time, so nodes that act at
 * once, or on both sides of a partition, make the same one. The last time is written down in an
 * object that all members have (CronJobProgress): what was deleted is not made again.
 */
#ifndef SHOAL_CONTROL_SCHEDULE_H
#define SHOAL_CONTROL_SCHEDULE_H

#include "objects.h"

enum schedule_state { SCHEDULE_ACTIVE, SCHEDULE_SUCCEEDED, SCHEDULE_FAILED };

/* How a run ended. */
struct schedule_end {
    enum schedule_state state;
    wall_ms_t ended_wall_ms;
};

struct schedule_kind {
    enum spec_kind makes;
    bool is_leased; /* with concurrencyPolicy Forbid, no run is created without a majority */
    const char *succeeded_limit, *failed_limit; /* fields of `spec`: how many runs are kept */
    /* The run of `object` for a time, as a user would write it; a new reference. NULL: `error` says
     * why there is none. */
    json_t *(*make)(const json_t *object, const char *name, const char *time, struct error *error);
    /* `ret_end` is SCHEDULE_ACTIVE already. */
    void (*read_end)(const struct store *store, const struct spec_key *run,
                     const uint8_t uid[static 16], struct schedule_end *ret_end);
};

/* Marks a Job whose pods run only under the lease of its CronJob (leases.c). */
#define SCHEDULE_ANNOTATION_LEASED "shoal.dev/forbids-concurrency"

/* Returns true if `object` has concurrencyPolicy Forbid. */
bool schedule_forbids(const json_t *object);

/* For objects whose `spec` has the fields of a CronJob's: schedule, timeZone, concurrencyPolicy,
 * startingDeadlineSeconds, suspend. */
boot_ms_t schedule_reconcile(const struct schedule_kind *kind, const struct object_view *view,
                             const struct object_writer *writer);

#endif
