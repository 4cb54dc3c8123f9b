/* Internal interfaces for choosing a slot's node and for moving pods between nodes. */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_H
#define SHOAL_CONTROLLERS_SCHEDULING_H

#include "affinity.h"
#include "control_internal.h"

/* ---- declines.c */
/* Publishes why this node does not accept the slot. `hold_ms` is DECLINE_HOLD_MS if the pod does
 * not fit, or REJECTED_HOLD_MS if it could not start. */
void decline_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                  uint32_t ordinal, const char *reason, uint32_t hold_ms);
bool decline_is_rejection(const struct wire_decline *decline);
/* Retracts the declines of pods that fit now that capacity was freed. */
void declines_retract(const struct reconcile_context *ctx);

/* ---- candidates.c */
/* Maximum distinct zones. All further zones count as one. */
#define ZONES_MAX 64

/* The nodes that may run any of a workload's pods, and how many replicas each has. Computed on
 * first use in each reconciliation; a zeroed struct is not computed yet. */
struct candidates {
    bool found;
    struct place_candidate *nodes;
    uint32_t *members; /* For each candidate, its index in `view->members`. */
    uint8_t *zones;    /* Per node: its index in the zone arrays below. */
    size_t count;
    size_t preferred_count; /* Number of nodes without an untolerated PreferNoSchedule taint. */
    uint64_t zone_hashes[ZONES_MAX];
    uint32_t zone_replicas[ZONES_MAX + 1];
    size_t zones_count;
    bool packs; /* The workload uses bin packing. */
    struct affinity affinity;
};
/* `member_load_ppm` returns the utilization of a node's most used resource, in parts per million,
 * after adding `extra` pods. A result above LOAD_FULL_PPM means that they do not fit, as of the
 * node's last report. */
#define LOAD_FULL_PPM 1000000
uint64_t member_load_ppm(const struct control_member *member, const struct model_requests *requests,
                         uint64_t extra);
/* Computes the candidates, unless that was already done. */
void candidates_find(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct model_workload *spec, struct candidates *candidates);
void candidates_fini(struct candidates *candidates);
/* Counts another existing or planned replica on `node`, if it is a candidate. O(log n). */
void candidates_add_replica(struct candidates *candidates, uint64_t node);
/* Counts the replicas on `node` toward its zone, or stops counting them. O(log n). */
void candidates_count_in_zone(struct candidates *candidates, uint64_t node, bool counts);
/* Returns true if inter-pod rules allow another pod of the slot on this node. */
bool candidates_allow_self(const struct reconcile_context *ctx,
                           const struct control_workload *workload, struct candidates *candidates,
                           uint32_t ordinal);
struct place_candidate candidate_at(const struct candidates *candidates, size_t index);

/* ---- preference_list.c */
/* A slot's preference list: the candidates that have not declined, in order. This node's own
 * decline is ignored if it has freed capacity since. */
struct preferences {
    struct place_candidate *nodes;
    size_t count;
    size_t preferred_count;           /* As in `struct candidates`. */
    boot_ms_t decline_expiry_boot_ms; /* When the first decline expires; BOOT_MS_NEVER if there is
                                         none. */
    uint32_t rejections_count;        /* Nodes that recently failed to start the pod. */
};
struct preferences slot_preference_list(const struct reconcile_context *ctx,
                                        const struct control_workload *workload,
                                        struct candidates *candidates, uint32_t ordinal);
/* The two halves of `slot_preference_list`. Sorting costs far more than finding the nodes. */
struct preferences slot_unsorted_list(const struct reconcile_context *ctx,
                                      const struct control_workload *workload,
                                      struct candidates *candidates, uint32_t ordinal);
void preference_list_sort(struct preferences *preferences, const struct control_workload *workload,
                          uint32_t ordinal);
/* Returns true only if `node` is in the unsorted list, and sorting would put at least `count` nodes
 * before it. */
bool preference_list_is_behind(const struct preferences *preferences,
                               const struct control_workload *workload, uint32_t ordinal,
                               uint64_t node, size_t count);
/* Returns the slot's preference list, including nodes that declined or that inter-pod rules
 * exclude. `candidates` must already be computed. */
struct preferences slot_full_preference_list(const struct reconcile_context *ctx,
                                             const struct control_workload *workload,
                                             const struct model_workload *spec,
                                             struct candidates *candidates, uint32_t ordinal);
/* Returns the preference list that the slot would have after the failure of `node`. `candidates`
 * must already be computed. */
struct preferences slot_successors(const struct reconcile_context *ctx,
                                   const struct control_workload *workload,
                                   const struct model_workload *spec, struct candidates *candidates,
                                   uint32_t ordinal, uint64_t node);
void preference_list_fini(struct preferences *preferences);
/* Returns true if `node` has a valid decline of the slot at the current generation. */
bool slot_declined(const struct reconcile_context *ctx, const struct control_workload *workload,
                   uint32_t ordinal, uint64_t node);
const struct control_member *member_of(const struct control_view *view, uint64_t node);

/* ---- affinity_violations.c */
/* Returns a nonzero hash of the node's labels. */
uint32_t node_labels_hash(const struct wire_member *member);
/* Records in the pod's assignment whether it is moving to another node. Notifies `node` first,
 * unless it is 0. */
void pod_mark_moves(const struct reconcile_context *ctx, const struct control_pod *pod, bool moves,
                    uint64_t node);
/* Moves or stops the workload's local pods that violate inter-pod rules. */
void pods_check_affinity(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct workload_view *view, struct candidates *candidates);

/* ---- rebalance.c */
void balance_members_changed(struct control *control, boot_ms_t now_boot_ms);
/* If this node's load is above the mean, offers one pod to a newly joined node. Rate-limited. */
void balance_run(const struct reconcile_context *ctx);
/* Returns true if the workload's pods can move without harm. Its spec must be decoded. */
bool balance_may_move(const struct control_workload *workload);
/* Starts moving a local pod to `node`. */
void balance_offer(const struct reconcile_context *ctx, struct control_pod *pod, uint64_t node);
/* Returns true if taking over the slot improves the spread of its workload, or leaves it the same
 * and keeps this node's load within the mean. O(replicas). */
bool balance_accepts(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct wire_slot *slot);
/* Returns true if moving the pod has timed out, because no node accepted the slot or the
 * replacement did not become Ready. `is_followed` means that a replacement exists. */
bool balance_timed_out(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct control_pod *pod, bool is_followed);

/* ---- respread.c */
/* Offers one of the workload's local pods to a node with fewer replicas, when that is due. Call it
 * at the end of a reconciliation. */
void respread_check(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- preemption.c */
/* Sets the workload's priority from its spec. */
void priority_take(struct control *control, const struct store *store,
                   struct control_workload *workload);
/* Makes all workloads reload their priority. O(workloads). */
void priorities_changed(struct control *control, boot_ms_t boot_ms);
/* Assigns a vacant slot to this node if the pod fits nowhere without preemption and preemption is
 * cheapest here. `since_boot_ms` is when the slot became vacant. */
void preempt_for(const struct reconcile_context *ctx, struct control_workload *workload,
                 struct candidates *candidates, uint32_t ordinal, boot_ms_t since_boot_ms);
/* Returns true if the pod is no longer waiting for preempted pods to exit. The first call stops
 * those pods. */
bool preempt_victims(const struct reconcile_context *ctx, struct control_workload *workload,
                     struct control_pod *pod);

/* ---- start_failures.c */
/* Declines with a pod's message as the reason, truncated at a character boundary. */
void decline_with_message(const struct reconcile_context *ctx, struct control_workload *workload,
                          uint32_t ordinal, struct bytes message, uint32_t hold_ms);
/* Records whether the runtime has rejected the pod. */
void rejection_note(const struct reconcile_context *ctx, struct control_pod *pod,
                    const struct wire_assignment *status, bool rejected);
/* Moves the slot to another node if the local pod keeps failing to start. */
void rejection_move(const struct reconcile_context *ctx, struct control_workload *workload,
                    struct candidates *candidates, const struct slot_assignments *slot);

/* ---- offers.c */
void offers_send(const struct reconcile_context *ctx, struct control_workload *workload,
                 struct candidates *candidates, const struct slot_assignments *assignments,
                 const struct slot_action *actions);
/* Offers the slot to other nodes, one at a time, because its new pod does not fit next to the old
 * one. If all nodes decline, retries when the declines expire. */
void offer_elsewhere(const struct reconcile_context *ctx, struct control_workload *workload,
                     struct candidates *candidates, uint32_t ordinal);
/* Offers a slot to one node for rebalancing. The node accepts only if it stays below the mean
 * load, or if the move improves the spread. */
void offer_to(const struct reconcile_context *ctx, struct control_workload *workload,
              uint32_t ordinal, uint64_t node);
/* Predicts the node that each `vacant` slot would be offered to; 0 if no node has capacity. */
void offers_predict(const struct reconcile_context *ctx, struct control_workload *workload,
                    struct candidates *candidates, const bool *vacant, uint64_t *ret_nodes);
/* Returns true if the slot has an outstanding offer, and schedules the workload for its expiry. */
bool offer_is_outstanding(const struct reconcile_context *ctx, struct control_workload *workload,
                          uint32_t ordinal);
/* Drops the offers of slots that have a current pod, or all offers if `assignments` is NULL. */
void offers_forget(struct control_workload *workload, const struct slot_assignments *assignments);

/* ---- workload/replace_pods.c */
void slots_advance(const struct reconcile_context *ctx, struct control_workload *workload,
                   struct candidates *candidates, const struct slot_assignments *assignments,
                   const struct slot_action *actions);

#endif
