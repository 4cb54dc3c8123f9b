/* Starts and stops pods in the runtime as the core requests, and reports their status back to the
 * core. */
#ifndef SHOAL_AGENT_PODS_PODS_H
#define SHOAL_AGENT_PODS_PODS_H

#include "effect/effects.h"
#include "runtime/runtime.h"

struct agent;

void pods_start(struct agent *agent, const struct effect *effect);
void pods_stop(struct agent *agent, const struct effect *effect);
void pods_limit(struct agent *agent, const struct effect *effect);
/* Releases the stopping pods that an unhealthy runtime cannot remove, once they are killed. */
void pods_cut_off(struct agent *agent);
void pods_try_waiting(struct agent *agent);
void pods_close(struct agent *agent);
/* Reports the progress of the image pulls that pods are waiting for to the core. */
void pods_report_progress(struct agent *agent);
/* Reports the status of the pods whose output files have been saved. */
void pods_report_saved(struct agent *agent);
void agent_pods_init(struct agent *agent);
void agent_pods_free(struct agent *agent);
/* Releases the image pins and config files of pods that are not in the table. */
void pods_unpin_unknown(struct agent *agent);
/* The runtime's callbacks. `user` is the agent. */
void pods_on_status(void *user, const struct runtime_status *status);
void pods_on_adopted(void *user, const struct runtime_status *status, bool lost);

#endif
