/* The additionalPrinterColumns of a custom resource. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/jsonpath.h"
#include "model/units/timestamp.h"
#include "src/model/encoding/json/json.h"

/* The values that the path of one cell may visit. */
#define CELL_STEPS_MAX 4096

/* Returns a new reference. A version without columns shows the age. */
static json_t *columns_of(const struct model_custom_version *version)
{
    json_t *columns = json_object_get(version->spec, "additionalPrinterColumns");
    return columns != NULL ? json_incref(columns)
                           : json_pack("[{s:s, s:s, s:s}]", "name", "Age", "type", "date",
                                       "jsonPath", ".metadata.creationTimestamp");
}

json_t *model_custom_columns(const struct model_custom_version *version)
{
    json_t *columns = columns_of(version), *definitions = model_json_require(json_array());
    JSON_ARRAY_FOREACH (column, columns)
        model_json_push(definitions,
                        json_pack("{s:s, s:s, s:s, s:s, s:I}", "name", field_text(column, "name"),
                                  "type", field_text(column, "type"), "format",
                                  field_text(column, "format"), "description",
                                  field_text(column, "description"), "priority",
                                  (json_int_t)field_number(column, "priority", 0)));
    json_decref(columns);
    return definitions;
}

static json_t *text_cell(const json_t *value)
{
    buf_auto_t text = BUF_INIT;
    jsonpath_print_value(value, &text);
    return json_stringn(buf_text(&text), text.size_bytes);
}

/* Returns NULL if the value does not have the column's type. */
static json_t *cell_of(const char *type, json_t *value, wall_ms_t now_wall_ms)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    if (value == NULL || json_is_null(value))
        return NULL;
    if (string_equal(type, "string"))
        return text_cell(value);
    if (string_equal(type, "date") && json_is_string(value))
        return json_string(timestamp_format_age(json_text(value), now_wall_ms, text));
    bool fits = (string_equal(type, "integer") && json_is_integer(value)) ||
                (string_equal(type, "number") && json_is_number(value)) ||
                (string_equal(type, "boolean") && json_is_boolean(value));
    return fits ? json_incref(value) : NULL;
}

json_t *model_custom_cells(const struct model_custom_version *version, json_t *object,
                           wall_ms_t now_wall_ms)
{
    json_t *columns = columns_of(version), *cells = model_json_require(json_array());
    JSON_ARRAY_FOREACH (column, columns) {
        struct error error = ERROR_INIT;
        struct jsonpath *path = NULL;
        json_t *cell = NULL;
        if (jsonpath_parse_path(field_text(column, "jsonPath"), &path, &error) == 0) {
            json_auto_t *found = jsonpath_find_within(path, object, CELL_STEPS_MAX);
            cell = cell_of(field_text(column, "type"), json_array_get(found, 0), now_wall_ms);
            jsonpath_free(path);
        }
        model_json_push(cells, cell != NULL ? cell : json_null());
    }
    json_decref(columns);
    return cells;
}
