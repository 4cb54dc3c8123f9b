/* rbac.authorization.k8s.io/v1 ClusterRole: permissions that apply cluster-wide or in the namespace
 * of a RoleBinding. */
#include "rbac.h"

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "rules",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_policy_rule,
     .items_max = 1000},
    {.name = "aggregationRule",
     .support = SPEC_REFUSED,
     .reason = "role aggregation is not implemented; list the rules explicitly"},
};

static const struct spec_schema_object schema = {"ClusterRole", fields, SPEC_COUNT(fields), NULL};

static const struct spec_column columns[] = {SPEC_RBAC_ROLE_COLUMNS};

const struct spec_kind_info spec_kind_clusterrole = {
    .kind = SPEC_KIND_CLUSTERROLE,
    .group = SPEC_RBAC_GROUP,
    .version = "v1",
    .api_version = SPEC_RBAC_GROUP "/v1",
    .name = "ClusterRole",
    .plural = "clusterroles",
    .singular = "clusterrole",
    .writable = true,
    .name_is_segment = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
