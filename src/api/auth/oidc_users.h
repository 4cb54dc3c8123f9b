/* Binds tokens to the users of the identity provider who created them (docs/adr/0221).
 *
 * Such a user counts as a creator (token_creators.h). The user's first ID derives from the name, so
 * nothing is stored until a revocation. That stores a record with a new, random ID. */
#ifndef SHOAL_API_AUTH_OIDC_USERS_H
#define SHOAL_API_AUTH_OIDC_USERS_H

#include "model/object/backup_entry.h"
#include "src/api/changes/keyset.h"
#include "src/api/request/request.h"

/* Followed by the first ID. The body is {"id": hex, "revoked": wall ms, "user": name}. */
#define OIDC_USER_PREFIX PROVIDER_PREFIX "user."
/* Set in every first ID, and in no other ID of a creator. */
#define OIDC_USER_FIRST_BIT (UINT64_C(1) << 63)

struct oidc_user {
    uint64_t id;               /* The one that the user's new tokens depend on. */
    wall_ms_t revoked_wall_ms; /* 0 if the user has never been revoked. */
};

struct oidc_user oidc_user_find(struct api *api, const char *name);
/* Returns true if `id` is the first ID of a user who has never been revoked. */
bool oidc_user_is_unrevoked(struct api *api, uint64_t id);
/* Adds the current IDs of all revoked users. */
void oidc_users_add_ids(struct api *api, struct keyset *ids);
/* Adds to the set `keys` those of the records that would revoke one of the creators. Returns false
 * if none of them is a user of the provider. */
bool oidc_users_add_keys(struct api *api, const struct access_creators *creators, json_t *keys);
/* Revokes the user, and responds with `response`, of which it takes ownership. */
void oidc_user_revoke(struct api_request *request, const char *name, json_t *response);

#endif
