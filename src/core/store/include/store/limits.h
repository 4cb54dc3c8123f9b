/* Reports usage of the store's limits (proto/state.md 7). */
#ifndef SHOAL_STORE_LIMITS_H
#define SHOAL_STORE_LIMITS_H

#include "base/limit.h"
#include "store/store.h"

void store_measure_limits(const struct store *store, struct limits *limits);

#endif
