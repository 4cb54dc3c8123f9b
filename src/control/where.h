/* Which node takes a slot, and when a pod moves to another one. */
#ifndef SHOAL_CONTROL_WHERE_H
#define SHOAL_CONTROL_WHERE_H

#include "control_internal.h"
#include "neighbours.h"

/* ---- declines.c */
/* Tells the others why this node does not take the slot: for DECLINE_HOLD_MS when it has no room,
 * for REFUSED_HOLD_MS when it could not start the pod. */
void decline_make(const struct scene *scene, struct control_workload *workload, uint32_t ordinal,
                  const char *reason, uint32_t hold_ms);
bool decline_is_refusal(const struct wire_decline *decline);
/* There is room again: what would fit now is no longer declined. */
void declines_take_back(const struct scene *scene);

/* ---- spread.c */
/* Zones that are told apart; the nodes of all others count as one more. */
#define ZONES_MAX 64

/* Nodes that may run pods of a workload, whatever the slot, and how many of its slots each holds:
 * found once an evaluation, when the first slot asks. Zeroed: not yet. */
struct candidates {
    bool found;
    struct place_candidate *nodes;
    uint32_t *members; /* of each node: its place in the view */
    uint8_t *zones;    /* of each node: its place in the arrays below */
    size_t count;
    size_t preferred_count; /* the others have a PreferNoSchedule taint */
    uint64_t zone_hashes[ZONES_MAX];
    uint32_t zone_replicas[ZONES_MAX + 1];
    size_t zones_count;
    bool packs; /* the pods fill machines one after another */
    struct neighbours neighbours;
};
/* Load in parts per million of the fullest dimension, with `extra` pods of that size on top; above
 * LOAD_FULL_PPM they do not fit, by what the node said last. */
#define LOAD_FULL_PPM 1000000
uint64_t member_load_ppm(const struct control_member *member, const struct spec_requests *requests,
                         uint64_t extra);
/* Does nothing when they are found already. */
void candidates_find(const struct scene *scene, const struct control_workload *workload,
                     const struct spec_workload *spec, struct candidates *candidates);
void candidates_fini(struct candidates *candidates);
/* The node holds one more slot, or is about to. Does nothing for other nodes. O(log n). */
void candidates_add_replica(struct candidates *candidates, uint64_t node);
/* The rules about other pods let another pod of the slot run on this node. */
bool candidates_allow_self(const struct scene *scene, const struct control_workload *workload,
                           struct candidates *candidates, uint32_t ordinal);
struct place_candidate candidate_at(const struct candidates *candidates, size_t index);

/* ---- chains.c */
/* A slot's candidates that have not declined, in order; this node also when it has had room since.
 */
struct chain {
    struct place_candidate *nodes;
    size_t count;
    boot_ms_t longer_boot_ms; /* when the first decline is over; BOOT_MS_NEVER: none stands */
    uint32_t refusals_count;  /* nodes that could not start it lately */
};
struct chain slot_chain(const struct scene *scene, const struct control_workload *workload,
                        struct candidates *candidates, uint32_t ordinal);
/* The same with those that declined or that rules about other pods exclude; `candidates` were
 * found.
 */
struct chain slot_chain_whole(const struct scene *scene, const struct control_workload *workload,
                              const struct spec_workload *spec, struct candidates *candidates,
                              uint32_t ordinal);
void chain_fini(struct chain *chain);
/* The node's decline of the slot at the workload's current generation stands. */
bool slot_declined(const struct scene *scene, const struct control_workload *workload,
                   uint32_t ordinal, uint64_t node);
const struct control_member *member_of(const struct control_view *view, uint64_t node);

/* ---- moves.c */
/* Hash of the node's labels, never 0. */
uint32_t moves_site(const struct wire_member *member);
/* Says in the claim whether another node shall take the slot; `node` hears it first, 0: nobody. */
void pod_mark_moves(const struct scene *scene, const struct control_pod *pod, bool moves,
                    uint64_t node);
/* Our pods of the workload that rules about other pods want elsewhere: marks them, or stops them.
 */
void pods_reconsider(const struct scene *scene, struct control_workload *workload,
                     const struct workload_view *view, struct candidates *candidates);

/* ---- balance.c */
void balance_members_changed(struct control *control, boot_ms_t now_boot_ms);
/* Gives a pod away if it is time, and this node has too many. */
void balance_run(const struct scene *scene);
/* Another node wants to give us a pod: false if we have our share. */
bool balance_accepts(const struct scene *scene, const struct control_workload *workload);
/* Our pod was to go, and nobody takes it, or (`is_followed`) the one that does is not Ready. */
bool balance_is_over(const struct scene *scene, struct control_workload *workload,
                     struct control_pod *pod, bool is_followed);

/* ---- preempt.c */
/* The workload's priority, by its spec. */
void priority_take(struct control *control, const struct store *store,
                   struct control_workload *workload);
/* If the object is a PriorityClass, all workloads take theirs again. O(workloads). */
void priorities_changed(struct control *control, const char *key, boot_ms_t boot_ms);
/* The slot is vacant since then. Claims it here if lower pods have to go for it, and this node has
 * to lose least. */
void preempt_for(const struct scene *scene, struct control_workload *workload,
                 struct candidates *candidates, uint32_t ordinal, boot_ms_t since_boot_ms);
/* Our pod may start: nobody has to make room for it, any more. Else tells them, once. */
bool preempt_is_over(const struct scene *scene, struct control_workload *workload,
                     struct control_pod *pod);

/* ---- refusals.c */
/* decline_make with as much of a pod's message as fits, cut between characters. */
void decline_because(const struct scene *scene, struct control_workload *workload, uint32_t ordinal,
                     struct bytes message, uint32_t hold_ms);
/* The runtime says that the pod cannot be started here, or that it is not so. */
void refusal_note(const struct scene *scene, struct control_pod *pod,
                  const struct wire_claim *status, bool refused);
/* If our pod of the slot has not started for long: gives the slot to a node that may start it. */
void refusal_move(const struct scene *scene, struct control_workload *workload,
                  struct candidates *candidates, const struct slot_claims *slot);

/* ---- offers.c */
void offers_make(const struct scene *scene, struct control_workload *workload,
                 struct candidates *candidates, const struct slot_claims *claims,
                 const struct slot_wish *wishes);
/* For the holder of an old pod who has no room for the new one beside it: offers the slot to
 * another node, one at a time, until one has made it or all have declined; then again when that is
 * over. */
void offer_elsewhere(const struct scene *scene, struct control_workload *workload,
                     struct candidates *candidates, uint32_t ordinal);
/* To that node alone, and only if it then has no more than its share. */
void offer_to(const struct scene *scene, struct control_workload *workload, uint32_t ordinal,
              uint64_t node);
/* Where `vacant` slots would be offered, one after the other; 0: no node has room. */
void offers_foresee(const struct scene *scene, struct control_workload *workload,
                    struct candidates *candidates, const bool *vacant, uint64_t *ret_nodes);
/* An offer of the slot is out and may still be taken; the workload is due when that is over. */
bool offer_is_out(const struct scene *scene, struct control_workload *workload, uint32_t ordinal);
/* Those of slots that have a pod of the current template are over; all, when `claims` is NULL. */
void offers_forget(struct control_workload *workload, const struct slot_claims *claims);

/* ---- advance.c */
void slots_advance(const struct scene *scene, struct control_workload *workload,
                   struct candidates *candidates, const struct slot_claims *claims,
                   const struct slot_wish *wishes);

#endif
