/* What runs of a pipeline leave to each other: steps that need not run again, and files. */
#ifndef SHOAL_CONTROL_REUSE_H
#define SHOAL_CONTROL_REUSE_H

#include <jansson.h>

#include "objects.h"

/* Looks for a step with this digest (spec_pipeline_digest) that has succeeded in another run of the
 * namespace and whose files are still there. True: `state` has its phase, outputs, results and
 * images, and says in "reused" which run it was; of several the last. Scans the text of all runs'
 * statuses. */
bool reuse_step(const struct store *store, const struct spec_key *run, const char *digest,
                json_t *state);

/* Makes the run an owner of the files that its steps have left, which go with their last owner. */
void reuse_own_files(const struct store *store, const struct object_writer *writer,
                     const struct spec_key *run, const uint8_t run_uid[static 16],
                     const json_t *status);

#endif
