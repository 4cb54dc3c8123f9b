/* Expands a step's parameter grid into combinations. */
#include "src/features/pipelines/model/grid.h"

#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/features/pipelines/model/condition.h"
#include "src/features/pipelines/model/pipeline.h"
#include "src/features/pipelines/model/references.h"
#include "src/model/encoding/json/json.h"

static uint32_t values_count(const json_t *grid, size_t at)
{
    size_t count = json_array_size(json_object_get(json_array_get(grid, at), "values"));
    return count < MODEL_GRID_MAX ? (uint32_t)count : MODEL_GRID_MAX;
}

uint32_t model_grid_size(const json_t *grid)
{
    uint32_t size = 1;
    for (size_t i = 0; i < json_array_size(grid) && size <= MODEL_GRID_MAX; i++)
        size *= values_count(grid, i);
    return size;
}

const char *model_grid_value(const json_t *grid, size_t at, uint32_t index)
{
    const json_t *values = json_object_get(json_array_get(grid, at), "values");
    for (size_t i = json_array_size(grid); i > at + 1; i--) {
        uint32_t count = values_count(grid, i - 1);
        index = count > 0 ? index / count : 0;
    }
    return values_count(grid, at) == 0
               ? NULL
               : json_string_value(json_array_get(values, index % values_count(grid, at)));
}

struct combination {
    const json_t *grid;
    const char *values[MODEL_GRID_PARAMETERS_MAX];
};

static const char *longest_value(const json_t *parameter)
{
    const json_t *values = json_object_get(parameter, "values"), *longest = NULL;
    JSON_ARRAY_FOREACH (value, values)
        if (json_string_length(value) >= json_string_length(longest))
            longest = value;
    return json_text(longest);
}

static const char *value_of(void *context, const struct reference *reference)
{
    const struct combination *combination = context;
    for (size_t i = 0; i < json_array_size(combination->grid); i++) {
        const char *name = model_json_text(json_array_get(combination->grid, i), "name");
        if (reference->step == NULL && name != NULL && string_equal(name, reference->name))
            return combination->values[i];
    }
    return NULL;
}

/* Substitutes the parameter values of grid combination `index`. If `longest` is set, uses each
 * parameter's longest value instead. */
static bool substitute(json_t *template, bool longest, uint32_t index)
{
    const json_t *annotations = field_at(template, "metadata.annotations");
    const char *text = model_json_text(annotations, MODEL_ANNOTATION_GRID);
    json_auto_t *grid = text != NULL ? model_json_parse(text, MODEL_GRID_VALUES_MAX) : NULL;
    struct combination combination = {.grid = grid};
    for (size_t i = 0; i < json_array_size(grid) && i < MODEL_GRID_PARAMETERS_MAX; i++)
        combination.values[i] =
            longest ? longest_value(json_array_get(grid, i)) : model_grid_value(grid, i, index);
    return json_array_size(grid) <= MODEL_GRID_PARAMETERS_MAX &&
           (grid == NULL || reference_substitute(template, value_of, &combination));
}

void model_grid_individualize(json_t *template, uint32_t index)
{
    /* Cannot fail: validation has checked `model_grid_fits`. */
    (void)substitute(template, false, index);
}

bool model_grid_fits(const json_t *template)
{
    if (json_object_get(field_at(template, "metadata.annotations"), MODEL_ANNOTATION_GRID) == NULL)
        return true;
    json_auto_t *copy = model_json_require(json_deep_copy(template));
    return substitute(copy, true, 0);
}

json_t *model_grid_results(const json_t *grid, const struct model_pairs *messages)
{
    json_t *results = model_json_require(json_array());
    uint32_t size = model_grid_size(grid);
    for (uint32_t index = 0; index < size && size <= MODEL_GRID_MAX; index++) {
        char key[12];
        TEXT_FORMAT(key, "%u", index);
        json_t *result = model_pipeline_outputs(model_pairs_text(messages, key));
        for (size_t i = 0; i < json_array_size(grid); i++) {
            const char *name = model_json_text(json_array_get(grid, i), "name");
            const char *value = model_grid_value(grid, i, index);
            if (name != NULL && value != NULL)
                model_json_put(result, name, json_string(value));
        }
        model_json_push(results, result);
    }
    return results;
}

json_t *model_grid_best(const struct kube_pipeline_best *best, const json_t *results,
                        struct error *error)
{
    const bool is_max = best->max[0] != '\0';
    const char *name = is_max ? best->max : best->min;
    json_t *found = NULL;
    JSON_ARRAY_FOREACH (result, results) {
        const char *value = model_json_text(result, name);
        /* Compare the first candidate with itself, to reject it if it is not a number. */
        const char *other = found != NULL ? model_json_text(found, name) : value;
        const char *sign = found == NULL ? ">=" : is_max ? ">" : "<";
        struct error ignored = ERROR_INIT;
        bool better = false;
        if (value != NULL && condition_evaluate(sign, value, other, &better, &ignored) == 0 &&
            better)
            found = result;
    }
    if (found == NULL)
        error_set(
            error, ERROR_INVALID,
            "no grid combination wrote a numeric output '%.100s=...' to $" MODEL_OUTPUTS_VARIABLE,
            name);
    return found;
}
