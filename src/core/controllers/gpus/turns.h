/* How long a pod keeps its devices while others wait for them (proto/queue.md 5). A turn follows
 * what a swap costs. The pod's node times it, because only that node sees all of its connections.
 */
#ifndef SHOAL_CONTROLLERS_GPUS_TURNS_H
#define SHOAL_CONTROLLERS_GPUS_TURNS_H

#include "effect/pod_use.h"
#include "src/core/controllers/state/local_pods.h"

/* Begins the turn of a pod that is about to start, in the assignment that it starts with. */
void turn_begin(const struct reconcile_context *ctx, struct control_pod *pod,
                struct wire_assignment *assignment);
/* Gives a Job or service a turn while its victims stop. A model that is polled would otherwise
 * take its devices back before the pod starts, every time. */
void turn_begin_early(const struct reconcile_context *ctx, struct control_pod *pod);
bool turn_is_running(const struct control_view *view, const struct wire_assignment *assignment);
/* Returns the times with which a model's turn continues after a restart of the agent. */
struct pod_turn turn_of_adopted(const struct wire_assignment *assignment, bool listens,
                                struct instant now);
/* Publishes the `turn` of a model's started pod if it has changed. */
void turn_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct pod_use *use);
/* Doubles the next turn of a Job that a model displaces now, if it has barely run. */
void turn_cut_short(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Has a workload remember the short turns of its pods on other nodes. */
void turns_observe(struct control *control, const struct wire_assignment *assignment);
/* Returns true if something other than a crash keeps the pod from starting its containers. */
bool turn_cannot_start(const struct wire_assignment *assignment);
/* Appends why a model's pod has the turn WIRE_TURN_FAILED. Any client may read the text. */
void turn_describe_failure(const struct wire_assignment *assignment, struct buf *text);

#endif
