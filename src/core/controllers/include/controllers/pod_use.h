#ifndef SHOAL_CONTROLLERS_POD_USE_H
#define SHOAL_CONTROLLERS_POD_USE_H

#include "controllers/control.h"
#include "effect/pod_use.h"

/* Implements `core_each_watched_pod`. */
void control_each_watched_pod(const struct control *control, pod_watch_visit visit, void *context);
/* Handles an EVENT_POD_USE. */
void control_report_pod_use(struct control *control, const struct control_view *view,
                            const struct pod_use *use, const struct control_output *output);

#endif
