/* One endpoint of a registry. Handles authentication challenges, redirects and error responses.
 * Thread-safe. */
#ifndef SHOAL_REGISTRY_ENDPOINT_H
#define SHOAL_REGISTRY_ENDPOINT_H

#include <pthread.h>

#include "http/client.h"
#include "src/node/registry/config_mirrors_credential_order.h"

struct endpoint {
    struct http_url url; /* Its path is the API prefix, such as "/v2". */
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    bool listed;      /* Listed in registries.yaml, so its address may be loopback or link-local. */
    bool pushes;      /* Tokens need the permission to push. */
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
                  const struct http_tls_options *tls, struct credentials *credentials,
                  const atomic_bool *cancelled, struct error *error);
void endpoint_fini(struct endpoint *endpoint);

struct endpoint_request {
    const char *method;
    const struct http_url *url;
    const char *headers; /* CRLF-terminated lines. */
    struct bytes body;
    int *ret_status; /* Receives the status of each response. May be NULL. */
};

/* Formats the URL "<prefix>/<repository>/<path>". Fails with ERROR_LIMIT. */
int endpoint_url(const struct endpoint *endpoint, const char *path, struct http_url *ret_url,
                 struct error *error);
/* Sends a request. Only status 200 or 206 is a success for a GET, and 2xx for other methods. Fails
 * with ERROR_NOT_FOUND, ERROR_DENIED (unauthorized), ERROR_UNAVAILABLE (server error or overload),
 * ERROR_CORRUPT (unexpected response), or like `http_begin`. */
int endpoint_send(struct endpoint *endpoint, const struct endpoint_request *request,
                  struct http_exchange **ret_exchange, struct error *error);
/* Sends a GET for endpoint_url(). */
int endpoint_get(struct endpoint *endpoint, const char *path, const char *headers,
                 struct http_exchange **ret_exchange, struct error *error);

/* basic_and_bearer_auth.c: builds the Authorization header line for a response's challenge, with a
 * token or a password. Fails with ERROR_DENIED if no credentials apply. */
int token_authorize(const struct endpoint *endpoint, const struct http_exchange *rejection,
                    char **ret_authorization, struct error *error);

/* Converts an error response into an error that includes the server's message. */
int endpoint_explain(struct http_exchange *exchange, const char *authority, struct error *error);

#endif
