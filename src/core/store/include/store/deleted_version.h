#ifndef SHOAL_STORE_DELETED_VERSION_H
#define SHOAL_STORE_DELETED_VERSION_H

#include "store/store.h"

/* Returns the parent (hlc) of the newest tombstone of `key`, or 0 if there is none. */
uint64_t store_deleted_version(const struct store *store, const char *key);

#endif
