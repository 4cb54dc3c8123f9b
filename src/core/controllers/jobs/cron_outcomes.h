/* Remembers how the runs of a schedule ended, in its failure record
 * (model/object/failure_record.h), and decides when a success is overdue (docs/adr/0227). The
 * record outlives the runs, which a time to live or a history limit may delete at once. */
#ifndef SHOAL_CONTROLLERS_JOBS_CRON_OUTCOMES_H
#define SHOAL_CONTROLLERS_JOBS_CRON_OUTCOMES_H

#include "model/units/cron.h"
#include "src/core/controllers/reconcile/object_controller.h"

struct run_outcomes {
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    wall_ms_t now_wall_ms, edited_wall_ms;
    wall_ms_t succeeded_wall_ms, failed_wall_ms, due_wall_ms;
    uint64_t duration_ms;
    char failed_run[MODEL_NAME_CHARS_MAX + 1];
};

/* Reads the record of the object that is being reconciled. */
void run_outcomes_read(const struct object_view *view, struct run_outcomes *ret_outcomes);
/* Notes a run that has ended. Noting it again changes nothing. */
void run_outcomes_note(struct run_outcomes *outcomes, const struct store_object *run,
                       bool has_succeeded, wall_ms_t ended_wall_ms);
/* Writes the record, with the times at which a success is due and overdue. `spec` is that of the
 * CronJob or Pipeline. */
void run_outcomes_write(const struct run_outcomes *outcomes, const struct object_writer *writer,
                        const struct model_schedule *schedule,
                        const struct kube_cron_job_spec *spec);
/* Returns true if the finished Job that is being reconciled must not be deleted yet. A CronJob must
 * first record how it ended. A failed Job without a CronJob is kept until an alert can have been
 * sent. */
bool run_outcomes_await(const struct object_view *view, wall_ms_t ended_wall_ms);

#endif
