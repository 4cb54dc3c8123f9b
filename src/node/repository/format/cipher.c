#include "src/node/repository/format/cipher.h"

#include <limits.h>
#include <openssl/evp.h>
#include <sodium.h>

#include "base/assert.h"
#include "base/bytes.h"

#define NONCE_BYTES 16
#define MAC_BYTES   16

void cipher_init(void)
{
    /* Skip the host's openssl.cnf, which may name modules that a static executable cannot load. */
    ASSERT(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1 && sodium_init() >= 0);
}

static void apply_in_place(const EVP_CIPHER *cipher, const uint8_t *key, const uint8_t *nonce,
                           uint8_t *data, size_t size_bytes)
{
    int written_bytes = 0;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    ASSERT(context != NULL && size_bytes <= INT_MAX);
    ASSERT(EVP_EncryptInit_ex(context, cipher, NULL, key, nonce) == 1 &&
           EVP_EncryptUpdate(context, data, &written_bytes, data, (int)size_bytes) == 1 &&
           (size_t)written_bytes == size_bytes);
    EVP_CIPHER_CTX_free(context);
}

/* Poly1305-AES is Poly1305 with the one-time key r || AES_k(nonce). See D. J. Bernstein, "The
 * Poly1305-AES message-authentication code", section 2. */
static void authenticate(const struct cipher_key *key, const uint8_t *nonce,
                         struct bytes ciphertext, uint8_t ret_mac[static MAC_BYTES])
{
    uint8_t one_time[crypto_onetimeauth_poly1305_KEYBYTES];
    memcpy(one_time, key->mac_r, sizeof(key->mac_r));
    memcpy(one_time + sizeof(key->mac_r), nonce, NONCE_BYTES);
    apply_in_place(EVP_aes_128_ecb(), key->mac_k, NULL, one_time + sizeof(key->mac_r), NONCE_BYTES);
    (void)crypto_onetimeauth_poly1305(ret_mac, ciphertext.data, ciphertext.size_bytes, one_time);
    sodium_memzero(one_time, sizeof(one_time));
}

void cipher_encrypt(const struct cipher_key *key, struct bytes plain, struct buf *out)
{
    uint8_t nonce[NONCE_BYTES], mac[MAC_BYTES];
    randombytes_buf(nonce, sizeof(nonce));
    buf_append(out, nonce, sizeof(nonce));
    buf_append_bytes(out, plain);
    if (out->overflowed)
        return;
    uint8_t *data = out->data + out->size_bytes - plain.size_bytes;
    apply_in_place(EVP_aes_256_ctr(), key->encrypt, nonce, data, plain.size_bytes);
    authenticate(key, nonce, (struct bytes){data, plain.size_bytes}, mac);
    buf_append(out, mac, sizeof(mac));
}

bool cipher_decrypt(const struct cipher_key *key, struct bytes sealed, struct buf *out)
{
    uint8_t mac[MAC_BYTES];
    buf_clear(out);
    if (sealed.size_bytes < CIPHER_OVERHEAD_BYTES)
        return false;
    const struct bytes ciphertext = {sealed.data + NONCE_BYTES,
                                     sealed.size_bytes - CIPHER_OVERHEAD_BYTES};
    authenticate(key, sealed.data, ciphertext, mac);
    if (sodium_memcmp(mac, ciphertext.data + ciphertext.size_bytes, sizeof(mac)) != 0)
        return false;
    buf_append_bytes(out, ciphertext);
    if (out->overflowed)
        return false;
    apply_in_place(EVP_aes_256_ctr(), key->encrypt, sealed.data, out->data, out->size_bytes);
    return true;
}
