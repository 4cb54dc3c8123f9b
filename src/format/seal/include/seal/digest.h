/* Cryptographic hashes and message authentication codes. */
#ifndef SHOAL_SEAL_DIGEST_H
#define SHOAL_SEAL_DIGEST_H

#include <stdint.h>

#include "base/buf.h"

#define SEAL_DIGEST_BYTES 32

/* Computes BLAKE2b-256. It is fast, so use it only for secrets that are random, not for
 * passwords. */
void seal_digest(struct bytes data, uint8_t ret_digest[static SEAL_DIGEST_BYTES]);

/* Computes HMAC-SHA-256 (RFC 2104). */
void seal_mac(const uint8_t key[static SEAL_DIGEST_BYTES], struct bytes data,
              uint8_t ret_mac[static SEAL_DIGEST_BYTES]);

#endif
