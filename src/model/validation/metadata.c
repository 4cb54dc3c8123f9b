/* Cross-field validation of metadata and label selectors, following the Kubernetes rules. */
#include <stdlib.h>
#include <string.h>

#include "checker.h"
#include "encoding/json/json.h"
#include "formats.h"

void model_check_object_meta(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    const struct model_kind_info *kind = model_kind_info(checker->kind);
    const enum model_format format = kind->name_is_label     ? MODEL_FORMAT_LABEL_NAME
                                     : kind->name_is_segment ? MODEL_FORMAT_PATH_SEGMENT
                                                             : MODEL_FORMAT_SUBDOMAIN;
    const char *name = model_json_text(object, "name");
    if (name != NULL && !model_format_fits(format, name))
        model_check_report(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_INVALID,
                           "invalid value '%.*s': must be %s", MODEL_SHOWN_CHARS_MAX, name,
                           model_format_expected(format));
    model_check_meta(checker, object, path);
}

void model_check_meta(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    size_t total_bytes = 0;
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(object, "annotations"), key, value) total_bytes +=
        strlen(key) + json_string_length(value);
    if (total_bytes > MODEL_ANNOTATIONS_BYTES_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "annotations"), MODEL_REASON_TOO_LONG,
                           "total size is %zu bytes; the limit is %zu", total_bytes,
                           MODEL_ANNOTATIONS_BYTES_MAX);
    else
        model_check_annotations(checker, object, path);
}

/* --- selectors --- */

void model_check_selector_expression(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    const char *operator= model_json_text(object, "operator");
    size_t values_count = json_array_size(json_object_get(object, "values"));
    if (operator== NULL)
        return;
    bool wants_values = strcmp(operator, "In") == 0 || strcmp(operator, "NotIn") == 0;
    if (wants_values && values_count == 0 && model_check_has_no_errors(checker))
        model_check_report(checker, MODEL_PATH_KEY(path, "values"), MODEL_REASON_REQUIRED,
                           "is required when operator is In or NotIn");
    else if (!wants_values && values_count > 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "values"), MODEL_REASON_FORBIDDEN,
                           "must be empty when operator is Exists or DoesNotExist");
}
