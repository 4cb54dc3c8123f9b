/* Validates certificates and keys from users and from certificate authorities. */
#ifndef SHOAL_TLS_CERTIFICATE_H
#define SHOAL_TLS_CERTIFICATE_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/time.h"

typedef struct evp_pkey_st EVP_PKEY;
typedef struct x509_st X509;

/* Parses the certificate's private key (PEM). The caller frees the result. Returns NULL with
 * ERROR_INVALID on failure. Rejects keys that take long to decode or to sign with: encrypted keys,
 * RSA keys above 4096 bits or with oversized parts, ECDSA keys on other curves than P-256, P-384
 * and P-521, and algorithms other than RSA, ECDSA and EdDSA. */
EVP_PKEY *tls_certificate_read_key(const X509 *certificate, const char *key, struct error *error);

/* Fails with ERROR_INVALID if a server cannot use this chain and key (PEM), or if the certificate
 * has expired. */
int tls_certificate_check(const char *chain, const char *key, uint64_t now_wall_s,
                          struct error *error);

/* These read the first certificate of a chain (PEM), and return false if there is none. */
bool tls_certificate_read_validity(const char *chain, wall_ms_t *ret_begin_wall_ms,
                                   wall_ms_t *ret_end_wall_ms);
/* Returns true if the certificate is valid for all these DNS names. */
bool tls_certificate_covers(const char *chain, const char *const *hosts, size_t hosts_count);

/* Checks a chain that a CA has issued for `key`: a server can use it, and each certificate is
 * signed by the next. Does not check the names, the validity period or the root. Fails with
 * ERROR_INVALID. A hostile chain can take long, so call it on a worker thread. */
int tls_certificate_verify_issued(const char *chain, const char *key, struct error *error);

#endif
