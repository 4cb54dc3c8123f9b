/* Signed requests to an ACME server (RFC 8555 6), and the account that signs them (7.3).
 *
 * ERROR_DENIED means that the CA has rejected a request, so repeating it is pointless. Any other
 * failure may be temporary. */
#ifndef SHOAL_CERTIFICATES_CORE_ACME_REQUESTS_H
#define SHOAL_CERTIFICATES_CORE_ACME_REQUESTS_H

#include <jansson.h>

#include "src/features/certificates/core/io.h"

#define ACME_URL_BYTES_MAX 1024

/* Set the first four fields, and zero the rest. */
struct session {
    const struct acme_crypto *crypto;
    const struct acme_transport *transport;
    const char *server, *key;
    json_t *directory;
    struct buf jwk, thumbprint, nonce;
    struct buf account_url, orders_url; /* `orders_url` is empty if the CA offers no such list. */
    struct acme_response response;      /* The most recent one. */
    wall_ms_t retry_wall_ms;            /* The latest time that a Retry-After named, or 0. */
};

/* Reads the directory. If `account_url` is "", finds or creates the account, with `email` as its
 * contact unless that is "". */
int session_open(struct session *session, const char *account_url, const char *email,
                 struct error *error);
void session_fini(struct session *session);

/* Sends `payload`, of which it takes ownership, or a POST-as-GET if it is NULL. Fails unless the
 * status is 2xx. */
int session_send(struct session *session, const char *url, json_t *payload, struct error *error);
/* Like `session_send`, but returns the response's JSON object as a new reference, or NULL. */
json_t *session_post(struct session *session, const char *url, json_t *payload,
                     struct error *error);

/* Returns true if `text` from the CA is safe to store as a URL. */
bool acme_is_url(const char *text);
/* Fills `error` from a problem document (RFC 8555 6.7), which may be NULL. Returns -1. */
int acme_problem(const json_t *problem, enum error_code code, struct error *error);

#endif
