/* What the edge process is told of an Ingress: its routes, and the certificates of its Secrets. */
#ifndef SHOAL_LOOP_EDGE_INGRESS_H
#define SHOAL_LOOP_EDGE_INGRESS_H

#include "agent_internal.h"

/* Nothing for one that is not there, that another controller serves, or that is over its
 * namespace's budget. */
void edge_entries_of_ingress(struct agent *agent, const char *namespace_name, const char *name,
                             struct buf *frames);

/* For struct api_host. `context`: the agent. */
int edge_check_certificate(void *context, const char *chain, const char *key, struct error *error);

#endif
