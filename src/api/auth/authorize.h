/* Authentication (authenticate.c) and authorization (authorize.c). */
#ifndef SHOAL_API_AUTH_AUTHORIZE_H
#define SHOAL_API_AUTH_AUTHORIZE_H

#include "model/object/backup_entry.h"
#include "src/api/request/request.h"

/* Maximum credentials. Every node reloads them all on any change, which takes 1 ms at this
 * limit. */
#define CREDENTIALS_MAX 1000

/* Authenticates the request once its headers are complete, and sets `request->user`. */
void access_authenticate(struct api_request *request);
/* Finds the user of a bearer token. Returns false if the token is not valid. */
bool access_find_token(struct api *api, const char *token, struct access_user *user);
/* Returns false if one of the credentials has been revoked, or has lost its namespace. */
bool access_creators_exist(struct api *api, const struct access_creators *creators);
/* Returns true if an unexpired token of a credential depends on one of the IDs. O(tokens). */
bool access_has_dependents(struct api *api, const struct access_creators *ids);
/* Appends the name under which other programs learn of the user. That of a confined credential
 * includes its namespace, whose administrator can choose any name. */
void access_public_name(const struct access_user *user, struct buf *text);
/* Appends the user's name or, for a service account's token, that of the credential that requested
 * it. If a user of the identity provider did, it appends that user's alias. */
void access_person(struct api *api, const struct access_user *user, struct buf *name);
/* Appends a substitute name, derived from the ID, for a creator whose name is not in the token. */
void access_alias(uint64_t creator_id, struct buf *name);
/* Finds a user by its name or public name, without authentication. */
void access_find_name(struct api *api, const char *name, struct access_user *user);
/* Makes the user a cluster administrator if a binding grants cluster-admin. */
void access_promote(struct api *api, struct access_user *user);
/* Returns a new reference to the claims of a service account token, or NULL if it is not valid
 * now. */
json_t *access_token_claims(struct api *api, const char *token);
/* Gets the user of a service account token. Returns false if its name is too long. */
bool access_user_of_claims(const json_t *claims, struct access_user *ret_user);
bool access_has_audience(const json_t *claims, const char *audience);
/* Returns true if the user's role or an RBAC binding allows the action. */
bool access_may(struct api *api, const struct access_user *user, const struct access_attrs *attrs);
/* Returns true if the user may list the kind in the namespace, or if `kind` is NULL. */
bool access_may_list(struct api_request *request, const struct model_kind_info *kind,
                     const char *namespace_name);
/* Returns the request's authorization attributes. The strings belong to the request. */
struct access_attrs access_attrs_of(const struct api_request *request);
/* Checks an additional permission. Sends an error response and returns false if it is denied. */
bool access_requires(struct api_request *request, const struct access_attrs *attrs);
/* Returns true if the user is authorized for the request. */
bool access_is_allowed(struct api_request *request);
/* Like `access_is_allowed`, but also sends the error response on denial. */
bool access_allows(struct api_request *request);
/* Writes an audit line to the agent's log. */
void access_log(struct api_request *request, const char *verb, const char *what);

/* ---- token_exec_image_escalation.c: privilege escalation checks. A failed check sends the error
 * response. */
/* Returns true if a service account token that this user requests must be confined to the account's
 * namespace. */
bool escalation_confines_token(const struct api_request *request, const char *namespace_name,
                               const char *name);
/* For requests such as exec, checks that the namespace allows the privileges of the running pod. */
bool escalation_allows_entering(struct api_request *request,
                                const struct wire_assignment *assignment);
bool escalation_allows_pinned_images(struct api_request *request,
                                     const struct model_object *object);

/* ---- access_review.c */
/* Returns a UserInfo as a new reference. */
json_t *access_present_user(const struct access_user *user);
/* Decides the spec of a SubjectAccessReview. */
bool access_review_allows(struct api *api, const json_t *spec);

/* ---- authenticate.c and revoke_open_requests.c */
/* Signals that the object or pod with this key has changed. */
void credentials_on_change(struct api *api, struct bytes key);
/* Notices a key rotation, which ends the tokens and sessions of retired keys. */
void credentials_on_step(struct api *api);
void credential_table_fini(struct credentials *credentials);
/* Returns when the credential of a request in progress must be checked again. */
boot_ms_t access_due(const struct api_request *request, struct instant now);
/* Call these before and after `access_lost` is applied to all requests. Pass the result of the
 * first to the second. */
uint64_t access_begin_recheck(struct api *api);
void access_end_recheck(struct api *api, uint64_t began_work_count);
/* Returns true if the request's credential was revoked or has expired. */
bool access_lost(struct api_request *request);
bool access_review_permits(struct api *api, const struct access_user *user, const json_t *spec);
/* The `extra` field of a UserInfo that names the only namespace in which a token is valid. */
#define EXTRA_CONFINED "shoal.dev/confined-to"

/* Finds the user that a TokenReview has reported. */
void access_review_subject(struct api *api, const json_t *spec, struct access_user *ret_user);
/* Adds a value to the `extra` of a UserInfo. */
void access_add_extra(json_t *info, const char *name, const char *value);

#endif
