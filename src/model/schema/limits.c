#include "model/schema/limits.h"

#include "base/json_foreach.h"
#include "base/json_skip.h"
#include "encoding/json/json.h"
#include "model/encoding/duplicate_fields.h"
#include "model/encoding/json_parser.h"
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

static int fail_depth(struct error *error)
{
    return error_set(error, ERROR_LIMIT, "the document is nested more than %d levels deep",
                     MODEL_DEPTH_MAX);
}

static int fail_values(size_t values_max, struct error *error)
{
    return error_set(error, ERROR_LIMIT, "the document has more than %zu values", values_max);
}

/* Counts values and levels without allocating. Syntax errors are left to the parser. */
static int scan(struct bytes text, size_t values_max, struct error *error)
{
    const struct json_limits limits = {.values_max = values_max, .depth_max = MODEL_DEPTH_MAX};
    const enum json_extent extent = json_measure(text, limits);
    if (extent == JSON_TOO_DEEP)
        return fail_depth(error);
    return extent == JSON_TOO_MANY_VALUES ? fail_values(values_max, error) : 0;
}

/* Parses JSON with the YAML parser, which, unlike jansson, can locate duplicate keys. */
static json_t *parse_with_duplicates(struct bytes text, json_t *duplicates, struct error *error)
{
    struct model_documents documents;
    json_t *json = NULL;
    if (model_documents_parse_lenient(text, &MODEL_LIMITS_DEFAULT, duplicates, &documents, error) <
        0)
        return NULL;
    if (documents.count == 1 && documents.items[0].list_item == 0)
        json = json_incref(documents.items[0].json);
    else
        (void)error_set(error, ERROR_INVALID, "invalid JSON: expected one value");
    model_documents_fini(&documents);
    return json;
}

json_t *model_parse_lenient(struct bytes text, size_t values_max, json_t *duplicates,
                            struct error *error)
{
    json_error_t problem;
    model_json_prepare();
    if (scan(text, values_max, error) < 0)
        return NULL;
    json_t *json = model_compact_parse(text, SIZE_MAX, SIZE_MAX);
    if (json != NULL)
        return json;
    json =
        json_loadb(text.size_bytes > 0 ? (const char *)text.data : "", text.size_bytes,
                   JSON_DECODE_ANY | (duplicates != NULL ? JSON_REJECT_DUPLICATES : 0), &problem);
    if (json == NULL && json_error_code(&problem) == json_error_duplicate_key)
        return parse_with_duplicates(text, duplicates, error);
    if (json == NULL)
        (void)error_set(error, ERROR_INVALID, "invalid JSON: line %d: %s", problem.line,
                        problem.text);
    return json;
}

json_t *model_parse_bounded(struct bytes text, size_t values_max, struct error *error)
{
    return model_parse_lenient(text, values_max, NULL, error);
}

int model_measure(const json_t *json, size_t depth, size_t values_max, size_t *values_count,
                  struct error *error)
{
    if (++*values_count > values_max)
        return fail_values(values_max, error);
    if (!json_is_object(json) && !json_is_array(json))
        return 0;
    if (depth >= MODEL_DEPTH_MAX)
        return fail_depth(error);
    JSON_ARRAY_FOREACH (item, json)
        if (model_measure(item, depth + 1, values_max, values_count, error) < 0)
            return -1;
    JSON_OBJECT_FOREACH (key, value, (json_t *)(uintptr_t)json) {
        if (model_measure(value, depth + 1, values_max, values_count, error) < 0)
            return -1;
    }
    return 0;
}
