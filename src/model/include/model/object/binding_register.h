/* Keys and values of the registers that bind PVCs to volumes (proto/registers.md 7). A register
 * name comes from `model_binding_register`: "volume/NAMESPACE/NAME" for a PVC, "volume//NAME" for a
 * PersistentVolume. */
#ifndef SHOAL_MODEL_OBJECT_BINDING_REGISTER_H
#define SHOAL_MODEL_OBJECT_BINDING_REGISTER_H

#include "base/buf.h"
#include "model/kind.h"

#define MODEL_BINDING_KEY_CHARS_MAX 253 /* Maximum length of any register key. */

/* Formats the register's key, which is its name. A name that is too long is shortened and gets "#"
 * and a hash. The whole namespace is always kept, so keys of different namespaces never collide.
 * Returns false if `name` is not the name of a binding register. */
bool model_binding_register_key(struct bytes name,
                                char ret_key[static MODEL_BINDING_KEY_CHARS_MAX + 1]);

/* The PVC that holds a binding register. */
struct model_binding_holder {
    uint8_t uid[16];
    /* As much of the PVC's store key as the register reveals. */
    char key_prefix[MODEL_KEY_TEXT_BYTES_MAX];
};

/* Decodes which PVC holds the binding register with this `key` and `value`.
 * Returns false if it is not a binding register or the value is invalid. */
bool model_binding_holder(struct bytes key, struct bytes value,
                          struct model_binding_holder *ret_holder);

#endif
