/* What Pipelines and their runs have in common: parameters and steps. */
#ifndef SHOAL_SPEC_KINDS_STEPS_H
#define SHOAL_SPEC_KINDS_STEPS_H

#include "common.h"
#include "spec/pipeline.h"

extern const struct spec_schema_object spec_schema_parameter, spec_schema_step;

/* Of `spec`, of both kinds. */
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

/* Checks between the steps of a whole object: their names and order, what they refer to, and the
 * Jobs that they become. `name_more`: so many characters more than the object has its runs' name.
 */
void spec_check_steps(struct spec_checker *checker, const json_t *object,
                      const struct spec_path *path, size_t name_more);

/* struct spec_kind_info.jobs */
json_t *spec_step_jobs(const json_t *object);

/* "epochs=10,rate=0.1" */
void spec_cell_parameters(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);

#endif
