/*
 * A step that runs once for each combination of some parameters: its Job is an Indexed one, whose
 * indexes are the combinations. `grid` is a list of {name, values}; the last one changes fastest.
 */
#ifndef SHOAL_SPEC_GRID_H
#define SHOAL_SPEC_GRID_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

/* JSON values in the annotation: the values of the parameters, and their names. */
#define SPEC_GRID_VALUES_MAX     1024
#define SPEC_GRID_PARAMETERS_MAX 8
#define SPEC_GRID_MAX            256 /* combinations */
/* What the pod of one combination may write, so that all together fit into an object. */
#define SPEC_GRID_OUTPUTS_BYTES_MAX 512
/* Of a Job's pod template: the grid as JSON. */
#define SPEC_ANNOTATION_GRID "shoal.dev/grid"

/* How many combinations there are; more than SPEC_GRID_MAX: too many. */
uint32_t spec_grid_size(const json_t *grid);
/* The value that the parameter `at` of the grid has in a combination; NULL: there is none. */
const char *spec_grid_value(const json_t *grid, size_t at, uint32_t index);

/* Puts the values of a combination into the pod template of a Job, for $(params.NAME). Nothing
 * happens to a template without the annotation. */
void spec_grid_individualize(json_t *template, uint32_t index);
/* Returns false if the values of the grid could make the template too large. */
bool spec_grid_fits(const json_t *template);

/* For each combination its values together with what its pod wrote; `messages`: of the pods, by
 * index as text. A new reference. */
json_t *spec_grid_results(const json_t *grid, const json_t *messages);
/* The one with the greatest or least output, as `best` says ({max: NAME} or {min: NAME}); borrowed.
 * NULL: ERROR_INVALID, none has such a number. */
json_t *spec_grid_best(const json_t *best, const json_t *results, struct error *error);

#endif
