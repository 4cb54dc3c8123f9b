/* Sends runs of pipelines that have ended to the MLflow server that they name. */
#ifndef SHOAL_LOOP_MLFLOW_H
#define SHOAL_LOOP_MLFLOW_H

#include "agent_internal.h"

/* From EFFECT_TRACK. In a job; what came of it is written into the run's status, whose controller
 * decides whether to try again. */
void mlflow_send(struct agent *agent, const char *run_key);

#endif
