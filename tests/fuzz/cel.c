/* Fuzzes CEL. The input is an expression, then optionally a NUL and the JSON array [schema, value].
 * `self` has that schema and value, and `object` has the value without a schema. Each input also
 * runs with a budget that ends somewhere inside the work. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "model/cel.h"

#define STEPS_MAX 200000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Returns the steps that it took. */
static int64_t run(const char *source, const json_t *self, int64_t steps_max)
{
    const struct cel_variable variables[] = {{.name = "self", .schema = json_array_get(self, 0)},
                                             {.name = "object"}};
    const json_t *values[] = {json_array_get(self, 1), json_array_get(self, 1)};
    struct cel_budget budget = {.cost_left = CEL_OBJECT_COST_MAX, .steps_left = steps_max};
    struct cel_program *program = NULL;
    struct error error = ERROR_INIT;
    json_t *result = NULL;
    if (cel_compile(source, variables, 2, &budget, &program, &error) == 0) {
        struct cel_evaluation *evaluation = cel_evaluation_new(variables, values, 2, &budget);
        ASSERT((cel_evaluate(evaluation, program, &result, &error) == 0) == (result != NULL));
        cel_evaluation_free(evaluation);
    }
    ASSERT(result != NULL ? budget.steps_left >= 0 : error.message[0] != '\0');
    if (json_is_string(result)) {
        const struct bytes text = bytes_of_string(json_string_value(result));
        ASSERT(utf8_valid_bytes(text) == text.size_bytes);
    }
    json_decref(result);
    cel_program_free(program);
    return steps_max - budget.steps_left;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *source = mem_strndup((const char *)data, size);
    const size_t start = strlen(source) + 1;
    json_t *self =
        start < size ? json_loadb((const char *)data + start, size - start, 0, NULL) : NULL;
    const int64_t steps = run(source, self, STEPS_MAX);
    run(source, self, steps * (int64_t)(size % 16) / 16);
    run(source, self, steps - (int64_t)(size % 251));
    json_decref(self);
    mem_free(source);
    return 0;
}
