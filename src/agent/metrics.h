/* The agent's own counters, for `gossip status` and /metrics. */
#ifndef SHOAL_AGENT_METRICS_H
#define SHOAL_AGENT_METRICS_H

#include "api/api.h"

/* These implement `struct api_host`. `context` is the agent. */
void metrics_counter_each(void *context,
                          void (*each)(void *user, const struct api_counter *counter), void *user);
void metrics_rejected_each(void *context,
                           void (*each)(void *user, const struct api_rejections *rejected),
                           void *user);
void metrics_key_each(void *context, void (*each)(void *user, uint8_t key_id, bool primary),
                      void *user);
void metrics_process(void *context, struct api_process *ret_process);

#endif
