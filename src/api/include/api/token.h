/* Service account tokens: JSON Web Tokens (RFC 7519) with the claims that Kubernetes uses.
 * api/token_keys.h describes their keys. */
#ifndef SHOAL_API_TOKEN_H
#define SHOAL_API_TOKEN_H

#include <jansson.h>

#include "base/buf.h"

struct api;

/* The API's audience, and the issuer unless another one is configured. */
#define TOKEN_ISSUER   "https://kubernetes.default.svc.cluster.local"
#define TOKEN_MIN_S    600
#define TOKEN_ACCOUNT  "system:serviceaccount:" /* Prefix of NAMESPACE:NAME in `sub`. */
#define TOKEN_CONFINED "shoal.dev/confined"     /* A JWT claim that is true or absent. */
#define TOKEN_CREATORS "shoal.dev/creators"     /* A JWT claim; see auth/token_creators.h. */
#define TOKEN_EARLY    "shoal.dev/early"        /* A JWT claim that is true or absent. */
#define TOKEN_NO_KEY   "the cluster has no token signing key yet"

/* The lifetime of a Secret's token: ten years, to approximate those of Kubernetes, which never
 * expire. */
#define TOKEN_SECRET_TTL_S (10u * 366 * 86400)

/* A token depends on this Namespace, which can name the issuer, and on that of its account. */
#define ISSUER_NAMESPACE "kube-system"

struct token_claims {
    const char *namespace_name, *account;
    const char *account_uid;        /* "" in a pod's token for the implicit "default" account. */
    const char *pod_name, *pod_uid; /* NULL if the token is not bound to a pod. */
    const char *secret_name;        /* The Secret that the token is bound to, or NULL. */
    const char *creators;           /* The credentials that the token depends on; may be NULL. */
    const json_t *audiences;        /* Array of strings; NULL means the API only. */
    bool confined;                  /* The account's bindings apply only in its own namespace. */
    bool is_early;                  /* It must not gain from later trust in its namespace. */
    uint64_t issued_wall_s, expires_wall_s;
};

/* Appends a token, which is `previous` if that is what would be issued now, apart from a random
 * signature. `previous` may be "". Returns false if the cluster has no key yet. */
bool token_issue(struct api *api, const struct token_claims *claims, const char *previous,
                 struct buf *text);
/* Tells watches that `api_host_node.authority` returns other certificates now. */
void api_authority_changed(struct api *api);

#endif
