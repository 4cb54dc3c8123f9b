/* One address of a registry: answers its challenges, follows its redirects, and says in words why
 * it refuses. Used by several threads at once. */
#ifndef SHOAL_REGISTRY_ENDPOINT_H
#define SHOAL_REGISTRY_ENDPOINT_H

#include <pthread.h>

#include "config.h"
#include "http/client.h"

struct endpoint {
    struct http_url url; /* its target is the prefix: "/v2" */
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    bool listed; /* in registries.yaml: only then may it have a loopback or link-local address */
    char *repository; /* "library/nginx" */
    struct http_tls *tls;
    struct credentials credentials;
    const atomic_bool *cancelled;
    pthread_mutex_t lock;
    /* Both guarded by the lock. */
    char *authorization; /* a header line that was accepted or has just been issued; or NULL */
    unsigned int authorizations_count; /* how many there have been */
};

/* Takes `credentials` in any case. */
int endpoint_init(struct endpoint *endpoint, const struct http_url *url, const char *repository,
                  const struct config *config, struct credentials *credentials,
                  const atomic_bool *cancelled, struct error *error);
void endpoint_fini(struct endpoint *endpoint);

/*
 * GETs "<prefix>/<repository>/<path>" with these header lines. Only an answer with 200 or 206 is a
 * success. ERROR_NOT_FOUND, ERROR_DENIED (who we are does not suffice), ERROR_UNAVAILABLE (a
 * failing or overloaded server), ERROR_CORRUPT (what no registry says); or as http_begin().
 */
int endpoint_get(struct endpoint *endpoint, const char *path, const char *headers,
                 struct http_exchange **ret_exchange, struct error *error);

/* token.c: gets a token for the challenge of an answer, or shows the password; `ret_authorization`
 * is a header line. ERROR_DENIED: nothing that we have fits. */
int token_answer(const struct endpoint *endpoint, const struct http_exchange *refusal,
                 char **ret_authorization, struct error *error);

/* Turns a refusal into an error with the server's own words. */
int endpoint_explain(struct http_exchange *exchange, const char *authority, struct error *error);

#endif
