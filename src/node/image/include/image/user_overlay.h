/* Lets overlayfs use the store's layers in a user namespace, where it reads other attributes. */
#ifndef SHOAL_IMAGE_USER_OVERLAY_H
#define SHOAL_IMAGE_USER_OVERLAY_H

#include "image/store.h"

/* Marks the opaque directories of a layer for the mount option "userxattr" too. `digest`, which may
 * be any string, names the layer's directory. The first call for a layer walks all of it. */
int image_store_mark_for_users(struct image_store *store, const char *digest, struct error *error);

#endif
