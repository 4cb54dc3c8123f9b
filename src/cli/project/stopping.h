/* Stops and starts a workload without deleting it. The objects have their kind and namespace. */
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
/* Returns a copy of `project` with the namespace of `object`. */
struct project stopping_scope(const struct project *project, const json_t *object);

#endif
