/* apiregistration.k8s.io/v1 APIService: the server of one version of an API group. */
#include <string.h>

#include "kinds/common.h"
#include "model/object/scale_decision.h"

/* Kubernetes accepts any name, although no Service can have it. */
#define NAME(name_)                                                                                \
    {.name = (name_),                                                                              \
     .type = MODEL_TYPE_STRING,                                                                    \
     .format = MODEL_FORMAT_LABEL_NAME,                                                            \
     .required = true,                                                                             \
     .if_invalid = MODEL_TOLERATED}

static const struct model_schema_field service[] = {
    NAME("namespace"),
    NAME("name"),
    {.name = "port", .type = MODEL_TYPE_INT, .min = 1, .max = 65535, .default_value = "443"},
};
static const struct model_schema_object schema_service = {"ServiceReference", service,
                                                          MODEL_COUNT(service), NULL};

static void check_group(struct model_checker *checker, const json_t *spec,
                        const struct model_path *path)
{
    const char *group = field_text(spec, "group");
    if (json_object_get(spec, "service") == NULL || model_group_is_custom(group))
        return;
    if (strcmp(group, MODEL_RESOURCE_METRICS_GROUP) == 0)
        model_check_warn(checker, path, "Shoal serves %s itself, and does not call the Service",
                         group);
    else
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must be a domain with at least one dot, and not a built-in group");
}

static void check_spec(struct model_checker *checker, json_t *spec, const struct model_path *path)
{
    const bool is_local = json_object_get(spec, "service") == NULL;
    const bool has_bundle = field_text(spec, "caBundle")[0] != '\0';
    const char first = field_text(spec, "version")[0];
    if (first >= '0' && first <= '9')
        model_check_report(checker, MODEL_PATH_KEY(path, "version"), MODEL_REASON_INVALID,
                           "must start with a letter");
    if (field_text(spec, "group")[0] == '\0' && strcmp(field_text(spec, "version"), "v1") != 0)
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

static const struct model_schema_field spec[] = {
    {.name = "service", MODEL_OBJECT(schema_service), .keep_zero = true},
    {.name = "group",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .is_checked_further = true},
    {.name = "version",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_NAME,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID)),
     .is_checked_further = true},
    {.name = "insecureSkipTLSVerify", .type = MODEL_TYPE_BOOL},
    {.name = "caBundle",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_BASE64,
     .bytes_max = 262144},
    {.name = "groupPriorityMinimum",
     .type = MODEL_TYPE_INT,
     .min = 1,
     .max = 20000,
     .required = true},
    {.name = "versionPriority", .type = MODEL_TYPE_INT, .min = 1, .max = 1000, .required = true},
};
static const struct model_schema_object schema_spec = {"APIServiceSpec", spec, MODEL_COUNT(spec),
                                                       check_spec};

static void check_root(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "%s.%s", field_text(object, "spec.version"),
               field_text(object, "spec.group"));
    if (strcmp(field_text(object, "metadata.name"), buf_text(&name)) != 0)
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "name"),
                           MODEL_REASON_INVALID, "must be the version and the group: \"%s\"",
                           buf_text(&name));
    else
        check_group(checker, json_object_get(object, "spec"),
                    MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), "group"));
}

static const struct model_schema_field fields[] = {
    MODEL_FIELDS_BEGIN,
    {.name = "spec",
     MODEL_OBJECT(schema_spec),
     .required = true,
     .if_missing = MODEL_CAUSES(
         MODEL_AT("metadata.name", INVALID, "must be the version and the group"),
         MODEL_AT("spec.group", REQUIRED, NULL), MODEL_AT("spec.version", INVALID, "is required"),
         MODEL_AT("spec.groupPriorityMinimum", INVALID, "is required"),
         MODEL_AT("spec.versionPriority", INVALID, "is required"))},
    MODEL_FIELD_STATUS,
};
static const struct model_schema_object schema = {"APIService", fields, MODEL_COUNT(fields),
                                                  check_root};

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
    if (strcmp(field_text(condition, "status"), "False") == 0)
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
    .schema = &schema,
    MODEL_LIST(columns),
};
