/* Deterministic encryption of stored values with XChaCha20-Poly1305. The nonce is a keyed hash of
 * the context and plaintext, so an unchanged write produces the same bytes. Without the key, one
 * can only see a value's size and whether it changed. */
#ifndef SHOAL_SEAL_AT_REST_H
#define SHOAL_SEAL_AT_REST_H

#include <stdint.h>

#include "base/buf.h"

#define SEAL_TEXT_KEY_BYTES   32
#define SEAL_TEXT_EXTRA_BYTES (24 + 16) /* Size of the nonce and authentication tag. */

/* Appends the encrypted `text`. Decryption needs the same `context`, which names where the value is
 * stored. */
void seal_text(const uint8_t key[static SEAL_TEXT_KEY_BYTES], const char *context,
               struct bytes text, struct buf *sealed);
/* Returns false and appends nothing if the key or context is wrong, or the data was modified. */
bool seal_text_open(const uint8_t key[static SEAL_TEXT_KEY_BYTES], const char *context,
                    struct bytes sealed, struct buf *text) __attribute__((warn_unused_result));

/* Derives a subkey for `domain`. */
void seal_text_derive(const uint8_t key[static SEAL_TEXT_KEY_BYTES], const char *domain,
                      uint8_t ret_key[static SEAL_TEXT_KEY_BYTES]);

#endif
