/* Stops, starts and deletes workloads. The objects have their kind and namespace. */
#ifndef SHOAL_CLI_PROJECT_STOPPING_H
#define SHOAL_CLI_PROJECT_STOPPING_H

#include "src/cli/project/project.h"

/* Returns true if stopping_stop() has stopped the workload. Accepts NULL. */
bool stopping_is_stopped(const json_t *object);
/* Returns true if a replica of the Deployment has exited, and is not restarted. Accepts NULL. */
bool stopping_has_exits(const json_t *object);
/* Returns true for a pod or Job that has finished, or a workload that was stopped. */
bool stopping_is_idle(const json_t *object);
/* Stops the workloads or pods, and waits until their containers have exited. */
int stopping_stop(const struct project *project, const json_t *objects, struct error *error);
/* Lets a stopped workload run again. */
int stopping_undo(const struct project *project, const json_t *object, struct error *error);
/* Replaces the pods of a workload that has rollouts, as `rollout restart` does. */
int stopping_restart(const struct project *project, const json_t *object, struct error *error);
/* Only sets that annotation in a manifest or a patch: to `time`, or to the present if that is NULL.
 */
void stopping_mark_restart(const struct project *project, json_t *object, const char *time);
/* Returns a copy of `project` with the namespace of `object`. */
struct project stopping_scope(const struct project *project, const json_t *object);

/* Deletes those objects from project_list() that `is_chosen`, and waits until their pods are gone.
 * An object that was replaced since it was listed is not deleted. */
int project_delete(const struct project *project, const json_t *objects,
                   bool (*is_chosen)(const struct model_kind_info *kind), struct error *error);

#endif
