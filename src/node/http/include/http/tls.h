/* Client TLS configuration: trusted roots and the client certificate. */
#ifndef SHOAL_HTTP_TLS_H
#define SHOAL_HTTP_TLS_H

#include "base/error.h"

struct http_tls;

/* With a zeroed struct, there is no client certificate, and the CA roots come from SSL_CERT_FILE,
 * or else the distribution, or else the embedded list. */
struct http_tls_options {
    const char *ca_file; /* PEM; trusted in addition to the host's roots. */
    const char *ca_pem;  /* PEM text; trusted instead of the host's roots. May be NULL. */
    const char *cert_file, *key_file;
    const char *identity_pem; /* The client certificate and its key, instead of the files. */
    bool skip_verify;         /* Disables verification of the server. */
};

/* Loads the certificates, which takes 10 ms for a typical 140 roots. If SSL_CERT_FILE has no
 * certificates, the first connection fails, not this call. */
int http_tls_new(const struct http_tls_options *options, struct http_tls **ret_tls,
                 struct error *error);
void http_tls_free(struct http_tls *tls); /* Accepts NULL. Open connections remain usable. */

#endif
