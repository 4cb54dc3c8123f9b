/* Generates a pod's /etc/resolv.conf from its dnsPolicy and dnsConfig. Performs no I/O. */
#ifndef SHOAL_AGENT_PODSPEC_RESOLV_CONF_H
#define SHOAL_AGENT_PODSPEC_RESOLV_CONF_H

#include "base/arena.h"
#include "model/decode/pod.h"

/* Returns the contents in `arena`, or NULL if the pod uses the host's file unchanged. With
 * the policy Default, they are additions to that file. */
const char *resolv_conf_build(const struct model_pod *pod, const char *dns_ip, struct arena *arena);

#endif
