/* Formats and parses sets of slots such as "0-5,7", as Kubernetes writes completed indexes. */
#ifndef SHOAL_CONTROLLERS_STATE_INDEX_RANGES_H
#define SHOAL_CONTROLLERS_STATE_INDEX_RANGES_H

#include <jansson.h>
#include <stdint.h>

typedef bool (*ranges_test)(const void *context, uint32_t ordinal);
/* Returns a new JSON string with the numbers below `end` for which `is_in` returns true. */
json_t *ranges_write(uint32_t end, ranges_test is_in, const void *context);
/* Calls `visit` for each number in `text`. Stops at invalid syntax or a number that is not below
 * `end`. */
void ranges_read(const char *text, uint32_t end, void (*visit)(void *context, uint32_t ordinal),
                 void *context);

#endif
