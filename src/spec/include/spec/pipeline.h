/*
 * Runs of pipelines: what a run takes from its Pipeline, and the Jobs that its steps become. In the
 * command, args and env values of a step, and in its condition, $(params.NAME) stands for a
 * parameter of the run, and $(steps.STEP.outputs.NAME) for what an earlier step wrote. Pure.
 */
#ifndef SHOAL_SPEC_PIPELINE_H
#define SHOAL_SPEC_PIPELINE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "spec/kind.h"

#define SPEC_STEPS_MAX      100 /* of a pipeline */
#define SPEC_PARAMETERS_MAX 100
/* A step appends lines "NAME=VALUE" to the file that this variable names. */
#define SPEC_OUTPUTS_VARIABLE  "SHOAL_OUTPUTS"
#define SPEC_OUTPUTS_BYTES_MAX 4096 /* the rest of the file is not read */
/* A step that others name in `files` writes theirs into the folder that this variable names; they
 * find them under the same path. */
#define SPEC_FILES_VARIABLE  "SHOAL_FILES"
#define SPEC_FILES_PATH      "/files" /* then the step's name */
#define SPEC_FILES_BYTES_MAX (UINT64_C(8) << 30)
/* Steps whose files one step gets: each takes the place of a container. */
#define SPEC_FILES_SOURCES_MAX 16
/* The output with their digest, which the node adds. */
#define SPEC_FILES_OUTPUT "files"
/* Of a pod: {"to": "train", "from": {"prepare": "sha256:..."}}; both may be missing. */
#define SPEC_ANNOTATION_FILES "shoal.dev/files"
/* They are an image of one layer under this name, of all machines that have it. */
#define SPEC_FILES_IMAGE           "files.shoal.dev/"
#define SPEC_FILES_IMAGE_BYTES_MAX 160
void spec_files_image(const char *namespace_name, const char *digest,
                      char ret_name[static SPEC_FILES_IMAGE_BYTES_MAX]);
/* Of the object that says what the name of an image means which no registry has. */
void spec_loaded_image_key(const char *name, struct spec_key *ret_key);

/* Labels of a step's Job and of its pods. */
#define SPEC_LABEL_RUN  "shoal.dev/pipeline-run"
#define SPEC_LABEL_STEP "shoal.dev/step"

/* Gives the document of a PipelineRun the steps of its Pipeline, and the parameters and time to
 * live that it does not set itself. ERROR_INVALID: it sets one that the Pipeline does not have, or
 * lacks one that has no default. */
int spec_pipeline_fill(const json_t *pipeline, json_t *run, struct error *error);

/* The lines "NAME=VALUE" of a text as a map; others are left out, as is a line that was cut off. A
 * new reference. */
json_t *spec_pipeline_outputs(const char *text);

/* Whether the condition of a step holds; without one it does. `outputs`: of the steps that have
 * succeeded, by their names. ERROR_INVALID: an output is missing, or no number where one is needed.
 */
int spec_pipeline_wants(const json_t *run, const json_t *step, const json_t *outputs,
                        bool *ret_wanted, struct error *error);

/* The Job that runs a step, as a user would write it; a new reference. `outputs` as above; NULL:
 * what stands for values is left as it is. NULL: ERROR_INVALID, an output is missing. */
json_t *spec_pipeline_job(const json_t *run, const json_t *step, const json_t *outputs,
                          struct error *error);

/* What the Job of a step does, whichever run of the pipeline it belongs to: two with the same
 * digest have the same template, values and files. */
#define SPEC_STEP_DIGEST_CHARS 32
void spec_pipeline_digest(const json_t *job, const char *pipeline,
                          char ret_digest[static SPEC_STEP_DIGEST_CHARS + 1]);

#endif
