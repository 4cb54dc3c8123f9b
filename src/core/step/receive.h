/* Decodes and dispatches messages from peers. */
#ifndef SHOAL_STEP_RECEIVE_H
#define SHOAL_STEP_RECEIVE_H

#include "src/core/step/core_internal.h"

void receive_payload(struct core *core, const struct event *event);

#endif
