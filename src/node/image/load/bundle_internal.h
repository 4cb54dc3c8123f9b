/* Declarations shared by bundle.c and bundle_reader.c. */
#ifndef SHOAL_IMAGE_LOAD_BUNDLE_INTERNAL_H
#define SHOAL_IMAGE_LOAD_BUNDLE_INTERNAL_H

#include "bundle.h"

/* Adds the file to the bundle. As in a tar, it replaces an earlier file of the same name. */
void bundle_put(struct bundle *bundle, struct bundle_file *file);

#endif
