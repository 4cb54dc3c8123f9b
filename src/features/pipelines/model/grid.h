/* Grid search: a pipeline step that runs once per combination of parameters, as an Indexed Job with
 * one index per combination. `grid` is a list of {name, values}; the last parameter varies
 * fastest. */
#ifndef SHOAL_PIPELINES_MODEL_GRID_H
#define SHOAL_PIPELINES_MODEL_GRID_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"
#include "model/kube/shoal.h"

/* Maximum JSON values in the grid annotation, counting parameter names and values. */
#define MODEL_GRID_VALUES_MAX     1024
#define MODEL_GRID_PARAMETERS_MAX 8
#define MODEL_GRID_MAX            256 /* Maximum combinations. */
/* Maximum size of one combination's outputs, so that all outputs fit in one object. */
#define MODEL_GRID_OUTPUTS_BYTES_MAX 512
/* Annotation on a Job's pod template that holds the grid as JSON. */
#define MODEL_ANNOTATION_GRID "shoal.dev/grid"

/* Returns the number of combinations. A result above MODEL_GRID_MAX is not exact; it only means
 * that there are too many. */
uint32_t model_grid_size(const json_t *grid);
/* Returns the value that the parameter at position `at` has in combination `index`, or NULL. */
const char *model_grid_value(const json_t *grid, size_t at, uint32_t index);

/* Substitutes the values of a combination for $(params.NAME) in a Job's pod template. Does nothing
 * if the template lacks the annotation. */
void model_grid_individualize(json_t *template, uint32_t index);
/* Returns false if substituting the grid's values could make the template too large. */
bool model_grid_fits(const json_t *template);

/* Returns a new list with the parameters and outputs of each combination. `messages` maps each
 * index, as a string, to its pod's termination message. */
json_t *model_grid_results(const json_t *grid, const struct model_pairs *messages);
/* Returns the result (borrowed) with the highest or lowest value of an output. `best` is {max:
 * NAME} or {min: NAME}. Returns NULL with ERROR_INVALID if no result has a numeric output NAME. */
json_t *model_grid_best(const struct kube_pipeline_best *best, const json_t *results,
                        struct error *error);

#endif
