/* Talks to an MLflow server, which is usually a tenant's pod, from a worker (docs/adr/0275). */
#ifndef SHOAL_PIPELINES_AGENT_MLFLOW_WORKER_H
#define SHOAL_PIPELINES_AGENT_MLFLOW_WORKER_H

#include <stdatomic.h>

#include "base/address.h"
#include "base/error.h"
#include "model/kube/shoal.h"

#define MLFLOW_ID_BYTES_MAX 64

struct mlflow_order {
    struct address server;
    const char *base, *headers, *uid;
    const struct kube_pipeline_run *run;
    const struct kube_pipeline_run_status *status;
};

/* Exports a run. Blocks. */
int mlflow_worker_export(const struct mlflow_order *order, const atomic_bool *cancelled,
                         char ret_run_id[static MLFLOW_ID_BYTES_MAX], struct error *error);

#endif
