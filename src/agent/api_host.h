/* Implements `struct api_host`, the API's interface to the agent. */
#ifndef SHOAL_AGENT_API_HOST_H
#define SHOAL_AGENT_API_HOST_H

#include "api/api.h"

struct agent;

void host_init(struct agent *agent);

/* Returns the core's `secrets` setting. Its functions work once `host_init` has run. */
const struct secrets_host *host_secrets(struct agent *agent);

#endif
