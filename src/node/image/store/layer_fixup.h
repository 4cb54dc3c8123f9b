/* Fixes up layers with implied directories. Layers are unpacked independently and shared between
 * images, but many tools write tars without entries for parent directories. The lower layers
 * determine those directories' mode and owner, or that they are symbolic links. Where that makes a
 * difference, the image gets its own copy of the layer, unpacked against its lower layers. */
#ifndef SHOAL_IMAGE_STORE_LAYER_FIXUP_H
#define SHOAL_IMAGE_STORE_LAYER_FIXUP_H

#include "store_internal.h"

/* Opens the blob of layer `index` (0 is the bottom) and sets its digest. Returns -1 on error. */
typedef int fixup_open(void *context, size_t index, const char **ret_digest, struct error *error);

/* Replaces the layers of `entry` that depend on lower layers. Call it after the layers are stored
 * under their diff IDs and before adding the entry to the index. Requires `slow`. */
int store_fix_up_layers(struct image_store *store, struct index_image *entry,
                        const struct image_limits *limits, fixup_open *open_layer, void *context,
                        struct error *error);

#endif
