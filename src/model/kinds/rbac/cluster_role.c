/* rbac.authorization.k8s.io/v1 ClusterRole: permissions that apply cluster-wide or in the namespace
 * of a RoleBinding. */
#include "src/model/kinds/rbac/rbac.h"

static const struct model_column columns[] = {MODEL_RBAC_ROLE_COLUMNS};

const struct model_kind_info model_kind_clusterrole = {
    .kind = MODEL_KIND_CLUSTERROLE,
    MODEL_GROUP_VERSION(MODEL_RBAC_GROUP, "v1"),
    .name = "ClusterRole",
    .plural = "clusterroles",
    .singular = "clusterrole",
    .writable = true,
    .name_is_segment = true,
    .schema = &model_schema_cluster_role,
    MODEL_LIST(columns),
};
