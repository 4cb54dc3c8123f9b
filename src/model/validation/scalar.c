/* Validates scalars: strings, numbers, booleans and quantities. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/text.h"
#include "model/units/quantity.h"
#include "model/validation/suggest.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

const char *model_number_text(const json_t *json, char text[static 40])
{
    if (json_is_integer(json)) {
        snprintf(text, 40, "%" JSON_INTEGER_FORMAT, json_integer_value(json));
        return text;
    }
    for (int digits = 15; digits <= 17; digits++) {
        snprintf(text, 40, "%.*g", digits, json_real_value(json));
        if (strtod(text, NULL) == json_real_value(json))
            break;
    }
    return text;
}

/* Returns a number or boolean as the user wrote it, so that a message never shows 1.10 as 1.1.
 * Falls back to the JSON form. */
static const char *written(const struct model_checker *checker, const json_t *json,
                           const struct model_path *path, char text[static 40])
{
    const char *source = checker->documents != NULL
                             ? model_documents_source(checker->documents, checker->document, path)
                             : NULL;
    if (source != NULL)
        return source;
    return json_is_boolean(json) ? (json_is_true(json) ? "true" : "false")
                                 : model_number_text(json, text);
}

/* --- strings --- */

static void report_not_text(struct model_checker *checker, const json_t *json,
                            const struct model_path *path)
{
    char text[40];
    if (json_is_boolean(json))
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "must be a string, not a boolean; write \"%s\" in quotes",
                           written(checker, json, path, text));
    else if (json_is_number(json))
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "must be a string, not a number; write \"%s\" in quotes",
                           written(checker, json, path, text));
    else
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be a string, not %s",
                           model_json_type_name(json));
}

/* Returns true if the value is kept anyway. */
static bool report_choice(struct model_checker *checker, const struct model_schema_field *field,
                          const json_t *json, const struct model_path *path)
{
    const char *text = json_text(json);
    const char *const *values = field->values;
    struct buf all;
    buf_init(&all, 1024);
    struct model_nearest nearest;
    model_nearest_init(&nearest, text);
    for (size_t i = 0; values[i] != NULL; i++) {
        buf_printf(&all, "%s%s", i == 0 ? "" : values[i + 1] != NULL ? ", " : " or ", values[i]);
        model_nearest_offer(&nearest, values[i]);
    }
    if (nearest.best != NULL)
        buf_printf(&all, "; did you mean %s?", nearest.best);
    bool is_accepted = model_check_invalid(checker, field, json, path, MODEL_REASON_NOT_SUPPORTED,
                                           "unsupported value '%.*s': must be %s",
                                           MODEL_SHOWN_CHARS_MAX, text, buf_text(&all));
    buf_fini(&all);
    return is_accepted;
}

static bool listed(const char *const *values, const char *text)
{
    for (; *values != NULL; values++)
        if (string_equal(*values, text))
            return true;
    return false;
}

/* Returns true if the value is kept anyway. */
static bool report_format(struct model_checker *checker, const struct model_schema_field *field,
                          const json_t *json, const struct model_path *path)
{
    const char *text = json_text(json);
    const enum model_format format = field->format;
    const char *problem = format == MODEL_FORMAT_IMAGE ? model_image_problem(text) : NULL;
    const char *near = format == MODEL_FORMAT_CAPABILITY ? model_capability_suggest(text) : NULL;
    if (problem != NULL)
        return model_check_invalid(checker, field, json, path, MODEL_REASON_INVALID,
                                   "invalid image reference '%.*s': %s", MODEL_SHOWN_CHARS_MAX,
                                   text, problem);
    if (near != NULL)
        return model_check_invalid(checker, field, json, path, MODEL_REASON_NOT_SUPPORTED,
                                   "'%.*s' is not a Linux capability; did you mean %s?",
                                   MODEL_SHOWN_CHARS_MAX, text, near);
    /* Kubernetes fails to decode a document with malformed binary data. */
    const enum model_reason reason =
        format == MODEL_FORMAT_BASE64 ? MODEL_REASON_TYPE_INVALID : MODEL_REASON_INVALID;
    return model_check_invalid(checker, field, json, path, reason,
                               "invalid value '%.*s': must be %s", MODEL_SHOWN_CHARS_MAX, text,
                               model_format_expected(format));
}

/* Normalizes a capability name, so that "cap_net_admin" becomes "NET_ADMIN". */
static json_t *capability_json(const char *text)
{
    char name[MODEL_WORD_CHARS_MAX + 1];
    size_t count = 0;
    for (const char *c = text; *c != '\0' && count < MODEL_WORD_CHARS_MAX; c++)
        name[count++] = (char)(*c >= 'a' && *c <= 'z' ? *c - 'a' + 'A' : *c);
    name[count] = '\0';
    return json_string(string_has_prefix(name, "CAP_") ? name + 4 : name);
}

static json_t *check_text(struct model_checker *checker, const struct model_schema_field *field,
                          json_t *json, const struct model_path *path)
{
    const char *text = json_string_value(json);
    if (text == NULL) {
        report_not_text(checker, json, path);
        return NULL;
    }
    /* Skip the checks for an empty string, which means "unset", unless it is an item of a list or
     * map. */
    bool counts = text[0] != '\0' || field->shape != MODEL_SHAPE_SINGLE;
    if (counts && field->values != NULL && !listed(field->values, text))
        return report_choice(checker, field, json, path) ? json_incref(json) : NULL;
    if (counts && !model_format_fits(field->format, text))
        return report_format(checker, field, json, path) ? json_incref(json) : NULL;
    if (counts && field->format == MODEL_FORMAT_CAPABILITY)
        return capability_json(text);
    return json_incref(json);
}

/* --- numbers and booleans --- */

static bool in_range(struct model_checker *checker, const struct model_schema_field *field,
                     const json_t *json, const struct model_path *path)
{
    json_int_t value = json_integer_value(json);
    char text[40];
    int64_t min = field->min, max = field->max;
    if (min == 0 && max == 0) {
        min = INT32_MIN;
        max = INT32_MAX;
    }
    if (value >= min && value <= max)
        return true;
    if (value == 0 && field->required && !model_check_is_manifest(checker)) {
        model_check_missing(checker, field, path, "must not be 0");
        return false;
    }
    return model_check_invalid(checker, field, json, path, MODEL_REASON_INVALID,
                               "must be between %" PRId64 " and %" PRId64 ", not %s", min, max,
                               written(checker, json, path, text));
}

static json_t *check_integer(struct model_checker *checker, const struct model_schema_field *field,
                             json_t *json, const struct model_path *path)
{
    if (json_is_integer(json))
        return in_range(checker, field, json, path) ? json_incref(json) : NULL;
    const char *text = json_string_value(json);
    char number[40];
    if (text != NULL && text[0] != '\0' && strspn(text, "0123456789") == strlen(text))
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "must be an integer, not a string; write %.*s without quotes",
                           MODEL_SHOWN_CHARS_MAX, text);
    else if (text != NULL)
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "'%.*s' is not an integer",
                           MODEL_SHOWN_CHARS_MAX, text);
    else if (json_is_real(json))
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "%s is not an integer",
                           written(checker, json, path, number));
    else
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be an integer, not %s",
                           model_json_type_name(json));
    return NULL;
}

static json_t *check_boolean(struct model_checker *checker, json_t *json,
                             const struct model_path *path)
{
    if (json_is_boolean(json))
        return json_incref(json);
    const char *text = json_string_value(json);
    if (text != NULL && STRING_IS_ONE_OF(text, "true", "false"))
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "must be true or false, not a string; write %s without quotes", text);
    else if (text != NULL)
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "must be true or false, not '%.*s'", MODEL_SHOWN_CHARS_MAX, text);
    else
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "must be true or false, not %s", model_json_type_name(json));
    return NULL;
}

static json_t *check_int_or_string(struct model_checker *checker,
                                   const struct model_schema_field *field, json_t *json,
                                   const struct model_path *path)
{
    const char *text = json_string_value(json);
    struct model_schema_field number = *field;
    if (field->max == 0) {
        number.min = field->format == MODEL_FORMAT_PORT ? 1 : 0;
        number.max = field->format == MODEL_FORMAT_PORT ? 65535 : INT32_MAX;
    }
    if (json_is_integer(json))
        return check_integer(checker, &number, json, path);
    /* A field whose own range includes 0 is optional, and "" is the other way to omit it. */
    bool is_omitted = text != NULL && text[0] == '\0' && field->max != 0 && field->min == 0;
    if (is_omitted || (text != NULL && model_format_fits(field->format, text)))
        return json_incref(json);
    if (text != NULL)
        return report_format(checker, field, json, path) ? json_incref(json) : NULL;
    model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be %s, not %s",
                       model_format_expected(field->format), model_json_type_name(json));
    return NULL;
}

/* --- quantities --- */

static enum model_quantity_result
parse_quantity(enum model_resource_kind kind, const char *text,
               char canonical[static MODEL_QUANTITY_TEXT_BYTES_MAX])
{
    uint64_t value = 0;
    enum model_quantity_result result =
        kind == MODEL_RESOURCE_CPU     ? model_quantity_parse_milli(text, &value)
        : kind == MODEL_RESOURCE_BYTES ? model_quantity_parse_whole(text, &value)
                                       : model_quantity_parse_count(text, &value);
    if (result != MODEL_QUANTITY_OK)
        return result;
    if (kind == MODEL_RESOURCE_CPU)
        model_quantity_format_milli(value, canonical);
    else if (kind == MODEL_RESOURCE_BYTES)
        model_quantity_format_whole(value, canonical);
    else
        snprintf(canonical, MODEL_QUANTITY_TEXT_BYTES_MAX, "%" PRIu64, value);
    return result;
}

static const char *quantity_example(enum model_resource_kind kind)
{
    return kind == MODEL_RESOURCE_CPU     ? "2, 500m or 0.5"
           : kind == MODEL_RESOURCE_BYTES ? "64Mi, 1.5Gi or 500M"
                                          : "1 or 2";
}

static void report_quantity(struct model_checker *checker, enum model_resource_kind kind,
                            enum model_quantity_result result, const json_t *json,
                            const struct model_path *path)
{
    char number[40];
    const char *text =
        json_is_string(json) ? json_text(json) : written(checker, json, path, number);
    size_t digits = strspn(text, "0123456789");
    if (result == MODEL_QUANTITY_NEGATIVE)
        model_check_report(checker, path, MODEL_REASON_INVALID, "must not be negative");
    else if (result == MODEL_QUANTITY_TOO_LARGE)
        model_check_report(checker, path, MODEL_REASON_INVALID, "'%.*s' is too large",
                           MODEL_SHOWN_CHARS_MAX, text);
    else if (result == MODEL_QUANTITY_FRACTION && kind == MODEL_RESOURCE_COUNT)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "'%.*s' is not an integer; devices cannot be divided",
                           MODEL_SHOWN_CHARS_MAX, text);
    else if (result == MODEL_QUANTITY_FRACTION && string_equal(text + digits, "m"))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "'%s' means thousandths of a byte; did you mean %.*sM or %.*sMi?", text,
                           (int)digits, text, (int)digits, text);
    else if (result == MODEL_QUANTITY_FRACTION)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "'%.*s' is less than one byte; use a value such as %s",
                           MODEL_SHOWN_CHARS_MAX, text, quantity_example(kind));
    else
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "'%.*s' is not a quantity; use a value such as %s",
                           MODEL_SHOWN_CHARS_MAX, text, quantity_example(kind));
}

static json_t *check_quantity(struct model_checker *checker, const struct model_schema_field *field,
                              json_t *json, const struct model_path *path)
{
    enum model_resource_kind kind = field->milli    ? MODEL_RESOURCE_CPU
                                    : path->map_key ? model_resource_kind(path->key)
                                                    : MODEL_RESOURCE_BYTES;
    char number[40], canonical[MODEL_QUANTITY_TEXT_BYTES_MAX];
    if (!json_is_string(json) && !json_is_number(json)) {
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID,
                           "must be a quantity, not %s; use a value such as %s",
                           model_json_type_name(json), quantity_example(kind));
        return NULL;
    }
    const char *text = json_is_string(json) ? json_text(json) : model_number_text(json, number);
    enum model_quantity_result result = parse_quantity(kind, text, canonical);
    if (result != MODEL_QUANTITY_OK) {
        report_quantity(checker, kind, result, json, path);
        return NULL;
    }
    return json_string(canonical);
}

json_t *model_check_scalar(struct model_checker *checker, const struct model_schema_field *field,
                           json_t *json, const struct model_path *path)
{
    if (json_string_length(json) > model_schema_bytes_max(field)) {
        model_check_report(checker, path, MODEL_REASON_TOO_LONG,
                           "is %zu bytes long; the limit is %u", json_string_length(json),
                           model_schema_bytes_max(field));
        return NULL;
    }
    switch (field->type) {
    case MODEL_TYPE_STRING:
        return check_text(checker, field, json, path);
    case MODEL_TYPE_BOOL:
        return check_boolean(checker, json, path);
    case MODEL_TYPE_INT:
        return check_integer(checker, field, json, path);
    case MODEL_TYPE_QUANTITY:
        return check_quantity(checker, field, json, path);
    case MODEL_TYPE_INT_OR_STRING:
        return check_int_or_string(checker, field, json, path);
    case MODEL_TYPE_ANY:
    case MODEL_TYPE_OBJECT:
        break;
    }
    return model_json_copy(json);
}
