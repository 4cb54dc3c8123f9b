#include "check.h"

#include <string.h>

#include "base/assert.h"
#include "json.h"
#include "names.h"
#include "spec/bounds.h"
#include "spec/nearest.h"

/* Validation stops after this many errors. Few of them are shown, and suggestions are expensive. */
#define ERRORS_MAX 200

struct spec_check_frame {
    const struct spec_check_frame *parent;
    const struct spec_schema_object *schema;
    const json_t *given;
    const struct spec_path *path;
    size_t errors_before;
};

bool spec_check_clean(const struct spec_checker *checker)
{
    return checker->errors_count == checker->frame->errors_before;
}

const json_t *spec_check_given(const struct spec_checker *checker, const char *name)
{
    for (const struct spec_check_frame *at = checker->frame; at != NULL; at = at->parent) {
        const struct spec_schema_field *field = spec_schema_find(at->schema, name);
        if (field == NULL || field->support != SPEC_SUPPORTED)
            continue;
        const json_t *given = json_object_get(at->given, name);
        return json_array_size(given) <= spec_schema_items_max(field) ? given : NULL;
    }
    return NULL;
}

const struct spec_path *spec_check_pod_path(const struct spec_kind_info *info,
                                            struct spec_path parts[static SPEC_POD_KEYS_MAX + 2])
{
    size_t count = 0;
    parts[count++] = *SPEC_PATH_ROOT;
    for (const char *const *key = info->pod_keys; *key != NULL; key++) {
        ASSERT(count <= SPEC_POD_KEYS_MAX);
        parts[count] = *SPEC_PATH_KEY(&parts[count - 1], *key);
        count++;
    }
    parts[count] = *SPEC_PATH_KEY(&parts[count - 1], "spec");
    return &parts[count];
}

/* --- limits --- */

static bool is_abandoned(const struct spec_checker *checker)
{
    return checker->errors_count >= ERRORS_MAX || checker->values_count > SPEC_OBJECT_VALUES_MAX;
}

/* Counts values against the limit for one object. Returns false if the walk must stop. */
static bool count_values(struct spec_checker *checker, size_t count, const struct spec_path *path)
{
    if (is_abandoned(checker))
        return false;
    checker->values_count += count;
    if (checker->values_count > SPEC_OBJECT_VALUES_MAX)
        spec_check_report(checker, path, SPEC_REASON_TOO_MANY,
                          "the object has more than %d values; split it, or move data into a "
                          "ConfigMap",
                          SPEC_OBJECT_VALUES_MAX);
    return !is_abandoned(checker);
}

/* Returns true if a list or map has no more entries than its field allows. */
static bool check_size(struct spec_checker *checker, const struct spec_schema_field *field,
                       const json_t *json, const struct spec_path *path)
{
    size_t count = json_array_size(json) + json_object_size(json);
    uint32_t items_max = spec_schema_items_max(field);
    if (count > items_max) {
        spec_check_report(checker, path, SPEC_REASON_TOO_MANY,
                          "must have at most %u items, not %zu", items_max, count);
        return false;
    }
    checker->named_count += field->merge_key != NULL ? count : 0;
    if (field->merge_key != NULL && checker->named_count > SPEC_NAMED_ITEMS_MAX) {
        spec_check_report(checker, path, SPEC_REASON_TOO_MANY,
                          "the object has more than %d variables, ports, mounts and other named "
                          "items; use envFrom for many variables",
                          SPEC_NAMED_ITEMS_MAX);
        return false;
    }
    return count_values(checker, count, path);
}

/* --- unknown fields --- */

/* How deep to search for a misplaced field. A Deployment's containers are three levels down. */
#define HOME_DEPTH_MAX 4

/* An unknown field, which may be misplaced. */
struct stray {
    const char *name;
    const json_t *value;
};

/* Returns true if the value has the field's shape. For example, a volume's `image` is an object,
 * but a container's is a string. */
static bool is_like(const struct stray *stray, const struct spec_schema_field *field)
{
    bool is_nested = field->type == SPEC_TYPE_OBJECT || field->shape != SPEC_SHAPE_SINGLE;
    return is_nested == (json_is_object(stray->value) || json_is_array(stray->value));
}

/* Searches exactly `depth` levels below `schema` for the field, so that the caller finds the
 * nearest match first. */
static bool find_below(const struct spec_schema_object *schema, const struct spec_path *path,
                       const struct stray *stray, int depth, struct buf *home)
{
    if (depth == 0) {
        const struct spec_schema_field *field = spec_schema_find(schema, stray->name);
        if (field == NULL || field->support != SPEC_SUPPORTED || !is_like(stray, field))
            return false;
        spec_path_format(path, home);
        return true;
    }
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct spec_schema_field *field = &schema->fields[i];
        if (field->object != NULL &&
            find_below(field->object, SPEC_PATH_KEY(path, field->name), stray, depth - 1, home)) {
            buf_append_text(home, depth == 1 && field->shape == SPEC_SHAPE_LIST ? "[]" : "");
            return true;
        }
    }
    return false;
}

/* Finds where a misplaced field belongs: below the current object, or in or below an enclosing
 * one. */
static bool find_home(const struct spec_check_frame *frame, const struct stray *stray,
                      struct buf *home)
{
    for (const struct spec_check_frame *at = frame; at != NULL; at = at->parent) {
        for (int depth = at == frame ? 1 : 0; depth <= HOME_DEPTH_MAX; depth++) {
            if (!find_below(at->schema, at->path, stray, depth, home))
                continue;
            if (home->size_bytes == 0)
                buf_append_text(home, "the top level of the document");
            return true;
        }
    }
    return false;
}

static void report_unknown(struct spec_checker *checker, const struct stray *stray,
                           const struct spec_path *path)
{
    struct spec_nearest nearest;
    if (!spec_check_is_shown(checker, SPEC_REASON_UNKNOWN_FIELD)) {
        spec_check_report(checker, path, SPEC_REASON_UNKNOWN_FIELD, "unknown field");
        return;
    }
    spec_nearest_init(&nearest, stray->name);
    const struct spec_schema_object *schema = checker->frame->schema;
    for (size_t i = 0; i < schema->fields_count; i++)
        spec_nearest_offer(&nearest, schema->fields[i].name);
    struct buf home;
    buf_init(&home, 1024);
    if (nearest.best != NULL)
        spec_check_report(checker, path, SPEC_REASON_UNKNOWN_FIELD,
                          "unknown field; did you mean %s?", nearest.best);
    else if (find_home(checker->frame, stray, &home))
        spec_check_report(checker, path, SPEC_REASON_UNKNOWN_FIELD,
                          "unknown field; it belongs in %s (check the indentation)",
                          buf_text(&home));
    else
        spec_check_report(checker, path, SPEC_REASON_UNKNOWN_FIELD, "unknown field");
    buf_fini(&home);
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
static json_t *fallback_json(const struct spec_schema_field *field)
{
    bool text = field->type == SPEC_TYPE_STRING ||
                (field->type == SPEC_TYPE_INT_OR_STRING && strchr(field->fallback, '%') != NULL);
    return spec_json_made(text ? json_string(field->fallback)
                               : json_loads(field->fallback, JSON_DECODE_ANY, NULL));
}

static bool equals_fallback(const struct spec_schema_field *field, const json_t *json)
{
    if (field->fallback == NULL)
        return false;
    json_t *fallback = fallback_json(field);
    bool equal = json_equal(fallback, json);
    json_decref(fallback);
    return equal;
}

static bool equals_harmless(const struct spec_schema_field *field, json_t *json)
{
    if (field->harmless == NULL)
        return false;
    json_t *harmless = spec_json_made(json_loads(field->harmless, JSON_DECODE_ANY, NULL));
    bool equal = json_equal(harmless, json);
    json_decref(harmless);
    return equal;
}

/* Copies a value that the schema does not describe. It still counts against the limits. */
static json_t *copy_opaque(struct spec_checker *checker, const struct spec_schema_field *field,
                           const json_t *json, const struct spec_path *path)
{
    struct error ignored = ERROR_INIT; /* `count_values` reports the error. */
    size_t count = 0;
    (void)spec_measure(json, 0, SPEC_OBJECT_VALUES_MAX, &count, &ignored);
    if (!check_size(checker, field, json, path) || !count_values(checker, count, path))
        return NULL;
    return json_deep_copy(json);
}

/* Accepts a rejected field only if its value matches Shoal's behavior. Keeps an ignored field
 * unchanged, because clients may read it back and a later version may support it. */
static json_t *check_unsupported(struct spec_checker *checker,
                                 const struct spec_schema_field *field, json_t *json,
                                 const struct spec_path *path)
{
    if (field->support == SPEC_SERVER || equals_fallback(field, json) ||
        (is_zero(json) && !field->keep_zero))
        return NULL;
    if (field->support == SPEC_REFUSED) {
        if (!equals_harmless(field, json))
            spec_check_report(checker, path, SPEC_REASON_NOT_SUPPORTED, "not supported: %s",
                              field->reason);
        return NULL;
    }
    json_t *kept = field->type == SPEC_TYPE_ANY || field->shape != SPEC_SHAPE_SINGLE
                       ? copy_opaque(checker, field, json, path)
                       : spec_check_scalar(checker, field, json, path);
    if (kept != NULL && !equals_harmless(field, json))
        spec_check_warn(checker, path, "ignored: %s", field->reason);
    return kept;
}

/* --- lists, maps, objects --- */

static void report_shape(struct spec_checker *checker, const struct spec_path *path,
                         const json_t *json, const char *expected)
{
    spec_check_report(checker, path, SPEC_REASON_TYPE_INVALID, "must be %s, not %s", expected,
                      spec_json_type_name(json));
}

static json_t *check_single(struct spec_checker *checker, const struct spec_schema_field *field,
                            json_t *json, const struct spec_path *path)
{
    if (field->type != SPEC_TYPE_OBJECT)
        return spec_check_scalar(checker, field, json, path);
    if (!json_is_object(json)) {
        report_shape(checker, path, json, "a map (lines of \"key: value\")");
        return NULL;
    }
    return spec_check_object(checker, field->object, json, path);
}

static json_t *check_list(struct spec_checker *checker, const struct spec_schema_field *field,
                          json_t *json, const struct spec_path *path)
{
    if (!json_is_array(json)) {
        report_shape(checker, path, json, "a list (lines that begin with \"- \")");
        return NULL;
    }
    if (!check_size(checker, field, json, path))
        return NULL;
    json_t *list = spec_json_made(json_array());
    for (size_t i = 0; i < json_array_size(json) && !is_abandoned(checker); i++) {
        json_t *item =
            check_single(checker, field, json_array_get(json, i), SPEC_PATH_INDEX(path, i));
        if (item != NULL)
            spec_json_push(list, item);
    }
    return list;
}

static json_t *check_map(struct spec_checker *checker, const struct spec_schema_field *field,
                         json_t *json, const struct spec_path *path)
{
    if (!json_is_object(json)) {
        report_shape(checker, path, json, "a map (lines of \"key: value\")");
        return NULL;
    }
    if (!check_size(checker, field, json, path))
        return NULL;
    json_t *map = spec_json_made(json_object());
    const char *key;
    json_t *value;
    json_object_foreach(json, key, value)
    {
        const struct spec_path *at = SPEC_PATH_MAP_KEY(path, key);
        if (!spec_format_fits(field->key_format, key)) {
            spec_check_report(checker, at, SPEC_REASON_INVALID, "the key must be %s",
                              spec_format_expected(field->key_format));
            continue;
        }
        struct spec_schema_field item = *field;
        item.shape = SPEC_SHAPE_SINGLE;
        /* A key without a value is an empty string, as in Kubernetes. */
        bool empty = json_is_null(value) && field->type == SPEC_TYPE_STRING;
        json_t *checked = empty ? json_string("") : spec_check_scalar(checker, &item, value, at);
        if (checked != NULL)
            spec_json_put(map, key, checked);
    }
    return map;
}

json_t *spec_check_field(struct spec_checker *checker, const struct spec_schema_field *field,
                         json_t *json, const struct spec_path *path)
{
    if (json_is_null(json))
        return NULL;
    if (field->support != SPEC_SUPPORTED)
        return check_unsupported(checker, field, json, path);
    json_t *checked = field->shape == SPEC_SHAPE_LIST  ? check_list(checker, field, json, path)
                      : field->shape == SPEC_SHAPE_MAP ? check_map(checker, field, json, path)
                                                       : check_single(checker, field, json, path);
    if (checked != NULL && !field->keep_zero && is_zero(checked)) {
        json_decref(checked);
        return NULL;
    }
    return checked;
}

static void check_known(struct spec_checker *checker, json_t *json, json_t *object,
                        const struct spec_path *path)
{
    const char *key;
    json_t *value;
    json_object_foreach(json, key, value)
    {
        if (!count_values(checker, 1, path))
            return;
        const struct spec_path *at = SPEC_PATH_KEY(path, key);
        const struct spec_schema_field *field = spec_schema_find(checker->frame->schema, key);
        if (field == NULL) {
            report_unknown(checker, &(struct stray){key, value}, at);
            continue;
        }
        size_t errors_before = checker->errors_count;
        json_t *checked = spec_check_field(checker, field, value, at);
        if (checked != NULL)
            spec_json_put(object, key, checked);
        else if (field->required && checker->errors_count == errors_before &&
                 !is_abandoned(checker))
            spec_check_report(checker, at, SPEC_REASON_REQUIRED, "must not be empty");
    }
}

/* Returns true if the field was set but may be invalid. Its default must not be applied then, since
 * that could cause a second error. */
static bool given_but_wrong(const struct spec_checker *checker, const json_t *json,
                            const struct spec_schema_field *field)
{
    const json_t *given = json_object_get(json, field->name);
    return given != NULL && !json_is_null(given) && !spec_check_clean(checker);
}

static void add_missing(struct spec_checker *checker, json_t *json, json_t *object,
                        const struct spec_path *path)
{
    const struct spec_schema_object *schema = checker->frame->schema;
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct spec_schema_field *field = &schema->fields[i];
        if (field->support != SPEC_SUPPORTED || json_object_get(object, field->name) != NULL)
            continue;
        const struct spec_path *at = SPEC_PATH_KEY(path, field->name);
        if (field->required && json_object_get(json, field->name) == NULL) {
            spec_check_report(checker, at, SPEC_REASON_REQUIRED, "is required");
        } else if (field->fallback != NULL && !given_but_wrong(checker, json, field)) {
            json_t *fallback = fallback_json(field);
            json_t *checked = field->shape == SPEC_SHAPE_LIST
                                  ? check_list(checker, field, fallback, at)
                                  : check_single(checker, field, fallback, at);
            if (checked != NULL)
                spec_json_put(object, field->name, checked);
            json_decref(fallback);
        }
    }
}

json_t *spec_check_object(struct spec_checker *checker, const struct spec_schema_object *schema,
                          json_t *json, const struct spec_path *path)
{
    ASSERT(json_is_object(json));
    struct spec_check_frame frame = {.parent = checker->frame,
                                     .schema = schema,
                                     .given = json,
                                     .path = path,
                                     .errors_before = checker->errors_count};
    checker->frame = &frame;
    json_t *object = spec_json_made(json_object());
    check_known(checker, json, object, path);
    if (!is_abandoned(checker))
        add_missing(checker, json, object, path);
    /* Cross-field checks may assume that required fields are present and all fields are valid. */
    if (schema->check != NULL && spec_check_clean(checker) && !is_abandoned(checker))
        schema->check(checker, object, path);
    checker->frame = frame.parent;
    return object;
}
