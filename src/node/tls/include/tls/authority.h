/* The cluster's certificate authority (CA) and the nodes' server certificates. Every node derives
 * the same CA from a secret seed in the keyring (proto/keys.md 8), so each node can issue its own
 * certificate. */
#ifndef SHOAL_TLS_AUTHORITY_H
#define SHOAL_TLS_AUTHORITY_H

#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"

#define TLS_SEED_BYTES 32
/* Lifetime of the CA. Only a key rotation replaces it, because all clients need an update. */
#define TLS_AUTHORITY_YEARS 20
/* Lifetime of a node certificate. The agent renews it long before it expires. */
#define TLS_CERTIFICATE_DAYS 365

struct tls_authority;

/* Returns the creation time to pass to tls_authority_new(). This is `created_wall_s`, unless that
 * came from a wrong clock and would make the CA certificate invalid now. */
uint64_t tls_authority_begin_s(uint64_t created_wall_s, uint64_t now_wall_s);
/* Returns when the CA with this creation time expires. */
uint64_t tls_authority_end_s(uint64_t created_wall_s);
/* Derives the CA. The same seed and time always give the same key, name and validity period. */
struct tls_authority *tls_authority_new(const uint8_t seed[static TLS_SEED_BYTES],
                                        uint64_t created_wall_s);
void tls_authority_free(struct tls_authority *authority); /* Accepts NULL. */
/* Appends the CA certificate as PEM. */
void tls_authority_pem(const struct tls_authority *authority, struct buf *pem);

struct tls_names {
    const char *const *names; /* DNS names; the first is the subject. */
    size_t names_count;
    const struct address *addresses; /* Only the IPs are used, not the ports. */
    size_t addresses_count;
    bool is_client; /* The certificate authenticates a client, not a server. */
};

/* Appends a new random key and its certificate, both as PEM. The certificate is valid from the
 * start of the CA's validity, to allow for slow client clocks, until TLS_CERTIFICATE_DAYS after
 * `now_wall_s`. Takes 0.2 ms. */
void tls_authority_issue(const struct tls_authority *authority, const struct tls_names *names,
                         uint64_t now_wall_s, struct buf *certificate_pem, struct buf *key_pem);

#endif
