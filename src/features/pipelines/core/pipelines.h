/* The controllers of Pipelines and PipelineRuns. */
#ifndef SHOAL_PIPELINES_CORE_PIPELINES_H
#define SHOAL_PIPELINES_CORE_PIPELINES_H

/* An EFFECT_FEATURE reports the finished PipelineRun `key` to its MLflow server. */
extern const struct core_hooks pipelines_core;
extern const struct object_controller object_controller_pipeline, object_controller_pipelinerun;

#endif
