/* Parameters and steps, which Pipeline and PipelineRun share. */
#ifndef SHOAL_PIPELINES_MODEL_KINDS_STEPS_H
#define SHOAL_PIPELINES_MODEL_KINDS_STEPS_H

#include "src/features/pipelines/model/pipeline.h"
#include "src/model/kinds/common.h"

/* Validates the steps together: names, order, references and the resulting Jobs. `suffix_chars` is
 * the length that a run's name adds to the object's name. */
void model_check_steps(struct model_checker *checker, const json_t *object,
                       const struct model_path *path, size_t suffix_chars);

/* Implements `model_kind_info.jobs`. */
json_t *model_step_jobs(const json_t *object);

/* Shows the parameters, such as "epochs=10,rate=0.1". */
void model_cell_parameters(const json_t *object, struct model_cell *cell);

#endif
