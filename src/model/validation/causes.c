/* Reports missing and invalid fields in the two ways that their readers need. A person who wrote a
 * manifest gets one error at the field's position. An API client gets the verdict and the causes
 * that Kubernetes would send. */
#include <stdarg.h>
#include <string.h>

#include "base/text.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

/* Longer than any message, because messages quote at most MODEL_SHOWN_CHARS_MAX of the input. */
#define MESSAGE_BYTES_MAX 4096

bool model_check_is_manifest(const struct model_checker *checker)
{
    return checker->documents != NULL;
}

static void report_dubious(struct model_checker *checker, const struct model_path *path,
                           enum model_reason reason, const char *message)
{
    if (model_check_is_manifest(checker)) {
        model_check_report(checker, path, reason, "%s", message);
        return;
    }
    checker->issues->dubious_count++;
    model_check_warn(checker, path, "%s", message);
}

void model_check_dubious(struct model_checker *checker, const struct model_path *path,
                         enum model_reason reason, const char *format, ...)
{
    buf_auto_t message = {.limit_bytes = MESSAGE_BYTES_MAX};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&message, format, arguments);
    va_end(arguments);
    report_dubious(checker, path, reason, buf_text(&message));
}

static bool is_tolerated(const struct model_cause *causes)
{
    return causes != NULL && causes[0].reason == MODEL_REASON_DOCUMENT;
}

static void report_cause(struct model_checker *checker, const struct model_cause *cause,
                         const struct model_path *path, const char *message)
{
    const char *field = string_or_empty(cause->field);
    if (cause->field != NULL)
        path = checker->frame->path;
    for (; string_has_prefix(field, "../") && path->parent != NULL; field += strlen("../"))
        path = path->parent;
    model_check_report(checker, field[0] != '\0' ? MODEL_PATH_KEY(path, field) : path,
                       cause->reason, "%s", cause->message != NULL ? cause->message : message);
}

static void report_causes(struct model_checker *checker, const struct model_cause *causes,
                          const struct model_path *path, const char *message)
{
    if (is_tolerated(causes))
        report_dubious(checker, path, MODEL_REASON_INVALID, message);
    for (const struct model_cause *cause = causes; cause->reason != MODEL_REASON_DOCUMENT; cause++)
        report_cause(checker, cause, path, message);
}

void model_check_report_as(struct model_checker *checker, const struct model_cause *causes,
                           const struct model_path *path, enum model_reason reason,
                           const char *format, ...)
{
    buf_auto_t message = {.limit_bytes = MESSAGE_BYTES_MAX};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&message, format, arguments);
    va_end(arguments);
    if (model_check_is_manifest(checker))
        model_check_report(checker, path, reason, "%s", buf_text(&message));
    else
        report_causes(checker, causes, path, buf_text(&message));
}

/* Returns true if validation continues as if the errors since `errors_before` had not occurred. */
static bool continues(struct model_checker *checker, const struct model_schema_field *field,
                      size_t errors_before)
{
    if (!field->is_checked_further || model_check_is_manifest(checker))
        return checker->errors_count == errors_before;
    checker->passed_over_count += checker->errors_count - errors_before;
    return true;
}

bool model_check_is_harmless(const json_t *value)
{
    const char *text = json_string_value(value);
    for (const char *c = text; c != NULL && *c != '\0'; c++)
        if (*c < ' ' || *c > '~')
            return false;
    return text != NULL && json_string_length(value) <= MODEL_NAME_CHARS_MAX;
}

bool model_check_invalid(struct model_checker *checker, const struct model_schema_field *field,
                         const json_t *value, const struct model_path *path,
                         enum model_reason reason, const char *format, ...)
{
    const size_t errors_before = checker->errors_count;
    buf_auto_t message = {.limit_bytes = MESSAGE_BYTES_MAX};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&message, format, arguments);
    va_end(arguments);
    if (field->if_invalid == NULL || model_check_is_manifest(checker) ||
        (is_tolerated(field->if_invalid) && !model_check_is_harmless(value)))
        model_check_report(checker, path, reason, "%s", buf_text(&message));
    else
        report_causes(checker, field->if_invalid, path, buf_text(&message));
    return continues(checker, field, errors_before);
}

/* Validates an empty object in place of a missing one. Returns true if that reported an error. */
static bool report_children(struct model_checker *checker, const struct model_schema_object *schema,
                            const struct model_path *path)
{
    const size_t errors_before = checker->errors_count;
    json_auto_t *empty = model_json_require(json_object());
    json_decref(model_check_object(checker, schema, empty, path));
    return checker->errors_count > errors_before;
}

void model_check_missing(struct model_checker *checker, const struct model_schema_field *field,
                         const struct model_path *path, const char *message)
{
    const size_t errors_before = checker->errors_count;
    const bool is_single = field->shape == MODEL_SHAPE_SINGLE;
    if (model_check_is_manifest(checker))
        model_check_report(checker, path, MODEL_REASON_REQUIRED, "%s", message);
    else if (field->if_missing != NULL)
        report_causes(checker, field->if_missing, path, message);
    else if (is_single &&
             (field->type == MODEL_TYPE_INT || field->type == MODEL_TYPE_INT_OR_STRING))
        model_check_report(checker, path, MODEL_REASON_INVALID, "%s", message);
    else if (!is_single || field->object == NULL || !report_children(checker, field->object, path))
        model_check_report(checker, path, MODEL_REASON_REQUIRED, "%s", message);
    (void)continues(checker, field, errors_before);
}

void model_check_ratcheted_format(struct model_checker *checker, const json_t *object,
                                  const char *name, enum model_format format,
                                  const struct model_path *path)
{
    const char *text = model_json_text(object, name);
    if (text != NULL && text[0] != '\0' && !model_format_fits(format, text))
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, name), MODEL_REASON_INVALID,
                              "invalid value '%.*s': must be %s", MODEL_SHOWN_CHARS_MAX, text,
                              model_format_expected(format));
}
