/*
 * NetworkPolicies on this machine: what the brain says that they come to, as fences of the pod
 * network. One worker at a time does what blocks.
 */
#ifndef SHOAL_LOOP_POLICIES_H
#define SHOAL_LOOP_POLICIES_H

#include "base/arena.h"
#include "podnet/podnet.h"
#include "service/policy.h"

struct agent;

/* Returns `result` in the types of the pod network. It points into `result` and `arena`. */
struct podnet_policies policies_convert(const struct policy_result *result, struct arena *arena);

/* After services_open. */
void policies_open(struct agent *agent);
/* The brain's table of Services and policies is fresh. Cheap when nothing has changed. */
void policies_look(struct agent *agent);
/* See policy_result.budget_percent; 0 in safe mode. */
uint32_t policies_budget_percent(const struct agent *agent);
/* Somebody has removed the fences. */
void policies_again(struct agent *agent);
/* policies_release after the loop has ended. */
void policies_close(struct agent *agent);
void policies_release(struct agent *agent);

#endif
