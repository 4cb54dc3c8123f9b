/* Definitions shared by the four rbac.authorization.k8s.io/v1 kinds. */
#ifndef SHOAL_MODEL_KINDS_RBAC_H
#define SHOAL_MODEL_KINDS_RBAC_H

#include "src/model/kinds/common.h"

#define MODEL_RBAC_GROUP "rbac.authorization.k8s.io"

/* Validates and defaults a binding's subjects. A service account needs a namespace unless the
 * binding is namespaced. */
void model_rbac_check_subjects(struct model_checker *checker, json_t *object,
                               const struct model_path *path, bool namespaced);
/* Implements `check_update` for RoleBinding and ClusterRoleBinding: roleRef is immutable. */
void model_rbac_check_update(struct model_checker *checker, json_t *before, json_t *after);

/* Fill the table columns of the RBAC kinds. */
void model_rbac_fill_role(const json_t *object, struct model_cell *cell);
void model_rbac_fill_users(const json_t *object, struct model_cell *cell);
void model_rbac_fill_groups(const json_t *object, struct model_cell *cell);
void model_rbac_fill_accounts(const json_t *object, struct model_cell *cell);

/* clang-format off */
#define MODEL_RBAC_ROLE_COLUMNS                                                                     \
    {"Created At", "date", false, NULL, "metadata.creationTimestamp"}
#define MODEL_RBAC_BINDING_COLUMNS                                                                  \
    {"Role", "string", false, model_rbac_fill_role, NULL},                                          \
    MODEL_COLUMN_AGE,                                                                               \
    {"Users", "string/blank", true, model_rbac_fill_users, NULL},                                         \
    {"Groups", "string/blank", true, model_rbac_fill_groups, NULL},                                       \
    {"ServiceAccounts", "string/blank", true, model_rbac_fill_accounts, NULL}
/* clang-format on */

#endif
