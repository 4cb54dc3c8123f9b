/* Service account tokens: JSON Web Tokens (RFC 7519) with the claims that Kubernetes uses, signed
 * with HMAC-SHA-256 under a key derived from the CA seed. Every node can issue and verify them.
 * Rotating the CA invalidates all tokens. */
#ifndef SHOAL_API_TOKEN_H
#define SHOAL_API_TOKEN_H

#include <jansson.h>

#include "base/buf.h"
#include "wire/wire.h"

#define TOKEN_ISSUER   "https://kubernetes.default.svc.cluster.local"
#define TOKEN_MIN_S    600
#define TOKEN_ACCOUNT  "system:serviceaccount:" /* Prefix of NAMESPACE:NAME in `sub`. */
#define TOKEN_CONFINED "shoal.dev/confined"     /* A JWT claim that is true or absent. */

struct token_claims {
    const char *namespace_name, *account;
    const char *account_uid;        /* "" for the implicit "default" account. */
    const char *pod_name, *pod_uid; /* NULL if the token is not bound to a pod. */
    const char *secret_name;        /* The Secret that the token is bound to, or NULL. */
    const json_t *audiences;        /* Array of strings; NULL means the API only. */
    bool confined;                  /* The account's bindings apply only in its own namespace. */
    uint64_t issued_wall_s, expires_wall_s;
};

/* Appends the token. Equal claims produce equal tokens. */
void token_format(const struct wire_ring_key *authority, const struct token_claims *claims,
                  struct buf *text);
/* Verifies the signature and returns the payload as a new reference, or NULL if `authority` did not
 * sign the token. Does not check expiration. */
json_t *token_open(const struct wire_ring_key *authority, const char *text);

#endif
