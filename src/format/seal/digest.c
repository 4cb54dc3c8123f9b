#include "seal/digest.h"

#include <sodium.h>

void seal_digest(struct bytes data, uint8_t ret_digest[static SEAL_DIGEST_BYTES])
{
    crypto_generichash(ret_digest, SEAL_DIGEST_BYTES, data.data, data.size_bytes, NULL, 0);
}

void seal_mac(const uint8_t key[static SEAL_DIGEST_BYTES], struct bytes data,
              uint8_t ret_mac[static SEAL_DIGEST_BYTES])
{
    static_assert(crypto_auth_hmacsha256_BYTES == SEAL_DIGEST_BYTES &&
                      crypto_auth_hmacsha256_KEYBYTES == SEAL_DIGEST_BYTES,
                  "the MAC and its key must have the digest's size");
    (void)crypto_auth_hmacsha256(ret_mac, data.data, data.size_bytes, key);
}
