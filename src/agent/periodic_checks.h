/* Checks the node's disk, name and limits every few seconds, and reports what it finds as problems
 * of the node (problems.h). Subsystems report their own failures when they happen. */
#ifndef SHOAL_AGENT_PERIODIC_CHECKS_H
#define SHOAL_AGENT_PERIODIC_CHECKS_H

#include "base/address.h"
#include "base/limit.h"

struct agent;

void health_init(struct agent *agent);
void health_free(struct agent *agent);
/* Starts the checks; the API must be open. */
void health_open(struct agent *agent);
/* Measures every limit. Implements `struct api_host_metrics`; `context` is the agent. */
void health_measure_limits(void *context, struct limits *ret_limits);
/* Updates the problem CORE_PROBLEM_LOCKED_OUT. */
void health_check_lockout(struct agent *agent);
/* Implements `on_incompatible_peer` of `struct net_callbacks`; `context` is the agent. */
void health_note_incompatible_peer(void *context, const struct address *from, bool is_older);

#endif
