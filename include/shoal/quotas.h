/* Enforces ResourceQuotas for the writes of clients (docs/adr/0075). A check depends on all objects
 * of a namespace, so the coordinator of a single object cannot decide it. Writes that raise usage
 * go to the coordinator of the Namespace instead, which admits one at a time. */
#ifndef SHOAL_QUOTAS_H
#define SHOAL_QUOTAS_H

#include "base/limit.h"
#include "base/status/cause.h"
#include "shoal/core.h"

bool core_has_quota(const struct core *core, const char *namespace_name);
/* Returns the node that admits the namespace's writes that raise usage. O(members). */
uint64_t core_quota_coordinator(const struct core *core, const char *namespace_name);
/* Returns true if a write with `charges_quota` in the namespace is admitted but not counted in the
 * usage yet, or if this node has just restarted and cannot tell. The next such write must wait, and
 * then be checked again. O(waiting writes). */
bool core_quota_has_open_charge(const struct core *core, const char *namespace_name);

/* The next two functions read all objects of the namespace. `implicit` lists the keys of those that
 * exist without being stored. */

/* Checks a write of the canonical `body`. Appends to `rejection` why it is forbidden, if it is.
 * `ret_cause` is CAUSE_NONE if it is not. Returns true if it raises a usage. */
bool core_quota_check(struct core *core, const json_t *implicit, const char *key, struct bytes body,
                      struct buf *rejection, enum cause *ret_cause);
/* Returns a new map from the quota's resources to their usage in thousandths, or NULL if the
 * namespace is too large to check. */
json_t *core_quota_usage(struct core *core, const json_t *implicit, json_t *quota);
/* Appends to `rejection` why a Job that the canonical `body` is or creates could never fit the
 * quotas, unless that is already true of the stored object. Reads no other workload. */
void core_quota_check_jobs(const struct core *core, const char *key, struct bytes body,
                           struct buf *rejection);
/* Measures the limits on quotas, replicas and autoscalers. O(unfinished workloads). */
void core_measure_workload_limits(const struct core *core, struct limits *limits);

#endif
