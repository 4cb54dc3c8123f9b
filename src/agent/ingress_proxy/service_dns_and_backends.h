/* Converts a Service into table entries for the ingress proxy (ingress/feed.h). Performs no I/O. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_SERVICE_DNS_AND_BACKENDS_H
#define SHOAL_AGENT_INGRESS_PROXY_SERVICE_DNS_AND_BACKENDS_H

#include "base/buf.h"
#include "service/service.h"

#define CLUSTER_DOMAIN "cluster.local"

/* Appends the frames of a Service: its DNS names and, if `backends` is set, the pods behind each
 * port. */
void table_entries_of_service(const struct service *service, bool backends, struct buf *frames);

/* A backend key identifies a Service port by number or name, as in "default/web:80". */
#define INGRESS_PROXY_BACKEND_BYTES_MAX 384
const char *ingress_proxy_backend_key(const char *namespace_name, const char *service,
                                      const char *port,
                                      char key[static INGRESS_PROXY_BACKEND_BYTES_MAX]);

/* Appends the pods behind each port again, for the auth-urls of other namespaces. Their backend
 * keys end with the suffix. */
#define INGRESS_PROXY_AUTH_SUFFIX " auth"
void table_entries_of_auth_server(const struct service *service, struct buf *frames);

/* Appends the records of the built-in Service "kube-dns". Its name resolves to `dns_ip`, the name
 * server in the pods' resolv.conf. */
void table_entries_of_dns_service(uint32_t dns_ip, struct buf *frames);
/* Appends the records that belong to no Service. */
void table_entries_of_zone(struct buf *frames);

#endif
