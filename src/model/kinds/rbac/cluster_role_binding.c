/* rbac.authorization.k8s.io/v1 ClusterRoleBinding: grants a role cluster-wide. */
#include "src/model/kinds/rbac/rbac.h"

void model_check_cluster_role_binding(struct model_checker *checker, json_t *object,
                                      const struct model_path *path)
{
    model_rbac_check_subjects(checker, object, path, false);
}

static const struct model_column columns[] = {MODEL_RBAC_BINDING_COLUMNS};

const struct model_kind_info model_kind_clusterrolebinding = {
    .kind = MODEL_KIND_CLUSTERROLEBINDING,
    MODEL_GROUP_VERSION(MODEL_RBAC_GROUP, "v1"),
    .name = "ClusterRoleBinding",
    .plural = "clusterrolebindings",
    .singular = "clusterrolebinding",
    .writable = true,
    .name_is_segment = true,
    .schema = &model_schema_cluster_role_binding,
    .check_update = model_rbac_check_update,
    MODEL_LIST(columns),
};
