/* Carries out the core's tasks for this node's replicas of volumes (effect/replica_task.h). */
#ifndef SHOAL_AGENT_VOLUMES_REPLICA_TASKS_H
#define SHOAL_AGENT_VOLUMES_REPLICA_TASKS_H

#include <stdint.h>

struct agent;
struct replica_task;

/* Reports the replicas on the disk to the core, in the background. */
void replica_tasks_open(struct agent *agent);
/* Executes an EFFECT_REPLICA_TASK. The task starts in the next loop iteration. */
void replica_tasks_start(struct agent *agent, const struct replica_task *task);
/* Implements `api_host_volumes.copied_bytes`. `context` is the agent. */
uint64_t replica_tasks_copied_bytes(void *context, uint64_t ticket);
/* Cancels the transfers. Call it before `jobs_close`. */
void replica_tasks_close(struct agent *agent);

#endif
