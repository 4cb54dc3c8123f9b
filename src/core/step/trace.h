/* Traces messages in steps with `traces_messages`. */
#ifndef SHOAL_STEP_TRACE_H
#define SHOAL_STEP_TRACE_H

#include "src/core/step/core_internal.h"

void protocol_trace_event(struct core *core, const struct event *event);
/* Traces the step's effects, starting at index `first`. */
void protocol_trace_effects(struct core *core, size_t first);

#endif
