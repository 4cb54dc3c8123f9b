/* The names and defaults of automatic HTTPS (docs/adr/0087). */
#ifndef SHOAL_CERTIFICATES_MODEL_ACME_H
#define SHOAL_CERTIFICATES_MODEL_ACME_H

#include <stdint.h>

#include "model/kube/value.h"

#define MODEL_ACME_LETS_ENCRYPT         "https://acme-v02.api.letsencrypt.org/directory"
#define MODEL_ACME_LETS_ENCRYPT_STAGING "https://acme-staging-v02.api.letsencrypt.org/directory"

/* The namespace of the Secrets that ACMEIssuers name (docs/adr/0229). */
#define MODEL_ACME_SECRETS_NAMESPACE "kube-system"

/* Annotations of an issued Secret: the directory URL of the CA, and a hash of tls.crt. Once the
 * hash no longer matches, the Secret counts as the user's own. */
#define MODEL_ANNOTATION_ACME_SERVER      "shoal.dev/acme-server"
#define MODEL_ANNOTATION_ACME_FINGERPRINT "shoal.dev/acme-fingerprint"

/* What the annotations of an Ingress ask for. */
struct model_acme_request {
    /* The name of an ACMEIssuer, "" for the default, or NULL if no certificate is requested. */
    const char *issuer;
    /* How long before its expiry a certificate is renewed. Each is 0 if it is not set. */
    uint64_t renew_before_ms;
    uint32_t renew_before_percent;
};

/* Reads the annotations of an Ingress. Invalid values count as unset. The result
 * points into `annotations`. */
struct model_acme_request model_acme_request_of(const struct model_pairs *annotations);

#endif
