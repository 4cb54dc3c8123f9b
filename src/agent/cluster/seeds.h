/* The addresses through which the node joins its cluster: those of --join, or stored peers. */
#ifndef SHOAL_AGENT_CLUSTER_SEEDS_H
#define SHOAL_AGENT_CLUSTER_SEEDS_H

#include "base/address.h"

struct agent;

/* Resolves the names, and runs the event loop until that has finished. */
void seeds_load(struct agent *agent);
/* Resolves the names in the background, unless a lookup is in progress. */
void seeds_resolve(struct agent *agent);
/* Resolves the names periodically from now on. */
void seeds_watch(struct agent *agent);

#endif
