/* Streaming SHA-256 with OpenSSL's EVP API, formatted as OCI digests. */
#ifndef SHOAL_IMAGE_DIGEST_H
#define SHOAL_IMAGE_DIGEST_H

#include <stddef.h>

#include "image/reference.h"

/* A running hash. Large inputs are hashed on a background thread. */
struct digest;

struct digest *digest_new(void);
void digest_free(struct digest *digest); /* Accepts NULL. */
void digest_add(struct digest *digest, const void *data, size_t size_bytes);
/* Writes "sha256:<hex>" and resets the hash. */
void digest_take(struct digest *digest, char text[static IMAGE_DIGEST_BYTES_MAX]);
/* Hashes a single buffer. */
void digest_of(const void *data, size_t size_bytes, char text[static IMAGE_DIGEST_BYTES_MAX]);
/* Returns the 64 hex digits of a valid digest. */
const char *digest_hex(const char *text);

#endif
