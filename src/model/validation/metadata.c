/* Cross-field validation of metadata and label selectors, following the Kubernetes rules. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/object/finalizers.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

static void check_name(struct model_checker *checker, const char *name,
                       const struct model_path *path)
{
    const struct model_kind_info *kind = model_kind_info(checker->kind);
    const enum model_format format = kind->name_is_label     ? MODEL_FORMAT_LABEL_NAME
                                     : kind->name_is_segment ? MODEL_FORMAT_PATH_SEGMENT
                                                             : MODEL_FORMAT_SUBDOMAIN;
    const struct model_path *at = MODEL_PATH_KEY(path, "name");
    const bool is_manifest = model_check_is_manifest(checker);
    if (!model_format_fits(format, name))
        model_check_report(checker, at, MODEL_REASON_INVALID, "invalid value '%.*s': must be %s",
                           MODEL_SHOWN_CHARS_MAX, name, model_format_expected(format));
    else if (is_manifest && strlen(name) > MODEL_NAME_CHARS_MAX)
        model_check_report(checker, at, MODEL_REASON_INVALID, "must be at most %d characters",
                           MODEL_NAME_CHARS_MAX);
    if (!is_manifest && kind->labels_with_name != NULL && !model_format_fits(format, name) &&
        !model_format_fits(MODEL_FORMAT_LABEL_VALUE, name))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, kind->labels_with_name),
                           MODEL_REASON_INVALID, "the name must also be a valid label value");
}

static void check_finalizers(struct model_checker *checker, const json_t *metadata,
                             const struct model_path *path)
{
    const json_t *list = json_object_get(metadata, "finalizers");
    const struct model_deletion deletion = model_deletion_of_metadata(metadata);
    const bool allows_plain =
        model_kind_info(checker->kind)->allows_plain_finalizers && !checker->is_legacy_version;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = json_text(json_array_get(list, i));
        const struct model_path *at = MODEL_PATH_INDEX(path, i);
        if (!model_format_fits(MODEL_FORMAT_QUALIFIED, name))
            model_check_report_as(checker, MODEL_CAUSES(MODEL_AT("finalizers", INVALID, NULL)), at,
                                  MODEL_REASON_INVALID, "invalid value '%.*s': must be %s",
                                  MODEL_SHOWN_CHARS_MAX, name,
                                  model_format_expected(MODEL_FORMAT_QUALIFIED));
        if (!allows_plain && strchr(name, '/') == NULL &&
            !STRING_IS_ONE_OF(name, "kubernetes", MODEL_FINALIZER_ORPHAN,
                              MODEL_FINALIZER_FOREGROUND))
            model_check_ratcheted(checker, at, MODEL_REASON_INVALID,
                                  "must have a domain prefix, such as example.com/cleanup");
    }
    if (deletion.orphans && deletion.foreground)
        model_check_ratcheted(checker, path, MODEL_REASON_INVALID,
                              "cannot have both " MODEL_FINALIZER_ORPHAN
                              " and " MODEL_FINALIZER_FOREGROUND);
}

static void check_owners(struct model_checker *checker, const json_t *list,
                         const struct model_path *path)
{
    size_t controllers_count = 0;
    JSON_ARRAY_FOREACH (item, list)
        controllers_count += json_is_true(json_object_get(item, "controller"));
    if (controllers_count > 1)
        model_check_ratcheted(checker, path, MODEL_REASON_INVALID,
                              "only one owner can be the controller");
}

void model_check_object_meta(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    const char *name = model_json_text(object, "name");
    if (name != NULL)
        check_name(checker, name, path);
    check_finalizers(checker, object, MODEL_PATH_KEY(path, "finalizers"));
    check_owners(checker, json_object_get(object, "ownerReferences"),
                 MODEL_PATH_KEY(path, "ownerReferences"));
    model_check_meta(checker, object, path);
}

void model_check_meta(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    size_t total_bytes = 0;
    JSON_OBJECT_FOREACH (key, value, json_object_get(object, "annotations"))
        total_bytes += strlen(key) + json_string_length(value);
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
    const char *operator = model_json_text(object, "operator");
    size_t values_count = json_array_size(json_object_get(object, "values"));
    if (operator == NULL)
        return;
    bool wants_values = STRING_IS_ONE_OF(operator, "In", "NotIn");
    if (wants_values && values_count == 0 && model_check_has_no_errors(checker))
        model_check_report(checker, MODEL_PATH_KEY(path, "values"), MODEL_REASON_REQUIRED,
                           "is required when operator is In or NotIn");
    else if (!wants_values && values_count > 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "values"), MODEL_REASON_FORBIDDEN,
                           "must be empty when operator is Exists or DoesNotExist");
}
