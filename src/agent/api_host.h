/* Implements `struct api_host`, the API's interface to the agent. */
#ifndef SHOAL_AGENT_API_HOST_H
#define SHOAL_AGENT_API_HOST_H

#include "api/api.h"

struct agent;

void host_init(struct agent *agent);

#endif
