/* Restarts workloads when their ConfigMaps or Secrets change. A workload with the annotation
 *
 *     shoal.dev/restart-on-change: "true"
 *
 * gets a rolling restart, as with `rollout restart`, when an object that supplies variables or
 * files to its pods changes. The node that accepted the change updates the workload's template on
 * behalf of the user who made it. */
#ifndef SHOAL_AGENT_PODS_RELOADER_H
#define SHOAL_AGENT_PODS_RELOADER_H

#include <stdbool.h>

struct agent;

/* Queues the workloads to check after ConfigMaps or Secrets have changed in a namespace, or in any
 * if it is "". Does not parse them. */
void reloader_enqueue(struct agent *agent, const char *namespace_name);
/* Checks one queued workload and restarts it if necessary. Returns false if the queue was empty.
 * Must not be called during a step. */
bool reloader_check_next(struct agent *agent);

#endif
