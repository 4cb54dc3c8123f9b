/* Keeps a project from going to the wrong cluster. The current context is shared by all directories
 * and terminals, so a user can easily forget that it has changed. The client therefore remembers to
 * which clusters each directory was deployed (download/records.h). */
#ifndef SHOAL_CLI_PROJECT_WRONG_CLUSTER_GUARD_H
#define SHOAL_CLI_PROJECT_WRONG_CLUSTER_GUARD_H

#include "src/cli/project/project.h"

/* Prints the cluster, and connects. Call it before a command changes a project, which may be NULL.
 * If the project's directory was deployed only to other clusters, and the command line does not
 * name this one, asks the user and remembers the consent. Without that, fails with ERROR_DENIED. A
 * dry run only warns. */
int clusters_check(struct project *project, const struct cli_arguments *arguments,
                   struct error *error);
/* The same, but prints the cluster only if it is another one, because the output of a command such
 * as `shoal exec` belongs to the container. */
int clusters_check_quietly(struct project *project, const struct cli_arguments *arguments,
                           struct error *error);
/* Returns the options by which the command line has chosen its cluster, each after a space. A
 * suggested command needs them too, or it would change the current cluster instead. */
const char *clusters_given_options(struct cli *cli, const struct cli_arguments *arguments);
/* Records that the project's directory is deployed to the cluster. Prints a warning if it fails. */
void clusters_remember(const struct project *project);

#endif
