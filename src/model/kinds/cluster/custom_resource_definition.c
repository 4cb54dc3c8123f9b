/* apiextensions.k8s.io/v1 CustomResourceDefinition. */
#include "custom/definition_rules.h"
#include "kinds/common.h"
#include "model/custom/definition.h"
#include "model/schema/limits.h"

#define TEXT(name_)          {.name = (name_), .type = MODEL_TYPE_STRING}
#define REQUIRED_TEXT(name_) {.name = (name_), .type = MODEL_TYPE_STRING, .required = true}
#define TEXTS(name_)                                                                               \
    {.name = (name_), .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_LIST, .items_max = 32}
#define OBJECT(name_, schema_)                                                                     \
    {.name = (name_), .type = MODEL_TYPE_OBJECT, .object = &(schema_), .keep_zero = true}
#define SCHEMA(variable, name_, fields_, check_)                                                   \
    static const struct model_schema_object variable = {name_, fields_, MODEL_COUNT(fields_),      \
                                                        check_}

/* ---- Versions */

static const struct model_schema_field column[] = {
    TEXT("name"),
    TEXT("type"),
    TEXT("format"),
    TEXT("description"),
    {.name = "priority", .type = MODEL_TYPE_INT},
    {.name = "jsonPath", .type = MODEL_TYPE_STRING, .bytes_max = 1024},
};
SCHEMA(schema_column, "CustomResourceColumnDefinition", column, NULL);

static const struct model_schema_field selectable_field[] = {TEXT("jsonPath")};
SCHEMA(schema_selectable_field, "SelectableField", selectable_field, NULL);

static const struct model_schema_field scale[] = {
    TEXT("specReplicasPath"), TEXT("statusReplicasPath"), TEXT("labelSelectorPath")};
SCHEMA(schema_scale, "CustomResourceSubresourceScale", scale, NULL);

static const struct model_schema_object schema_status_subresource = {
    "CustomResourceSubresourceStatus", NULL, 0, NULL};

static const struct model_schema_field subresources[] = {
    OBJECT("status", schema_status_subresource), OBJECT("scale", schema_scale)};
SCHEMA(schema_subresources, "CustomResourceSubresources", subresources, NULL);

static const struct model_schema_field validation[] = {
    {.name = "openAPIV3Schema", .keep_zero = true, .atomic = true}};
SCHEMA(schema_validation, "CustomResourceValidation", validation, NULL);

static const struct model_schema_field version[] = {
    TEXT("name"),
    {.name = "served", .type = MODEL_TYPE_BOOL, .keep_zero = true, .default_value = "false"},
    {.name = "storage", .type = MODEL_TYPE_BOOL, .keep_zero = true, .default_value = "false"},
    {.name = "deprecated", .type = MODEL_TYPE_BOOL},
    TEXT("deprecationWarning"),
    OBJECT("schema", schema_validation),
    OBJECT("subresources", schema_subresources),
    {.name = "additionalPrinterColumns", MODEL_OBJECT_LIST(schema_column), .items_max = 64},
    {.name = "selectableFields", MODEL_OBJECT_LIST(schema_selectable_field), .items_max = 64},
};
SCHEMA(schema_version, "CustomResourceDefinitionVersion", version, NULL);

/* ---- Conversion */

static const struct model_schema_field service[] = {
    REQUIRED_TEXT("namespace"),
    REQUIRED_TEXT("name"),
    TEXT("path"),
    {.name = "port", .type = MODEL_TYPE_INT, .min = 1, .max = 65535, .default_value = "443"},
};
SCHEMA(schema_service, "ServiceReference", service, NULL);

static const struct model_schema_field client_config[] = {
    TEXT("url"),
    OBJECT("service", schema_service),
    {.name = "caBundle",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_BASE64,
     .bytes_max = 262144},
};
SCHEMA(schema_client_config, "WebhookClientConfig", client_config, NULL);

static const struct model_schema_field webhook[] = {OBJECT("clientConfig", schema_client_config),
                                                    TEXTS("conversionReviewVersions")};
SCHEMA(schema_webhook, "WebhookConversion", webhook, NULL);

static const struct model_schema_field conversion[] = {
    {.name = "strategy",
     .type = MODEL_TYPE_STRING,
     .values = (const char *const[]){"None", "Webhook", NULL},
     .required = true},
    OBJECT("webhook", schema_webhook),
};
SCHEMA(schema_conversion, "CustomResourceConversion", conversion, NULL);

/* ---- The definition */

static const struct model_schema_field names[] = {TEXT("plural"),      TEXT("singular"),
                                                  TEXTS("shortNames"), TEXT("kind"),
                                                  TEXT("listKind"),    TEXTS("categories")};
SCHEMA(schema_names, "CustomResourceDefinitionNames", names, NULL);

static const struct model_schema_field spec[] = {
    TEXT("group"),
    {.name = "names", MODEL_OBJECT(schema_names), .default_value = "{}"},
    TEXT("scope"),
    {.name = "versions", MODEL_OBJECT_LIST(schema_version), .items_max = MODEL_VERSIONS_MAX},
    {.name = "conversion",
     MODEL_OBJECT(schema_conversion),
     .default_value = "{\"strategy\":\"None\"}"},
    {.name = "preserveUnknownFields", .type = MODEL_TYPE_BOOL},
};
SCHEMA(schema_spec, "CustomResourceDefinitionSpec", spec, NULL);

static const struct model_schema_field fields[] = {
    MODEL_FIELDS_BEGIN,
    {.name = "spec", MODEL_OBJECT(schema_spec), .default_value = "{}"},
    MODEL_FIELD_STATUS,
};
SCHEMA(schema, "CustomResourceDefinition", fields, definition_check);

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char why[] = "delete the definition and its objects, and create it again";
    model_check_fixed(checker, before, after, "spec.scope", MODEL_REASON_INVALID, why);
    model_check_fixed(checker, before, after, "spec.names.kind", MODEL_REASON_INVALID, why);
}

static const struct model_column columns[] = {
    {"Created At", "date", false, NULL, "metadata.creationTimestamp"},
};

const struct model_kind_info model_kind_customresourcedefinition = {
    .kind = MODEL_KIND_CUSTOMRESOURCEDEFINITION,
    MODEL_GROUP_VERSION("apiextensions.k8s.io", "v1"),
    .name = "CustomResourceDefinition",
    .plural = "customresourcedefinitions",
    .singular = "customresourcedefinition",
    .short_name = "crd",
    .other_short_name = "crds",
    .category = "api-extensions",
    .writable = true,
    .apply_priority = MODEL_APPLY_PRIORITY_MAX, /* Apply a definition before its objects. */
    .defines_resource = true,
    .values_max = MODEL_REQUEST_VALUES_MAX,
    .allows_plain_finalizers = true,
    .schema = &schema,
    .check_update = check_update,
    MODEL_LIST(columns),
};
