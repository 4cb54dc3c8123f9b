/* rbac.authorization.k8s.io/v1 Role: permissions within one namespace. */
#include "rbac.h"

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "rules",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_policy_rule,
     .items_max = 1000},
};

static const struct spec_schema_object schema = {"Role", fields, SPEC_COUNT(fields), NULL};

static const struct spec_column columns[] = {SPEC_RBAC_ROLE_COLUMNS};

const struct spec_kind_info spec_kind_role = {
    .kind = SPEC_KIND_ROLE,
    .group = SPEC_RBAC_GROUP,
    .version = "v1",
    .api_version = SPEC_RBAC_GROUP "/v1",
    .name = "Role",
    .plural = "roles",
    .singular = "role",
    .namespaced = true,
    .writable = true,
    .name_is_segment = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
