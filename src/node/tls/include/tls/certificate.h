/* Validates user-supplied certificates and keys. */
#ifndef SHOAL_TLS_CERTIFICATE_H
#define SHOAL_TLS_CERTIFICATE_H

#include <stdint.h>

#include "base/error.h"

typedef struct evp_pkey_st EVP_PKEY;
typedef struct x509_st X509;

/* Parses the certificate's private key (PEM). The caller frees the result. Returns NULL with
 * ERROR_INVALID on failure. Keys that could stall the process are rejected before decoding:
 * encrypted keys, very large keys, and algorithms other than RSA, ECDSA and EdDSA. */
EVP_PKEY *tls_certificate_read_key(const X509 *certificate, const char *key, struct error *error);

/* Fails with ERROR_INVALID if a server cannot use this chain and key (PEM), or if the certificate
 * has expired. */
int tls_certificate_check(const char *chain, const char *key, uint64_t now_wall_s,
                          struct error *error);

#endif
