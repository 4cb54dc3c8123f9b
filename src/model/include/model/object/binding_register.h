/* Keys and values of the registers that bind PVCs to volumes (proto/registers.md 7). A register
 * name comes from `model_binding_register`: "volume/NAMESPACE/NAME" for a PVC, "volume//NAME" for a
 * PersistentVolume. */
#ifndef SHOAL_MODEL_OBJECT_BINDING_REGISTER_H
#define SHOAL_MODEL_OBJECT_BINDING_REGISTER_H

#include "base/buf.h"
#include "model/kind.h"

#define MODEL_BINDING_KEY_CHARS_MAX 253 /* Maximum length of any register key. */

struct model_binding_keys {
    char subject[MODEL_KEY_TEXT_BYTES_MAX]; /* Store key of the PVC or volume. */
    bool is_claim;
    /* The register's key: its name or, if too long, a prefix of the name, "#" and a hash. It always
     * contains the whole namespace, so keys of different namespaces never collide. */
    char current[MODEL_BINDING_KEY_CHARS_MAX + 1];
    /* The key used before schema 10: a non-cryptographic hash. */
    char legacy[MODEL_BINDING_KEY_CHARS_MAX + 1];
};

/* Returns false if `name` is not the name of a binding register. */
bool model_binding_keys(struct bytes name, struct model_binding_keys *ret_keys);

/* The PVC that holds a binding register. */
struct model_binding_holder {
    uint8_t uid[16];
    bool in_claim_register;                    /* False if this is the register of a volume. */
    char key_prefix[MODEL_KEY_TEXT_BYTES_MAX]; /* The known prefix of the PVC's key. */
};

/* Finds the holder from a current or legacy `key`. Returns false if the key is not a binding
 * register's or the value is invalid. */
bool model_binding_holder(struct bytes key, struct bytes value,
                          struct model_binding_holder *ret_holder);

#endif
