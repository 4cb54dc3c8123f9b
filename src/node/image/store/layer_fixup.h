/* Fixes layers whose tars have no entries for some parent directories. The lower layers determine
 * the mode and owner of those directories, or make them symbolic links. Layers are normally
 * unpacked alone and shared between images. If that gives the wrong result, the image gets its own
 * copy, unpacked on top of its lower layers. */
#ifndef SHOAL_IMAGE_STORE_LAYER_FIXUP_H
#define SHOAL_IMAGE_STORE_LAYER_FIXUP_H

#include "src/node/image/store/store_internal.h"

/* Opens the blob of layer `index` (0 is the bottom) and sets its digest. Returns -1 on error. */
typedef int fixup_open(void *context, size_t index, const char **ret_digest, struct error *error);

/* Replaces each layer of `entry` whose contents depend on lower layers with a fixed copy. Call it
 * after storing the layers under their diff IDs, and before adding the entry to the index. Requires
 * the `slow` lock, but releases it while it unpacks. The caller must have holds on the layers.
 * Those on the blobs and the copies are added to `held`. */
int store_fix_up_layers(struct image_store *store, struct index_image *entry,
                        const struct image_load_options *options, fixup_open *open_layer,
                        void *context, struct image_strings *held, struct error *error);

#endif
