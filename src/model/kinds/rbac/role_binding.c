/* rbac.authorization.k8s.io/v1 RoleBinding: grants a role within one namespace. */
#include "src/model/kinds/rbac/rbac.h"

void model_check_role_binding(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    model_rbac_check_subjects(checker, object, path, true);
}

static const struct model_column columns[] = {MODEL_RBAC_BINDING_COLUMNS};

const struct model_kind_info model_kind_rolebinding = {
    .kind = MODEL_KIND_ROLEBINDING,
    MODEL_GROUP_VERSION(MODEL_RBAC_GROUP, "v1"),
    .name = "RoleBinding",
    .plural = "rolebindings",
    .singular = "rolebinding",
    .namespaced = true,
    .writable = true,
    .name_is_segment = true,
    .schema = &model_schema_role_binding,
    .check_update = model_rbac_check_update,
    MODEL_LIST(columns),
};
