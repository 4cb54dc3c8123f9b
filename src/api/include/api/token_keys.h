/* The keys that sign service account tokens. Each derives from an authority key, so every node can
 * issue and verify tokens. They are signed with ES256. */
#ifndef SHOAL_API_TOKEN_KEYS_H
#define SHOAL_API_TOKEN_KEYS_H

#include <jansson.h>

#include "shoal/authority_keys.h"

struct token_keys;

/* `authorities` must have a key. The first one signs. */
struct token_keys *token_keys_new(const struct authority_keys *authorities);
void token_keys_free(struct token_keys *keys); /* Accepts NULL. */
/* Returns the public keys as a JWK Set, as a new reference. */
json_t *token_keys_publish(const struct token_keys *keys);

/* Appends a token. ES256 signatures are randomized, so this appends `previous` instead if that has
 * the same claims and key. `previous` may be "". */
void token_sign(struct token_keys *keys, const json_t *payload, const char *previous,
                struct buf *text);
/* Verifies the signature and returns the payload as a new reference, or NULL if none of the keys
 * signed the token. Does not check the claims. `ret_is_old` is true unless the key still signs. */
json_t *token_open(struct token_keys *keys, const char *text, bool *ret_is_old);

#endif
