/* An interface for signing member records, which keeps cryptography out of the core and lets the
 * simulator use a cheaper scheme. Both functions are pure, given `context`. */
#ifndef SHOAL_SEAL_SIGNER_H
#define SHOAL_SEAL_SIGNER_H

#include <stdint.h>

#include "base/buf.h"

#define SIGNER_SIGNATURE_BYTES 64

/* Either both functions are set, or neither is, in which case nothing is signed and everything
 * verifies. */
struct signer {
    const void *context; /* Must outlive the signer. */
    void (*sign)(const void *context, struct bytes statement,
                 uint8_t ret_signature[static SIGNER_SIGNATURE_BYTES]);
    /* Returns true if `public_key` belongs to `node` and signed the statement. Accepts arguments of
     * any size. */
    bool (*verify)(const void *context, uint64_t node, struct bytes public_key,
                   struct bytes statement, struct bytes signature);
};

struct seal_identity;

/* Returns an Ed25519 signer for the domain "shoal member 1" (proto/envelope.md 1). `identity` must
 * outlive it. */
struct signer seal_signer(const struct seal_identity *identity);

#endif
