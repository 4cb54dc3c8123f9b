/* One endpoint of a registry. Handles authentication challenges, redirects and error responses.
 * Thread-safe. */
#ifndef SHOAL_REGISTRY_ENDPOINT_H
#define SHOAL_REGISTRY_ENDPOINT_H

#include <pthread.h>

#include "config.h"
#include "http/client.h"

struct endpoint {
    struct http_url url; /* Its path is the API prefix, such as "/v2". */
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    bool listed;      /* Listed in registries.yaml, so its address may be loopback or link-local. */
    char *repository; /* Such as "library/nginx". */
    struct http_tls *tls;
    struct credentials credentials;
    const atomic_bool *cancelled;
    pthread_mutex_t lock;
    /* Guards the next two fields. */
    char *authorization;               /* The current Authorization header line, or NULL. */
    unsigned int authorizations_count; /* Incremented on each renewal. */
};

/* Takes ownership of `credentials`, even on failure. */
int endpoint_init(struct endpoint *endpoint, const struct http_url *url, const char *repository,
                  const struct config *config, struct credentials *credentials,
                  const atomic_bool *cancelled, struct error *error);
void endpoint_fini(struct endpoint *endpoint);

/* Sends a GET for "<prefix>/<repository>/<path>" with these header lines. Only status 200 or 206 is
 * a success. Fails with ERROR_NOT_FOUND, ERROR_DENIED (unauthorized), ERROR_UNAVAILABLE (server
 * error or overload), ERROR_CORRUPT (unexpected response), or like `http_begin`. */
int endpoint_get(struct endpoint *endpoint, const char *path, const char *headers,
                 struct http_exchange **ret_exchange, struct error *error);

/* token.c: builds the Authorization header line for a response's challenge, with a token or a
 * password. Fails with ERROR_DENIED if no credentials apply. */
int token_authorize(const struct endpoint *endpoint, const struct http_exchange *rejection,
                    char **ret_authorization, struct error *error);

/* Converts an error response into an error that includes the server's message. */
int endpoint_explain(struct http_exchange *exchange, const char *authority, struct error *error);

#endif
