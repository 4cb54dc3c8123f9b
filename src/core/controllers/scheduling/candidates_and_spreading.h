/* Finds and orders the nodes that may run a slot, and publishes declines. */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_CANDIDATES_AND_SPREADING_H
#define SHOAL_CONTROLLERS_SCHEDULING_CANDIDATES_AND_SPREADING_H

#include "base/status/cause.h"
#include "placement/reason.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/scheduling/affinity.h"
#include "src/core/controllers/templates/templates.h"

/* ---- candidates_and_spreading.c */
/* Maximum distinct zones. All further zones count as one. */
#define ZONES_MAX 64

/* The nodes that may run the pods of one template, and how many replicas each has. Computed on
 * first use in each reconciliation; a zeroed struct is not computed yet. */
struct candidates {
    bool found;
    const struct model_workload *spec;
    struct version *old_version; /* Owns `spec` if that is an old template; else NULL. */
    struct candidates *next;     /* The candidates for another template. Owned. */
    struct place_candidate *nodes;
    uint32_t *members; /* For each candidate, its index in `view->members`. */
    uint8_t *zones;    /* Per node: its index in the zone arrays below. */
    size_t count;
    size_t preferred_count; /* The nodes after these are avoided; see `place_avoided`. */
    uint64_t zone_hashes[ZONES_MAX];
    uint32_t zone_replicas[ZONES_MAX + 1];
    size_t zones_count;
    bool packs;         /* The workload uses bin packing. */
    bool packs_devices; /* Its pods are batch work with devices, and need not be spread. */
    struct affinity affinity;
    size_t visits_count; /* Nodes examined so far, here and in preference lists. */
};
/* Returns the utilization of a node's CPU, memory or pods, whichever is highest, in parts per
 * million. It counts `extra` more pods with these requests. */
uint64_t member_load_ppm(const struct control_member *member, const struct model_requests *requests,
                         uint64_t extra);
/* Computes the candidates, unless that was already done. */
void candidates_find(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct model_workload *spec, struct candidates *candidates);
/* Returns the work done for these candidates and their lists; see RUN_BYTES_MAX. */
size_t candidates_cost_bytes(const struct candidates *candidates);
void candidates_fini(struct candidates *candidates);
/* The type of local candidates that are freed when they go out of scope. */
#define candidates_auto_t __attribute__((cleanup(candidates_fini))) struct candidates
/* Counts another existing or planned replica on `node`, if it is a candidate. O(log n). */
void candidates_add_replica(struct candidates *candidates, uint64_t node);
/* Counts the replicas on `node` toward its zone, or stops counting them. O(log n). */
void candidates_count_in_zone(struct candidates *candidates, uint64_t node, bool counts);
/* Returns the computed candidates of a template, or NULL if it is not stored on this node.
 * `current` are those of the current template, and own the result. */
struct candidates *candidates_of_template(const struct reconcile_context *ctx,
                                          const struct control_workload *workload,
                                          struct candidates *current, uint64_t template_hash);
/* Returns true if the pod's own preferences rate `a` at least as high as `b`. It ignores the points
 * that bin packing adds for replicas and load. */
bool candidate_is_as_liked(const struct candidates *candidates, const struct place_candidate *a,
                           const struct place_candidate *b);
/* Returns a candidate as it enters a preference list, with the current number of replicas in its
 * zone and the points from inter-pod rules. */
struct place_candidate candidate_at(const struct candidates *candidates, size_t index);

/* ---- declines.c */
/* Publishes why this node does not accept the slot for the next `hold_ms`. */
void decline_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                  uint32_t ordinal, uint64_t template_hash, const struct place_reason *reason,
                  uint32_t hold_ms);
/* Returns true if the node had the pod, and could not start it or evicted it. Such a decline lasts
 * longer than any other, and is recognized by that. */
bool decline_is_rejection(const struct wire_decline *decline);
/* Declines the replacement of a local pod. Truncates `message` at a character boundary. */
void decline_pod(const struct reconcile_context *ctx, const struct control_pod *pod,
                 enum cause cause, struct bytes message, uint32_t hold_ms);

/* ---- preference_list.c */
/* A slot's preference list: the candidates that have room and have not declined, in order. This
 * node's own decline is ignored if it has freed capacity since. */
struct preferences {
    struct place_candidate *nodes;
    size_t count;
    size_t preferred_count; /* As in `struct candidates`. */
    size_t allowed_count;   /* Includes the nodes that lack only room. */
    /* When the list may gain a node without an event that wakes the workload, such as when a
     * decline expires; or BOOT_MS_NEVER. */
    boot_ms_t retry_boot_ms;
    uint32_t rejections_count; /* Nodes that recently failed to start the pod. */
    /* This node, or one that would spread the replicas better, lacks room only because the plan has
     * put earlier pods there. Those may start elsewhere, so the list may soon change. */
    bool is_provisional;
};
/* Returns the slot's sorted preference list. Free it with `preference_list_fini`. */
struct preferences slot_preference_list(const struct reconcile_context *ctx,
                                        const struct control_workload *workload,
                                        struct candidates *candidates, uint32_t ordinal);
/* Returns the same nodes unsorted. Sorting costs far more than finding the nodes, and many callers
 * can do without it. `preference_list_sort` completes the list. */
struct preferences slot_unsorted_list(const struct reconcile_context *ctx,
                                      const struct control_workload *workload,
                                      struct candidates *candidates, uint32_t ordinal);
/* Like `slot_unsorted_list`, but includes the nodes without room. Sets `spec` in `ret_version` to
 * that of the slot's pod. */
struct preferences slot_allowed_nodes(const struct reconcile_context *ctx,
                                      const struct control_workload *workload,
                                      struct candidates *candidates, uint32_t ordinal,
                                      struct version *ret_version);
void preference_list_sort(struct preferences *preferences, const struct control_workload *workload,
                          uint32_t ordinal);
/* Returns true if `node` is in the unsorted list, and sorting would put at least `count` nodes
 * before it. It is cheaper than sorting, but may return false even though the node is that far
 * behind. */
bool preference_list_is_behind(const struct preferences *preferences,
                               const struct control_workload *workload, uint32_t ordinal,
                               uint64_t node, size_t count);
/* Like `preference_list_is_behind` for this node, but without building the whole list. It examines
 * a sample of the candidates, and returns false if that is inconclusive or the list is short. */
bool slot_is_far_behind(const struct reconcile_context *ctx,
                        const struct control_workload *workload, struct candidates *candidates,
                        uint32_t ordinal, size_t count);
/* Returns the slot's preference list, including the nodes that have no room, have declined, or are
 * excluded by inter-pod rules. `candidates` must already be computed. */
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
/* The type of a local list that is freed when it goes out of scope. */
#define preferences_auto_t __attribute__((cleanup(preference_list_fini))) struct preferences
bool slot_has_declines(const struct reconcile_context *ctx, const struct control_workload *workload,
                       uint32_t ordinal, uint64_t template_hash);
/* Returns true if a node has declined to admit the slot's pod. Refusals for lack of room do not
 * count, and neither do the declines of nodes that had the pod (`decline_is_rejection`). */
bool slot_was_turned_down(const struct reconcile_context *ctx,
                          const struct control_workload *workload, uint32_t ordinal,
                          uint64_t template_hash);
/* Returns true if `node` has a valid decline or refusal of the slot at the current generation. */
bool slot_declined(const struct reconcile_context *ctx, const struct control_workload *workload,
                   uint32_t ordinal, uint64_t node);

/* How long a decline is valid. Afterward the node is a candidate again. */
#define DECLINE_HOLD_MS 15000
/* How long a decline due to inter-pod affinity or volumes is valid. It is short because the
 * conflicting pods may leave at any time, and an offer may overtake a new volume. */
#define SHORT_HOLD_MS 1000
/* How long a decline is valid if the node could not start the pod. */
#define REJECTED_HOLD_MS 600000
/* How long a decline is valid after the node evicted the pod. A pod that filled a disk would soon
 * fill it again. */
#define FAILED_HOLD_MS 60000
/* How long a *refusal* is valid: the decline with which a node answers an offer for which it has no
 * room. Only the proposer heeds it. All other nodes learn from the queue which nodes have room. */
#define REFUSAL_HOLD_MS 100

#endif
