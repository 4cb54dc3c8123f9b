/* rbac.authorization.k8s.io/v1 Role: permissions within one namespace. */
#include "src/model/kinds/rbac/rbac.h"

static const struct model_column columns[] = {MODEL_RBAC_ROLE_COLUMNS};

const struct model_kind_info model_kind_role = {
    .kind = MODEL_KIND_ROLE,
    MODEL_GROUP_VERSION(MODEL_RBAC_GROUP, "v1"),
    .name = "Role",
    .plural = "roles",
    .singular = "role",
    .namespaced = true,
    .writable = true,
    .name_is_segment = true,
    .schema = &model_schema_role,
    MODEL_LIST(columns),
};
