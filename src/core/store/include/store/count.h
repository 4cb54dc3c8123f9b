/* Counts the stored objects whose keys have a prefix. */
#ifndef SHOAL_STORE_COUNT_H
#define SHOAL_STORE_COUNT_H

#include "store/objects.h"

/* Counts the objects that STORE_OBJECTS_FOREACH would visit, but stops at `count_max`, which must
 * not be 0. O(log n + the result). */
size_t store_count_objects(const struct store *store, const char *prefix, size_t count_max);

#endif
