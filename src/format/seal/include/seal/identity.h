/* A node's identity: an Ed25519 key pair. The node ID is the first 8 bytes, big-endian, of the
 * public key's 32-byte BLAKE2b hash (proto/envelope.md 1). */
#ifndef SHOAL_SEAL_IDENTITY_H
#define SHOAL_SEAL_IDENTITY_H

#include <stdint.h>

#include "base/buf.h"

#define SEAL_PUBLIC_KEY_BYTES 32
#define SEAL_SEED_BYTES       32
#define SEAL_SECRET_KEY_BYTES 64
#define SEAL_SIGNATURE_BYTES  64

/* Invariant: `id` == `seal_node_id(public_key)` != 0. `secret_key` is the seed followed by the
 * public key. */
struct seal_identity {
    uint64_t id;
    uint8_t public_key[SEAL_PUBLIC_KEY_BYTES];
    uint8_t secret_key[SEAL_SECRET_KEY_BYTES];
};

/* Derives an identity from its persisted seed. Returns false and writes nothing if the ID would be
 * 0 (one seed in 2^64). */
bool seal_identity_from_seed(const uint8_t seed[static SEAL_SEED_BYTES],
                             struct seal_identity *ret_identity);
/* Gets the seed to persist. */
void seal_identity_seed(const struct seal_identity *identity,
                        uint8_t ret_seed[static SEAL_SEED_BYTES]);
/* Wipes the secret. Accepts NULL. */
void seal_identity_fini(struct seal_identity *identity);

uint64_t seal_node_id(const uint8_t public_key[static SEAL_PUBLIC_KEY_BYTES]);

/* Signs `message` for `domain`, a short literal such as "member.alive". A signature never verifies
 * in another domain. Signing takes about 16 us, and verifying 43 us. */
void seal_sign(const struct seal_identity *identity, const char *domain, struct bytes message,
               uint8_t ret_signature[static SEAL_SIGNATURE_BYTES]);
bool seal_verify(const uint8_t public_key[static SEAL_PUBLIC_KEY_BYTES], const char *domain,
                 struct bytes message, const uint8_t signature[static SEAL_SIGNATURE_BYTES])
    __attribute__((warn_unused_result));

#endif
