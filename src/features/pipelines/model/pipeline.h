/* Builds a PipelineRun from its Pipeline, and a Job from each step. In a step's command, args, env
 * values and condition, $(params.NAME) refers to a run parameter and $(steps.STEP.outputs.NAME) to
 * an earlier step's output. */
#ifndef SHOAL_PIPELINES_MODEL_PIPELINE_H
#define SHOAL_PIPELINES_MODEL_PIPELINE_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"
#include "model/kind.h"
#include "model/kube/shoal.h"

#define MODEL_STEPS_MAX      100 /* Maximum steps per pipeline. */
#define MODEL_PARAMETERS_MAX 100
/* Environment variable with the path of the file to which a step appends "NAME=VALUE" lines. */
#define MODEL_OUTPUTS_VARIABLE  "SHOAL_OUTPUTS"
#define MODEL_OUTPUTS_BYTES_MAX 4096 /* Output beyond this size is ignored. */
/* Environment variable that names the directory for a step's output files. A later step that lists
 * this step under `files` sees them at the same path. */
#define MODEL_FILES_VARIABLE "SHOAL_FILES"
#define MODEL_FILES_PATH                                                                           \
    "/files" /* A step's files are in the subdirectory with the step's name.                       \
              */
#define MODEL_FILES_BYTES_MAX (UINT64_C(8) << 30)
/* Maximum entries in a step's `files`. Each entry counts as a container. */
#define MODEL_FILES_SOURCES_MAX 16
/* Name of the step output that holds the digest of the step's files. */
#define MODEL_FILES_OUTPUT "files"
/* Pod annotation for a step's files, such as {"to": "train", "from": {"prepare": "sha256:..."}}.
 * "to" names the step if it exports files, and "from" lists its inputs. Both are optional. */
#define MODEL_ANNOTATION_FILES "shoal.dev/files"
/* Nodes store a step's files as a single-layer image with this name prefix. */
#define MODEL_FILES_IMAGE           "files.shoal.dev/"
#define MODEL_FILES_IMAGE_BYTES_MAX 160
void model_files_image(const char *namespace_name, const char *digest,
                       char ret_name[static MODEL_FILES_IMAGE_BYTES_MAX]);
/* Builds the key of the LoadedImage object for the image `name`. */
void model_loaded_image_key(const char *name, struct model_key *ret_key);

/* Labels on a step's Job and pods. */
#define MODEL_LABEL_RUN  "shoal.dev/pipeline-run"
#define MODEL_LABEL_STEP "shoal.dev/step"

/* Copies the Pipeline's steps, default parameters and default TTL into `run`. Fails with
 * ERROR_INVALID if the run sets an unknown parameter or omits one that has no default. */
int model_pipeline_fill(const struct kube_pipeline *pipeline, json_t *run, struct error *error);

/* Parses "NAME=VALUE" lines into a new map, skipping malformed and truncated lines. */
json_t *model_pipeline_outputs(const char *text);

/* Evaluates a step's condition, which defaults to true. `outputs` holds the outputs of succeeded
 * steps by step name. Fails with ERROR_INVALID if an output is missing or is not a number where one
 * is required. */
int model_pipeline_should_run(const struct kube_pipeline_run *run,
                              const struct kube_pipeline_step *step, const json_t *outputs,
                              bool *ret_wanted, struct error *error);

/* Returns a new Job manifest for a step. If `outputs` is NULL, references are left unexpanded.
 * Returns NULL with ERROR_INVALID if an output is missing. */
json_t *model_pipeline_job(const struct kube_pipeline_run *run,
                           const struct kube_pipeline_step *step, const json_t *outputs,
                           struct error *error);

/* Computes a digest of a step's Job that does not depend on the PipelineRun. Jobs with equal
 * digests have the same template, values and files. */
#define MODEL_STEP_DIGEST_CHARS 32
void model_pipeline_digest(const json_t *job, const char *pipeline,
                           char ret_digest[static MODEL_STEP_DIGEST_CHARS + 1]);

#endif
