/* Shares step results and files between the runs of a pipeline. */
#ifndef SHOAL_PIPELINES_CORE_STEP_REUSE_H
#define SHOAL_PIPELINES_CORE_STEP_REUSE_H

#include <jansson.h>

#include "src/core/controllers/reconcile/object_controller.h"

/* Searches the namespace's other runs for a succeeded step with this digest
 * (`model_pipeline_digest`) whose files still exist. Returns the newest one's state without its
 * name and Job, and with its run in "reused", as a new object; or NULL. Scans the status of every
 * run. */
json_t *reuse_step(const struct store *store, const struct model_key *run, const char *digest);

/* Makes the run an owner of its steps' files, which are deleted with their last owner. */
void reuse_own_files(const struct store *store, const struct object_writer *writer,
                     const struct model_key *run, const uint8_t run_uid[static 16],
                     const struct kube_pipeline_run_status *status);

#endif
