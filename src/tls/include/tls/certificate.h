/* Certificates that users bring. */
#ifndef SHOAL_TLS_CERTIFICATE_H
#define SHOAL_TLS_CERTIFICATE_H

#include <stdint.h>

#include "base/error.h"

typedef struct evp_pkey_st EVP_PKEY;
typedef struct x509_st X509;

/* Returns the private key (PEM) of the certificate, which the caller frees, or NULL with
 * ERROR_INVALID. Keys that could stall the process are rejected before they are decoded: encrypted
 * ones, very large ones, and those of other algorithms than RSA, ECDSA and EdDSA. */
EVP_PKEY *tls_certificate_read_key(const X509 *certificate, const char *key, struct error *error);

/* ERROR_INVALID says why a server cannot use this chain with this key (PEM), or that clients will
 * not trust it any more. */
int tls_certificate_check(const char *chain, const char *key, uint64_t now_wall_s,
                          struct error *error);

#endif
