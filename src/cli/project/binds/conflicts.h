/* The files of a bind mount's PVC can come from this checkout, from another one, and from the
 * services. These functions find out where one version displaces another that somebody wanted.
 * They return 0, or -1 and set `error`. */
#ifndef SHOAL_CLI_PROJECT_BINDS_CONFLICTS_H
#define SHOAL_CLI_PROJECT_BINDS_CONFLICTS_H

#include "src/cli/project/up.h"

/* Names the files that Git ignores, and that the selected services have from another checkout but
 * would lose. Asks before it lets a local one replace them. May give a manifest its live copy back.
 * Call it after up_upload(). */
int conflicts_review_ignored(struct up *up, struct error *error);

/* Appends to `mounts` those through which the selected, long-running services get local files in a
 * PVC. */
void conflicts_list_mounts(const struct up *up, json_t *mounts);
/* Fails with ERROR_CONFLICT if what a service has written keeps a local change out of one of the
 * `mounts`, after printing how to choose a version. Call it once the services have started. */
int conflicts_check_arrival(const struct project *project, const struct cli_arguments *arguments,
                            const json_t *mounts, struct error *error);

#endif
