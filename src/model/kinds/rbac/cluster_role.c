/* rbac.authorization.k8s.io/v1 ClusterRole: permissions that apply cluster-wide or in the namespace
 * of a RoleBinding. */
#include "rbac.h"

static const struct model_schema_field aggregation[] = {
    {.name = "clusterRoleSelectors",
     .type = MODEL_TYPE_OBJECT,
     .shape = MODEL_SHAPE_LIST,
     .object = &model_schema_label_selector,
     .items_max = 64,
     .required = true},
};

static const struct model_schema_object schema_aggregation = {"AggregationRule", aggregation,
                                                              MODEL_COUNT(aggregation), NULL};

static const struct model_schema_field fields[] = {
    MODEL_FIELDS_BEGIN,
    {.name = "rules",
     .type = MODEL_TYPE_OBJECT,
     .shape = MODEL_SHAPE_LIST,
     .object = &model_schema_policy_rule,
     .items_max = 1000},
    {.name = "aggregationRule",
     .type = MODEL_TYPE_OBJECT,
     .object = &schema_aggregation,
     .keep_zero = true},
};

static const struct model_schema_object schema = {"ClusterRole", fields, MODEL_COUNT(fields), NULL};

static const struct model_column columns[] = {MODEL_RBAC_ROLE_COLUMNS};

const struct model_kind_info model_kind_clusterrole = {
    .kind = MODEL_KIND_CLUSTERROLE,
    MODEL_GROUP_VERSION(MODEL_RBAC_GROUP, "v1"),
    .name = "ClusterRole",
    .plural = "clusterroles",
    .singular = "clusterrole",
    .writable = true,
    .name_is_segment = true,
    .schema = &schema,
    MODEL_LIST(columns),
};
