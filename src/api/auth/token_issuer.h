/* This node as an issuer of service account tokens: its current keys, the issuer's URL, and the
 * clients that it has seen during a rotation. */
#ifndef SHOAL_API_AUTH_TOKEN_ISSUER_H
#define SHOAL_API_AUTH_TOKEN_ISSUER_H

#include "api/token.h"
#include "src/api/request/request.h"

/* The annotation of ISSUER_NAMESPACE that replaces TOKEN_ISSUER in the claim `iss`. */
#define ISSUER_ANNOTATION "shoal.dev/service-account-issuer"

void issuer_free(struct issuer *issuer); /* Accepts NULL. */
/* Returns true, once, if the authority keys have changed. */
bool issuer_follow_keys(struct api *api);
/* Returns the keys, valid until the core's next step, or NULL if the cluster has none yet. */
struct token_keys *issuer_keys(struct api *api);

bool issuer_url_is_valid(const char *url);
void issuer_append_url(struct api *api, struct buf *url);

/* Notes that a client has presented a valid token. `is_old` is as in `token_open`. */
void issuer_note_client(struct api *api, const json_t *claims, bool is_old);
/* Returns a new reference to {"truncated", "clients"}, with the clients since the signing key last
 * changed. They are indexed by NAMESPACE/ACCOUNT/POD, and have "namespace", "account", "pod", "old"
 * and "at", which is in wall milliseconds. */
json_t *issuer_present_clients(struct api *api);

/* /.well-known/openid-configuration and /openid/v1/jwks. */
void issuer_configuration_handle(struct api_request *request);
void issuer_keys_handle(struct api_request *request);

#endif
