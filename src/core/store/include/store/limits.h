/* Reports usage of the store's limits (proto/state.md 7). */
#ifndef SHOAL_STORE_LIMITS_H
#define SHOAL_STORE_LIMITS_H

#include "base/limit.h"
#include "store/store.h"

void store_measure_limits(const struct store *store, struct limits *limits);
/* Returns true if the limit on assignments or on bytes is reached. */
bool store_is_full(const struct store *store);

/* Returns one of the limits on objects, assignments and bytes, plus a reserve of an eighth. The
 * reserve lets a cluster whose store is full still make the writes that recover from a failure. */
static inline size_t store_with_reserve(size_t limit)
{
    return limit + limit / 8;
}

#endif
