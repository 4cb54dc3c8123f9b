#include "src/model/validation/checker.h"

#include <string.h>

#include "base/assert.h"
#include "base/json_foreach.h"
#include "model/schema/limits.h"
#include "model/validation/suggest.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/formats.h"

/* Validation stops after this many errors, because only a few are shown and suggestions are
 * expensive. */
#define ERRORS_MAX 200

static size_t count_stopping_errors(const struct model_checker *checker)
{
    return checker->errors_count - checker->passed_over_count;
}

bool model_check_has_no_errors(const struct model_checker *checker)
{
    return count_stopping_errors(checker) == checker->frame->errors_before;
}

const json_t *model_check_raw_field(const struct model_checker *checker, const char *name)
{
    for (const struct model_check_frame *at = checker->frame; at != NULL; at = at->parent) {
        const struct model_schema_field *field = model_schema_find(at->schema, name);
        if (field == NULL || field->support != MODEL_SUPPORTED)
            continue;
        const json_t *given = json_object_get(at->given, name);
        return json_array_size(given) <= model_schema_items_max(field) ? given : NULL;
    }
    return NULL;
}

const struct model_path *
model_check_pod_path(const struct model_kind_info *info,
                     struct model_path parts[static MODEL_POD_KEYS_MAX + 2])
{
    size_t count = 0;
    parts[count++] = *MODEL_PATH_ROOT;
    for (const char *const *key = info->pod_keys; *key != NULL; key++) {
        ASSERT(count <= MODEL_POD_KEYS_MAX);
        parts[count] = *MODEL_PATH_KEY(&parts[count - 1], *key);
        count++;
    }
    parts[count] = *MODEL_PATH_KEY(&parts[count - 1], "spec");
    return &parts[count];
}

/* --- limits --- */

static size_t values_max(const struct model_checker *checker)
{
    const uint32_t own = model_kind_info(checker->kind)->values_max;
    return own != 0 ? own : MODEL_OBJECT_VALUES_MAX;
}

static bool is_abandoned(const struct model_checker *checker)
{
    return checker->errors_count >= ERRORS_MAX || checker->values_count > values_max(checker);
}

/* Adds `count` to the object's number of JSON values. Returns false if a limit is exceeded and
 * validation must stop. */
static bool count_values(struct model_checker *checker, size_t count, const struct model_path *path)
{
    if (is_abandoned(checker))
        return false;
    checker->values_count += count;
    if (checker->values_count > values_max(checker))
        model_check_report(checker, path, MODEL_REASON_TOO_MANY,
                           "the object has more than %zu values; split it, or move data into a "
                           "ConfigMap",
                           values_max(checker));
    return !is_abandoned(checker);
}

/* Returns true if a list or map has no more entries than its field allows. */
static bool check_size(struct model_checker *checker, const struct model_schema_field *field,
                       const json_t *json, const struct model_path *path)
{
    size_t count = json_array_size(json) + json_object_size(json);
    uint32_t items_max = model_schema_items_max(field);
    if (count > items_max) {
        model_check_report(checker, path, MODEL_REASON_TOO_MANY,
                           "must have at most %u items, not %zu", items_max, count);
        return false;
    }
    checker->named_count += field->merge_key != NULL ? count : 0;
    if (field->merge_key != NULL && checker->named_count > MODEL_NAMED_ITEMS_MAX) {
        model_check_report(checker, path, MODEL_REASON_TOO_MANY,
                           "the object has more than %d variables, ports, mounts and other named "
                           "items; use envFrom for many variables",
                           MODEL_NAMED_ITEMS_MAX);
        return false;
    }
    return count_values(checker, count, path);
}

/* --- unknown fields --- */

/* Maximum depth of the search for a misplaced field. A Deployment's containers, for example, are at
 * depth 3. */
#define SEARCH_DEPTH_MAX 4

/* An unknown field, which may be misplaced. */
struct misplaced_field {
    const char *name;
    const json_t *value;
};

/* Returns true if the value and the field are both scalars, or both nested. This tells a
 * container's `image` (a string) from a volume's (an object). */
static bool has_same_shape(const struct misplaced_field *misplaced_field,
                           const struct model_schema_field *field)
{
    bool is_nested = field->type == MODEL_TYPE_OBJECT || field->shape != MODEL_SHAPE_SINGLE;
    return is_nested ==
           (json_is_object(misplaced_field->value) || json_is_array(misplaced_field->value));
}

/* Searches for the field exactly `depth` levels below `schema`. The caller increases `depth` to
 * find the nearest match. */
static bool find_below(const struct model_schema_object *schema, const struct model_path *path,
                       const struct misplaced_field *misplaced_field, int depth,
                       struct buf *location)
{
    if (depth == 0) {
        const struct model_schema_field *field = model_schema_find(schema, misplaced_field->name);
        if (field == NULL || field->support != MODEL_SUPPORTED ||
            !has_same_shape(misplaced_field, field))
            return false;
        model_path_format(path, location);
        return true;
    }
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct model_schema_field *field = &schema->fields[i];
        if (field->object != NULL && find_below(field->object, MODEL_PATH_KEY(path, field->name),
                                                misplaced_field, depth - 1, location)) {
            buf_append_text(location, depth == 1 && field->shape == MODEL_SHAPE_LIST ? "[]" : "");
            return true;
        }
    }
    return false;
}

/* Finds where a misplaced field belongs. Searches the current object's children, then each
 * enclosing object and its children. */
static bool find_location(const struct model_check_frame *frame,
                          const struct misplaced_field *misplaced_field, struct buf *location)
{
    for (const struct model_check_frame *at = frame; at != NULL; at = at->parent) {
        for (int depth = at == frame ? 1 : 0; depth <= SEARCH_DEPTH_MAX; depth++) {
            if (!find_below(at->schema, at->path, misplaced_field, depth, location))
                continue;
            if (location->size_bytes == 0)
                buf_append_text(location, "the top level of the document");
            return true;
        }
    }
    return false;
}

static void report_unknown(struct model_checker *checker,
                           const struct misplaced_field *misplaced_field,
                           const struct model_path *path)
{
    struct model_nearest nearest;
    if (!model_check_is_shown(checker, MODEL_REASON_UNKNOWN_FIELD)) {
        model_check_report(checker, path, MODEL_REASON_UNKNOWN_FIELD, "unknown field");
        return;
    }
    model_nearest_init(&nearest, misplaced_field->name);
    const struct model_schema_object *schema = checker->frame->schema;
    for (size_t i = 0; i < schema->fields_count; i++)
        model_nearest_offer(&nearest, schema->fields[i].name);
    struct buf location;
    buf_init(&location, 1024);
    if (nearest.best != NULL)
        model_check_report(checker, path, MODEL_REASON_UNKNOWN_FIELD,
                           "unknown field; did you mean %s?", nearest.best);
    else if (find_location(checker->frame, misplaced_field, &location))
        model_check_report(checker, path, MODEL_REASON_UNKNOWN_FIELD,
                           "unknown field; it belongs in %s (check the indentation)",
                           buf_text(&location));
    else
        model_check_report(checker, path, MODEL_REASON_UNKNOWN_FIELD, "unknown field");
    buf_fini(&location);
}

/* --- unsupported fields --- */

static bool is_zero(const json_t *json)
{
    switch (json_typeof(json)) {
    case JSON_NULL:
    case JSON_FALSE:
        return true;
    case JSON_STRING:
        return json_string_length(json) == 0;
    case JSON_INTEGER:
        return json_integer_value(json) == 0;
    case JSON_OBJECT:
        return json_object_size(json) == 0;
    case JSON_ARRAY:
        return json_array_size(json) == 0;
    case JSON_TRUE:
    case JSON_REAL:
        return false;
    }
    return false;
}

/* Parses a field's default. The tables hold strings unquoted and other values as JSON. */
static json_t *default_json(const struct model_schema_field *field)
{
    bool text = field->type == MODEL_TYPE_STRING || (field->type == MODEL_TYPE_INT_OR_STRING &&
                                                     strchr(field->default_value, '%') != NULL);
    return model_json_require(text ? json_string(field->default_value)
                                   : model_json_parse(field->default_value, SIZE_MAX));
}

static bool equals_default(const struct model_schema_field *field, const json_t *json)
{
    if (field->default_value == NULL)
        return false;
    json_auto_t *default_value = default_json(field);
    return json_equal(default_value, json);
}

static bool equals_harmless(const struct model_schema_field *field, json_t *json)
{
    if (field->harmless == NULL)
        return false;
    json_auto_t *harmless = model_json_require(model_json_parse(field->harmless, SIZE_MAX));
    return json_equal(harmless, json);
}

/* Copies a value that the schema does not describe. It still counts against the limits. */
static json_t *copy_opaque(struct model_checker *checker, const struct model_schema_field *field,
                           const json_t *json, const struct model_path *path)
{
    struct error ignored = ERROR_INIT; /* Ignore the error here; `count_values` reports it. */
    size_t count = 0;
    (void)model_measure(json, 0, values_max(checker), &count, &ignored);
    if (!check_size(checker, field, json, path) || !count_values(checker, count, path))
        return NULL;
    return model_json_copy(json);
}

static bool keeps_explicit(const struct model_checker *checker,
                           const struct model_schema_field *field)
{
    return field->keep_explicit && !checker->is_minimal;
}

/* Handles an unsupported field. A MODEL_REJECTED field is an error unless its value matches Shoal's
 * behavior. A MODEL_IGNORED field is kept unchanged, because clients may read it back and a later
 * version may support it. */
static json_t *check_unsupported(struct model_checker *checker,
                                 const struct model_schema_field *field, json_t *json,
                                 const struct model_path *path)
{
    if (keeps_explicit(checker, field) &&
        (equals_default(field, json) || equals_harmless(field, json) ||
         (field->type == MODEL_TYPE_BOOL && json_is_false(json))))
        return model_json_copy(json);
    if (field->support == MODEL_SERVER || equals_default(field, json) ||
        (is_zero(json) && !field->keep_zero))
        return NULL;
    if (field->support == MODEL_REJECTED) {
        if (!equals_harmless(field, json))
            model_check_report(checker, path, MODEL_REASON_NOT_SUPPORTED, "not supported: %s",
                               field->reason);
        return NULL;
    }
    json_t *kept = field->type == MODEL_TYPE_ANY || field->shape != MODEL_SHAPE_SINGLE
                       ? copy_opaque(checker, field, json, path)
                       : model_check_scalar(checker, field, json, path);
    bool warns = !field->quiet || checker->unknown == MODEL_UNKNOWN_REJECTED;
    if (kept != NULL && warns && !equals_harmless(field, json))
        model_check_warn(checker, path, "ignored: %s", field->reason);
    return kept;
}

/* --- lists, maps, objects --- */

static void report_shape(struct model_checker *checker, const struct model_path *path,
                         const json_t *json, const char *expected)
{
    model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be %s, not %s", expected,
                       model_json_type_name(json));
}

static json_t *check_single(struct model_checker *checker, const struct model_schema_field *field,
                            json_t *json, const struct model_path *path)
{
    if (field->type == MODEL_TYPE_ANY)
        return copy_opaque(checker, field, json, path);
    if (field->type != MODEL_TYPE_OBJECT)
        return model_check_scalar(checker, field, json, path);
    if (!json_is_object(json)) {
        report_shape(checker, path, json, "a map (lines of \"key: value\")");
        return NULL;
    }
    return model_check_object(checker, field->object, json, path);
}

static json_t *check_list(struct model_checker *checker, const struct model_schema_field *field,
                          json_t *json, const struct model_path *path)
{
    if (!json_is_array(json)) {
        report_shape(checker, path, json, "a list (lines that begin with \"- \")");
        return NULL;
    }
    if (!check_size(checker, field, json, path))
        return NULL;
    const bool is_flattened = field->is_flattened && !model_check_is_manifest(checker);
    json_t *list = model_json_require(json_array());
    for (size_t i = 0; i < json_array_size(json) && !is_abandoned(checker); i++) {
        json_t *item = check_single(checker, field, json_array_get(json, i),
                                    is_flattened ? path->parent : MODEL_PATH_INDEX(path, i));
        if (item != NULL)
            model_json_push(list, item);
    }
    return list;
}

static json_t *check_map(struct model_checker *checker, const struct model_schema_field *field,
                         json_t *json, const struct model_path *path)
{
    if (!json_is_object(json)) {
        report_shape(checker, path, json, "a map (lines of \"key: value\")");
        return NULL;
    }
    if (!check_size(checker, field, json, path))
        return NULL;
    json_t *map = model_json_require(json_object());
    JSON_OBJECT_FOREACH (key, value, json) {
        const struct model_path *at = MODEL_PATH_MAP_KEY(path, key);
        if (!model_format_fits(field->key_format, key)) {
            (void)model_check_invalid(checker, field, NULL, at, MODEL_REASON_INVALID,
                                      "the key must be %s",
                                      model_format_expected(field->key_format));
            continue;
        }
        struct model_schema_field item = *field;
        item.shape = MODEL_SHAPE_SINGLE;
        /* A key without a value is an empty string, as in Kubernetes. */
        bool empty = json_is_null(value) && field->type == MODEL_TYPE_STRING;
        json_t *checked = empty ? json_string("") : model_check_scalar(checker, &item, value, at);
        if (checked != NULL)
            model_json_put(map, key, checked);
    }
    return map;
}

json_t *model_check_field(struct model_checker *checker, const struct model_schema_field *field,
                          json_t *json, const struct model_path *path)
{
    if (json_is_null(json))
        return NULL;
    if (field->support != MODEL_SUPPORTED)
        return check_unsupported(checker, field, json, path);
    json_t *checked = field->shape == MODEL_SHAPE_LIST  ? check_list(checker, field, json, path)
                      : field->shape == MODEL_SHAPE_MAP ? check_map(checker, field, json, path)
                                                        : check_single(checker, field, json, path);
    if (checked != NULL && !field->keep_zero && !keeps_explicit(checker, field) &&
        is_zero(checked)) {
        json_decref(checked);
        return NULL;
    }
    return checked;
}

/* An empty object differs from a missing one, because Kubernetes often holds a pointer to it. */
static void report_empty(struct model_checker *checker, const struct model_schema_field *field,
                         const json_t *json, const struct model_path *path)
{
    if (field->object != NULL && json_is_object(json))
        (void)model_check_invalid(checker, field, json, path, MODEL_REASON_REQUIRED,
                                  "must not be empty");
    else
        model_check_missing(checker, field, path, "must not be empty");
}

static void check_known(struct model_checker *checker, json_t *json, json_t *object,
                        const struct model_path *path)
{
    JSON_OBJECT_FOREACH (key, value, json) {
        if (!count_values(checker, 1, path))
            return;
        const struct model_path *at = MODEL_PATH_KEY(path, key);
        const struct model_schema_field *field = model_schema_find(checker->frame->schema, key);
        if (field == NULL) {
            report_unknown(checker, &(struct misplaced_field){key, value}, at);
            continue;
        }
        size_t errors_before = checker->errors_count;
        json_t *checked = model_check_field(checker, field, value, at);
        if (checked != NULL)
            model_json_put(object, key, checked);
        else if (field->required && checker->errors_count == errors_before &&
                 !is_abandoned(checker))
            report_empty(checker, field, value, at);
    }
}

/* Returns true if the user set the field and the object has errors, so the value may have been
 * rejected. Applying the default could then cause a second error. */
static bool is_set_but_invalid(const struct model_checker *checker, const json_t *json,
                               const struct model_schema_field *field)
{
    const json_t *given = json_object_get(json, field->name);
    return given != NULL && !json_is_null(given) && !model_check_has_no_errors(checker);
}

static void add_missing(struct model_checker *checker, json_t *json, json_t *object,
                        const struct model_path *path)
{
    const struct model_schema_object *schema = checker->frame->schema;
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct model_schema_field *field = &schema->fields[i];
        if (field->support != MODEL_SUPPORTED ||
            (!field->required && field->default_value == NULL) ||
            json_object_get(object, field->name) != NULL)
            continue;
        const struct model_path *at = MODEL_PATH_KEY(path, field->name);
        if (field->required && json_object_get(json, field->name) == NULL) {
            model_check_missing(checker, field, at, "is required");
        } else if (field->default_value != NULL && !is_set_but_invalid(checker, json, field)) {
            json_auto_t *default_value = default_json(field);
            json_t *checked = field->shape == MODEL_SHAPE_LIST
                                  ? check_list(checker, field, default_value, at)
                                  : check_single(checker, field, default_value, at);
            if (checked != NULL)
                model_json_put(object, field->name, checked);
        }
    }
}

json_t *model_check_object(struct model_checker *checker, const struct model_schema_object *schema,
                           json_t *json, const struct model_path *path)
{
    ASSERT(json_is_object(json));
    struct model_check_frame frame = {.parent = checker->frame,
                                      .schema = schema,
                                      .given = json,
                                      .path = path,
                                      .errors_before = count_stopping_errors(checker)};
    checker->frame = &frame;
    json_t *object = model_json_require(json_object());
    check_known(checker, json, object, path);
    if (!is_abandoned(checker))
        add_missing(checker, json, object, path);
    /* Cross-field checks may assume that required fields are present and all fields are valid. */
    if (schema->check != NULL && model_check_has_no_errors(checker) && !is_abandoned(checker))
        schema->check(checker, object, path);
    checker->frame = frame.parent;
    return object;
}
