/* Connects the files of steps, and the exports to MLflow, to the agent. */
#include "base/memory.h"
#include "shoal/quarantine.h"
#include "src/features/pipelines/agent/mlflow.h"
#include "src/features/pipelines/agent/step_files.h"
#include "src/features/pipelines/core/pipelines.h"

static void export_run(struct agent *agent, const struct effect *effect)
{
    core_enter(agent->core, (const char *)effect->key.data);
    mlflow_send(agent, (const char *)effect->key.data);
    core_leave(agent->core);
}

const struct agent_hooks pipelines_agent = {
    .create = mlflow_create,
    .open = step_files_open,
    .adopted = step_files_remove_orphans,
    .destroy = mem_free,
    .core = &pipelines_core,
    .execute = export_run,
    .sweep = step_files_prune,
    .pod_is_ready = step_files_are_available,
    .pod_prepare = step_files_add,
    .pod_adjust_status = step_files_adjust_status,
    .pod_keep_volumes = step_files_save,
    .pod_forget = step_files_forget,
};
