/* Finds and replaces damaged layers (docs/adr/0268). */
#ifndef SHOAL_IMAGE_REPAIR_H
#define SHOAL_IMAGE_REPAIR_H

#include "image/source.h"

/* Like image_store_has(), but false if one of the image's layers is missing. */
bool image_store_has_layers(struct image_store *store, const struct image_reference *reference,
                            struct image_known *ret_known);

enum image_check {
    IMAGE_CHECK_METADATA,
    IMAGE_CHECK_QUICK, /* Also the contents of small layers. */
    IMAGE_CHECK_ALL,
};

/* Sets the image's damaged layers aside, so that they are missing. Skips the layers in `checked`,
 * and adds the others to it. SLOW, but does not block other calls. */
void image_store_check(struct image_store *store, const struct image_reference *reference,
                       enum image_check check, struct image_strings *checked,
                       const atomic_bool *cancelled);

/* Unpacks an image's missing layers from the stored blobs. Fails with ERROR_NOT_FOUND if one of
 * those is missing or damaged too, so that only a pull can repair the image. SLOW, like a pull. */
int image_store_repair(struct image_store *store, const char *manifest_digest,
                       struct image_progress *progress, struct error *error);

#endif
