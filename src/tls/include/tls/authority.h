/*
 * The cluster's certificate authority, and the certificates by which clients know a member. Every
 * member derives the same authority from one secret seed of the key ring (proto/keys.md 8), so each
 * issues its own certificate and nobody has to be asked.
 */
#ifndef SHOAL_TLS_AUTHORITY_H
#define SHOAL_TLS_AUTHORITY_H

#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"

#define TLS_SEED_BYTES 32
/* Nobody renews an authority: clients would have to be told. A rotation after a ban replaces it. */
#define TLS_AUTHORITY_YEARS 20
/* The agent issues itself a new certificate long before this. */
#define TLS_CERTIFICATE_DAYS 365

struct tls_authority;

/* Returns the time to pass to tls_authority_new. It is the key's creation time, unless a wrong
 * clock recorded one with which the certificate would not be valid now. */
uint64_t tls_authority_begin_s(uint64_t created_wall_s, uint64_t now_wall_s);
/* The same seed and time give the same authority: key, name and validity. */
struct tls_authority *tls_authority_new(const uint8_t seed[static TLS_SEED_BYTES],
                                        uint64_t created_wall_s);
void tls_authority_free(struct tls_authority *authority); /* NULL is fine */
/* Its certificate, which clients trust; appended as PEM. */
void tls_authority_pem(const struct tls_authority *authority, struct buf *pem);
/* The same in base64, as kubeconfig files hold it. */
void tls_authority_text(const struct tls_authority *authority, struct buf *text);

struct tls_names {
    const char *const *names; /* DNS names; the first is the subject */
    size_t names_count;
    const struct address *addresses; /* ports do not count */
    size_t addresses_count;
};

/* Appends a new random key and a certificate for it, both as PEM. The certificate is valid from the
 * start of the authority, for clients whose clock is behind, until TLS_CERTIFICATE_DAYS after
 * `now_wall_s`. Takes 0.2 ms. */
void tls_authority_issue(const struct tls_authority *authority, const struct tls_names *names,
                         uint64_t now_wall_s, struct buf *certificate_pem, struct buf *key_pem);

#endif
