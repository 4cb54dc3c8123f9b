/* Parameters and steps, which Pipeline and PipelineRun share. */
#ifndef SHOAL_MODEL_KINDS_BATCH_STEPS_H
#define SHOAL_MODEL_KINDS_BATCH_STEPS_H

#include "kinds/common.h"
#include "model/pipeline/pipeline.h"

extern const struct model_schema_object model_schema_parameter, model_schema_step;

/* Fields in the `spec` of both Pipeline and PipelineRun. */
#define MODEL_FIELD_PARAMETERS                                                                     \
    {.name = "parameters",                                                                         \
     .type = MODEL_TYPE_OBJECT,                                                                    \
     .shape = MODEL_SHAPE_LIST,                                                                    \
     .object = &model_schema_parameter,                                                            \
     .items_max = MODEL_PARAMETERS_MAX,                                                            \
     .merge_key = "name"}
#define MODEL_FIELD_STEPS(required_)                                                               \
    {.name = "steps",                                                                              \
     .type = MODEL_TYPE_OBJECT,                                                                    \
     .shape = MODEL_SHAPE_LIST,                                                                    \
     .object = &model_schema_step,                                                                 \
     .items_max = MODEL_STEPS_MAX,                                                                 \
     .merge_key = "name",                                                                          \
     .required = (required_)}

#define MODEL_FIELD_TTL                                                                            \
    {.name = "ttlSecondsAfterFinished",                                                            \
     .type = MODEL_TYPE_INT,                                                                       \
     .keep_zero = true,                                                                            \
     .min = 0,                                                                                     \
     .max = MODEL_SECONDS_MAX}

extern const struct model_schema_object model_schema_mlflow;
#define MODEL_FIELD_MLFLOW                                                                         \
    {.name = "mlflow", .type = MODEL_TYPE_OBJECT, .object = &model_schema_mlflow}

/* Validates the steps together: names, order, references and the resulting Jobs. `suffix_chars` is
 * the length that a run's name adds to the object's name. */
void model_check_steps(struct model_checker *checker, const json_t *object,
                       const struct model_path *path, size_t suffix_chars);

/* Implements `model_kind_info.jobs`. */
json_t *model_step_jobs(const json_t *object);

/* Shows the parameters, such as "epochs=10,rate=0.1". */
void model_cell_parameters(const json_t *object, struct model_cell *cell);

#endif
