/* Carries out the core's tasks for this node's replicas of volumes (effect/replica_task.h). */
#ifndef SHOAL_AGENT_VOLUMES_REPLICA_TASKS_H
#define SHOAL_AGENT_VOLUMES_REPLICA_TASKS_H

struct agent;
struct replica_task;

/* Reports the replicas on the disk to the core, in the background. */
void replica_tasks_open(struct agent *agent);
/* Executes an EFFECT_REPLICA_TASK. The task starts in the next loop iteration. */
void replica_tasks_start(struct agent *agent, const struct replica_task *task);
/* Cancels the transfers. Call it before `jobs_close`. */
void replica_tasks_close(struct agent *agent);

#endif
