/* Reports the use of the pods that the core watches, and fetches the files that they wait for
 * (effect/pod_use.h). */
#ifndef SHOAL_AGENT_PODS_MODEL_USE_AND_EARLY_DOWNLOAD_H
#define SHOAL_AGENT_PODS_MODEL_USE_AND_EARLY_DOWNLOAD_H

struct agent;
struct effect;

void pod_watch_open(struct agent *agent);
/* Call it when a pod may have left the endpoints. */
void pod_watch_drains(struct agent *agent);
/* Cancels the fetches. It needs no `pod_watch_open`. */
void pod_watch_close(struct agent *agent);
/* Executes an EFFECT_POD_FETCH. */
void pod_watch_fetch(struct agent *agent, const struct effect *effect);

#endif
