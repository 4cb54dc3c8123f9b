# Each part but `model` defines the table of hooks `pipelines_PART`. See ../README.md.
parts = {
  'model': files(
    'model/condition.c',
    'model/grid.c',
    'model/kinds/pipeline.c',
    'model/kinds/pipeline_run.c',
    'model/kinds/pipeline_run_progress.c',
    'model/kinds/step_fields.c',
    'model/kinds/steps.c',
    'model/mlflow.c',
    'model/parameters_jobs_and_outputs.c',
    'model/references.c',
  ),
  'core': files(
    'core/scheduled_runs.c',
    'core/step_order_and_states.c',
    'core/step_reuse.c',
  ),
  'api': files(
    'api/strategies.c',
  ),
  'agent': files(
    'agent/hooks.c',
    'agent/mlflow.c',
    'agent/mlflow_worker.c',
    'agent/step_files.c',
    'agent/step_outputs.c',
  ),
  'cli': files(
    'cli/describe.c',
    'cli/pipeline.c',
  ),
}
