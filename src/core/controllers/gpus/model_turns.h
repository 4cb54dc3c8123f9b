/* Decides how long a pod keeps its devices while others wait for them (proto/queue.md 5).
 *
 * Several models, which are workloads that scale to zero, can share a GPU by taking turns. Each
 * swap costs the time to load a model. If every request could displace the running pod, busy models
 * would do nothing but load. A pod therefore has a *turn*, during which no model displaces it while
 * it is in use, and a model's turn grows with its load time. Only the pod's node sees all of its
 * connections, so that node times the turn, and publishes its state in the assignment. */
#ifndef SHOAL_CONTROLLERS_GPUS_MODEL_TURNS_H
#define SHOAL_CONTROLLERS_GPUS_MODEL_TURNS_H

#include "effect/pod_use.h"
#include "src/core/controllers/state/local_pods.h"

/* Begins the turn of a pod that is about to start, and records it in `assignment`, which the caller
 * publishes. Does nothing for a pod without devices. */
void turn_begin(const struct reconcile_context *ctx, struct control_pod *pod,
                struct wire_assignment *assignment);
/* Begins the turn of a preempting pod that is not a model's when it stops its victims, instead of
 * when it starts. A displaced model that gets requests all the time would otherwise always take its
 * devices back before the pod has started. */
void turn_begin_early(const struct reconcile_context *ctx, struct control_pod *pod);
/* Returns true if the pod's turn has not reached its `turn_end_wall_ms`. */
bool turn_is_running(const struct control_view *view, const struct wire_assignment *assignment);
/* Returns the times with which a model's turn continues after a restart of the agent. */
struct pod_turn turn_of_adopted(const struct wire_assignment *assignment, bool listens,
                                struct instant now);
/* Updates the turn of a model's started pod from the driver's report about its connections, and
 * publishes it if it has changed. */
void turn_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct pod_use *use);
/* Call this when a model displaces a Job's pod. If that is soon after the pod's turn, and the Job
 * will run the pod again, it doubles the turn of the Job's later pods. */
void turn_cut_short(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Remembers the highest `short_turns` of a workload's assignments, so that its next pod gets the
 * longer turn on whichever node it runs. */
void turns_observe(struct control *control, const struct wire_assignment *assignment);
/* Returns true if something other than a crash keeps the pod from starting its containers. */
bool turn_cannot_start(const struct wire_assignment *assignment);
/* Appends why a model's pod has the turn WIRE_TURN_FAILED. Any client may read the text. */
void turn_describe_failure(const struct wire_assignment *assignment, struct buf *text);

#endif
