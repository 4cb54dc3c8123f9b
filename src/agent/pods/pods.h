/* Starts and stops pods in the runtime as the core requests, and reports their status back to the
 * core. */
#ifndef SHOAL_AGENT_PODS_PODS_H
#define SHOAL_AGENT_PODS_PODS_H

#include "effect/effects.h"

struct agent;

int pods_open(struct agent *agent, struct error *error);
void pods_start(struct agent *agent, const struct effect *effect);
void pods_stop(struct agent *agent, const struct effect *effect);
void pods_limit(struct agent *agent, const struct effect *effect);
void pods_try_waiting(struct agent *agent);
/* Reports the pod's status to the core again. */
void pods_report_again(struct agent *agent, const uint8_t uid[static 16]);
void pods_close(struct agent *agent);
/* Reports the progress of the image pulls that pods are waiting for to the core. */
void pods_report_progress(struct agent *agent);

#endif
