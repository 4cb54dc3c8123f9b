/* apiregistration.k8s.io/v1 APIService: the server of one version of an API group. */
#include <string.h>

#include "base/text.h"
#include "model/object/scale_decision.h"
#include "src/model/kinds/common.h"

static void check_group(struct model_checker *checker, const json_t *spec,
                        const struct model_path *path)
{
    const char *group = field_text(spec, "group");
    if (json_object_get(spec, "service") == NULL || model_group_is_custom(group))
        return;
    if (string_equal(group, MODEL_RESOURCE_METRICS_GROUP))
        model_check_warn(checker, path, "Shoal serves %s itself, and does not call the Service",
                         group);
    else
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must be a domain with at least one dot, and not a built-in group");
}

void model_check_api_service_spec(struct model_checker *checker, json_t *spec,
                                  const struct model_path *path)
{
    const bool is_local = json_object_get(spec, "service") == NULL;
    const bool has_bundle = field_text(spec, "caBundle")[0] != '\0';
    const char first = field_text(spec, "version")[0];
    if (first >= '0' && first <= '9')
        model_check_report(checker, MODEL_PATH_KEY(path, "version"), MODEL_REASON_INVALID,
                           "must start with a letter");
    if (field_text(spec, "group")[0] == '\0' && !string_equal(field_text(spec, "version"), "v1"))
        model_check_report(checker, MODEL_PATH_KEY(path, "group"), MODEL_REASON_REQUIRED,
                           "is required unless version is v1");
    if (is_local && has_bundle)
        model_check_report(checker, MODEL_PATH_KEY(path, "caBundle"), MODEL_REASON_INVALID,
                           "requires service");
    if (field_true(spec, "insecureSkipTLSVerify") && (is_local || has_bundle))
        model_check_report(checker, MODEL_PATH_KEY(path, "insecureSkipTLSVerify"),
                           MODEL_REASON_INVALID,
                           is_local ? "requires service" : "cannot be set together with caBundle");
}

void model_check_api_service(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "%s.%s", field_text(object, "spec.version"),
               field_text(object, "spec.group"));
    if (!string_equal(field_text(object, "metadata.name"), buf_text(&name)))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "name"),
                           MODEL_REASON_INVALID, "must be the version and the group: \"%s\"",
                           buf_text(&name));
    else
        check_group(checker, json_object_get(object, "spec"),
                    MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), "group"));
}

static void fill_service(const json_t *object, struct model_cell *cell)
{
    const json_t *reference = field_at(object, "spec.service");
    if (reference == NULL)
        buf_append_text(&cell->text, "Local");
    else
        buf_printf(&cell->text, "%s/%s", field_text(reference, "namespace"),
                   field_text(reference, "name"));
}

static void fill_available(const json_t *object, struct model_cell *cell)
{
    const json_t *condition =
        field_find(field_at(object, "status.conditions"), "type", "Available");
    buf_append_text(&cell->text, condition != NULL ? field_text(condition, "status") : "Unknown");
    if (string_equal(field_text(condition, "status"), "False"))
        buf_printf(&cell->text, " (%s)", field_text(condition, "reason"));
}

static const struct model_column columns[] = {
    {"Service", "string", false, fill_service, NULL},
    {"Available", "string", false, fill_available, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_apiservice = {
    .kind = MODEL_KIND_APISERVICE,
    MODEL_GROUP_VERSION("apiregistration.k8s.io", "v1"),
    .name = "APIService",
    .plural = "apiservices",
    .singular = "apiservice",
    .category = "api-extensions",
    .writable = true,
    .name_is_segment = true, /* The name of the core group's APIService is "v1.". */
    .allows_plain_finalizers = true,
    .schema = &model_schema_api_service,
    MODEL_LIST(columns),
};
