/* Replaces damaged large objects with the copies of peers (docs/adr/0291). */
#ifndef SHOAL_AGENT_CLUSTER_REFETCH_H
#define SHOAL_AGENT_CLUSTER_REFETCH_H

#include "base/error.h"

struct agent;

/* Call it before the core starts. Runs the event loop until all are replaced, or one cannot be. */
int refetch_run(struct agent *agent, struct error *error);

#endif
