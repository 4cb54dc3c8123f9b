/* Shares step results and files between the runs of a pipeline. */
#ifndef SHOAL_CONTROLLERS_BATCH_STEP_REUSE_H
#define SHOAL_CONTROLLERS_BATCH_STEP_REUSE_H

#include <jansson.h>

#include "objects/object_controller.h"

/* Searches the namespace's other runs for a succeeded step with this digest
 * (`model_pipeline_digest`) whose files still exist. If one is found, copies the newest one's
 * phase, outputs, results and images to `state`, names its run in "reused", and returns true. Scans
 * the status of every run. */
bool reuse_step(const struct store *store, const struct model_key *run, const char *digest,
                json_t *state);

/* Makes the run an owner of its steps' files, which are deleted with their last owner. */
void reuse_own_files(const struct store *store, const struct object_writer *writer,
                     const struct model_key *run, const uint8_t run_uid[static 16],
                     const json_t *status);

#endif
