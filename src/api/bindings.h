/*
 * Changes to the binding of a PVC. Its register decides, and the VolumeBinding, which every node
 * has, follows (proto/placement.md 11). Each function calls `done` exactly once, possibly before it
 * returns; the change must stay allocated until then.
 */
#ifndef SHOAL_API_BINDINGS_H
#define SHOAL_API_BINDINGS_H

#include "api_internal.h"
#include "spec/volume.h"

struct binding_change;
typedef void (*binding_done)(struct binding_change *change, enum error_code code,
                             const char *message);

struct binding_change {
    struct api *api;
    char claim[SPEC_KEY_TEXT_BYTES_MAX], key[SPEC_KEY_TEXT_BYTES_MAX]; /* of the PVC, the binding */
    struct spec_binding binding;
    uint64_t sequence; /* of the register's value */
    binding_done done;
};

/* Fills the change from this node's VolumeBinding. False: the PVC is not bound. */
bool binding_find(struct api *api, const struct brain_object *claim,
                  struct binding_change *ret_change);
/* Reads the register into `binding`. First restores it if a reset of the voters has lost it. */
void binding_read(struct binding_change *change, binding_done done);
/* After binding_read: writes `binding` as the next revision, and publishes it. ERROR_CONFLICT: the
 * register has changed since. */
void binding_write(struct binding_change *change, binding_done done);
/* After binding_read: makes the VolumeBinding and the PersistentVolume say what `binding` does. */
void binding_publish(struct binding_change *change, binding_done done);
/* After binding_read: sets the node that the data is moving to. 0 cancels a move. */
void binding_set_target(struct binding_change *change, uint64_t node, const char *name,
                        binding_done done);
/* Reads the register of a PVC that has no VolumeBinding. The caller fills the change, including the
 * wanted `binding`. ERROR_CONFLICT: a pod has bound the PVC meanwhile. */
void binding_read_unbound(struct binding_change *change, binding_done done);
/* After binding_read_unbound: writes `binding`, and creates the VolumeBinding. */
void binding_create(struct binding_change *change, binding_done done);

#endif
