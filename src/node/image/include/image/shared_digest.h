/* The digest by which registries and peers identify a stored image, regardless of architecture. */
#ifndef SHOAL_IMAGE_SHARED_DIGEST_H
#define SHOAL_IMAGE_SHARED_DIGEST_H

#include "image/store.h"

/* A manually loaded image has one architecture, and is identified by its manifest. The result
 * points into `known`. */
static inline const char *image_shared_digest(const struct image_known *known)
{
    return known->is_pulled && known->index_digest[0] != '\0' ? known->index_digest
                                                              : known->manifest_digest;
}

#endif
