/* Converts an Ingress into table entries for the ingress proxy: its routes and TLS certificates. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_INGRESS_ROUTES_H
#define SHOAL_AGENT_INGRESS_PROXY_INGRESS_ROUTES_H

#include "base/buf.h"
#include "base/error.h"

struct agent;
struct core;

/* Appends the table entries of an Ingress, Gateway or route, unless it does not exist, belongs to
 * another controller, or exceeds its namespace's budget. */
void table_entries_of_ingress(struct agent *agent, const char *key, struct buf *frames);
/* Appends an INGRESS_ON_DEMAND frame for each Ingress or Service that can wake a workload. */
void table_entries_on_demand(struct core *core, const char *namespace_name, struct buf *frames);

/* Implements `struct api_host_ingress`. `context` is the agent. */
int ingress_proxy_check_certificate(void *context, const char *chain, const char *key,
                                    struct error *error);

#endif
