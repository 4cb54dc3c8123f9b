/* Times as clients write them, with any offset from UTC. */
#ifndef SHOAL_MODEL_UNITS_RFC3339_H
#define SHOAL_MODEL_UNITS_RFC3339_H

#include <stdint.h>

/* Parses an RFC 3339 time in the years 1 to 9999. With `micro`, it must have six fractional digits.
 * Otherwise any fraction is ignored, and the microseconds are negative. */
bool model_time_parse(const char *text, bool micro, int64_t *ret_seconds,
                      int32_t *ret_microseconds);

#endif
