#include "seal/at_rest.h"

#include <sodium.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"

#define NONCE_BYTES crypto_aead_xchacha20poly1305_ietf_NPUBBYTES
#define TAG_BYTES   crypto_aead_xchacha20poly1305_ietf_ABYTES

static_assert(SEAL_TEXT_KEY_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES, "key size");
static_assert(SEAL_TEXT_EXTRA_BYTES == NONCE_BYTES + TAG_BYTES, "layout");

void seal_text_derive(const uint8_t key[static SEAL_TEXT_KEY_BYTES], const char *domain,
                      uint8_t ret_key[static SEAL_TEXT_KEY_BYTES])
{
    crypto_generichash(ret_key, SEAL_TEXT_KEY_BYTES, (const uint8_t *)domain, strlen(domain), key,
                       SEAL_TEXT_KEY_BYTES);
}

/* Hashes `context` and `text` into a nonce. The context's NUL is included, so that the
 * concatenation is unambiguous. */
static void derive_nonce(const uint8_t *key, const char *context, struct bytes text,
                         uint8_t ret_nonce[static NONCE_BYTES])
{
    uint8_t nonce_key[SEAL_TEXT_KEY_BYTES];
    crypto_generichash_state state;
    seal_text_derive(key, "shoal text nonce", nonce_key);
    crypto_generichash_init(&state, nonce_key, sizeof(nonce_key), NONCE_BYTES);
    crypto_generichash_update(&state, (const uint8_t *)context, strlen(context) + 1);
    crypto_generichash_update(&state, text.data, text.size_bytes);
    crypto_generichash_final(&state, ret_nonce, NONCE_BYTES);
    sodium_memzero(nonce_key, sizeof(nonce_key));
    sodium_memzero(&state, sizeof(state));
}

void seal_text(const uint8_t key[static SEAL_TEXT_KEY_BYTES], const char *context,
               struct bytes text, struct buf *sealed)
{
    MEM_AUTO uint8_t *out = mem_alloc(1, text.size_bytes + SEAL_TEXT_EXTRA_BYTES);
    unsigned long long size_bytes = 0;
    derive_nonce(key, context, text, out);
    (void)crypto_aead_xchacha20poly1305_ietf_encrypt(out + NONCE_BYTES, &size_bytes, text.data,
                                                     text.size_bytes, (const uint8_t *)context,
                                                     strlen(context), NULL, out, key);
    ASSERT(size_bytes == text.size_bytes + TAG_BYTES);
    buf_append(sealed, out, text.size_bytes + SEAL_TEXT_EXTRA_BYTES);
}

bool seal_text_open(const uint8_t key[static SEAL_TEXT_KEY_BYTES], const char *context,
                    struct bytes sealed, struct buf *text)
{
    if (sealed.size_bytes < SEAL_TEXT_EXTRA_BYTES)
        return false;
    size_t size_bytes = sealed.size_bytes - SEAL_TEXT_EXTRA_BYTES;
    MEM_AUTO uint8_t *out = mem_alloc(1, size_bytes + 1);
    bool opened = crypto_aead_xchacha20poly1305_ietf_decrypt(
                      out, NULL, NULL, sealed.data + NONCE_BYTES, sealed.size_bytes - NONCE_BYTES,
                      (const uint8_t *)context, strlen(context), sealed.data, key) == 0;
    if (opened)
        buf_append(text, out, size_bytes);
    sodium_memzero(out, size_bytes);
    return opened;
}
