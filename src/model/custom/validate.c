/* Validates a value against a structural schema. The messages follow kube-apiserver's. */
#include <stdarg.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/model/custom/pattern.h"
#include "src/model/custom/structural.h"

/* The cost of looking up all keywords of a schema, and of serializing a value. */
#define VISIT_STEPS 64
#define DUMP_STEPS  64
/* The largest magnitude up to which a double holds every integer. */
#define EXACT_MAX 9007199254740992.0

struct validation {
    struct model_checker *checker; /* NULL inside anyOf, oneOf and not, where errors only count. */
    size_t errors_count;
    int64_t *steps_left;
};

/* A value, and where it is. */
struct subject {
    const json_t *schema;
    json_t *value;
    const json_t *old;
    const struct model_path *path;
};

static void validate(struct validation *validation, const struct subject *subject);

/* Returns the value as canonical JSON. Free it with `mem_free`. */
static char *dump(struct validation *validation, const json_t *value)
{
    size_t size_bytes = 0;
    char *text = model_json_dump(value, &size_bytes);
    *validation->steps_left -= DUMP_STEPS + 4 * (int64_t)size_bytes;
    return text;
}

/* Counts an error. Returns true if it needs a message. */
static bool fails(struct validation *validation, const struct model_path *path)
{
    struct model_checker *checker = validation->checker;
    validation->errors_count++;
    *validation->steps_left -= checker != NULL ? 32 : 0;
    if (checker == NULL || *validation->steps_left < 0)
        return false;
    if (model_check_is_shown(checker, MODEL_REASON_INVALID))
        return true;
    model_check_report(checker, path, MODEL_REASON_INVALID, "is invalid");
    return false;
}

__attribute__((format(printf, 4, 5))) static void report(struct validation *validation,
                                                         const struct subject *subject,
                                                         enum model_reason reason,
                                                         const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list arguments;
    if (!fails(validation, subject->path))
        return;
    MEM_AUTO char *shown = dump(validation, subject->value);
    buf_printf(&text, "%s: %.*s: ",
               reason == MODEL_REASON_TOO_LONG   ? "Too long"
               : reason == MODEL_REASON_TOO_MANY ? "Too many"
                                                 : "Invalid value",
               MODEL_SHOWN_CHARS_MAX, shown);
    model_path_format(subject->path, &text);
    buf_append_text(&text, " in body ");
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    model_check_report(validation->checker, subject->path, reason, "%.1000s", buf_text(&text));
}

static void require(struct validation *validation, const struct model_path *path)
{
    if (fails(validation, path))
        model_check_report(validation->checker, path, MODEL_REASON_REQUIRED, "Required value");
}

/* ---- Scalars */

static const char *type_of(const json_t *value)
{
    static const char *const names[] = {[JSON_OBJECT] = "object", [JSON_ARRAY] = "array",
                                        [JSON_STRING] = "string", [JSON_INTEGER] = "integer",
                                        [JSON_REAL] = "number",   [JSON_TRUE] = "boolean",
                                        [JSON_FALSE] = "boolean", [JSON_NULL] = "null"};
    return names[json_typeof(value)];
}

static void check_type(struct validation *validation, const struct subject *subject)
{
    const json_t *value = subject->value;
    const char *type = schema_text(subject->schema, "type");
    bool fits = type[0] == '\0' || string_equal(type, type_of(value)) ||
                (json_is_integer(value) && string_equal(type, "number"));
    if (schema_has(subject->schema, X_INT_OR_STRING)) {
        type = "integer,string";
        fits = json_is_integer(value) || json_is_string(value);
    }
    if (!fits && !(json_is_null(value) && schema_has(subject->schema, "nullable")))
        report(validation, subject, MODEL_REASON_TYPE_INVALID, "must be of type %s: \"%s\"", type,
               type_of(value));
}

static void check_enum(struct validation *validation, const struct subject *subject)
{
    const json_t *values = json_object_get(subject->schema, "enum");
    const json_t *value = subject->value;
    if (values == NULL)
        return;
    const int64_t steps = json_is_object(value) || json_is_array(value) ? DUMP_STEPS : 4;
    JSON_ARRAY_FOREACH (allowed, values) {
        *validation->steps_left -= steps;
        if (json_equal(allowed, value) || (json_is_real(allowed) && json_is_number(value) &&
                                           !(json_real_value(allowed) < json_number_value(value) ||
                                             json_real_value(allowed) > json_number_value(value))))
            return;
    }
    if (!fails(validation, subject->path))
        return;
    MEM_AUTO char *shown = dump(validation, value), *list = dump(validation, values);
    model_check_report(validation->checker, subject->path, MODEL_REASON_NOT_SUPPORTED,
                       "Unsupported value: %.*s: supported values: %.1000s", MODEL_SHOWN_CHARS_MAX,
                       shown, list);
}

static bool is_multiple(const json_t *value, double factor)
{
    const double quotient = json_number_value(value) / factor;
    const double size = quotient < 0 ? -quotient : quotient;
    if (json_is_integer(value) && factor < EXACT_MAX && !((double)(int64_t)factor < factor))
        return json_integer_value(value) % (int64_t)factor == 0;
    if (!(size < EXACT_MAX))
        return false;
    const double error = size - (double)(int64_t)(size + 0.5);
    return error <= 1e-9 * size && error >= -1e-9 * size;
}

static void check_number(struct validation *validation, const struct subject *subject)
{
    const json_t *schema = subject->schema, *factor = json_object_get(schema, "multipleOf");
    const json_t *min = json_object_get(schema, "minimum"),
                 *max = json_object_get(schema, "maximum");
    const double number = json_number_value(subject->value);
    const double low = json_number_value(min), high = json_number_value(max);
    const bool above = schema_has(schema, "exclusiveMinimum");
    const bool below = schema_has(schema, "exclusiveMaximum");
    if (min != NULL && (above ? number <= low : number < low))
        report(validation, subject, MODEL_REASON_INVALID, "should be greater than %s%.15g",
               above ? "" : "or equal to ", low);
    if (max != NULL && (below ? number >= high : number > high))
        report(validation, subject, MODEL_REASON_INVALID, "should be less than %s%.15g",
               below ? "" : "or equal to ", high);
    if (factor != NULL &&
        (json_number_value(factor) <= 0 || !is_multiple(subject->value, json_number_value(factor))))
        report(validation, subject, MODEL_REASON_INVALID, "should be a multiple of %.15g",
               json_number_value(factor));
    /* One such value would make every list undecodable for the resource's controller. */
    if (string_equal(schema_text(schema, "format"), "int32") &&
        (number < INT32_MIN || number > INT32_MAX))
        report(validation, subject, MODEL_REASON_INVALID,
               "must be of type integer with format int32");
}

/* Checks the number of characters, items or properties. Returns true if it is allowed. */
static bool check_count(struct validation *validation, const struct subject *subject, size_t count,
                        const char *min_keyword, const char *max_keyword, const char *unit)
{
    const int64_t min = field_number(subject->schema, min_keyword, 0);
    const int64_t max = field_number(subject->schema, max_keyword, INT64_MAX);
    if ((int64_t)count > max)
        report(validation, subject,
               json_is_string(subject->value) ? MODEL_REASON_TOO_LONG : MODEL_REASON_TOO_MANY,
               "should have at most %lld %s", (long long)max, unit);
    else if ((int64_t)count < min)
        report(validation, subject, MODEL_REASON_INVALID, "should have at least %lld %s",
               (long long)min, unit);
    return (int64_t)count >= min && (int64_t)count <= max;
}

static void check_string(struct validation *validation, const struct subject *subject)
{
    const char *text = json_text(subject->value), *format = schema_text(subject->schema, "format");
    const char *source = schema_text(subject->schema, "pattern");
    size_t count = 0;
    for (const char *at = text; *at != '\0'; at++)
        count += (*at & 0xc0) != 0x80;
    *validation->steps_left -= (int64_t)count;
    if (check_count(validation, subject, count, "minLength", "maxLength", "characters") &&
        source[0] != '\0') {
        struct pattern pattern;
        if (pattern_compile(source, validation->steps_left, &pattern) != NULL ||
            !pattern_matches(&pattern, text, validation->steps_left))
            report(validation, subject, MODEL_REASON_INVALID, "should match '%s'", source);
        pattern_fini(&pattern);
    }
    if (!structural_format_fits(format, text, validation->steps_left))
        report(validation, subject, MODEL_REASON_TYPE_INVALID, "must be of type %s", format);
}

/* ---- Lists */

/* Returns what identifies an item of a set or of a map list. Free it with `mem_free`. */
static char *identity_of(struct validation *validation, const json_t *schema, const json_t *item)
{
    const json_t *names = json_object_get(schema, X_LIST_KEYS);
    if (names == NULL)
        return dump(validation, item);
    json_auto_t *keys = model_json_require(json_object());
    JSON_ARRAY_FOREACH (entry, names) {
        const char *name = json_text(entry);
        *validation->steps_left -= 8;
        json_object_set(keys, name, json_object_get(item, name));
    }
    return dump(validation, keys);
}

/* Returns a map from identities to the items of `list`, and reports duplicates if `path` is set. */
static json_t *index_items(struct validation *validation, const json_t *schema, const json_t *list,
                           const struct model_path *path)
{
    json_t *index = model_json_require(json_object());
    for (size_t i = 0; i < json_array_size(list) && *validation->steps_left >= 0; i++) {
        MEM_AUTO char *identity = identity_of(validation, schema, json_array_get(list, i));
        if (json_object_get(index, identity) == NULL)
            model_json_put(index, identity, json_incref(json_array_get(list, i)));
        else if (path != NULL && fails(validation, path))
            model_check_report(validation->checker, MODEL_PATH_INDEX(path, i),
                               MODEL_REASON_DUPLICATE, "Duplicate value: %.*s",
                               MODEL_SHOWN_CHARS_MAX, identity);
    }
    return index;
}

json_t *structural_index_items(const json_t *schema, const json_t *list, int64_t *steps_left)
{
    return index_items(&(struct validation){.steps_left = steps_left}, schema, list, NULL);
}

const json_t *structural_find_item(const json_t *schema, const json_t *index, const json_t *item,
                                   int64_t *steps_left)
{
    if (json_object_size(index) == 0)
        return NULL;
    MEM_AUTO char *identity =
        identity_of(&(struct validation){.steps_left = steps_left}, schema, item);
    return json_object_get(index, identity);
}

/* Only the items of a map list have an old version. */
static void check_list(struct validation *validation, const struct subject *subject)
{
    const json_t *schema = subject->schema, *list = subject->value;
    const char *type = schema_text(schema, X_LIST_TYPE);
    const bool is_map = string_equal(type, "map");
    (void)check_count(validation, subject, json_array_size(list), "minItems", "maxItems", "items");
    if (is_map || string_equal(type, "set"))
        json_decref(index_items(validation, schema, list, subject->path));
    json_auto_t *old = index_items(validation, schema, is_map ? subject->old : NULL, NULL);
    for (size_t i = 0; i < json_array_size(list) && *validation->steps_left >= 0; i++) {
        json_t *item = json_array_get(list, i);
        validate(validation,
                 &(struct subject){json_object_get(schema, "items"), item,
                                   structural_find_item(schema, old, item, validation->steps_left),
                                   MODEL_PATH_INDEX(subject->path, i)});
    }
}

/* ---- Objects */

static void check_embedded(struct validation *validation, const struct subject *subject)
{
    static const char *const names[] = {"apiVersion", "kind"};
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-";
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        const struct subject member = {.value = json_object_get(subject->value, names[i]),
                                       .path = MODEL_PATH_KEY(subject->path, names[i])};
        const char *text = json_text(member.value);
        if (member.value == NULL)
            require(validation, member.path);
        else if (text[0] == '\0' || (i == 0 ? strchr(text, '/') != strrchr(text, '/')
                                            : text[strspn(text, allowed)] != '\0'))
            report(validation, &member, MODEL_REASON_INVALID, "must be a valid %s", names[i]);
    }
}

static void check_object(struct validation *validation, const struct subject *subject)
{
    const json_t *schema = subject->schema, *required = json_object_get(schema, "required");
    const bool is_closed = json_is_false(json_object_get(schema, "additionalProperties"));
    const char *name = NULL;
    json_t *value = NULL;
    (void)check_count(validation, subject, json_object_size(subject->value), "minProperties",
                      "maxProperties", "properties");
    JSON_ARRAY_FOREACH (item, required) {
        name = json_text(item);
        *validation->steps_left -= 8 + (int64_t)strlen(name) / 8;
        if (json_object_get(subject->value, name) == NULL)
            require(validation, MODEL_PATH_KEY(subject->path, name));
    }
    if (schema_has(schema, X_EMBEDDED))
        check_embedded(validation, subject);
    json_object_foreach(subject->value, name, value)
    {
        const struct subject member = {schema_member(schema, name), value,
                                       json_object_get(subject->old, name),
                                       MODEL_PATH_KEY(subject->path, name)};
        *validation->steps_left -= 8 + (int64_t)strlen(name) / 8;
        if (member.schema == NULL && is_closed)
            report(validation, subject, MODEL_REASON_INVALID, "has the forbidden property %s",
                   name);
        validate(validation, &member);
    }
}

/* ---- Any value */

static size_t count_errors(const struct validation *validation, const struct subject *subject,
                           const json_t *schema)
{
    struct validation trial = {.steps_left = validation->steps_left};
    validate(&trial, &(struct subject){schema, subject->value, NULL, subject->path});
    return trial.errors_count;
}

/* Kubernetes names the value in the message, and "<nil>" as the field. */
static void report_junctor(struct validation *validation, const struct subject *subject,
                           const char *problem)
{
    buf_auto_t path = BUF_INIT;
    if (!fails(validation, subject->path))
        return;
    model_path_format(subject->path, &path);
    model_check_report(validation->checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "<nil>"),
                       MODEL_REASON_INVALID, "Invalid value: \"\": \"%.1000s\" %s", buf_text(&path),
                       problem);
}

/* If no choice fits, also reports the errors of the one that has the fewest. */
static void check_choices(struct validation *validation, const struct subject *subject,
                          const json_t *choices, size_t satisfied_max, const char *problem)
{
    size_t satisfied_count = 0, errors_min = SIZE_MAX;
    const json_t *closest = NULL;
    JSON_ARRAY_FOREACH (choice, choices) {
        const size_t errors_count = count_errors(validation, subject, choice);
        satisfied_count += errors_count == 0;
        closest = errors_count < errors_min ? choice : closest;
        errors_min = errors_count < errors_min ? errors_count : errors_min;
    }
    if (choices != NULL && (satisfied_count == 0 || satisfied_count > satisfied_max))
        report_junctor(validation, subject, problem);
    if (satisfied_count == 0 && validation->checker != NULL)
        validate(validation, &(struct subject){closest, subject->value, NULL, subject->path});
}

static void check_junctors(struct validation *validation, const struct subject *subject)
{
    const json_t *all = json_object_get(subject->schema, "allOf");
    const json_t *any = json_object_get(subject->schema, "anyOf");
    const json_t *one = json_object_get(subject->schema, "oneOf");
    const json_t *none = json_object_get(subject->schema, "not");
    JSON_ARRAY_FOREACH (item, all)
        validate(validation, &(struct subject){item, subject->value, NULL, subject->path});
    check_choices(validation, subject, any, SIZE_MAX, "must validate at least one schema (anyOf)");
    check_choices(validation, subject, one, 1, "must validate one and only one schema (oneOf)");
    if (none != NULL && count_errors(validation, subject, none) == 0)
        report_junctor(validation, subject, "must not validate the schema (not)");
}

static void validate(struct validation *validation, const struct subject *subject)
{
    if (subject->schema == NULL || *validation->steps_left < 0 ||
        json_equal(subject->value, subject->old))
        return;
    *validation->steps_left -= VISIT_STEPS;
    check_type(validation, subject);
    check_enum(validation, subject);
    if (json_is_null(subject->value))
        return;
    check_junctors(validation, subject);
    if (json_is_number(subject->value))
        check_number(validation, subject);
    else if (json_is_string(subject->value))
        check_string(validation, subject);
    else if (json_is_array(subject->value))
        check_list(validation, subject);
    else if (json_is_object(subject->value))
        check_object(validation, subject);
}

void structural_validate(struct model_checker *checker, const json_t *schema, json_t *value,
                         const json_t *old, const struct model_path *path, int64_t *steps_left)
{
    struct validation validation = {.checker = checker, .steps_left = steps_left};
    validate(&validation, &(struct subject){schema, value, old, path});
    if (*steps_left < 0)
        model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                           "validation exceeds its cost limit; use fewer or shorter values, or "
                           "simplify the schema's patterns");
}
