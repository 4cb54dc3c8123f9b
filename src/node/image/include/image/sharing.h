/* Measures what stored images have in common. */
#ifndef SHOAL_IMAGE_SHARING_H
#define SHOAL_IMAGE_SHARING_H

#include "image/store.h"

/* Returns by how much the sum of the images' `disk_bytes` exceeds the space that they take. Ignores
 * the manifest digests that the store does not have. */
uint64_t image_store_shared_bytes(struct image_store *store, const struct image_strings *digests);

#endif
