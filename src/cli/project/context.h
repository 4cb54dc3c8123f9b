/* The directory is the context (docs/adr/0316): this finds its project, and translates the names of
 * services, so that the commands for pods need not know about projects.
 *
 * Each function returns 0, or -1 and sets `error`. They leave `error` empty if the Compose file has
 * errors, which are printed. */
#ifndef SHOAL_CLI_PROJECT_CONTEXT_H
#define SHOAL_CLI_PROJECT_CONTEXT_H

#include "src/cli/project/project.h"

/* Loads the directory's project, and connects. Without `shoal compose` or --filename, there need
 * not be a project, and `project->compose` is then NULL. Free it even after a failure. */
int context_open(struct project *project, const struct cli_arguments *arguments,
                 struct error *error);
/* Loads the open project again with the profiles of a service that no operand names, unless it is
 * active. After an error, which is printed, the project stays as it was. */
void context_activate(struct project *project, const struct cli_arguments *arguments,
                      const char *service);
/* Gets a new array of the workloads of the services that the operands name, or of all active ones.
 * Outside a project, an operand names a pod or a workload. Fails unless each one exists. */
int context_select(const struct project *project, const struct cli_arguments *arguments,
                   json_t **ret_objects, struct error *error);
/* Returns the pod that is best to connect to of the service with this base name, or NULL. */
const json_t *context_choose_pod(const struct project *project, const json_t *pods,
                                 const char *workload);

/* If `error` says that no pod or workload has the name `typed`, adds the services of the project.
 */
void context_explain_missing(struct cli *cli, const struct cli_arguments *arguments,
                             const char *typed, struct error *error);

/* ---- The `resolve` functions of commands. Each also sets the project's namespace if it applies.
 */

/* Replaces the name of a service or workload in the first operand with a pod. */
int context_resolve_pod(struct cli *cli, struct cli_arguments *arguments, struct error *error);
/* Replaces the name of a service in the only operand with KIND/NAME of its workload. */
int context_resolve_workload(struct cli *cli, struct cli_arguments *arguments, struct error *error);
/* Changes nothing, but checks the cluster if an operand names an object of the project. For the
 * commands that change objects by kind and name. */
int context_guard_objects(struct cli *cli, struct cli_arguments *arguments, struct error *error);
/* Like context_resolve_pod(), and gives a service the defaults of `docker compose exec`. */
int context_resolve_exec(struct cli *cli, struct cli_arguments *arguments, struct error *error);
/* Replaces SERVICE:PATH with POD:PATH. Adds --service for a source without the path. */
int context_resolve_paths(struct cli *cli, struct cli_arguments *arguments, struct error *error);
/* Replaces any number of services with --selector. */
int context_resolve_logs(struct cli *cli, struct cli_arguments *arguments, struct error *error);
/* Adds --service if the first operand is one. */
int context_resolve_run(struct cli *cli, struct cli_arguments *arguments, struct error *error);

#endif
