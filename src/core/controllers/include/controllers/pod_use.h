/* Tells the agent which local pods to watch, and takes its reports of whether they are in use
 * (effect/pod_use.h). */
#ifndef SHOAL_CONTROLLERS_POD_USE_H
#define SHOAL_CONTROLLERS_POD_USE_H

#include "controllers/control.h"
#include "effect/pod_use.h"

/* Implements `core_each_watched_pod`. */
void control_each_watched_pod(const struct control *control, pod_watch_visit visit, void *context);
/* Handles an EVENT_POD_USE. */
void control_report_pod_use(struct control *control, const struct control_view *view,
                            const struct pod_use *use, const struct control_output *output);

/* Maximum members that confirm that a pod has left their endpoints. The remaining members learn by
 * gossip, which takes less than half of the pod's drain time. */
#define WITHDRAWAL_QUERIED_MAX 64
/* Implements `core_model_backoff` (shoal/autoscaling.h). */
const char *control_model_backoff(const struct store *store, const char *key,
                                  wall_ms_t *ret_until_wall_ms);

#endif
