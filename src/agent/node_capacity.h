/* Detects the host's capacity. */
#ifndef SHOAL_AGENT_NODE_CAPACITY_H
#define SHOAL_AGENT_NODE_CAPACITY_H

#include "api/host/metrics.h"
#include "base/error.h"
#include "model/types.h"
#include "wire/wire.h"

struct agent;

int host_capacity(const struct agent *agent, struct wire_resources *ret_capacity,
                  struct error *error);
/* Parses a list such as "privileged,hostPath" into a set (model/admission/pod_security.h). NULL is
 * the empty set. */
int host_forbidden(const char *list, model_privileges_t *ret_forbidden, struct error *error);
uint64_t host_pods_memory_bytes(void);
/* Pods are evicted while less memory than this is available. */
uint64_t host_eviction_memory_bytes(void);
uint64_t host_pods_pids(void);
void metrics_process(void *context, struct api_process *ret_process);

#endif
