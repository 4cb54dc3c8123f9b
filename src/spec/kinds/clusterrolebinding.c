/* rbac.authorization.k8s.io/v1 ClusterRoleBinding: grants a role cluster-wide. */
#include "rbac.h"

static void check(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    spec_rbac_check_subjects(checker, object, path, false);
}

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    SPEC_RBAC_BINDING_FIELDS,
};

static const struct spec_schema_object schema = {"ClusterRoleBinding", fields, SPEC_COUNT(fields),
                                                 check};

static const struct spec_column columns[] = {SPEC_RBAC_BINDING_COLUMNS};

const struct spec_kind_info spec_kind_clusterrolebinding = {
    .kind = SPEC_KIND_CLUSTERROLEBINDING,
    .group = SPEC_RBAC_GROUP,
    .version = "v1",
    .api_version = SPEC_RBAC_GROUP "/v1",
    .name = "ClusterRoleBinding",
    .plural = "clusterrolebindings",
    .singular = "clusterrolebinding",
    .writable = true,
    .name_is_segment = true,
    .schema = &schema,
    .check_update = spec_rbac_check_update,
    SPEC_LIST(columns),
};
