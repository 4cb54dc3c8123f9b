/* Exports finished pipeline runs to the MLflow server that they specify. */
#ifndef SHOAL_AGENT_PIPELINES_MLFLOW_H
#define SHOAL_AGENT_PIPELINES_MLFLOW_H

struct agent;

/* Handles EFFECT_TRACK in a job. Writes the outcome to the run's status; the run's controller
 * decides whether to retry. */
void mlflow_send(struct agent *agent, const char *run_key);

#endif
