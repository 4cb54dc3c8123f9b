/* The subjects of bindings. */
#ifndef SHOAL_API_AUTH_SUBJECTS_H
#define SHOAL_API_AUTH_SUBJECTS_H

#include "src/api/auth/rbac_index.h"

#define SUBJECT_EVERYONE "system:authenticated"
/* The group of all service accounts. Those of a namespace are also in this group plus ":NAME". */
#define SUBJECT_ACCOUNTS "system:serviceaccounts"

#define SUBJECT_HOME_BYTES (MODEL_NAMESPACE_CHARS_MAX + 1)

/* `name` holds the name of the result. `namespace_name` is that of the binding. */
struct rbac_subject subject_read(const json_t *subject, const char *namespace_name,
                                 struct buf *name);
/* Gets the namespace of a service account, or of a group of them. Returns false for other subjects.
 */
bool subject_home(struct rbac_subject subject, char ret_name[static SUBJECT_HOME_BYTES]);
bool subject_is_all_accounts(struct rbac_subject subject);
/* A tenant's binding does not change the trust in another namespace (docs/adr/0141). */
bool subject_is_named_by_tenant(struct rbac_subject subject, const json_t *binding);

/* It is part of the object, so it survives a restore and other writes by an administrator. */
#define SUBJECTS_BY_TENANT "shoal.dev/granted-by-tenant"

#endif
