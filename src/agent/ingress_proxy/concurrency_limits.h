/* The table entries with which the proxies limit the requests of each pod (docs/adr/0278). */
#ifndef SHOAL_AGENT_INGRESS_PROXY_CONCURRENCY_LIMITS_H
#define SHOAL_AGENT_INGRESS_PROXY_CONCURRENCY_LIMITS_H

#include "seal/cluster.h"
#include "service/service.h"
#include "shoal/core.h"

/* Appends the Service's INGRESS_LIMIT entries, if it has a limit. */
void table_entries_of_limit(const struct core *core, const struct service *service,
                            struct buf *frames);
/* Appends INGRESS_PEERS. O(members). */
void table_entries_of_peers(const struct core *core, const struct seal_cluster *cluster,
                            struct buf *frames);

#endif
