/*
 * Tokens of service accounts: JSON Web Tokens (RFC 7519) with the claims that Kubernetes gives
 * them, signed by HMAC-SHA-256 under a key that follows from the seed of the certificate authority.
 * Every member can make and check one; replacing the authority ends all of them.
 */
#ifndef SHOAL_API_TOKEN_H
#define SHOAL_API_TOKEN_H

#include <jansson.h>

#include "base/buf.h"
#include "wire/wire.h"

#define TOKEN_ISSUER   "https://kubernetes.default.svc.cluster.local"
#define TOKEN_TTL_S    3607 /* as the kubelet asks for */
#define TOKEN_MIN_S    600
#define TOKEN_ACCOUNT  "system:serviceaccount:" /* NAMESPACE:NAME, in `sub` */
#define TOKEN_CONFINED "shoal.dev/confined"     /* a claim, true or absent */

struct token_claims {
    const char *namespace_name, *account;
    const char *account_uid;        /* "": of the account "default" that nobody has written */
    const char *pod_name, *pod_uid; /* NULL: it is for no pod */
    const char *secret_name;        /* that holds it, and with which it ends; NULL: none */
    const json_t *audiences;        /* array of texts; NULL: the API alone */
    bool confined;                  /* the account's bindings count in its own namespace only */
    uint64_t issued_wall_s, expires_wall_s;
};

/* Appends the token. The same claims give the same token. */
void token_format(const struct wire_ring_key *authority, const struct token_claims *claims,
                  struct buf *text);
/* The payload, a new reference; NULL: `authority` did not sign it. Its end is not looked at. */
json_t *token_open(const struct wire_ring_key *authority, const char *text);

#endif
