/* Finds the objects that an older agent cannot read (proto/state.md 3.13). */
#ifndef SHOAL_STORE_SCHEMAS_H
#define SHOAL_STORE_SCHEMAS_H

#include "store/objects.h"

/* Visits the live objects whose `schema` exceeds the given one, in key order, until `visit` returns
 * false. Includes the quarantined ones and every UID of a key, because all are on disk. O(n). */
void store_each_above_schema(const struct store *store, uint16_t schema, store_object_visit visit,
                             void *context);

#endif
