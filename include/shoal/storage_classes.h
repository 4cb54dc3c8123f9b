/* The default StorageClass (docs/adr/0193). */
#ifndef SHOAL_STORAGE_CLASSES_H
#define SHOAL_STORAGE_CLASSES_H

#include "shoal/core.h"

/* Returns the name of the stored class that new PVCs get if they name none, valid until the next
 * step. Returns NULL if they store no class. O(classes). */
const char *core_default_storage_class(const struct core *core);

#endif
