/* Reads from a tombstone which version of an object it has deleted. */
#ifndef SHOAL_STORE_DELETED_VERSION_H
#define SHOAL_STORE_DELETED_VERSION_H

#include "store/store.h"

/* Returns the HLC of the version that the newest tombstone of `key` deleted; 0 if there is no
 * tombstone. */
uint64_t store_deleted_version(const struct store *store, const char *key);

#endif
