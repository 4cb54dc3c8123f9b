/* Protects another user's files that Git ignores in a bind mount that is not in a PVC. */
#ifndef SHOAL_CLI_PROJECT_BINDS_COPY_REVIEW_H
#define SHOAL_CLI_PROJECT_BINDS_COPY_REVIEW_H

#include "src/cli/project/up.h"

/* Records in the service's manifest who has sent such files to `target`, and may give it the live
 * copy back. Returns 1 after a warning if the user must be asked, and otherwise 0 or -1. */
int copy_review_ignored(struct up *up, const struct up_service *service, const char *target,
                        struct error *error);

#endif
