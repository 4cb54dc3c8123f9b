/* apiextensions.k8s.io/v1 CustomResourceDefinition. */
#include "model/custom/definition.h"
#include "model/schema/limits.h"
#include "src/model/custom/definition_rules.h"
#include "src/model/kinds/common.h"

/* ---- The definition */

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
    .schema = &model_schema_custom_resource_definition,
    .check_update = check_update,
    MODEL_LIST(columns),
};
