/* Resolves the names of remote volumes' servers through /etc/hosts, DNS and the cluster's Services,
 * because the kernel mounts only by address. */
#ifndef SHOAL_AGENT_VOLUMES_REMOTE_SERVERS_H
#define SHOAL_AGENT_VOLUMES_REMOTE_SERVERS_H

#include "src/agent/podspec/podspec.h"

struct agent;
struct remote_servers;

/* Fills in `podspec->servers`; requires `podspec->claims`. Fails with ERROR_UNAVAILABLE while a
 * name is being resolved; waiting pods are retried afterward. */
int remote_servers_find(struct agent *agent, struct podspec *podspec, struct error *error);
/* Resolves "nfs.storage.svc" or "nfs.storage.svc.cluster.local" to the Service's address, which the
 * host's resolver cannot do. Returns false if no Service has that name. */
bool remote_servers_find_service(const struct agent *agent, const char *name,
                                 char text[static ADDRESS_TEXT_BYTES_MAX]);
/* Call it before the event loop stops. */
void remote_servers_close(struct agent *agent);

#endif
