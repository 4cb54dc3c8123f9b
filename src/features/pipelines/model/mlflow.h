/* Builds the requests that export pipeline runs to an MLflow tracking server (REST API 2.0) and
 * schedules retries. src/features/pipelines/agent/mlflow.c sends them. */
#ifndef SHOAL_PIPELINES_MODEL_MLFLOW_H
#define SHOAL_PIPELINES_MODEL_MLFLOW_H

#include <jansson.h>

#include "base/time.h"
#include "model/kube/shoal.h"

/* Maximum export attempts per run. Retries back off exponentially: 10 s, 40 s, 160 s and so on. */
#define MODEL_MLFLOW_ATTEMPTS_MAX 6
#define MODEL_MLFLOW_NEVER        UINT64_MAX
/* MLflow tag with the PipelineRun's UID, used to find a partially exported run. */
#define MODEL_MLFLOW_UID_TAG "shoal.uid"

/* Returns the time, possibly in the past, at which a finished run is due for export. Returns
 * MODEL_MLFLOW_NEVER if the run has no MLflow server, was already exported or has no attempts
 * left. */
wall_ms_t model_mlflow_due(const struct kube_pipeline_run *run,
                           const struct kube_pipeline_run_status *status);
/* How long other nodes wait for an export to finish, once `model_mlflow_begin` has recorded its
 * start. That function and the next return the new status. */
#define MODEL_MLFLOW_SENDING_MS 90000
json_t *model_mlflow_begin(const struct kube_pipeline_run_status *status, wall_ms_t now_wall_ms);
/* Records the result of an export: MLflow's `run_id` on success, or `problem` on failure. */
json_t *model_mlflow_note(const struct kube_pipeline_run_status *status, const char *run_id,
                          const char *problem, wall_ms_t now_wall_ms);

/* The functions below that build a request body return a new JSON reference. */
/* Returns the experiment name, for lookups and experiments/create. */
const char *model_mlflow_experiment(const struct kube_pipeline_run *run);
/* Builds the body of runs/create. `uid` is the PipelineRun's UID. */
json_t *model_mlflow_create(const struct kube_pipeline_run *run,
                            const struct kube_pipeline_run_status *status,
                            const char *experiment_id, const char *uid);
/* Builds batch number `part` (from 0) for runs/log-batch, or returns NULL after the last one.
 * Batches hold parameters, image digests and step outputs. Numeric outputs become metrics named
 * "STEP/NAME", and the others become tags. */
json_t *model_mlflow_batch(const struct kube_pipeline_run *run,
                           const struct kube_pipeline_run_status *status, const char *run_id,
                           size_t part);
/* Builds the body of runs/update. */
json_t *model_mlflow_end(const struct kube_pipeline_run_status *status, const char *run_id);

#endif
