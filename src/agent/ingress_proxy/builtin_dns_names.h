/* The table entries of the DNS server that come from no stored Service. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_BUILTIN_DNS_NAMES_H
#define SHOAL_AGENT_INGRESS_PROXY_BUILTIN_DNS_NAMES_H

#include "base/buf.h"

struct agent;

/* Appends the INGRESS_DNS_CLIENT entry of this node's pod with that address, if there is one.
 * O(pods). */
void table_entries_of_client(struct agent *agent, uint32_t ip, struct buf *frames);

/* Appends the INGRESS_DNS_POD_RANGE entry. */
void table_entries_of_pod_range(const struct agent *agent, struct buf *frames);

/* Appends the value of the INGRESS_RESOLVER entry, which is never empty. */
void table_read_resolver(struct buf *text);

#endif
