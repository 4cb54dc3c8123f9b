/* What the rooms of this module share. */
#ifndef SHOAL_CONTROL_INTERNAL_H
#define SHOAL_CONTROL_INTERNAL_H

#include <string.h>
#include <sys/queue.h>

#include "absences.h"
#include "autoscalers.h"
#include "base/prng.h"
#include "base/tree.h"
#include "control/control.h"
#include "controller.h"
#include "neighbours.h"
#include "once.h"
#include "place/chain.h"
#include "place/eligible.h"
#include "spec/workload.h"
#include "store/claims.h"
#include "store/objects.h"
#include "store/quarantine.h"
#include "tasks.h"
#include "volumes.h"

/* Healing (design 5): the heir of rank r starts by itself after r times this of silence. */
#define HEIR_STEP_MS 300
/* An heir that holds more replicas of the workload than the first waits so much longer: the verdict
 * that a node is dead reaches the others within a second. */
#define HEIR_CROWDED_MS 1500
/* A slot that never had a claim: the peer that took the write offers it; the heirs step in only
 * after this. */
#define FIRST_PLACEMENT_WAIT_MS 1000
/* One claim round to the other candidates: long enough for a LAN round trip and the gossip hot path
 * (20 ms). */
#define CLAIM_ROUND_MS 100
/* An offer that was neither claimed nor declined goes to the next candidate after this. */
#define OFFER_RETRY_MS 300
/* How long the peer that took a write keeps proposing its slots. */
#define OFFER_SPAN_MS 10000
/* Candidates of a slot that compete by load at first placement, and that hear of a claim first
 * (design 5). */
#define TOP_CANDIDATES 4
/* How long a decline stands: then the node is asked again. */
#define DECLINE_HOLD_MS 15000
/* The same for pods that must not be together: they may go at any moment. */
#define APART_HOLD_MS 1000
/* The same for a node that could not start the pod. */
#define REFUSED_HOLD_MS 600000
/* The same for one that evicted the pod: what fills a disk soon fills it again. */
#define FAILED_HOLD_MS 60000
/* Declines of this node that it can take back before they are over; each costs a message to all. */
#define DECLINES_REMEMBERED_MAX 64
/* Replicas of one workload; a larger number is a reason for `describe`, not a reason to fall over.
 */
#define SLOTS_MAX 10000
/* Of settled workloads so many keep their decoded specs: half a kilobyte each, of thousands that
 * mostly rest. Those that are not settled are looked at all the time and keep theirs: to decode one
 * costs more than a look. */
#define SPECS_RESTING_MAX 256

/* 4 bytes: there may be 100,000 of them. */
struct control_slot {
    uint16_t past; /* what it ran last: slot_past() */
    bool was_claimed;
    bool past_kept; /* on the disk */
};

struct control_past {
    uint64_t generation;    /* of the version; 0: not known */
    uint64_t template_hash; /* 0: not one to keep */
};

/* One that is out. */
struct control_offer {
    boot_ms_t offered_boot_ms; /* BOOT_MS_NEVER: none */
    uint64_t node;             /* 0: none was ever made */
    bool again;                /* the one before went to the same node */
};

RB_HEAD(control_workload_pods, control_pod);

/* Of nodes, soon after they had started a pod (deaths.c). */
struct control_deaths {
    uint32_t count;
    bool is_pinned;         /* by a volume, which shortens the pause */
    uint64_t template_hash; /* they count for this template alone */
    boot_ms_t noted_boot_ms;
};

struct control_workload {
    uint32_t attempt_bytes; /* the cost of trying one of its pods on this node; see RUN_BYTES_MAX */
    uint16_t next_offered, next_healed; /* slots at which interrupted passes continue */
    RB_ENTRY(control_workload) by_uid;
    RB_ENTRY(control_workload) by_key;
    RB_ENTRY(control_workload) by_due;
    uint8_t uid[16];
    char *key;
    const struct controller *controller; /* of the key's kind */
    bool leased; /* its new pods need a lease on their names, and have no data that binds them */
    struct control_workload_pods pods; /* ours, by uid */
    uint64_t hlc, writer;      /* version of the object that `spec` was decoded from; 0: none yet */
    wall_ms_t written_wall_ms; /* of that version */
    uint64_t generation;
    bool deleted; /* no such object any more: our pods go */
    bool spec_valid;
    bool frozen;    /* by a quarantine: its pods stay, and none starts */
    bool redecided; /* an autoscaler's decision on it has changed */
    bool settled;  /* one pod of the current template in each slot: nothing to do till claims change
                    */
    bool complete; /* all pods ran the current template and were available, when it was looked at
                      last */
    uint64_t template_hash;   /* of the spec */
    struct spec_pairs labels; /* of its pods, by the spec; one block */
    uint64_t occupancy;       /* of the view that was looked at last */
    int32_t priority;         /* by its PriorityClass */
    bool preempts;            /* it may take the place of lower ones */
    bool is_ruled;            /* the spec has required rules about pods, and stays */
    TAILQ_ENTRY(control_workload) ruled;
    struct spec_workload *spec;            /* NULL: not valid, or let go (workload_rest) */
    TAILQ_ENTRY(control_workload) resting; /* in `resting` while it is_resting */
    bool is_resting;
    struct control_run *run; /* of workloads that run to an end */
    struct control_slot *slots;
    uint32_t slots_count;
    uint32_t nodes_count;            /* of one that runs everywhere, when it was looked at last */
    uint32_t slots_made_count;       /* slots in memory: the most that there ever were */
    boot_ms_t *vacant_since_boot_ms; /* of each slot made; NULL: none is vacant */
    struct control_past *pasts;
    uint32_t pasts_count, pasts_capacity;
    struct control_offer *offers; /* of each slot; NULL: none is out */
    boot_ms_t due_boot_ms;
    boot_ms_t submitted_until_boot_ms; /* 0: the write was not ours */
    boot_ms_t heal_since_boot_ms;      /* may_heal was false before: ranks count from here */
    struct control_deaths deaths;
    uint32_t patience_s;    /* its pods wait this long for an unreachable node (absences.h) */
    struct once_state once; /* of a Pod that must not run twice */
    char *cron_lease;       /* of a Job whose CronJob forbids concurrent runs; else NULL */
    bool runs_parallel;     /* its pods share that lease */
};

struct control_pod {
    RB_ENTRY(control_pod) by_uid;
    RB_ENTRY(control_pod) of_workload;
    struct control_workload *workload; /* lives as long as it has pods */
    uint8_t uid[16];
    uint32_t ordinal;
    uint64_t grace_ms;
    boot_ms_t intent_until_boot_ms; /* BOOT_MS_NEVER: started */
    /* It starts when this is on the disk: its claim, and with it what that names. 0: it is. */
    uint64_t sequence;
    TAILQ_ENTRY(control_pod) waiting; /* while sequence is not 0 */
    bool stopping;
    bool disrupted;            /* it stops by pod_disrupt */
    boot_ms_t drained_boot_ms; /* it is told to stop then; BOOT_MS_NEVER: it was, or runs on */
    bool finished;             /* succeeded or failed for good: holds no resources */
    boot_ms_t
        refused_boot_ms; /* since when it cannot be started here; 0: it can, as far as known */
    boot_ms_t finished_boot_ms;
    boot_ms_t given_boot_ms; /* another node was asked to take the slot (balance.c); 0: none */
    boot_ms_t moves_after_boot_ms; /* 0: it is where it should be (moves.c) */
    bool preempts; /* it starts when those are gone whose place it takes (preempt.c) */
    boot_ms_t preempts_until_boot_ms; /* 0: they were not told yet */
    bool replace; /* once gone, the same slot is claimed again here at once (stop-first rollout) */
    struct control_lease *lease;     /* on its name; NULL: none was asked for */
    struct control_lease *run_lease; /* shared by the pods of a parallel run; or NULL */
    struct once_pod once;
};

/* See leases.c. */
struct control_lease {
    TAILQ_ENTRY(control_lease) link;
    struct control_pod *pod; /* NULL: it is gone, and the lease is given back */
    uint8_t pod_uid[16];
    char *name;
    uint64_t ticket; /* of the request that is out; 0: none */
    enum control_lease_outcome outcome;
    uint64_t token;          /* of the last grant; 0: there was none */
    boot_ms_t until_boot_ms; /* the pod may run until then; 0: not at all */
    boot_ms_t told_boot_ms;  /* what the keeper was told of it */
    boot_ms_t ask_boot_ms;   /* next */
    boot_ms_t start_boot_ms; /* the pod does not start before this */
    bool shared;             /* the holder is the Job, not the pod */
    uint64_t again_ms;       /* after the last request, which failed; 0: it did not */
    char holder[64];         /* the node that has it instead, cut */
};

struct control_decline {
    uint8_t workload_uid[16];
    uint32_t ordinal;
    boot_ms_t until_boot_ms;
};

/* Which members are new, and get pods (balance.c). */
#define NEWCOMERS_MAX 16
struct newcomer {
    uint64_t node;
    boot_ms_t until_boot_ms;
};
/* A member from one start, cordon or uncordon to the next. */
struct life {
    uint64_t node, generation;
    bool cordoned;
};
struct balance {
    boot_ms_t due_boot_ms; /* when this node looks next whether it has too many pods */
    uint8_t last_uid[16];  /* the pod that was looked at last */
    struct life *known;    /* members, in the order of their ids */
    size_t known_count;
    bool members_changed; /* since `known` was made */
    bool has_begun;       /* this node has been here for a while */
    struct newcomer newcomers[NEWCOMERS_MAX];
    size_t newcomers_count; /* that ever came */
};

RB_HEAD(control_workloads, control_workload);
RB_HEAD(control_names, control_workload);
RB_HEAD(control_due, control_workload);
TAILQ_HEAD(control_resting, control_workload);
TAILQ_HEAD(control_ruled, control_workload);
TAILQ_HEAD(control_waiting, control_pod);
struct control_question;
TAILQ_HEAD(control_questions, control_question);
TAILQ_HEAD(control_leases, control_lease);
RB_HEAD(control_pods, control_pod);

/* Bytes of objects that one control_run may decode and write before it leaves the rest to the next
 * run (docs/adr/0059). Other work is counted as the bytes that take as long. At least one task and
 * one workload are handled, however large. */
#define RUN_BYTES_MAX ((size_t)256 << 10)
/* A workload whose vacant slots need more work than that continues after this pause. */
#define SLOTS_PAUSE_MS 100

struct control {
    size_t run_bytes; /* since the current run began, or the last one ended; see RUN_BYTES_MAX */
    struct control_config config;
    struct prng prng;
    struct place_ledger ledger;
    struct control_workloads workloads;
    struct control_names names; /* the same, by key and uid */
    struct control_due due;
    struct control_resting resting; /* settled and with a spec; the last one looked at is last */
    size_t resting_count;
    struct control_ruled ruled; /* workloads with required rules about pods (neighbours.h) */
    struct control_pods pods;
    size_t pods_count;
    uint64_t pods_made_count;
    uint64_t looks_count; /* at workloads */
    bool ledger_changed;
    struct balance balance;
    bool may_await;                 /* some workload has or had a patience */
    bool has_priorities;            /* some workload has or had another priority than 0 */
    struct control_waiting waiting; /* pods whose claims are on their way to the disk, in order */
    bool disk_missed;               /* something was left undone because the disk is stuck */
    bool room_made;                 /* resources came free: pending slots are worth another try */
    boot_ms_t room_boot_ms; /* when they last did: what we declined before no longer holds */
    struct control_questions questions; /* to strong registers (volumes.c) */
    size_t questions_count;
    uint64_t questions_made_count;
    struct control_leases leases;
    bool leases_left; /* one of them may have no pod any more */
    uint64_t tickets_count;
    struct object_tasks tasks;
    struct autoscalers autoscalers;
    struct control_decline declines[DECLINES_REMEMBERED_MAX];
    size_t declines_count;
    size_t declines_next; /* the oldest, once all places are taken */
};

static inline struct bytes text_bytes(const char *text)
{
    return (struct bytes){.data = (const uint8_t *)text, .size_bytes = strlen(text)};
}

static inline bool is_text(struct bytes bytes, const char *text)
{
    return bytes.size_bytes == strlen(text) && memcmp(bytes.data, text, bytes.size_bytes) == 0;
}

struct candidates;

/* One call's worth of context, to keep signatures short. */
struct scene {
    struct control *control;
    const struct control_view *view;
    const struct control_output *output;
};

/* A version of a workload: what a pod of it is made from. */
struct version {
    uint64_t generation;
    const struct spec_workload *spec; /* the workload's own, or `decoded` */
    struct bytes body;                /* canonical JSON; valid until the store changes */
    struct spec_workload decoded;     /* owned */
};

/* How a pod comes to be. */
struct claim_terms {
    uint32_t rank;              /* of this node in the slot's chain */
    bool round;                 /* intent first, for one claim round; else it starts at once */
    bool decline_if_full;       /* tell the others why not */
    bool instead;               /* the pod that it follows here was stopped for it */
    bool preempts;              /* there is no room yet: pods of lower priority go first */
    const uint64_t *tell_first; /* nodes that hear of it before all others */
    size_t tell_first_count;
};

/* ---- workloads.c */
struct control_workload *workload_find(const struct control *control, const uint8_t uid[static 16]);
struct control_workload *workload_ensure(struct control *control, const uint8_t uid[static 16],
                                         const char *key);
/* Returns true, and makes the workload due again soon, if a pass over its slots has done enough
 * work since control.run_bytes had this value. */
bool workload_must_pause(const struct scene *scene, struct control_workload *workload,
                         size_t run_bytes_before);
void workload_free(struct control *control, struct control_workload *workload);
/* Takes the newest version of its object; afterwards a valid spec is there, until it rests. */
void workload_refresh(const struct scene *scene, struct control_workload *workload);
/* What was to be done with it after workload_refresh is done: if it is settled, its spec is there
 * only until SPECS_RESTING_MAX others were looked at. */
void workload_rest(struct control *control, struct control_workload *workload);
/* A node that runs a pod of the workload, or has not yet removed it; 0: none does. */
uint64_t workload_holder(const struct control_view *view, const struct control_workload *workload);
/* The same for what was deleted under the workload's name before it was made. */
uint64_t workload_predecessor_holder(const struct control *control, const struct control_view *view,
                                     const struct control_workload *workload);
/* The workload has as many slots as its spec says; if its controller dismisses pods in an order,
 * also those that still have some. Its spec is there. O(claims of the workload). */
void workload_cover_claims(const struct scene *scene, struct control_workload *workload);
/* At least so many slots are in memory. */
void workload_make_slots(struct control_workload *workload, uint32_t count);
/* Not later than `boot_ms`. */
void workload_due(struct control *control, struct control_workload *workload, boot_ms_t boot_ms);
void workload_postpone(struct control *control,
                       struct control_workload *workload); /* nothing due */
struct control_workload *workloads_next_due(const struct control *control);
/* All, in the order of their keys. */
struct control_workload *workloads_first(const struct control *control);
struct control_workload *workloads_after(const struct control_workload *workload);
/* Those for which it matters who is there; how many slots they have. O(workloads). */
uint64_t workloads_unsettled_slots(const struct control *control);
/* Rules about other pods look at the nodes, too. */
void workloads_unsettled_due(struct control *control, boot_ms_t boot_ms);
void workloads_name_due(struct control *control, const char *key, boot_ms_t boot_ms);
/* Those with a vacant slot, or with pods of ours and something left to do, look again. */
void workloads_room_made(struct control *control, boot_ms_t boot_ms);
/* Asserts that what rests is settled, has a spec, and is not too many. */
void workloads_validate(const struct control *control);

/* ---- vacancies.c */
/* BOOT_MS_NEVER: it is claimed, or was not looked at yet. */
boot_ms_t slot_vacant_since(const struct control_workload *workload, uint32_t ordinal);
void slot_set_vacant_since(struct control_workload *workload, uint32_t ordinal, boot_ms_t boot_ms);
/* Those of slots that were not there before are unknown. */
void vacancies_resize(struct control_workload *workload, uint32_t slots_made_before);
/* Whether any slot is vacant; if none is, what knew of them goes. */
bool vacancies_tidy(struct control_workload *workload);

/* ---- pasts.c */
struct control_past slot_past(const struct control_workload *workload, uint32_t ordinal);
void slot_set_past(struct control_workload *workload, uint32_t ordinal, struct control_past past);
/* Our claim is about to be released: what the slot ran goes to the disk before it leaves it. */
void past_keep(const struct scene *scene, struct control_workload *workload,
               const struct wire_claim *claim);
/* The workload is gone for good. */
void pasts_forget(const struct scene *scene, const struct control_workload *workload);

/* ---- durable.c: what waits for this node's disk */
void pod_await_disk(struct control *control, struct control_pod *pod, uint64_t sequence);
void pod_forget_disk(struct control *control, struct control_pod *pod);
/* Nothing gets to the disk: true, and what waits for that looks again when something does. */
bool disk_is_stuck(const struct scene *scene);
#define DISK_STUCK_REASON "the disk is full or slow"

/* ---- failed.c: pods that failed for good and do not keep their slot */
/* A claim in that state does not hold its slot: another pod takes it. */
bool slot_outlives(const struct control_workload *workload, enum wire_claim_state state);
/* Our failed pods stay for a while to be seen; of each slot the last one. */
void failed_retire(const struct scene *scene, struct control_workload *workload);

/* ---- tasks.c */
/* Runs the controllers of objects that are due, OBJECTS_PER_RUN at most. */
void tasks_run(const struct scene *scene);
/* Writes an object that `owner` owns, as object_write (objects.h) does within a controller. */
void object_make(const struct scene *scene, const struct store_object *owner, json_t *document);
/* The object's controllers look at it no later than that. */
void tasks_look(struct control *control, const char *key, boot_ms_t boot_ms);

/* ---- outcomes.c */
/* Takes in what claims and the workload's progress object say by now; nothing for workloads without
 * an end. After workload_refresh. O(claims of it). */
void run_refresh(const struct control_view *view, struct control_workload *workload);
void run_show(const struct control_workload *workload, struct workload_view *view);
void run_free(struct control_workload *workload);
/* The cluster ended the pod, not its program. */
bool claim_is_evicted(const struct wire_claim *claim);

/* ---- controllers/rollout.c */

/* Says in the condition Progressing, if there is one, that a rollout has failed. */
void rollout_status(const struct control_view *view, const struct control_workload *workload,
                    json_t *status);

/* ---- controllers/revisions.c */

/* The workload with that uid owns the revision: an earlier one of its name may have left some. */
bool revision_is_of(const uint8_t uid[static 16], const struct store_object *object);
/* Sets the members of the status of an object that shows a version; false: it is another
 * object. */
bool revision_status(const struct control_view *view, const struct store_object *object,
                     json_t *status);
/* Sets status.revision of a workload whose versions are kept; nothing for others. */
void revision_number(const struct control_view *view, const struct control_workload *workload,
                     json_t *status);

/* ---- claims.c */
/* Reads the claims of the workload's slots. `spec` must outlive the view. O(claims of it). */
void workload_view_init(const struct control *control, const struct control_view *view,
                        const struct control_workload *workload, const struct spec_workload *spec,
                        struct workload_view *ret_view);
void workload_view_fini(struct workload_view *view);

/* A pod there has to go (struct held). */
bool claim_moves(const struct control_view *view, const struct spec_workload *spec, uint64_t node);

/* ---- why.c */
/* Why that node has no Ready pod of a workload that runs everywhere; `held`: what it has of it, if
 * anything. Returns `text`. */
const char *why_node(const struct control *control, const struct control_view *view,
                     const struct control_workload *workload, const struct held *held,
                     uint64_t node, char *text, size_t text_bytes_max);

/* Why the node has no pod of the slot; false: it would take it. */
bool why_not(const struct control_view *view, const struct control_workload *workload,
             const struct spec_workload *spec, const struct neighbours *neighbours,
             const struct wire_slot *slot, const struct control_member *member,
             char ret_reason[static PLACE_REASON_BYTES]);
/* What it said to the slot at the workload's current generation; empty: nothing that stands. */
struct bytes why_declined(const struct control_view *view, const struct control_workload *workload,
                          const struct wire_slot *slot, uint64_t node);
/* Appends the node's name. */
void why_name_node(const struct control_view *view, uint64_t node, struct buf *text);

/* ---- everywhere.c: workloads with one pod on each node that they fit */
/* Sets the nodes of the view, which are its slots, and the place of `self` among them. */
void everywhere_init(const struct control_view *view, uint64_t self,
                     struct workload_view *ret_view);
/* The slot of that node; slots_count: it should have no pod. O(log n). */
uint32_t everywhere_slot(const struct workload_view *view, uint64_t node);
/* What becomes of this node's pod if it should have none: a new taint lets it run on unless its
 * effect is NoExecute; labels that no longer match stop it. */
void everywhere_withdraw(const struct scene *scene, const struct workload_view *view,
                         struct slot_wish *wish);
/* No other node can take this node's slot: if it is vacant, a pod starts at once, or the node says
 * why not and tries again. */
void everywhere_fill(const struct scene *scene, struct control_workload *workload,
                     struct candidates *candidates, const struct slot_claims *slot,
                     const struct slot_wish *wish);

/* ---- order.c */
struct held held_of(const struct store_claim_brief *claim);
/* True when `a` should keep the slot rather than `b` (design 6: current generation, Ready, earliest
 * start, rank). */
bool held_better(const struct held *a, const struct held *b, uint64_t template_hash);
bool held_finished(const struct held *held);
/* An autoscaler's decision on what stands under the key has changed. */
void workloads_redecided(struct control *control, const char *key, boot_ms_t boot_ms);
/* An autoscaler may have decided how many replicas the workload has. */
void workload_join_decision(const struct store *store, const char *key, struct spec_workload *spec);
/* Ready for min_ready_seconds; otherwise `ret_in_ms` says how long to wait
 * (UINT64_MAX: not by waiting). */
bool held_available(const struct held *held, uint32_t min_ready_seconds, wall_ms_t now_wall_ms,
                    uint64_t *ret_in_ms);

/* ---- pods.c */
struct control_pod *pod_find(const struct control *control, const uint8_t uid[static 16]);
struct control_pod *pod_new(struct control *control, struct control_workload *workload,
                            const struct wire_claim *claim);
/* Returns what the disk must have reached for it to be there. */
uint64_t pod_publish(const struct scene *scene, struct wire_claim *claim,
                     const uint64_t *tell_first, size_t tell_first_count);
/* What the runtime says goes into the claim. */
void pod_apply_status(const struct scene *scene, struct control_pod *pod, struct wire_claim *claim,
                      const struct wire_claim *status);
/* It succeeded or failed for good: it holds no resources any more. */
void pod_finish(const struct scene *scene, struct control_pod *pod);
/* Books and claims the slot for a new pod of the version; it starts when its time has come and the
 * claim is on the disk. False: no room, or the disk is stuck (declined, if so asked). */
bool pod_claim(const struct scene *scene, struct control_workload *workload,
               const struct version *version, uint32_t ordinal, const struct claim_terms *terms);
/* The same with the workload's current version. */
bool pod_claim_current(const struct scene *scene, struct control_workload *workload,
                       uint32_t ordinal, const struct claim_terms *terms);
void pod_start(const struct scene *scene, struct control_workload *workload,
               struct control_pod *pod);
void pod_stop(const struct scene *scene, struct control_pod *pod, const char *reason, bool replace);
/* The same for a pod that is still wanted: it is deleted, evicted or preempted. Its claim has the
 * reason REASON_DISRUPTED, which rules of Jobs look for. */
#define REASON_DISRUPTED "Disrupted"
void pod_disrupt(const struct scene *scene, struct control_pod *pod, const char *reason);
bool workload_has_pods(const struct control_workload *workload);
void pods_status_flush(const struct scene *scene);
void pods_validate(const struct control *control, const struct control_view *view);
void pods_free(struct control *control);
/* All our pods, in uid order; a pod may be freed by what is done to it. */
struct control_pod *pods_first(const struct control *control);
struct control_pod *pods_after(const struct control *control, const uint8_t uid[static 16]);
/* Those of one workload, in uid order. */
struct control_pod *workload_pods_first(const struct control_workload *workload);
struct control_pod *workload_pods_after(const struct control_workload *workload,
                                        const uint8_t uid[static 16]);

/* ---- leases.c: of pods whose names are theirs alone */
/* Whether the pod may start, or go on, by the lease on its name. */
bool lease_allows(const struct scene *scene, const struct control_pod *pod);
/* Returns how long the pod may go on until it must be asked to end, unless its lease is renewed;
 * UINT64_MAX: it has no lease. */
uint64_t lease_spare_ms(const struct scene *scene, const struct control_pod *pod);
/* The pod was found running. */
void lease_adopt(const struct scene *scene, struct control_pod *pod,
                 const struct wire_claim *claim);
/* Sets whether the workload's new pods need a lease. `body` is its current version. */
void leases_note_spec(const struct scene *scene, struct control_workload *workload,
                      struct bytes body);
/* Nothing of the pod runs any more. */
void lease_leave(struct control *control, struct control_pod *pod);
/* Asks for leases on the names of the workload's pods here, renews them, and stops pods that are
 * about to lose theirs. */
void leases_tend(const struct scene *scene, struct control_workload *workload);
/* Those of pods that are gone. O(leases). */
void leases_give_back(const struct scene *scene);
void leases_free(struct control *control);

/* ---- drain.c */
/* Our pod has been marked as stopping: it is told so once its clients have gone elsewhere. */
void pod_drain(const struct scene *scene, struct control_pod *pod, struct wire_claim *claim);
/* Those of the workload whose time has come. */
void workload_end_drains(const struct scene *scene, struct control_workload *workload);

/* ---- deaths.c */
/* How many nodes died one after the other, each soon after it had started the current template. */
uint32_t deaths_known(const struct control_workload *workload, boot_ms_t now_boot_ms);
/* Until then no pod of the current template is started in the place of another. */
boot_ms_t deaths_pause_end(const struct control_workload *workload, boot_ms_t now_boot_ms);
/* A slot has come to be vacant: its node may have died. O(claims of the workload). */
void deaths_note(const struct scene *scene, struct control_workload *workload);
/* This node held the claim, and the pod did not survive. Returns whether the workload pauses. */
bool deaths_note_own(const struct scene *scene, struct control_workload *workload,
                     const struct wire_claim *claim);

/* ---- slots.c */
/* A Pod that was deleted and made again does not run twice: the new one waits until nothing is left
 * of the old one, or its node is dead. */
bool workload_awaits_predecessor(const struct scene *scene,
                                 const struct control_workload *workload);
void workload_evaluate(const struct scene *scene, struct control_workload *workload);

/* ---- versions.c */
/* False: there is no current version, or it makes no sense. Free with version_fini. */
bool version_current(const struct control_view *view, const struct control_workload *workload,
                     struct version *ret_version);
/* What a claim names by (generation, template hash). False: it is in no history here (any more). */
bool version_of(const struct control_view *view, const struct control_workload *workload,
                uint64_t generation, uint64_t template_hash, struct version *ret_version);
/* The newest version with that template that is not older: what a new pod of an old template is
 * made from. A pod of the later version may have run here and lost the slot to one of the earlier.
 */
bool version_newest_of(const struct control_view *view, const struct control_workload *workload,
                       uint64_t generation, uint64_t template_hash, struct version *ret_version);
void version_fini(struct version *version);

#endif
