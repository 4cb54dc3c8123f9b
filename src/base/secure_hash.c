/* Implements `secure_hash64`. It is apart from hash.c, so that only its users need libsodium. */
#include "base/hash.h"

#include <sodium.h>

#include "base/big_endian.h"

uint64_t secure_hash64(struct bytes data, uint64_t number)
{
    uint8_t prefix[sizeof(number)], digest[crypto_hash_sha256_BYTES];
    crypto_hash_sha256_state state;
    store_be(prefix, number, sizeof(prefix));
    crypto_hash_sha256_init(&state);
    crypto_hash_sha256_update(&state, prefix, sizeof(prefix));
    crypto_hash_sha256_update(&state, data.data, data.size_bytes);
    crypto_hash_sha256_final(&state, digest);
    return load_be(digest, sizeof(uint64_t));
}
