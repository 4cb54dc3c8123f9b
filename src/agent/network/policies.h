/* Installs the core's compiled NetworkPolicies as rules of the pod network. Blocking operations run
 * in a worker, one at a time. */
#ifndef SHOAL_AGENT_NETWORK_POLICIES_H
#define SHOAL_AGENT_NETWORK_POLICIES_H

#include "base/arena.h"
#include "network/podnet.h"
#include "service/policy.h"

struct agent;

/* Converts `result` to the pod network's types. The return value points into `result` and
 * `arena`. */
struct podnet_policies policies_convert(const struct policy_result *result, struct arena *arena);

/* Call it after `services_open`. */
void policies_open(struct agent *agent);
/* Schedules an update after the core's Service and policy table was refreshed. Cheap if nothing
 * changed. */
void policies_update(struct agent *agent);
/* Returns true if the cluster has any NetworkPolicy. */
bool policies_are_active(const struct agent *agent);
/* Returns `policy_result.budget_percent`, or 0 in safe mode. */
uint32_t policies_budget_percent(const struct agent *agent);
/* Installs the rules again after something removed them. */
void policies_reinstall(struct agent *agent);
/* Call `policies_release` after the event loop has stopped. */
void policies_close(struct agent *agent);
void policies_release(struct agent *agent);

#endif
