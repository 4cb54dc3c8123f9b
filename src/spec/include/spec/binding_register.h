/*
 * The keys and values of the registers that bind claims and volumes (proto/registers.md 7). A
 * "name" is what spec_binding_register returns: "volume/NAMESPACE/NAME" for a claim, "volume//NAME"
 * for a PersistentVolume.
 */
#ifndef SHOAL_SPEC_BINDING_REGISTER_H
#define SHOAL_SPEC_BINDING_REGISTER_H

#include "base/buf.h"
#include "spec/kind.h"

#define SPEC_BINDING_KEY_CHARS_MAX 253 /* that of a register */

struct spec_binding_keys {
    char subject[SPEC_KEY_TEXT_BYTES_MAX]; /* of the claim or volume in the store */
    bool is_claim;
    /* The name itself; if that is too long, its beginning, "#" and a hash. It always contains the
     * whole namespace, so that keys of different namespaces never collide. */
    char current[SPEC_BINDING_KEY_CHARS_MAX + 1];
    /* What builds before schema 10 use: a hash that is not cryptographic. */
    char legacy[SPEC_BINDING_KEY_CHARS_MAX + 1];
};

/* False: it is no name of such a register. */
bool spec_binding_keys(struct bytes name, struct spec_binding_keys *ret_keys);

/* The claim that the value of such a register stands for. */
struct spec_binding_holder {
    uint8_t uid[16];
    bool in_claim_register; /* otherwise it is the register of a volume, which that claim holds */
    char key_prefix[SPEC_KEY_TEXT_BYTES_MAX]; /* as much of the claim's key as is known */
};

/* `key` is a current or a legacy one. False: it is another register, or the value is not valid. */
bool spec_binding_holder(struct bytes key, struct bytes value,
                         struct spec_binding_holder *ret_holder);

#endif
