/* Formats the values that appear in responses. JSON results are new references. */
#ifndef SHOAL_API_REQUEST_VALUES_H
#define SHOAL_API_REQUEST_VALUES_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"

json_t *present_time(wall_ms_t wall_ms);
json_t *present_ipv4(uint32_t ip);
/* Returns a JSON string, never NULL. Invalid UTF-8, as in a termination message, becomes '?'. */
json_t *present_text(struct bytes text);
/* Appends to status.conditions, and returns the condition as a borrowed reference. */
json_t *present_condition(json_t *status, const char *type, bool is_true, const char *reason,
                          const char *message, wall_ms_t since_wall_ms);
json_t *revision_json(uint64_t revision);
/* Appends a label value in quotes. */
void metrics_quote(struct buf *out, const char *text);

#endif
