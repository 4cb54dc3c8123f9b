/*
 * The brain: the pure, deterministic state machine that is one peer of a Shoal cluster.
 *
 *     brain_step(brain, now, event, effects);      everything that happens comes in here
 *     brain_deadline(brain)                        call brain_step with EVENT_TIMER no later than
 * this
 *
 * It does no I/O, reads no clock, draws no entropy and keeps no global: the same config and events
 * give the same effects, byte for byte. The agent and the simulator are two bodies around it.
 * Single-threaded.
 *
 * Life: brain_new -> brain_restore_* for what the disk holds -> EVENT_START -> EVENT_POD_ADOPTED
 * for each pod found running -> EVENT_ADOPTION_DONE -> anything -> brain_free. Encoded records
 * (struct bytes) are the map form of proto/gossip.toml, as produced by wire_*_encode.
 */
#ifndef SHOAL_BRAIN_H
#define SHOAL_BRAIN_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/intern.h"
#include "base/time.h"
#include "effect/effects.h"
#include "seal/signer.h"
#include "service/policy.h"
#include "service/service.h"
#include "wire/wire.h"

enum brain_profile {
    BRAIN_PROFILE_LAN, /* default: 500 ms period */
    BRAIN_PROFILE_WAN,
    BRAIN_PROFILE_LOCAL,
    BRAIN_PROFILE_FAST,
};

/* The version of the wire schema that this build implements (proto/README.md, section 5). */
#define BRAIN_SCHEMA 10

#define BRAIN_SEEDS_MAX          32
#define BRAIN_PRESSURE_BYTES_MAX 160

struct brain_config {
    /* The member record as it will be advertised: node, generation, name, address, zone, labels,
     * taints, capacity, software, public_key. Copied. Incarnation, status and signature are the
     * brain's. */
    struct wire_member self;
    struct signer signer; /* all zero: member records are neither signed nor verified */
    uint64_t seed;        /* of every random choice */
    enum brain_profile profile;
    struct address seeds[BRAIN_SEEDS_MAX];
    size_t seeds_count;
    uint32_t forbidden; /* privileges that no pod gets here (spec/podsecurity.h) */
    /* Why no pod can have users of its own (hostUsers: false) here; "": they can. */
    char no_own_users[BRAIN_PRESSURE_BYTES_MAX];
    bool safe_mode; /* objects are replicated and can be written, but nothing else reads them */
    bool joining;   /* there are peers to be found, even if no seed's address is known yet */
    /* Of the machines, for HTTP and HTTPS to Ingresses, while there are some; 0: none. */
    uint16_t ingress_ports[2];
    struct service_agent_ports agent_ports;
    size_t objects_max;    /* 0: 100,000 */
    size_t claims_max;     /* 0: 200,000 */
    size_t tombstones_max; /* of the young ones, and of the old ones; 0: 100,000 and 65,536 */
    /* Where the immutable records are kept that other brains of this process hold, too; outlives
     * them. NULL: this one shares with nobody. */
    struct intern *shared;
};

struct brain;

struct brain *brain_new(const struct brain_config *config, struct instant now);
void brain_free(struct brain *brain);

/* Before EVENT_START: what the disk holds. ERROR_CORRUPT when the bytes do not decode. */
int brain_restore(struct brain *brain, enum effect_table table, struct bytes key,
                  struct bytes payload, struct error *error);

/* For bodies that begin in the middle, after EVENT_START. What a brain says of itself, until its
 * next step... */
struct brain_introduction {
    const void *record, *status; /* for brain_introduce only */
};
struct brain_introduction brain_introduction(const struct brain *brain);
/* ... and another, with the same `shared`, that takes it, not banned, for alive, as if gossip had
 * brought all that. Nothing is sent or written for it. O(n). */
void brain_introduce(struct brain *brain, struct instant now,
                     const struct brain_introduction *introduction);

enum event_kind {
    EVENT_START,
    EVENT_TIMER,
    EVENT_DATAGRAM,    /* node (authenticated sender), address, payload */
    EVENT_STREAM,      /* the same, one reliable message */
    EVENT_UNREACHABLE, /* address; refused: nobody listens there (ICMP), else a local send error */
    EVENT_STREAM_FAILED, /* node (may be 0), address */
    EVENT_WATCH_LOST,    /* node: the connection of EFFECT_WATCH has ended, or did not come about */
    EVENT_TWIN,       /* address: a datagram under our own id, of a later boot, came from there */
    EVENT_SEEDS,      /* seeds: names looked up again */
    EVENT_MOVED,      /* address: from now on others reach this node there */
    EVENT_POD_SUBNET, /* payload: from now on the node's pods have addresses of it, as in its member
                         record */
    EVENT_MARKED,     /* payload: an encoded wire_member, whose labels, taints, cordon and devices
                         this node has from now on */
    EVENT_REQUEST,    /* request */
    EVENT_POD_ADOPTED, /* payload = tag given with EFFECT_POD_START; pod */
    EVENT_ADOPTION_DONE,
    EVENT_POD_STATUS, /* pod */
    /* payload: why the node takes no new pods for now, for people, at most
     * BRAIN_PRESSURE_BYTES_MAX; empty: it does */
    EVENT_PRESSURE,
    /* payload: why the node's pods do not reach other machines, likewise; empty: they do */
    EVENT_CUT_OFF,
    /* payload: which route of the machine overlaps a subnet of the cluster, likewise; empty: none
     */
    EVENT_OVERLAP,
    EVENT_USAGE,     /* usage: what this node's pods use and its proxy passes on, every 15 s */
    EVENT_PERSISTED, /* sequence: everything up to it is on disk */
};

/* What the runtime says of one pod. state: starting, running, waiting, stopping, succeeded, failed,
 * or released = nothing of it is left. Pointers live during the step only. */
struct brain_pod {
    uint8_t pod_uid[16];
    enum wire_claim_state state;
    bool ready;
    bool refused;        /* it cannot be started here, for `reason`; it is tried again, ever more
                            seldom. With released: it is not */
    uint8_t ip[16];      /* all zero: none */
    const char *reason;  /* may be NULL */
    const char *message; /* may be NULL */
    const struct wire_container_status *containers;
    size_t containers_count;
};

enum brain_verb {
    BRAIN_CREATE,   /* ERROR_EXISTS when there */
    BRAIN_REPLACE,  /* ERROR_NOT_FOUND when not there; no-op writes keep the version */
    BRAIN_APPLY,    /* create or replace */
    BRAIN_REGISTER, /* what `strong` says, of the register `key`; answered with a
                       wire_register_answer */
    BRAIN_DELETE, /* object, or a single pod "pods/ns/name" that a workload owns (it is replaced) */
    /* The cluster's key ring, step by step (proto/keys.md 4). */
    BRAIN_KEY_INSTALL, /* ring_key: brings it in; ERROR_CONFLICT: another one is being brought in.
                          With another purpose than the cluster's it is used at once; ERROR_EXISTS:
                          there is one already (unless `force`). A new authority replaces the
                          others */
    BRAIN_KEY_USE, /* key_id seals from now on; ERROR_UNAVAILABLE while a living member lacks it */
    BRAIN_KEY_REMOVE, /* key_id opens nothing any more; ERROR_UNAVAILABLE while a living member
                         seals with it, ERROR_CONFLICT when it would lock a member out that is away
                         (unless `force`). A key with another purpose is named by ring_key (purpose,
                         fingerprint); ERROR_CONFLICT: it is the one that counts */
    /* This node leaves: its pods start elsewhere first, for ack_timeout_ms at most; then those that
     * are left stop, and the others are told. Answered at the end. */
    BRAIN_LEAVE,
    /* For the object `key` that this node has set aside (shoal/set_aside.h); ERROR_NOT_FOUND: there
     * is none. */
    BRAIN_SET_ASIDE_RESTORE, /* creates it again, with a new UID; fails like BRAIN_CREATE */
    BRAIN_SET_ASIDE_DISCARD, /* an empty key discards all of them */
};

/* Strong registers and leases (proto/registers.md): each answer needs a majority of the roster's
 * voters, and waits for it up to 5 s. Codes: ERROR_CONFLICT, the condition does not hold (the
 * answer has what is there); ERROR_UNAVAILABLE, no majority, nothing was changed; ERROR_TIMEOUT, no
 * majority, it may have been changed. */
enum brain_register_verb {
    BRAIN_REGISTER_READ,
    BRAIN_REGISTER_LIST,  /* those whose keys begin with `key` */
    BRAIN_REGISTER_WRITE, /* body: request.body */
    BRAIN_LEASE_ACQUIRE,  /* holder, duration_ms */
    BRAIN_LEASE_RENEW,    /* token */
    BRAIN_LEASE_RELEASE,  /* token */
    BRAIN_LEASE_REPLACE, /* holder, duration_ms: renew if it holds it, otherwise acquire; no holder:
                            release; ERROR_CONFLICT if there is no lease */
    BRAIN_REGISTER_DELETE, /* ERROR_CONFLICT if there is no value */
    BRAIN_ROSTER_RESET,    /* an operator: the other voters are lost for good */
};

struct brain_register_request {
    enum brain_register_verb verb;
    struct bytes holder; /* who it is: 1 to 128 bytes */
    uint64_t token;
    uint32_t duration_ms; /* 1,000 to 600,000 */
    bool check_sequence;  /* only if the value's sequence is `sequence` (0: there is none) */
    uint64_t sequence;
};

/* Whose disks must hold a write before it is answered (proto/state.md 9). */
enum brain_ack {
    BRAIN_ACK_LOCAL,    /* this member's */
    BRAIN_ACK_MAJORITY, /* of more than half of the known members, dead ones counted until they left
                           or are forgotten */
    BRAIN_ACK_ALL,      /* that, and of every living member */
    BRAIN_ACK_SHOWN, /* this member's, and every living one shows it; after ack_timeout_ms only the
                        first. Clients read what they wrote, whom they ask next */
};
#define BRAIN_ACK_TIMEOUT_MS 10000

struct brain_request {
    uint64_t id; /* comes back in EFFECT_REPLY; chosen by the body, not 0 */
    enum brain_verb verb;
    const char *key;                 /* plural[.group]/namespace/name */
    struct bytes body;               /* canonical JSON; empty for delete */
    uint64_t precondition_hlc;       /* resourceVersion, 0: none; ERROR_CONFLICT when it is not of
                                        the current version */
    const uint8_t *precondition_uid; /* 16 bytes or NULL */
    bool dry_run;
    bool orphans;    /* with delete: what the object owns stays, without an owner */
    bool foreground; /* with delete: the object stays until what it owns is gone */
    /* Of BRAIN_DELETE: how long the containers of the pod have to end; 0: as long as its spec says.
     * A pod that ends already only ends sooner. */
    uint32_t grace_ms;
    const struct brain_register_request *strong; /* of BRAIN_REGISTER */
    /* Answered with ERROR_TIMEOUT, and the object, when too few disks have it after ack_timeout_ms
     * (0: BRAIN_ACK_TIMEOUT_MS): the write stands all the same. */
    enum brain_ack ack;
    uint32_t ack_timeout_ms;
    const struct wire_ring_key *ring_key; /* fingerprint, id, created_wall_ms, secret */
    uint8_t key_id;
    bool force;
};

struct event {
    enum event_kind kind;
    uint64_t node;
    struct address address;
    bool refused;
    struct bytes payload;
    uint8_t key_id; /* of a datagram or stream: the cluster's key it came under; 0: not told */
    bool by_token;  /* of a stream: the sender holds a join token, not the key */
    uint64_t sequence;
    const struct address *seeds;
    size_t seeds_count;
    const struct wire_usage *usage;
    struct brain_request request;
    struct brain_pod pod;
};

/* Appends to `effects` (not cleared here). Bounded work per call, except that a stream message
 * costs O(its size). */
void brain_step(struct brain *brain, struct instant now, const struct event *event,
                struct effects *effects);
/* When EVENT_TIMER is due; BOOT_MS_NEVER: nothing planned. O(log n) or better. */
boot_ms_t brain_deadline(const struct brain *brain);
/* While `paused`, steps handle their event but run no controllers, which continue at the first step
 * after the pause. For a caller that has been busy for too long. */
void brain_pause_control(struct brain *brain, bool paused);

/* From now on (or no longer) every message in and out is told as an EFFECT_TRACE that is `fine`,
 * with its fields in words; records that travel as rumours are counted, not listed. Changes nothing
 * else. Costs a second decoding of each packet. */
void brain_watch_protocol(struct brain *brain, bool on);

/* ---- Reading. Everything below is valid until the next brain_step. */

struct brain_object {
    const char *key;
    uint8_t uid[16];
    struct wire_version version; /* hlc is the resourceVersion */
    uint64_t generation;
    wall_ms_t created_wall_ms;
    struct bytes body; /* canonical JSON */
};

/* False when there is none, only a tombstone, or a quarantined version (shoal/quarantine.h).
 * O(log n). */
bool brain_object(const struct brain *brain, const char *key, struct brain_object *ret_object);
/* In key order, those that begin with `prefix` ("" for all). The callback returns false to stop. */
typedef bool (*brain_object_visit)(void *context, const struct brain_object *object);
void brain_each_object(const struct brain *brain, const char *prefix, brain_object_visit visit,
                       void *context);
/* The same from the first key behind `after` on; "": from the beginning. */
void brain_each_object_after(const struct brain *brain, const char *prefix, const char *after,
                             brain_object_visit visit, void *context);
/* The resourceVersion that clients see: that of its version, or a later one where its claims have
 * changed since (store/revision.h). A write may name either as its precondition. O(log n). */
uint64_t brain_revision(const struct brain *brain, const struct brain_object *object);
/* One of the same version, above `above`: for what changed without a new revision of its own. */
uint64_t brain_revision_raise(uint64_t revision, uint64_t above);
/* Earlier and losing versions, newest first, the current one left out. lost: whoever replaced it
 * had not seen it. */
typedef bool (*brain_version_visit)(void *context, const struct brain_object *object, bool lost);
void brain_each_version(const struct brain *brain, const char *key, brain_version_visit visit,
                        void *context);
/* It knows what its peers know, as far as it can tell: false for a moment after the start of a
 * member that has peers. */
bool brain_synced(const struct brain *brain);
/* Returns false from the moment a node joins without any state until it has received the cluster's
 * state from a synchronized peer, across restarts (proto/state.md 10). Meanwhile writes of objects
 * and keys fail with ERROR_UNAVAILABLE and this message. */
bool brain_has_synchronized(const struct brain *brain);
#define BRAIN_UNSYNCHRONIZED_MESSAGE                                                               \
    "this node has not received the cluster's state since it joined, and serves no objects until " \
    "it has; "                                                                                     \
    "if this lasts, check that it can reach a node that was in the cluster before"
/* The newest version seen: a list's resourceVersion. */
uint64_t brain_hlc(const struct brain *brain);

/* The object of that uid was deleted, and that is still remembered. */
bool brain_is_deleted(const struct brain *brain, const char *key, const uint8_t uid[static 16]);

enum brain_member_status {
    BRAIN_MEMBER_UNKNOWN, /* heard of, has not answered yet */
    BRAIN_MEMBER_ALIVE,
    BRAIN_MEMBER_SUSPECT,
    BRAIN_MEMBER_DEAD,
    BRAIN_MEMBER_LEFT,
};
const char *brain_member_status_name(enum brain_member_status status);

#define BRAIN_ACCUSERS_MAX 8

struct brain_member {
    uint64_t node;
    const struct wire_member *record; /* generation and incarnation are in it */
    enum brain_member_status status;
    bool self;
    bool evictable; /* its claims may be taken over */
    bool banned;
    bool claims_complete;
    boot_ms_t since_boot_ms;               /* in this status since */
    boot_ms_t last_heard_boot_ms;          /* any authenticated packet; 0: never */
    uint32_t rtt_us;                       /* smoothed; 0: unknown */
    uint32_t distance_us;                  /* from us, by network coordinates; 0: unknown */
    bool name_shared;                      /* another live member has its name */
    uint64_t accusers[BRAIN_ACCUSERS_MAX]; /* while suspect */
    size_t accusers_count;
    const struct wire_resources *allocated; /* NULL: not known yet */
    struct bytes pressure;                  /* why it takes no new pods for now; empty: it does */
    struct bytes cut_off; /* why its pods do not reach other machines; empty: they do */
    struct bytes overlap; /* which of its routes overlaps a subnet of the cluster; empty: none */
    const struct wire_problem *problems; /* see shoal/problems.h; errors first */
    size_t problems_count;
    /* How far we are behind it: the newest of its own records that came (0: none in this
     * generation), and when its digest was last seen equal to ours and different (0: never). */
    uint64_t records_seq;
    boot_ms_t digest_equal_boot_ms, digest_differs_boot_ms;
};

typedef bool (*brain_member_visit)(void *context, const struct brain_member *member);
/* In node id order, self and the dead included. */
void brain_each_member(const struct brain *brain, brain_member_visit visit, void *context);
/* false when unknown. */
bool brain_member(const struct brain *brain, uint64_t node, struct brain_member *ret_member);
/* Whether every member that has not left, dead ones included, implements this version of the wire
 * schema. A feature that older agents would misunderstand stays off until then. O(n). */
bool brain_all_support(const struct brain *brain, uint16_t schema);
/* Estimated round trip between any two members (proto/gossip.md 4.10); false when it is not known
 * where one of them is. O(log n). */
bool brain_latency_us(const struct brain *brain, uint64_t a, uint64_t b, uint32_t *ret_latency_us);
/* Where this member is, as it tells the others. */
struct wire_coordinate brain_coordinate(const struct brain *brain);

/* Keys of the objects that ban a node: this, then its id in 16 hex digits. */
#define BRAIN_BAN_PREFIX "bans.shoal.dev//"
/* The node that a key under BRAIN_BAN_PREFIX names; 0: none. */
uint64_t brain_ban_node(const char *key);
/* O(log n). */
bool brain_is_banned(const struct brain *brain, uint64_t node);

/* Claims of living members (void ones are left out), in (workload, ordinal, node, pod) order. */
typedef bool (*brain_claim_visit)(void *context, const struct wire_claim *claim);
void brain_each_claim(const struct brain *brain, brain_claim_visit visit, void *context);
void brain_each_claim_of(const struct brain *brain, const uint8_t workload_uid[static 16],
                         brain_claim_visit visit, void *context);
/* From behind a place on, which outlives every change; zeroed: from the beginning. */
struct brain_claim_place {
    uint8_t workload_uid[16];
    uint32_t ordinal;
    uint64_t node;
    uint8_t pod_uid[16];
};
void brain_each_claim_after(const struct brain *brain, const struct brain_claim_place *place,
                            brain_claim_visit visit, void *context);
void brain_each_claim_of_slot(const struct brain *brain, const struct wire_slot *slot,
                              brain_claim_visit visit, void *context);
/* Those of the workloads of a namespace with whose name the pod's begins. O(workloads). */
void brain_each_claim_like(const struct brain *brain, const char *namespace_name,
                           const char *pod_name, brain_claim_visit visit, void *context);
const struct wire_claim *brain_claim_of_pod(const struct brain *brain,
                                            const uint8_t pod_uid[static 16]);

/* The version of its workload that the claim's pod runs (canonical JSON), which an edit meanwhile
 * does not change; empty: the history no longer holds it, or the workload is deleted. */
struct bytes brain_claim_body(struct brain *brain, const struct wire_claim *claim);

/* Why a slot has no Ready pod, in words; "" when it has one. Returns `text`. */
const char *brain_why_pending(struct brain *brain, const uint8_t workload_uid[static 16],
                              uint32_t ordinal, char *text, size_t text_bytes_max);

/* What `shoal why` shows of a workload, or of one of its pods (a claim; NULL: of all): an array,
 * see control_explain. Owned by the caller. */
json_t *brain_explain(struct brain *brain, const uint8_t workload_uid[static 16],
                      const struct wire_claim *pod);

/* What writing a workload would do to pods (control_plan); nothing is changed. Owned by the caller.
 */
json_t *brain_plan(struct brain *brain, const char *key, struct bytes body);

/* The `status` of a workload's object, as JSON, which is the same at every peer that has heard the
 * same: counts of pods, conditions, and why slots have none. {}: the workload is not known here.
 * Owned by the caller. O(claims of the workload). */
json_t *brain_workload_status(struct brain *brain, const uint8_t workload_uid[static 16]);

/* What Services come to, after an EFFECT_SERVICES or whenever somebody asks; valid until the next
 * brain_step or call of these two. The second computes what has changed: cheap, but for the first
 * time. Where that could take long, call the first in one turn of the loop after the other, until
 * it returns true: it looks at `steps_max` objects and workloads at most. */
bool brain_refresh_services(struct brain *brain, size_t steps_max);
const struct services *brain_services(struct brain *brain);
/* What NetworkPolicies come to for the pods of this node (service/policy.h); lies in `arena`. */
struct policy_result brain_fences(struct brain *brain, struct arena *arena);
/* Returns NULL if the agent may connect to `to` on behalf of a namespace, or else the reason.
 * Replaces the address of a Service by that of an endpoint. */
struct tenant_request;
const char *brain_route_request(struct brain *brain, const struct tenant_request *request,
                                struct address *to);

#define BRAIN_KEYS_MAX 8

/* The keys of an encoded key_ring that count, the one that seals first, as the brain would choose
 * them. ERROR_CORRUPT: it does not decode, or has none. */
int brain_keys_decode(struct bytes ring, struct wire_ring_key ret_keys[BRAIN_KEYS_MAX],
                      size_t *ret_count, struct error *error);

/* Its used keys with another purpose than to seal packets (proto/keys.md 8), the one that counts
 * first. Returns how many. */
size_t brain_keys_of_purpose(struct bytes ring, enum wire_key_purpose purpose,
                             struct wire_ring_key ret_keys[BRAIN_KEYS_MAX]);

/* The live keys, the one that seals first. Who has confirmed one says so in its member record. */
struct brain_key {
    uint8_t id;
    uint64_t fingerprint;
    bool seals;
    bool used; /* seals, or has sealed; else it was only brought in */
    wall_ms_t created_wall_ms;
};
typedef bool (*brain_key_visit)(void *context, const struct brain_key *key);
void brain_each_key(const struct brain *brain, brain_key_visit visit, void *context);
/* A key of that id was in the ring and is not any more. */
bool brain_key_was_removed(const struct brain *brain, uint8_t key_id);

struct brain_stats {
    uint64_t datagrams_received, streams_received,
        messages_refused;    /* refused: did not decode or made no sense */
    uint64_t versions_ahead; /* of a writer whose clock was more than 500 ms ahead of ours */
    uint64_t versions_ahead_refused; /* more than a day */
    uint64_t records_forged;         /* member records that their subject did not sign */
    uint64_t banned_refused;         /* messages of banned nodes, and records about them */
    uint64_t records_implausible; /* claims and the like that the node named cannot have written */
    uint64_t refused_by_verdict[16]; /* index: enum wire_verdict */
    uint64_t probes_sent, probes_failed, suspicions_raised, refutations, deaths_declared;
    uint64_t verifications, restarts, push_pulls, stale_messages, name_conflicts, gaps;
    uint32_t local_health; /* Lifeguard 0 (well) to 8 */
    uint32_t members_unknown, members_alive, members_suspect, members_dead, members_left;
    uint64_t members_hash; /* equal on peers that agree who lives */
    uint32_t rumours_system_queued, rumours_state_queued;
    uint64_t rumours_bytes; /* of those queued */
    uint64_t rumours_taken, rumours_told, rumours_hinted, rumours_superseded, rumours_dropped;
    uint64_t anti_entropy_rounds, anti_entropy_equal, anti_entropy_repairs;
    uint64_t objects, claims, declines, tombstones, versions, conflicts_lost;
    uint64_t records_bytes;                      /* of all that is replicated, encoded */
    uint64_t workload_looks;                     /* at a workload of which something changed */
    uint64_t writes_unpersisted, replies_queued; /* what waits for the disk */
    bool holding;                                /* isolation guard */
    uint64_t digest_root;                        /* equal on peers that agree */
};
void brain_stats(const struct brain *brain, struct brain_stats *ret_stats);

/* What is known of clocks (proto/state.md 2). */
struct brain_clocks {
    int64_t ahead_ms;     /* the system clock minus the peers' time */
    int64_t base_ms;      /* the time that the core uses, minus the boot clock */
    bool is_checked;      /* base_ms is more reliable than a new reading of the system clock */
    bool rejects_writes;  /* it cannot stamp versions safely */
    uint32_t peers_count; /* compared with; 0: nothing is known yet */
    /* Versions whose writer's clock was more than 500 ms ahead of ours, and those rejected
     * for being too far ahead; the last such writer (0: none). */
    uint64_t versions_ahead, versions_refused;
    uint64_t last_writer, last_ahead_ms;
};
void brain_clocks(const struct brain *brain, struct brain_clocks *ret_clocks);

/* Checks every invariant of every module; asserts. For tests and the simulator. O(n). */
void brain_validate(struct brain *brain);

#endif
