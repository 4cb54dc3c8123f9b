/* Exports finished pipeline runs to the MLflow server that they specify. */
#ifndef SHOAL_PIPELINES_AGENT_MLFLOW_H
#define SHOAL_PIPELINES_AGENT_MLFLOW_H

#include "src/agent/hooks.h"

extern const struct agent_hooks pipelines_agent;

/* Creates the state of `pipelines_agent`, which is the list of exports in progress. */
void *mlflow_create(struct agent *agent);

/* Exports a run in a job. Writes the outcome to the run's status; the run's controller
 * decides whether to retry. */
void mlflow_send(struct agent *agent, const char *run_key);

#endif
