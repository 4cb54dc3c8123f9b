/* Cross-field validation of metadata and label selectors, following the Kubernetes rules. */
#include <stdlib.h>
#include <string.h>

#include "check.h"
#include "decode.h"
#include "json.h"
#include "names.h"

void spec_check_object_meta(struct spec_checker *checker, json_t *object,
                            const struct spec_path *path)
{
    const struct spec_kind_info *kind = spec_kind_info(checker->kind);
    const enum spec_format format = kind->name_is_label     ? SPEC_FORMAT_LABEL_NAME
                                    : kind->name_is_segment ? SPEC_FORMAT_PATH_SEGMENT
                                                            : SPEC_FORMAT_SUBDOMAIN;
    const char *name = spec_json_text(object, "name");
    if (name != NULL && !spec_format_fits(format, name))
        spec_check_report(checker, SPEC_PATH_KEY(path, "name"), SPEC_REASON_INVALID,
                          "invalid value '%.*s': must be %s", SPEC_SHOWN_CHARS_MAX, name,
                          spec_format_expected(format));
    spec_check_meta(checker, object, path);
}

void spec_check_meta(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    size_t total_bytes = 0;
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(object, "annotations"), key, value) total_bytes +=
        strlen(key) + json_string_length(value);
    if (total_bytes > SPEC_ANNOTATIONS_BYTES_MAX)
        spec_check_report(checker, SPEC_PATH_KEY(path, "annotations"), SPEC_REASON_TOO_LONG,
                          "total size is %zu bytes; the limit is %zu", total_bytes,
                          SPEC_ANNOTATIONS_BYTES_MAX);
    else
        spec_check_annotations(checker, object, path);
}

/* --- selectors --- */

void spec_check_selector_expression(struct spec_checker *checker, json_t *object,
                                    const struct spec_path *path)
{
    const char *operator= spec_json_text(object, "operator");
    size_t values_count = json_array_size(json_object_get(object, "values"));
    if (operator== NULL)
        return;
    bool wants_values = strcmp(operator, "In") == 0 || strcmp(operator, "NotIn") == 0;
    if (wants_values && values_count == 0 && spec_check_clean(checker))
        spec_check_report(checker, SPEC_PATH_KEY(path, "values"), SPEC_REASON_REQUIRED,
                          "is required when operator is In or NotIn");
    else if (!wants_values && values_count > 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "values"), SPEC_REASON_FORBIDDEN,
                          "must be empty when operator is Exists or DoesNotExist");
}
