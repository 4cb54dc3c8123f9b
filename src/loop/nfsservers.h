/*
 * Where the servers of NFS volumes are: addresses by name, from /etc/hosts, DNS, and the cluster's
 * own Services. The kernel mounts by address only.
 */
#ifndef SHOAL_LOOP_NFSSERVERS_H
#define SHOAL_LOOP_NFSSERVERS_H

#include "agent_internal.h"
#include "podspec.h"

struct nfsservers;

/* Fills podspec->servers, once podspec->claims is there. ERROR_UNAVAILABLE: a name is being looked
 * up; then pods that wait are tried again. */
int nfsservers_find(struct agent *agent, struct podspec *podspec, struct error *error);
/* "nfs.storage.svc", "nfs.storage.svc.cluster.local": the address of the Service, for whoever the
 * machine's own names are not enough. False: it is no Service's name. */
bool nfsservers_find_service(const struct agent *agent, const char *name,
                             char text[static ADDRESS_TEXT_BYTES_MAX]);
/* Before the loop ends. */
void nfsservers_close(struct agent *agent);

#endif
