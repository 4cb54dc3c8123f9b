/* Formats "not enough RESOURCE" messages. */
#ifndef SHOAL_PLACEMENT_SHORTAGE_H
#define SHOAL_PLACEMENT_SHORTAGE_H

#include <stdint.h>

#include "placement/allocator.h"
#include "placement/reason.h"

enum amount_unit { AMOUNT_COUNT, AMOUNT_MILLI, AMOUNT_BYTES };

/* Returns true if `used` + `requested` exceeds `capacity`, and describes the shortage in `reason`,
 * which may be NULL. A request of 0 always fits. */
bool is_short_of(const char *resource, enum amount_unit unit, uint64_t requested, uint64_t used,
                 uint64_t capacity, struct place_reason *reason);

#endif
