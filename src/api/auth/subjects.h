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

/* It is part of the object, so it survives a restore and other writes by an administrator. */
#define SUBJECTS_BY_TENANT "shoal.dev/granted-by-tenant"

#endif
