/* The subjects of bindings, and which bindings protect the service accounts that they name
 * (docs/adr/0141). */
#ifndef SHOAL_API_AUTH_SUBJECTS_H
#define SHOAL_API_AUTH_SUBJECTS_H

#include "request/request.h"

#define SUBJECT_EVERYONE "system:authenticated"
/* The group of all service accounts. Those of a namespace are also in this group plus ":NAME". */
#define SUBJECT_ACCOUNTS "system:serviceaccounts"

/* Replaces `name` with the name of a user or a group, and returns true for a group. A service
 * account is the user with its full name. `namespace_name` is that of the binding. */
bool subject_read(const json_t *subject, const char *namespace_name, struct buf *name);
/* Returns true if the user is a service account of another namespace. */
bool subject_is_foreign(const char *user_name, const char *namespace_name);
/* Returns true if the binding protects the accounts of other namespaces that it names. */
bool subjects_are_protected(const json_t *binding);

/* The `choose` hook of RoleBindings. Marks one through which a tenant names an account of another
 * namespace, so that it does not protect that account. */
bool subjects_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* Warns the writer of a binding if the users of another namespace can gain its permissions. */
void subjects_warn(struct api_request *request, const json_t *binding, const char *namespace_name);

#endif
