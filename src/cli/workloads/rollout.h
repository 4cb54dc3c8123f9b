/* Waits for a rollout, for `rollout status` and `apply --wait`. */
#ifndef SHOAL_CLI_WORKLOADS_ROLLOUT_H
#define SHOAL_CLI_WORKLOADS_ROLLOUT_H

#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"

/* The field manager of `rollout undo`. */
#define ROLLOUT_UNDO_MANAGER "shoal-undo"
/* On a workload: the number of a revision that `shoal up` has reverted because it failed. */
#define ROLLOUT_ANNOTATION_REVERTED "shoal.dev/reverted-revision"

/* Returns the number of the revision with the workload's current template, or 0 if there is none
 * yet or the request fails. */
long rollout_find_revision(struct client *client, const struct model_kind_info *kind,
                           const char *namespace_name, const json_t *workload);

/* Gets a new JSON patch that does what `rollout undo` would with these arguments, or NULL after
 * printing that there is nothing to undo. */
int rollout_plan_undo(struct cli *cli, const struct cli_arguments *arguments, json_t **ret_patch,
                      struct error *error);

/* Prints the workload's progress until all its pods run the current template, or fails with
 * ERROR_TIMEOUT. Without `wait`, prints the status once. */
int rollout_follow(struct cli *cli, struct client *client, const struct resource *resource,
                   const char *namespace_name, uint64_t timeout_ms, bool wait, struct error *error);
/* Returns true if all of the workload's pods run its current template and are available. */
bool rollout_is_complete(const json_t *workload);
/* Fails if the rollout made no progress for progressDeadlineSeconds or was rolled back. */
int rollout_check_progress(const json_t *workload, const char *title, struct error *error);

#endif
