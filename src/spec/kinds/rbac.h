/* Definitions shared by the four rbac.authorization.k8s.io/v1 kinds. */
#ifndef SHOAL_SPEC_KINDS_RBAC_H
#define SHOAL_SPEC_KINDS_RBAC_H

#include "common.h"

#define SPEC_RBAC_GROUP "rbac.authorization.k8s.io"

extern const struct spec_schema_object spec_schema_policy_rule;
extern const struct spec_schema_object spec_schema_subject;
extern const struct spec_schema_object spec_schema_role_ref;

/* Validates and defaults a binding's subjects. A service account needs a namespace unless the
 * binding is namespaced. */
void spec_rbac_check_subjects(struct spec_checker *checker, json_t *object,
                              const struct spec_path *path, bool namespaced);
/* The `check_update` of both binding kinds. roleRef is immutable. */
void spec_rbac_check_update(struct spec_checker *checker, json_t *before, json_t *after);

/* Columns. */
void spec_rbac_fill_role(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
void spec_rbac_fill_users(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
void spec_rbac_fill_groups(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);
void spec_rbac_fill_accounts(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell);

/* clang-format off */
#define SPEC_RBAC_ROLE_COLUMNS                                                                     \
    {"Created At", "date", false, NULL, "metadata.creationTimestamp"}
#define SPEC_RBAC_BINDING_FIELDS                                                                   \
    {.name = "subjects",                                                                           \
     .type = SPEC_TYPE_OBJECT,                                                                     \
     .shape = SPEC_SHAPE_LIST,                                                                     \
     .object = &spec_schema_subject,                                                               \
     .items_max = 1000},                                                                           \
    {.name = "roleRef",                                                                            \
     .type = SPEC_TYPE_OBJECT,                                                                     \
     .object = &spec_schema_role_ref,                                                              \
     .required = true}
#define SPEC_RBAC_BINDING_COLUMNS                                                                  \
    {"Role", "string", false, spec_rbac_fill_role, NULL},                                          \
    SPEC_COLUMN_AGE,                                                                               \
    {"Users", "string", true, spec_rbac_fill_users, NULL},                                         \
    {"Groups", "string", true, spec_rbac_fill_groups, NULL},                                       \
    {"ServiceAccounts", "string", true, spec_rbac_fill_accounts, NULL}
/* clang-format on */

#endif
