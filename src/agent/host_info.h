/* Detects the host's capacity and the address to advertise. */
#ifndef SHOAL_AGENT_HOST_INFO_H
#define SHOAL_AGENT_HOST_INFO_H

#include "base/address.h"
#include "model/types.h"
#include "wire/wire.h"

struct agent;

int host_capacity(const struct agent *agent, struct wire_resources *ret_capacity,
                  struct error *error);
/* Parses a list such as "privileged,hostPath" into a set (model/admission/pod_security.h). NULL is
 * the empty set. */
int host_forbidden(const char *list, model_privileges_t *ret_forbidden, struct error *error);
uint64_t host_pods_memory_bytes(void);
uint64_t host_pods_pids(void);
int host_advertise(struct agent *agent, const struct address *bound, struct error *error);
/* Returns true if the host has lost the advertised address and is reachable at another. Returns
 * false if it has no address or the user specified one. */
bool host_address_changed(const struct agent *agent, struct address *ret_address);

#endif
