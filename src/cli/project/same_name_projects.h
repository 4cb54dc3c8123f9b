/* Tells apart projects that have the same name only because their directories do (docs/adr/0223).
 * Each workload records the directories from which it was deployed, and each volume the first.
 * Nothing here applies to a project whose name was chosen. */
#ifndef SHOAL_CLI_PROJECT_SAME_NAME_PROJECTS_H
#define SHOAL_CLI_PROJECT_SAME_NAME_PROJECTS_H

#include "src/cli/project/project.h"

/* Fails with ERROR_CONFLICT if the cluster has a workload that the files lack and that came from
 * another directory, or if --volumes would delete the data of such a directory's project. Any value
 * of --remove-orphans overrides that. `objects` is from project_list(). */
int origin_check_objects(const struct project *project, const struct cli_arguments *arguments,
                         const json_t *objects, struct error *error);
/* The same, but lists the objects. */
int origin_check(const struct project *project, const struct cli_arguments *arguments,
                 struct error *error);
/* Records the directory in the volumes and in the workloads that the files have. Prints a warning
 * if it fails. */
void origin_record(const struct project *project, const struct cli_arguments *arguments);
/* The same for what a rollback has created. A revision has no directory, so that is taken from the
 * objects that project_list() returned `before` the rollback. */
void origin_restore(const struct project *project, const json_t *before);

#endif
