/* Who asks (identity.c), and whether he may (access.c). */
#ifndef SHOAL_API_ACCESS_H
#define SHOAL_API_ACCESS_H

#include "api_internal.h"

/* Of the objects that hold accesses, followed by the name: {"by": "root", "namespace": "",
 * "role": "view", "tokens": [{"ends": wall ms, "hash": hex}], "ttl": seconds}. */
#define ACCESS_PREFIX "accesses.shoal.dev//"
/* All peers read all accesses whenever one changes: a millisecond for so many. */
#define ACCESSES_MAX 1000

/* The headers are complete: sets connection->user. */
void access_take(struct api_connection *connection);
/* By a bearer's token. False: nobody. */
bool access_find_token(struct api *api, const char *token, struct access_user *user);
/* Returns true if an access is confined to this namespace. */
bool access_has_tenants(struct api *api, const char *namespace_name);
/* By name, whoever that may be. */
void access_find_name(struct api *api, const char *name, struct access_user *user);
/* Makes an owner of whom a binding to cluster-admin names. */
void access_promote(struct api *api, struct access_user *user);
/* The claims of a service account's token that holds now; new reference, NULL: it does not. */
json_t *access_token_claims(struct api *api, const char *token);
bool access_has_audience(const json_t *claims, const char *audience);
/* By its role or by a binding. */
bool access_may(struct api *api, const struct access_user *user, const struct access_wish *wish);
/* Returns what the request asks for. The strings belong to the request. */
struct access_wish access_wish_of(const struct request *request);
/* Checks a permission that the request needs in addition. False: answered. */
bool access_requires(struct api_connection *connection, const struct access_wish *wish);
/* Whether the user may do what the request asks. */
bool access_is_allowed(struct api_connection *connection);
/* The same; false: answered. */
bool access_allows(struct api_connection *connection);
/* Tells the log who did what. */
void access_log(struct api_connection *connection, const char *verb, const char *what);
/* For another member, which passes the request on no further; appended. */
void access_format(const struct access_user *user, struct buf *text);

/* ---- escalation.c: what must not be obtained indirectly. False: answered. */
/* Checks that a pod or token of the service account gives the user no rights beyond the user's
 * scope. */
bool escalation_allows_account(struct api_connection *connection, const char *namespace_name,
                               const char *name);
/* Returns true if a token that the user requests for the account is valid in its namespace only. */
bool escalation_confines_token(const struct api_connection *connection, const char *namespace_name,
                               const char *name);
/* Checks the privileges and the service account of the pods of a canonical object. */
bool escalation_allows_pods(struct api_connection *connection, const struct spec_key *key,
                            struct bytes body);
/* Checks that the user could have created the running pod that the request enters. Unless
 * `sees_files`, its service account does not matter. */
bool escalation_allows_entering(struct api_connection *connection, const struct wire_claim *claim,
                                bool sees_files);
/* Checks "escalate" for a role, "bind" for a binding, and the pinned images of a ReplicaSet. */
bool escalation_allows_object(struct api_connection *connection, const struct spec_object *object);

/* ---- accesses.c, reviews.c */
void accesses_list(struct api_connection *connection);
void accesses_create(struct api_connection *connection);
void accesses_give(struct api_connection *connection);
void accesses_delete(struct api_connection *connection);
void servers_handle(struct api_connection *connection);
void access_review_handle(struct api_connection *connection);
void rules_review_handle(struct api_connection *connection);
void self_review_handle(struct api_connection *connection);
void subject_review_handle(struct api_connection *connection);
void token_review_handle(struct api_connection *connection);

/* ---- identity.c */
/* The object or pod with this key has changed. */
void accesses_note(struct api *api, struct bytes key);
void accesses_fini(struct accesses *accesses);
/* When the access of a request under way must be looked at. */
boot_ms_t access_due(const struct api_connection *connection);
/* It was revoked, or has ended. */
bool access_lost(struct api_connection *connection);

#endif
