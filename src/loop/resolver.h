/* Generates a pod's /etc/resolv.conf from its dnsPolicy and dnsConfig. Performs no I/O. */
#ifndef SHOAL_LOOP_RESOLVER_H
#define SHOAL_LOOP_RESOLVER_H

#include "base/arena.h"
#include "spec/pod.h"

/* Returns the contents in `arena`, or NULL if the pod uses the host's file. */
const char *resolv_conf_build(const struct model_dns *dns, const char *namespace_name,
                              const char *dns_ip, struct arena *arena);

#endif
