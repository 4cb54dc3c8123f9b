/* Reports the failed requests of a canary to its controller. */
#ifndef SHOAL_CONTROLLERS_CANARIES_H
#define SHOAL_CONTROLLERS_CANARIES_H

#include "controllers/control.h"
#include "effect/canary_errors.h"

/* Handles an EVENT_CANARY. Only this node has seen the errors, so it acts without waiting for the
 * Ingress's coordinator. */
void control_report_canary(const struct control_view *view, const struct canary_errors *errors,
                           const struct control_output *output);

#endif
