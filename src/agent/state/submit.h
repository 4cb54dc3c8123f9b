/* Submits write requests to the core, and delivers its replies outside `core_step`. */
#ifndef SHOAL_AGENT_STATE_SUBMIT_H
#define SHOAL_AGENT_STATE_SUBMIT_H

#include "shoal/core.h"

struct agent;

void submits_init(struct agent *agent);
/* Drops pending requests without a reply. */
void submits_free(struct agent *agent);

/* Submits a request to the core. `context` is the agent. `reply` may be NULL. */
void host_submit(void *context, const struct core_request *request,
                 void (*reply)(void *user, enum error_code code, const char *message,
                               struct bytes object),
                 void *user);
void host_reply(struct agent *agent, const struct effect *effect);
/* Delivers the results of submitted requests. Call it after `core_step`. */
void host_deliver(struct agent *agent);
/* Fails the requests that are waiting for the disk, because it cannot be written. */
void host_disk_failed(struct agent *agent, const struct error *disk_error);

#endif
