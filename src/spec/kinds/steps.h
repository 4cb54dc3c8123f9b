/* Parameters and steps, which Pipeline and PipelineRun share. */
#ifndef SHOAL_SPEC_KINDS_STEPS_H
#define SHOAL_SPEC_KINDS_STEPS_H

#include "common.h"
#include "spec/pipeline.h"

extern const struct spec_schema_object spec_schema_parameter, spec_schema_step;

/* Fields in the `spec` of both kinds. */
#define SPEC_FIELD_PARAMETERS                                                                      \
    {                                                                                              \
        .name = "parameters", .type = SPEC_TYPE_OBJECT, .shape = SPEC_SHAPE_LIST,                  \
        .object = &spec_schema_parameter, .items_max = SPEC_PARAMETERS_MAX, .merge_key = "name"    \
    }
#define SPEC_FIELD_STEPS(required_)                                                                \
    {                                                                                              \
        .name = "steps", .type = SPEC_TYPE_OBJECT, .shape = SPEC_SHAPE_LIST,                       \
        .object = &spec_schema_step, .items_max = SPEC_STEPS_MAX, .merge_key = "name",             \
        .required = (required_)                                                                    \
    }

#define SPEC_FIELD_TTL                                                                             \
    {                                                                                              \
        .name = "ttlSecondsAfterFinished", .type = SPEC_TYPE_INT, .keep_zero = true, .min = 0,     \
        .max = SPEC_SECONDS_MAX                                                                    \
    }

extern const struct spec_schema_object spec_schema_mlflow;
#define SPEC_FIELD_MLFLOW                                                                          \
    {                                                                                              \
        .name = "mlflow", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_mlflow                  \
    }

/* Validates the steps together: names, order, references and the resulting Jobs. `suffix_chars` is
 * the length that a run's name adds to the object's name. */
void spec_check_steps(struct spec_checker *checker, const json_t *object,
                      const struct spec_path *path, size_t name_more);

/* Implements `model_kind_info.jobs`. */
json_t *spec_step_jobs(const json_t *object);

/* Shows the parameters, such as "epochs=10,rate=0.1". */
void spec_cell_parameters(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);

#endif
