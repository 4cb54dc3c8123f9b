/* Formats "not enough RESOURCE" messages. */
#ifndef SHOAL_PLACEMENT_SHORTAGE_H
#define SHOAL_PLACEMENT_SHORTAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "placement/allocator.h"

enum amount_unit { AMOUNT_COUNT, AMOUNT_MILLI, AMOUNT_BYTES };

/* Returns true if `requested` does not fit into `capacity` next to `used`. `reason`, which is NULL
 * or holds PLACE_REASON_BYTES, then names the resource and the amounts. A request of 0 always fits,
 * even on an overcommitted node. */
bool is_short_of(const char *resource, enum amount_unit unit, uint64_t requested, uint64_t used,
                 uint64_t capacity, char *reason);

#endif
