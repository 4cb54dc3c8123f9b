/* The local files of deployed services, for the commands that do not deploy the Compose file.
 * Each function converts `project->compose`, so call only one. They return 0, or -1 and set
 * `error`.
 */
#ifndef SHOAL_CLI_PROJECT_BINDS_LOCAL_FILES_H
#define SHOAL_CLI_PROJECT_BINDS_LOCAL_FILES_H

#include "src/cli/project/project.h"

/* Gives the live `workloads` the present contents of the paths that they were deployed with, and
 * changes nothing else. `overwrites` has the paths, as the user has typed them, whose local
 * versions replace those of the services. Adds each workload whose pods this replaces to `changed`,
 * and the result of conflicts_list_mounts() to `mounts`. */
int local_files_send(const struct project *project, const struct cli_arguments *arguments,
                     const json_t *workloads, struct compose_strings overwrites, json_t *changed,
                     json_t *mounts, struct error *error);
/* Only uploads those contents. `ret_workload` receives a new copy of `live` that has them. */
int local_files_upload(const struct project *project, const struct cli_arguments *arguments,
                       json_t *live, json_t **ret_workload, struct error *error);

/* Gets local_files_writable() of the service whose container has that name. */
int local_files_find(const struct project *project, const char *container, json_t **ret_mounts,
                     struct error *error);
/* Returns a new array of the bind mounts through which a converted service writes to a PVC. Each is
 * {"source", "path": that from the project or "~", "target", "isFile", "isMissing", "claim",
 * "subPath", "hidden": the paths that other mounts cover, "project": its directory, and a
 * "profile" that activates the service if it needs one}. */
json_t *local_files_writable(const struct compose_service *service);

#endif
