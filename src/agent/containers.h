/* Opens and closes the container runtime, and passes its reports on to the subsystems. */
#ifndef SHOAL_AGENT_CONTAINERS_H
#define SHOAL_AGENT_CONTAINERS_H

#include "base/error.h"

struct agent;

int containers_open(struct agent *agent, struct error *error);
/* Also removes the shim and the pod network if nothing uses them. */
void containers_close(struct agent *agent);

#endif
