/*
 * Runs of pipelines as an MLflow tracking server takes them (its REST API 2.0), and when they are
 * sent. Pure; src/loop/mlflow.c sends.
 */
#ifndef SHOAL_SPEC_MLFLOW_H
#define SHOAL_SPEC_MLFLOW_H

#include <jansson.h>

#include "base/time.h"

/* A server that does not answer is asked so often, after pauses of 10 s, 40 s, 160 s ... */
#define SPEC_MLFLOW_ATTEMPTS_MAX 6
#define SPEC_MLFLOW_NEVER        UINT64_MAX
/* The tag by which a run is found that was sent in part before. */
#define SPEC_MLFLOW_UID_TAG "shoal.uid"

/* When the run, which has ended, is to be sent: a time that has passed, one to come, or
 * SPEC_MLFLOW_NEVER: it has no server, is there already, or was tried often enough. */
wall_ms_t spec_mlflow_due(const json_t *run, const json_t *status);
/* Notes in `status` that a node sends it now: others wait for what comes of that, for so long. */
#define SPEC_MLFLOW_SENDING_MS 90000
void spec_mlflow_begin(json_t *status, wall_ms_t now_wall_ms);
/* Notes what came of it: `run_id` is MLflow's, or `trouble` says what went wrong. */
void spec_mlflow_note(json_t *status, const char *run_id, const char *trouble,
                      wall_ms_t now_wall_ms);

/* Bodies of requests; new references. */
/* For experiments/create, also the name to look for. */
const char *spec_mlflow_experiment(const json_t *run);
/* For runs/create. `uid`: of the PipelineRun. */
json_t *spec_mlflow_create(const json_t *run, const json_t *status, const char *experiment_id,
                           const char *uid);
/* For runs/log-batch: parameters, what steps wrote (numbers as metrics "STEP/NAME", the rest as
 * tags) and the digests of their images. `part`: from 0 on; NULL: there is no such part. */
json_t *spec_mlflow_batch(const json_t *run, const json_t *status, const char *run_id, size_t part);
/* For runs/update. */
json_t *spec_mlflow_end(const json_t *status, const char *run_id);

#endif
