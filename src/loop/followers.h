/*
 * Workloads that follow their ConfigMaps and Secrets: with the annotation
 *
 *     shoal.dev/restart-on-change: "true"
 *
 * a Deployment (or whatever makes pods) is rolled over when an object changes that its pods take
 * variables or files from, as `rollout restart` would. The member that took the change writes it
 * into the workload's template, in the name of whoever made the change.
 */
#ifndef SHOAL_LOOP_FOLLOWERS_H
#define SHOAL_LOOP_FOLLOWERS_H

#include "agent_internal.h"

/* Queues the workloads to check after ConfigMaps or Secrets have changed in a namespace ("" : in
 * any). Parses none of them. */
void followers_enqueue(struct agent *agent, const char *namespace_name);
/* Checks one queued workload and restarts it if necessary. Returns false if the queue was empty.
 * Not inside of a step. */
bool followers_check_next(struct agent *agent);

#endif
