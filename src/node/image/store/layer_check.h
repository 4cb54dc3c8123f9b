/* The checksums of unpacked layers (docs/adr/0268). */
#ifndef SHOAL_IMAGE_STORE_LAYER_CHECK_H
#define SHOAL_IMAGE_STORE_LAYER_CHECK_H

#include "image/repair.h"
#include "src/node/image/store/store_internal.h"

/* Compares the layer with its checksums, and records those that it does not have yet. Returns false
 * only if it is known to be damaged. */
bool layer_check(int layer_fd, uint64_t size_bytes, enum image_check check,
                 const atomic_bool *cancelled);
/* Renames a layer, so that no image can use it. The mounts of running pods stay intact. Returns 0,
 * also if it does not exist, or -1 with errno. Requires `slow`. */
int layer_set_aside(struct image_store *store, const char *name);
/* Checks the metadata of the layers that were copied since their last check. */
void layers_check_copied(struct image_store *store);

#endif
