#include "model/schema/limits.h"

#include "base/json_foreach.h"
#include "model/schema/schema.h"

/* Default limits for list or map entries and for string length. A field can override them. */
#define ITEMS_MAX 1000
#define BYTES_MAX 4096
/* Maximum entries in a map of resource quantities. Limited because quota and LimitRange checks
 * visit each entry. */
#define QUANTITIES_MAX 32

uint32_t model_schema_items_max(const struct model_schema_field *field)
{
    if (field->items_max > 0)
        return field->items_max;
    return field->type == MODEL_TYPE_QUANTITY ? QUANTITIES_MAX : ITEMS_MAX;
}

uint32_t model_schema_bytes_max(const struct model_schema_field *field)
{
    return field->bytes_max > 0 ? field->bytes_max : BYTES_MAX;
}

int model_measure(const json_t *json, size_t depth, size_t values_max, size_t *values_count,
                  struct error *error)
{
    if (++*values_count > values_max)
        return error_set(error, ERROR_LIMIT, "the document has more than %zu values", values_max);
    if (!json_is_object(json) && !json_is_array(json))
        return 0;
    if (depth >= MODEL_DEPTH_MAX)
        return error_set(error, ERROR_LIMIT, "the document is nested more than %d levels deep",
                         MODEL_DEPTH_MAX);
    JSON_ARRAY_FOREACH (item, json)
        if (model_measure(item, depth + 1, values_max, values_count, error) < 0)
            return -1;
    JSON_OBJECT_FOREACH (key, value, (json_t *)(uintptr_t)json) {
        if (model_measure(value, depth + 1, values_max, values_count, error) < 0)
            return -1;
    }
    return 0;
}
