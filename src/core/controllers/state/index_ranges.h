/* Formats and parses sets of slots such as "0-5,7", as Kubernetes writes completed indexes. */
#ifndef SHOAL_CONTROLLERS_STATE_INDEX_RANGES_H
#define SHOAL_CONTROLLERS_STATE_INDEX_RANGES_H

#include "kinds/controller.h"

typedef bool (*ranges_test)(const struct workload_view *workload,
                            const struct slot_assignments *slot);
/* Appends the slots for which `is_in` returns true. */
void ranges_write(const struct workload_view *workload, ranges_test is_in, struct buf *text);
/* Calls `visit` for each number in `text`. Stops at invalid syntax or a number that is not below
 * `end`. */
void ranges_read(const char *text, uint32_t end, void (*visit)(void *context, uint32_t ordinal),
                 void *context);

#endif
