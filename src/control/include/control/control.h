/*
 * The controller of one peer: compares what is wanted (objects), what is held (claims) and who is
 * there (members), and acts for this node only: claims, declines, starts and stops pods, proposes
 * slots to others for writes that it took itself. See design 5 to 7 and proto/placement.md. Pure.
 */
#ifndef SHOAL_CONTROL_CONTROL_H
#define SHOAL_CONTROL_CONTROL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <jansson.h>

#include "base/time.h"
#include "effect/effects.h"
#include "place/ledger.h"
#include "store/store.h"
#include "wire/wire.h"

struct control;

struct control_config {
    uint64_t node;
    uint64_t generation;
    uint64_t seed;
    struct wire_resources capacity;
    spec_privileges_t forbidden; /* given to no pod here */
    const char
        *no_own_users; /* why no pod has users of its own here; NULL or "": they can; copied */
};

/* A member that is alive or suspect: a candidate. */
struct control_member {
    uint64_t node;
    const struct wire_member *record;
    struct wire_resources allocated; /* zero while not known; devices are left out */
};

/* Since this schema version, a run-once Pod starts only with a permit (docs/adr/0067). */
#define CONTROL_SCHEMA_PERMITS 10

/* What membership knows of a node that may not be a candidate. */
enum control_presence {
    CONTROL_NODE_FORGOTTEN, /* or never known */
    CONTROL_NODE_PRESENT,
    CONTROL_NODE_UNREACHABLE,
    CONTROL_NODE_REMOVED, /* it left, was banned, or was reinstalled */
};
struct control_node {
    enum control_presence presence;
    boot_ms_t since_boot_ms;
    struct bytes name; /* valid during the call; empty if not known */
};

/* The world during one call. */
struct control_view {
    struct instant now;
    const struct store *store;
    const struct control_member *members; /* in node id order, self included */
    size_t members_count;
    /* When this node's disk counts as stuck unless more gets there first; BOOT_MS_NEVER: nothing is
     * on its way. */
    boot_ms_t disk_late_boot_ms;
    const char *pressure; /* why this node takes no new pods for now; NULL: it does */
    bool may_heal;        /* synchronised with a peer (or alone), adoption done, isolation guard not
                             holding */
    bool leaving;
    bool is_plan;  /* of control_plan: claims that a controller would make count as new ones */
    bool repelled; /* some member wants pods to go (place_repels) */
    bool lacks_majority;  /* a majority of the voters has not been reachable for a few seconds */
    bool is_minority;     /* fewer than half of the members are reachable */
    bool has_old_members; /* some member starts a run-once Pod without a permit (once.c) */
    /* Sequence numbers of the last write before this call, and of the last one on the disk. */
    uint64_t disk_asked, disk_reached;
    /* NULL: only `members` are known. */
    struct control_node (*find_node)(void *context, uint64_t node);
    /* Others may be sending requests to the claim's pod. NULL: to none. */
    bool (*has_clients)(void *context, const struct wire_claim *claim);
    void *context;
};

/* An object that a controller writes. */
struct control_write {
    const char *key;
    struct bytes body;            /* canonical JSON; empty: it is deleted */
    uint8_t uid[16];              /* if it is new */
    wall_ms_t reinstated_wall_ms; /* see struct store_request */
};

/* Leases on names, which a majority of the voters grants (proto/registers.md 5). */
enum control_lease_verb { CONTROL_LEASE_ACQUIRE, CONTROL_LEASE_RENEW, CONTROL_LEASE_RELEASE };
struct control_lease_request {
    uint64_t ticket; /* comes back with the answer; 0: none is wanted */
    enum control_lease_verb verb;
    struct bytes name, holder;
    uint64_t token; /* of what is renewed or released */
    uint32_t duration_ms;
};
enum control_lease_outcome {
    CONTROL_LEASE_UNDECIDED, /* no majority answered, or nobody knows what it decided */
    CONTROL_LEASE_GRANTED,
    CONTROL_LEASE_TAKEN,
};
struct control_lease_answer {
    uint64_t ticket;
    enum control_lease_outcome outcome;
    uint64_t token;          /* granted */
    boot_ms_t until_boot_ms; /* granted: the holder believes in it until then */
    struct bytes holder;     /* taken: the name of the node whose pod has it */
};

/* What control asks of the brain besides effects: records go into the store and out to the peers.
 * `seq`, `node` and `node_generation` are filled in by the brain. */
struct control_output {
    void *context;
    struct effects *effects;
    /* Returns what the disk must have reached for it to be there. */
    uint64_t (*publish_claim)(void *context, struct wire_claim *claim, const uint64_t *tell_first,
                              size_t tell_first_count);
    /* What the slot ran here last goes to the disk, for control_remember; NULL: it leaves it. */
    void (*keep_past)(void *context, const struct wire_slot *slot, const struct wire_claim *past);
    /* False: not now, for a reason that was traced. */
    bool (*write_object)(void *context, const struct control_write *write);
    /* Asks `node` and a few other peers for the object with that UID, or for its tombstone. */
    void (*fetch_object)(void *context, const char *key, const uint8_t uid[static 16],
                         uint64_t node);
    /* Compare-and-set of a strong register, whose value has that sequence (0: there is none);
     * control_register_answered gets the answer, later, with `number`. */
    void (*write_register)(void *context, uint64_t number, const char *name, struct bytes value,
                           uint64_t sequence);
    /* Answered by control_leased, perhaps before it returns. */
    void (*ask_lease)(void *context, const struct control_lease_request *request);
    /* Takes our pod, whose claim says that it stops, out of the endpoints on all machines. Answered
     * by control_withdrawn, later; no answer is needed after `until_boot_ms`. */
    void (*withdraw)(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms);
    /* Calls store_await_claim, and notifies readers. */
    void (*await_claim)(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                        bool awaited);
    void (*publish_decline)(void *context, struct wire_decline *decline);
    void (*publish_status)(void *context, const struct wire_resources *allocated);
    /* No more of each than fits (WIRE_USAGE_USES_COUNT_MAX, WIRE_USAGE_RATES_COUNT_MAX). */
    void (*send_usage)(void *context, uint64_t node, const struct wire_usage *usage);
    void (*send_offers)(void *context, uint64_t node, const char *workload_key,
                        const struct wire_offer *offers, size_t offers_count, bool again);
};

struct control *control_new(const struct control_config *config);
void control_free(struct control *control);

/* What this node's pods use, and the requests that its proxy passes on, any number of them, every
 * 15 s: what autoscalers want to know is told to the nodes that decide for them.
 * O(autoscalers * (pods + rates)). */
void control_metered(struct control *control, const struct control_view *view,
                     const struct wire_usage *usage, const struct control_output *output);
/* What another node tells in the same way. */
void control_usage_heard(struct control *control, uint64_t node, const struct wire_usage *usage,
                         boot_ms_t now_boot_ms);
/* This node takes pods again: pending slots may come. O(workloads). */
void control_room_made(struct control *control, boot_ms_t now_boot_ms);
/* Something changed: cheap marks, acted upon by the next control_run. */
void control_object_changed(struct control *control, const uint8_t workload_uid[static 16],
                            const char *key, boot_ms_t now_boot_ms);
/* The same for any object, of whatever kind: what controllers of objects look at (objects.h).
 * `here`: this peer took the write, and acts at once. O(what it owns; of a deleted namespace, what
 * is in it). */
void control_object_written(struct control *control, const struct store *store, const char *key,
                            bool here, struct instant now);
/* Some object names this one as its owner. O(log objects). */
bool control_owns(const struct control *control, const char *key);
/* What the object owns loses it as its owner, and so outlives it. O(that). */
void control_disown(struct control *control, const struct control_view *view, const char *owner_key,
                    const uint8_t owner_uid[static 16], const struct control_output *output);
/* Everything up to `sequence` is on the disk: pods whose claims are may start. O(log workloads) for
 * each, and O(workloads) once after the disk was stuck. */
void control_persisted(struct control *control, uint64_t sequence, boot_ms_t now_boot_ms);
/* Every UID that ever stood under the name looks again: one of them may have lost it. O(workloads).
 */
void control_name_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);
void control_claims_changed(struct control *control, const uint8_t workload_uid[static 16],
                            boot_ms_t now_boot_ms);
/* The same for a claim of a peer, which may be the first that is heard of its workload: one that
 * was deleted lives on here until nothing of it is left anywhere. */
void control_claim_came(struct control *control, const struct wire_claim *claim,
                        boot_ms_t now_boot_ms);
/* What the node claims counts no more, or again, or is about to be dropped. O(its claims). */
void control_holder_changed(struct control *control, const struct store *store, uint64_t node,
                            boot_ms_t now_boot_ms);
/* Returns false if no workload has ever had pods that wait for an unreachable node. */
bool control_may_await(const struct control *control);
/* Decides which claims of a node that has just become void keep their slots, so that readers never
 * see those disappear. O(claims of the node's workloads). */
void control_holder_lost(struct control *control, const struct control_view *view, uint64_t node,
                         const struct control_output *output);
/* Deletes a pod whose slot waits for its unreachable node: it is replaced now, and stopped if the
 * node returns. Returns false if the deletion could not be recorded. */
bool control_evict_awaited(struct control *control, const struct control_view *view, uint64_t node,
                           const uint8_t pod_uid[static 16], const struct control_output *output);
/* Returns the key of an active CronJob whose runs need a lease, valid until the store changes; NULL
 * if there is none. O(CronJobs). */
const char *control_leased_cronjob(const struct store *store);
/* Who is there, and whether healing is allowed: of no matter to workloads that have all that they
 * want. The others look 50 ms later, and later still the more slots they have: 1 ms for each 20, 5
 * s at most. O(workloads). */
void control_members_changed(struct control *control, boot_ms_t now_boot_ms);
/* What became of a write_register. */
enum control_answer_kind {
    CONTROL_ANSWER_NONE,     /* no majority: it may have been written, or not */
    CONTROL_ANSWER_WRITTEN,  /* `value` is that of the register now */
    CONTROL_ANSWER_CONFLICT, /* `value` was there already */
};
struct control_answer {
    uint64_t number;
    enum control_answer_kind kind;
    struct bytes value;
    uint64_t sequence;
};
void control_register_answered(struct control *control, const struct control_answer *answer,
                               boot_ms_t now_boot_ms);

/* This peer took the write: it proposes the slots. */
void control_submitted(struct control *control, const uint8_t workload_uid[static 16],
                       boot_ms_t now_boot_ms);

/* A peer proposes a slot to us: claim or decline at once. */
void control_offered(struct control *control, const struct control_view *view,
                     const struct wire_offer *offer, const struct control_output *output);
/* Stop one of our pods (its slot becomes vacant). `grace_ms` 0: as its spec says; one that stops
 * already may only be hurried. False when we have no such pod. */
bool control_evict(struct control *control, const struct control_view *view,
                   const uint8_t pod_uid[static 16], uint32_t grace_ms,
                   const struct control_output *output);

/* A pod that is to stop waits so long at most for members to take it out of their endpoints. An
 * agent that restarts under a steady stream of writes needs 7 s to come back and catch up. */
#define CONTROL_DRAIN_MS_MAX 10000
/* All members have taken our pod out of their endpoints. Nothing happens for another pod. */
void control_withdrawn(struct control *control, const uint8_t pod_uid[static 16],
                       boot_ms_t now_boot_ms);

/* A pod found running at start; `claim` is what its tag says, `status` what the runtime says.
 * `last` is its claim on the disk, or NULL: by that it has been Ready for some time, or goes on
 * stopping. */
void control_adopt(struct control *control, const struct control_view *view,
                   const struct wire_claim *claim, const struct wire_claim *last,
                   const struct wire_claim *status, const struct control_output *output);
/* An own claim from disk that nothing runs for: it is claimed again and started after `wait_ms`
 * unless a peer holds the slot by then. Finished pods are only published. */
void control_resume(struct control *control, const struct control_view *view,
                    const struct wire_claim *claim, uint64_t wait_ms,
                    const struct control_output *output);
/* What keep_past wrote before this node restarted. */
void control_remember(struct control *control, const struct control_view *view,
                      const struct wire_claim *past, const struct control_output *output);
/* What the runtime says of a pod: state, ready, ip, reason, message, containers of `status` count.
 * `refused`: it could never start here, so the slot goes to the next node. */
void control_pod_status(struct control *control, const struct control_view *view,
                        const struct wire_claim *status, bool refused,
                        const struct control_output *output);

/* A cheap mark, like those above. O(leases). */
void control_leased(struct control *control, const struct control_lease_answer *answer,
                    boot_ms_t now_boot_ms);

/* Acts on everything that is marked or due. */
void control_run(struct control *control, const struct control_view *view,
                 const struct control_output *output);
/* Cheap: whether control_run would do anything. */
bool control_has_work(const struct control *control, boot_ms_t now_boot_ms);
boot_ms_t control_deadline(const struct control *control);

/* The node has other devices than before. */
void control_set_devices(struct control *control, const struct wire_resources *capacity);
const struct place_ledger *control_ledger(const struct control *control);
/* How often it looked at a workload. */
uint64_t control_looks(const struct control *control);
/* Our pods; and those that have not ended for good, plus the start permits that this node has yet
 * to hand over. O(pods + workloads). */
size_t control_pods_count(const struct control *control);
size_t control_running(const struct control *control);
/* Stops all pods (leave). */
void control_stop_all(struct control *control, const struct control_view *view,
                      const struct control_output *output);

/* Why the slot has no Ready pod, "" when it has one. Returns `text`. */
const char *control_why(const struct control *control, const struct control_view *view,
                        const uint8_t workload_uid[static 16], uint32_t ordinal, char *text,
                        size_t text_bytes_max);

/* Where the pods of the workload are and why, as `shoal why` shows it: an array with an object for
 * each slot {slot, ready, reason, pod, node}; the first of them, or that of `pod` (a claim; NULL:
 * of the whole workload), also says what each node answers {nodes: [{name, fits, verdict}]}, and
 * what comes {next}. Owned by the caller. O(slots * members). */
json_t *control_explain(struct control *control, const struct control_view *view,
                        const uint8_t workload_uid[static 16], const struct wire_claim *pod);

/* What writing `body` (canonical) under the key would do to pods: an array of {slot, action, node,
 * reason}; actions are starts, stays, is replaced, stops, waits. Changes nothing. Owned by the
 * caller. O(slots * members). */
json_t *control_plan(struct control *control, const struct control_view *view, const char *key,
                     struct bytes body);

/* The `status` of the workload's object, as JSON; {} when it is not known here. Owned by the
 * caller. O(claims of the workload). */
json_t *control_status(const struct control *control, const struct control_view *view,
                       const uint8_t workload_uid[static 16]);

/* The version of its workload that the claim's pod runs, as canonical JSON; empty: it is no longer
 * held. Valid until the store changes. */
struct bytes control_claim_body(const struct control *control, const struct control_view *view,
                                const struct wire_claim *claim);

void control_validate(const struct control *control, const struct control_view *view);

#endif
