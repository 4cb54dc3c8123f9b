#include "api/token_keys.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "jwt/jwt.h"
#include "seal/digest.h"

/* A signature takes 0.1 ms to verify, and a change of a role verifies those of all open watches
 * again. The tokens that were valid are therefore remembered. */
#define VERIFIED_COUNT        4096
#define VERIFIED_DIGEST_BYTES 20

struct token_keys {
    struct jwt_keys pairs;
    struct verified_token {
        uint8_t digest[VERIFIED_DIGEST_BYTES];
        uint8_t key_index;
    } verified[VERIFIED_COUNT]; /* A collision overwrites the entry. */
};

struct token_keys *token_keys_new(const struct authority_keys *authorities)
{
    struct token_keys *keys = MEM_NEW(struct token_keys);
    uint8_t seed[SEAL_DIGEST_BYTES];
    ASSERT(authorities->count > 0);
    for (size_t i = 0; i < authorities->count; i++) {
        const uint8_t *secret = authorities->keys[i].secret;
        seal_mac(secret, bytes_of_string("shoal token signing key 1"), seed);
        keys->pairs.keys[keys->pairs.count++] = jwt_key_derive(seed);
    }
    explicit_bzero(seed, sizeof(seed));
    return keys;
}

void token_keys_free(struct token_keys *keys)
{
    if (keys == NULL)
        return;
    jwt_keys_fini(&keys->pairs);
    mem_free(keys);
}

json_t *token_keys_publish(const struct token_keys *keys)
{
    return jwt_keys_publish(&keys->pairs);
}

/* ---- Verifying */

/* Returns the index of the key that signed, or the keys' count. */
static size_t find_signer(struct token_keys *keys, const char *text)
{
    uint8_t digest[SEAL_DIGEST_BYTES];
    seal_digest(bytes_of_string(text), digest);
    struct verified_token *known =
        &keys->verified[load_be(digest + VERIFIED_DIGEST_BYTES, 4) % VERIFIED_COUNT];
    if (ARRAY_EQUAL(known->digest, digest))
        return known->key_index;
    for (size_t index = 0; index < keys->pairs.count; index++) {
        const struct jwt_keys one = {.keys = {keys->pairs.keys[index]}, .count = 1};
        json_auto_t *payload = NULL;
        if (jwt_verify(&one, text, &payload) == JWT_VALID) {
            ARRAY_COPY(known->digest, digest);
            known->key_index = (uint8_t)index;
            return index;
        }
    }
    return keys->pairs.count;
}

json_t *token_open(struct token_keys *keys, const char *text, bool *ret_is_old)
{
    if (strlen(text) > JWT_BYTES_MAX)
        return NULL;
    const size_t index = find_signer(keys, text);
    *ret_is_old = index > 0;
    return index < keys->pairs.count ? jwt_peek(text) : NULL;
}

/* ---- Signing */

void token_sign(struct token_keys *keys, const json_t *payload, const char *previous,
                struct buf *text)
{
    json_auto_t *before = jwt_peek(previous);
    if (json_equal(before, payload) && find_signer(keys, previous) == 0)
        buf_append_text(text, previous);
    else
        jwt_sign(keys->pairs.keys[0], payload, text);
}
