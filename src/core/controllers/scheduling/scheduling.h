/* Internal interfaces for choosing a slot's node and for moving pods between nodes. */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_H
#define SHOAL_CONTROLLERS_SCHEDULING_H

#include "controllers/priority.h"
#include "placement/preemption.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/templates/templates.h"

/* ---- affinity_violations.c */
/* Moves or stops the workload's local pods that violate inter-pod rules. */
void pods_check_affinity(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct workload_view *view, struct candidates *candidates);

/* ---- queue/list_vacancies.c */
/* Rebuilds `workload->vacancies`. O(slots + pods). */
void demand_update(const struct reconcile_context *ctx, struct control_workload *workload,
                   const struct slot_assignments *slots, const struct slot_action *actions);
/* Returns true if a pod's replacement may start on another node before the pod is gone. */
bool workload_may_overlap(const struct control_workload *workload);
/* Returns true if the workload is being scaled up from zero for a waiting request, and the
 * autoscaler's decision names this node for the slot (proto/placement.md 8.1). No other node then
 * competes for it. */
bool workload_wakes_here(const struct control *control, const struct control_workload *workload,
                         uint32_t ordinal);

/* ---- queue/held_resources.c */
struct quota_meter;
/* Begins an update of the workload's account in the queue, and charges it with what the workload's
 * pods hold. `own` describes the workload, and this function fills in the members that concern its
 * pods. Its `requests` are NULL if the workload has no current template. `meter` must be new, and
 * receives the workload's usage of quotas. */
void usage_record(struct quota_meter *meter, struct control_workload *workload,
                  struct place_workload own);

/* ---- queue/enqueue_and_wake.c */
/* Replaces the workload's entries in the queue, and notes which vacancies have a place. Call this
 * right after `demand_update`. */
void queue_update(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct workload_view *view, struct candidates *candidates);
/* Removes the vacancies of a workload that has no slots. Its remaining pods still count. */
void queue_leave(const struct reconcile_context *ctx, struct control_workload *workload);
/* Schedules the workloads that have gained or lost a place, if that is due. */
void queue_run(struct reconcile_context ctx);

/* ---- placement.c */
/* Does this node's part in filling the workload's vacancies. */
void placement_run(const struct reconcile_context *ctx, struct control_workload *workload,
                   struct candidates *candidates, const struct slot_assignments *slots);

/* ---- offers.c */
struct vacancy_status;
/* Offers each vacancy in the state VACANCY_OFFERING to one node at a time, which may be this one.
 * `statuses` has an element for each of the workload's vacancies. */
void offers_send(const struct reconcile_context *ctx, struct control_workload *workload,
                 struct candidates *candidates, const struct vacancy_status *statuses);
/* Offers a slot to one node for rebalancing. The node accepts only if it stays below the mean
 * load, or if the move improves the spread. */
void offer_to(const struct reconcile_context *ctx, struct control_workload *workload,
              uint32_t ordinal, uint64_t node);
/* Predicts the node that each `vacant` slot would be offered to; 0 if no node has capacity. */
void offers_predict(const struct reconcile_context *ctx, struct control_workload *workload,
                    struct candidates *candidates, const bool *vacant, uint64_t *ret_nodes);

/* ---- preemption.c */
/* Makes all workloads reload their priority. O(workloads). */
void priorities_changed(struct control *control, boot_ms_t boot_ms);
/* Assigns the slot's pod of `version` to this node if it fits nowhere without preemption, and
 * preemption is cheapest here. Does nothing if the slot has a pod of that template that is neither
 * terminating nor moving. `candidates` are those of `version`, and the pod has been missing since
 * `since_boot_ms`. Returns true only if it has compared the nodes and chosen none, so that the
 * caller may try another pod. */
bool preempt_for(const struct reconcile_context *ctx, struct control_workload *workload,
                 const struct version *version, struct candidates *candidates, uint32_t ordinal,
                 boot_ms_t since_boot_ms);

/* ---- preemption_victims.c */
/* Returns true if the slot's pod of the current template would fit on this node without the local
 * pod `old_uid`, but not beside it. O(pods of this node). */
bool preemption_is_only_obstacle(const struct reconcile_context *ctx,
                                 const struct control_workload *workload, uint32_t ordinal,
                                 const uint8_t old_uid[static 16]);
/* Returns true if all of a gang's vacancies would fit on the nodes of `demand` without the pods of
 * lower priority. O(assignments). */
bool preemption_would_fit(const struct reconcile_context *ctx,
                          const struct control_workload *workload,
                          const struct place_demand *demand);

/* ---- preemption_stop_victims.c */
/* Stops the victims of an assigned pod that has `preempts`, and clears that flag once they are
 * gone. Stops and frees the pod if they take too long. */
void preempt_victims(const struct reconcile_context *ctx, struct control_pod *pod);

/* ---- gpus/yielding.c */
/* Returns true if the workload's pods can take devices from the models of their tenant without
 * having a higher priority. That holds for a model with waiting requests, and for batch pods with
 * devices. */
bool yielding_benefits(const struct control *control, const struct control_workload *workload);
/* A waiting pod that wants the resources of a running one. `benefits` is from
 * `yielding_benefits`. */
struct yield_taker {
    const struct control_workload *workload;
    struct model_priority priority;
    bool benefits;
};
/* The price of a victim that loses nothing, such as an idle model. Only INT32_MIN is lower, which
 * is for pods that are terminating or have finished. */
#define YIELD_PRICE_IDLE (INT32_MIN + 1)
struct yield_terms {
    enum yield_time time;
    /* Replaces the pod's priority when victims are chosen. The lowest price goes first. */
    int32_t price;
};
/* Returns when, and at what price, the taker may displace a pod that has this priority. */
struct yield_terms yielding_terms(const struct control_view *view, const struct yield_taker *taker,
                                  const struct control_workload *owner,
                                  const struct wire_assignment *pod, int32_t priority);

/* ---- rebalance.c */
/* Records in the pod's assignment whether it is moving to another node. Notifies `node` first,
 * unless it is 0. */
void pod_mark_moves(const struct reconcile_context *ctx, const struct control_pod *pod, bool moves,
                    uint64_t node);
/* If this node's load is above the mean, offers one pod to a newly joined node. Rate-limited. */
void balance_run(const struct reconcile_context *ctx);
/* Returns true if the workload's pods can move without harm. Its spec must be decoded. */
bool balance_may_move(const struct control_workload *workload);
/* Returns a node to which a local pod should move, or 0. That node has room and fewer replicas of
 * the workload, and the pod's preferences rate it at least as high as this node and every other
 * candidate. If `newcomer` is not 0, only that node is considered. */
uint64_t balance_find_target(const struct reconcile_context *ctx, struct control_workload *workload,
                             uint32_t ordinal, uint64_t newcomer);
/* Starts moving a local pod to `node`. */
void balance_offer(const struct reconcile_context *ctx, struct control_pod *pod, uint64_t node);
/* Returns true if taking over the slot improves the spread of its workload, or leaves it the same
 * and keeps this node's load within the mean. O(replicas). */
bool balance_accepts(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct wire_slot *slot);
/* Returns true if moving the pod has timed out, because no node accepted the slot or the
 * replacement did not become Ready. `has_replacement` means that a replacement exists. */
bool balance_timed_out(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct control_pod *pod, bool has_replacement);

/* ---- spread_colocated_replicas.c */
/* Offers one of the workload's local pods to a node with fewer replicas, when that is due. Call it
 * at the end of a reconciliation. */
void respread_check(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- start_failures.c */
/* Records whether the runtime has rejected the pod. */
void rejection_note(const struct reconcile_context *ctx, struct control_pod *pod,
                    const struct wire_assignment *status, bool rejected);
/* Moves the slot to another node if the local pod keeps failing to start. */
void rejection_move(const struct reconcile_context *ctx, struct control_workload *workload,
                    struct candidates *candidates, const struct slot_assignments *slot);

/* The successor of rank r takes over a vacant slot after r times this delay. */
#define SUCCESSOR_STEP_MS 300
/* Extra delay for a successor that runs more of the workload's replicas than the first successor.
 * It is longer than the 1 s in which all nodes learn of a death. */
#define SUCCESSOR_CROWDED_MS 1500
/* How long other nodes wait before filling a slot that was never assigned. This lets the node that
 * received the workload offer the slot first. */
#define FIRST_PLACEMENT_WAIT_MS 1000
/* An unanswered offer goes to the next candidate after this time. */
#define OFFER_RETRY_MS 300
/* How long a node keeps offering the slots of a workload that a client wrote through it. */
#define OFFER_SPAN_MS 10000
/* Number of top-ranked candidates whose load is compared when placing a new slot. They are also
 * notified of an assignment first. */
#define TOP_CANDIDATES 4

#endif
