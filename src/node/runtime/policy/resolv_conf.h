/* Filters the host's resolv.conf for use in pods. */
#ifndef SHOAL_RUNTIME_POLICY_RESOLV_CONF_H
#define SHOAL_RUNTIME_POLICY_RESOLV_CONF_H

#include "base/buf.h"

/* Appends `text` (resolv.conf(5)) without the name servers that a pod with its own IPv4 network
 * cannot reach: loopback and IPv6 addresses. Returns the number of remaining servers. */
size_t resolver_filter(const char *text, struct buf *ret_text);

/* Appends `additions` to the host's file in `text`, as the kubelet merges a pod's dnsConfig. If
 * they start with a "search" line, its domains follow those of the host. */
void resolver_extend(struct buf *text, const char *additions);

#endif
