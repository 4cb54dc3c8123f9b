/* Converts the Service of a Compose service into entries of the DNS server's networks
 * (dns/networks.h). Performs no I/O. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_COMPOSE_NETWORK_DNS_H
#define SHOAL_AGENT_INGRESS_PROXY_COMPOSE_NETWORK_DNS_H

#include "base/buf.h"
#include "service/service.h"

/* Appends the member name of the pods with these labels, or nothing unless they belong to a Compose
 * service. */
void table_member_name(const struct model_pairs *labels, struct buf *name);

/* Appends the frames of a Service with this metadata. One that no project owns has none. */
void table_entries_of_networks(const struct service *service, const struct kube_object_meta *meta,
                               struct buf *frames);

#endif
