/* Binds tokens to the people who created them, and credentials to their namespaces (docs/adr/0213).
 *
 * Each credential has a random ID. A token lists the IDs of the credential that requested it, and
 * of that one's creators. It is valid only while all of those credentials exist. A user
 * of the identity provider has an ID too (oidc_users.h). */
#ifndef SHOAL_API_AUTH_TOKEN_CREATORS_H
#define SHOAL_API_AUTH_TOKEN_CREATORS_H

#include "src/api/request/request.h"

/* Returns the IDs of a stored credential. It has several after a restore has merged two of one
 * name. The first is the one that new tokens get. */
struct access_creators credential_ids(const char *name, const json_t *credential);
/* Stores the credential's IDs. */
void credential_set_ids(json_t *credential, const struct access_creators *ids);
/* Binds the credential to the UID that its namespace has now, if that is a stored object. */
void credential_bind_namespace(struct api *api, json_t *credential);
/* Returns false if the namespace that the credential is bound to has been deleted. */
bool credential_has_namespace(struct api *api, const json_t *credential);
/* Deletes the credentials of a namespace, without waiting for the result. */
void credentials_delete_namespace(struct api *api, const char *namespace_name);

#endif
