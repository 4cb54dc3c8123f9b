/* The core: the pure, deterministic state machine of one Shoal node. All input arrives through
 * `core_step`. The driver must also call it with EVENT_TIMER no later than `core_deadline`. After
 * startup, all other functions are queries; those that take a mutable core only fill its caches.
 * scripts/checks/core-input lists them.
 *
 * The core performs no I/O, reads no clock, uses no entropy and has no globals: the same config and
 * events produce the same effects, byte for byte. Its two drivers are the agent and the simulator.
 * It is single-threaded.
 *
 * Lifecycle: `core_new`, `core_restore` for each record on disk, EVENT_START, EVENT_POD_ADOPTED for
 * each running pod, EVENT_ADOPTION_DONE, any other events, `core_free`. Encoded records use the map
 * form of proto/gossip.toml, as produced by `wire_*_encode`. */
#ifndef SHOAL_CORE_H
#define SHOAL_CORE_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/intern.h"
#include "base/status/cause.h"
#include "base/time.h"
#include "effect/effects.h"
#include "seal/signer.h"
#include "service/policy.h"
#include "service/service.h"
#include "store/loops.h"
#include "wire/wire.h"

/* The version of the wire schema that this build implements (proto/README.md, section 5). */
#define CORE_SCHEMA 14

#define CORE_SEEDS_MAX          32
#define CORE_PRESSURE_BYTES_MAX 160

struct core_config {
    /* The member record to advertise: node, generation, name, address, zone, labels, taints,
     * capacity, software and public_key. Copied. The core sets incarnation, status and
     * signature. A schema of 0 selects CORE_SCHEMA, which is also its maximum. */
    struct wire_member self;
    /* Lets tests replace this build's table (shoal/features.h). Must outlive the core; may be NULL.
     */
    const struct core_feature *features;
    struct signer signer; /* If all zero, member records are neither signed nor verified. */
    uint64_t seed;        /* Seeds every random choice. */
    struct address seeds[CORE_SEEDS_MAX];
    size_t seeds_count;
    uint32_t forbidden; /* Privileges that no pod on this node may have
                           (model/admission/pod_security.h). */
    /* Why user namespaces (hostUsers: false) are unavailable; "" if they work. */
    char userns_problem[CORE_PRESSURE_BYTES_MAX];
    bool safe_mode; /* In safe mode, objects are replicated and writable, but no controllers run. */
    bool joining;   /* The node expects peers, even if no seed address is known yet. */
    /* Host ports for HTTP and HTTPS while any Ingress exists; 0 for none. */
    uint16_t ingress_ports[2];
    struct service_agent_ports agent_ports;
    struct number_range service_range; /* Zero selects MODEL_SERVICE_RANGE_DEFAULT. */
    size_t objects_max;                /* 0 selects 100,000. */
    size_t assignments_max;            /* 0 selects 200,000. */
    /* Limit for recent tombstones and for old ones; 0 selects 100,000 and 65,536, respectively. */
    size_t tombstones_max;
    /* Pool of immutable records shared by the cores of one process. Must outlive them; may be
     * NULL. */
    struct intern *shared;
    char cluster_id[33]; /* 32 hex digits. */
    /* Must outlive the core. If NULL, controllers read no Secret (effect/secrets.h). */
    const struct secrets_host *secrets;
};

struct core;

struct core *core_new(const struct core_config *config, struct instant now);
void core_free(struct core *core);

/* Loads one record from disk, before EVENT_START. Fails with ERROR_CORRUPT if it does not
 * decode. */
int core_restore(struct core *core, enum effect_table table, struct bytes key, struct bytes payload,
                 struct error *error);

/* The records that a running core publishes about itself, valid until the next `core_step`.
 * Simulations use them to start with an already formed cluster. */
struct core_introduction {
    const void *record, *status; /* Only for `core_introduce`. */
};
struct core_introduction core_introduction(const struct core *core);
/* Adds another core as a live, unbanned member, as if it had been learned by gossip. Both cores
 * must use the same `shared` pool. Nothing is sent or written. O(n). */
void core_introduce(struct core *core, struct instant now,
                    const struct core_introduction *introduction);

enum event_kind {
    EVENT_START,
    EVENT_TIMER,
    EVENT_DATAGRAM, /* `payload` arrived from `address` and the authenticated `node`. */
    EVENT_STREAM,   /* Like EVENT_DATAGRAM, for a reliable message. */
    /* Sending to `address` failed. `refused` means ICMP port unreachable, otherwise a local
     * error. */
    EVENT_UNREACHABLE,
    EVENT_STREAM_FAILED, /* A stream to `address` failed. `node` may be 0. */
    EVENT_WATCH_LOST,    /* The EFFECT_WATCH connection to `node` closed or could not be opened. */
    /* Another process uses this node's ID: a datagram from `address` had that ID and a later boot
     * nonce. */
    EVENT_DUPLICATE_IDENTITY,
    EVENT_SEEDS,      /* `seeds` holds the newly resolved seed addresses. */
    EVENT_MOVED,      /* Peers now reach this node at `address`. */
    EVENT_POD_SUBNET, /* `payload` is the node's new pod subnet, encoded as in its member record. */
    /* `payload` is an encoded wire_member with this node's new labels, taints, cordon and
     * devices. */
    EVENT_NODE_METADATA,
    EVENT_REQUEST, /* A client's `request`. */
    /* `pod` was found running at startup. `payload` is the data that EFFECT_POD_START attached to
     * it. */
    EVENT_POD_ADOPTED,
    EVENT_ADOPTION_DONE,
    EVENT_POD_STATUS, /* The status of `pod` changed. */
    /* `payload` says why the node accepts no new pods, in at most CORE_PRESSURE_BYTES_MAX bytes;
     * empty if it accepts them. */
    EVENT_PRESSURE,
    /* `payload` says why the node's pods cannot reach other nodes; empty if they can. */
    EVENT_NETWORK_PROBLEM,
    /* `payload` describes a host route that overlaps a cluster subnet; empty if none does. */
    EVENT_OVERLAP,
    /* Sent every 15 s if there is anything to report. `usage` holds this node's pod usage and proxy
     * request rates. */
    EVENT_USAGE,
    EVENT_METRIC,         /* `metric` is what a metrics adapter reported (shoal/autoscaling.h). */
    EVENT_PERSISTED,      /* All writes up to `sequence` are on disk. */
    EVENT_ADMIT_RESPONSE, /* `admitted` is the result of an EFFECT_ADMIT. */
    EVENT_PROBLEM,        /* Sets or clears this node's `problem` (shoal/problems.h). */
    EVENT_FLOATING,       /* `floating` is this node's report (shoal/floating.h). */
    EVENT_VOLUME,         /* `volume` concerns a volume or replica (effect/replica_task.h). */
    EVENT_SHUTDOWN,       /* The host is shutting down (shoal/shutdown.h). */
    EVENT_CANARY,   /* `canary` counts failed requests of an Ingress (effect/canary_errors.h). */
    EVENT_POD_USE,  /* `pod_use` describes a watched pod (shoal/autoscaling.h). */
    EVENT_EVICTION, /* A client's `eviction` was allowed (shoal/evictions.h). */
    EVENT_FEATURE,  /* `content` is the result of an EFFECT_FEATURE of `feature`. */
    EVENT_EXIT,     /* The agent is about to exit, on request. Its pods keep running. */
    /* Traffic follows a Service table that is as new as `sequence` (`core_routing_sequence`). A
     * driver that needs time to install a table sends 0 at startup. Others never send this. */
    EVENT_ROUTED,
    /* `payload` lists all peers whose pods do not respond to probes, as 8-byte big-endian IDs. */
    EVENT_PODS_UNREACHABLE,
};

/* The runtime's report on one pod. `state` is starting, running, waiting, stopping, succeeded,
 * failed, or released (fully removed). Pointers are valid only during the step. */
struct core_pod {
    uint8_t pod_uid[16];
    enum wire_assignment_state state;
    bool ready;
    /* This node cannot start the pod; `reason` says why. The pod is retried with backoff unless its
     * state is released. */
    bool refused;
    uint8_t ip[16];      /* All zero if the pod has no address. */
    const char *reason;  /* May be NULL. */
    const char *message; /* May be NULL. */
    enum cause cause;    /* Of `message`. */
    const struct wire_container_status *containers;
    size_t containers_count;
    uint32_t held_gpus; /* Those that its containers have, as in `wire_assignment`; or 0. */
};

enum core_verb {
    CORE_CREATE, /* Fails with ERROR_EXISTS if the object exists. */
    /* Fails with ERROR_NOT_FOUND if the object is missing. A no-op write keeps the version. */
    CORE_REPLACE,
    CORE_APPLY, /* Creates or replaces. */
    /* Runs the operation `strong` on the register `key`. The reply is a wire_register_response. */
    CORE_REGISTER,
    /* Deletes an object, or one pod ("pods/ns/name") of a workload, which is then replaced. */
    CORE_DELETE,
    /* The steps of a key rotation (proto/keys.md 4). */
    /* Installs `ring_key`. Fails with ERROR_CONFLICT if another key is being installed. A data key
     * is used immediately, and fails with ERROR_EXISTS if there already is one, unless `force` is
     * set. For authority keys, see shoal/authority_keys.h. */
    CORE_KEY_INSTALL,
    /* Makes `key_id` the sealing key. Fails with ERROR_UNAVAILABLE while a live member lacks it. */
    CORE_KEY_USE,
    /* Removes `key_id`. Fails with ERROR_UNAVAILABLE while a live member seals with it. Fails with
     * ERROR_CONFLICT if an unreachable member would be locked out, unless `force` is set. To remove
     * a data key, set the purpose and fingerprint in `ring_key`; removing the active one
     * fails with ERROR_CONFLICT. */
    CORE_KEY_REMOVE,
    /* Leaves the cluster. Waits up to `ack_timeout_ms` for this node's pods to start elsewhere,
     * then stops any that remain and notifies the peers. The reply is sent when all of this is
     * done. */
    CORE_LEAVE,
    /* These act on the set-aside object `key` (shoal/set_aside.h), and fail with ERROR_NOT_FOUND if
     * there is none. */
    CORE_SET_ASIDE_RESTORE, /* Recreates the object with a new UID; fails like CORE_CREATE. */
    CORE_SET_ASIDE_DISCARD, /* An empty key discards all set-aside objects. */
    /* Merges the coordinator's version of `key` into this node's store. The reply has no payload,
     * and is a success even if the coordinator does not respond in time. With
     * CORE_COMMIT_PREFER_COORDINATED, it waits long enough for a failed one to be replaced, and
     * fails with ERROR_LIMIT if too many requests are waiting. So does one with CORE_COMMIT_QUORUM,
     * which merges the versions of a quorum of the voters, or fails with ERROR_UNAVAILABLE. */
    CORE_FETCH,
    CORE_VOLUME, /* Runs the operation `volume` on the PVC `key`. */
};

/* Operations on strong registers and leases (proto/registers.md). Each needs a majority of the
 * voters and waits up to 5 s. ERROR_CONFLICT: the condition does not hold, and the reply has the
 * current value. ERROR_UNAVAILABLE: no majority, nothing changed. ERROR_TIMEOUT: no majority, the
 * value may have changed. */
enum core_register_verb {
    CORE_REGISTER_READ,
    CORE_REGISTER_LIST,  /* Lists the registers whose keys start with `key`. */
    CORE_REGISTER_WRITE, /* Writes the request's `body`. */
    CORE_LEASE_ACQUIRE,  /* Uses `holder` and `duration_ms`. */
    CORE_LEASE_RENEW,    /* Uses `token`. */
    CORE_LEASE_RELEASE,  /* Uses `token`. */
    /* Renews the lease if `holder` has it, and otherwise acquires it. An empty `holder` releases
     * it. Creates the lease only if the required sequence number is 0. */
    CORE_LEASE_REPLACE,
    CORE_REGISTER_DELETE, /* ERROR_CONFLICT if there is no value. */
    /* Resets the voters after an operator declares the others permanently lost. */
    CORE_ROSTER_RESET,
};

struct core_register_request {
    enum core_register_verb verb;
    struct bytes holder; /* The holder's identity, 1 to 128 bytes. */
    uint64_t token;
    uint32_t duration_ms; /* Must be from 1,000 to 600,000. */
    /* Require the value's sequence number to be `sequence` (0 for no value). */
    bool check_sequence;
    uint64_t sequence;
    /* For CORE_LEASE_REPLACE; see `struct register_request`. */
    struct bytes object;
    bool overrides;
    /* For CORE_LEASE_RELEASE: fail unless the lease has gone without a renewal for this long. */
    uint64_t age_ms_min;
};

/* Which disks must hold a write before it is acknowledged (proto/state.md 9). */
enum core_ack {
    CORE_ACK_LOCAL, /* This node's disk. */
    /* More than half of the known members. Dead members count until they leave or are forgotten. */
    CORE_ACK_MAJORITY,
    CORE_ACK_ALL, /* A majority, and every live member. */
    /* The write is on this node's disk and visible on every live member, so that clients can read
     * it on any node. After `ack_timeout_ms`, this node's disk alone is enough. A write with
     * CORE_COMMIT_LOCAL also waits that long for the disks of the live members. */
    CORE_ACK_SHOWN,
};
#define CORE_ACK_TIMEOUT_MS 10000

/* Which node decides whether a write of an object succeeds (proto/commits.md). */
enum core_commit {
    CORE_COMMIT_LOCAL, /* This node. */
    CORE_COMMIT_COORDINATED,
    /* The key's coordinator, or this node if it has lost the majority and gets no prompt
     * response. The successful reply then has a warning as its message. */
    CORE_COMMIT_PREFER_COORDINATED,
    /* The key's coordinator. A quorum of the voters must respond before, and have it afterwards. */
    CORE_COMMIT_QUORUM,
};

struct core_request {
    uint64_t id; /* Chosen by the caller, from 1 to INT64_MAX, and returned in EFFECT_REPLY. */
    enum core_verb verb;
    const char *key;   /* "plural[.group]/namespace/name". */
    struct bytes body; /* Canonical JSON; empty for a deletion. */
    /* The expected resourceVersion, or 0. A mismatch fails with ERROR_CONFLICT. */
    uint64_t precondition_hlc;
    const uint8_t *precondition_uid; /* The expected UID (16 bytes), or NULL. */
    /* The UID, which must be unique, of the object that the write creates. Without one, the core
     * chooses it. */
    bool has_new_uid;
    uint8_t new_uid[16];
    enum core_commit commit;
    /* A coordinated write proceeds even if this node does not see the voters' majority. */
    bool allows_minority;
    /* The body was derived from the version `base_hlc`, where 0 means that there was no object. The
     * write fails with ERROR_CONFLICT if the coordinator has another version. */
    bool has_base;
    uint64_t base_hlc;
    /* The key of the object's status, or of the status's object, or NULL. The write also fails if
     * that key has changed since the version `companion_hlc` (proto/commits.md 7). */
    const char *companion_key;
    uint64_t companion_hlc;
    /* A local write only encodes the current content differently, so any concurrent change
     * prevails over it (proto/state.md 3.12). */
    bool is_reissue;
    bool dry_run;
    bool confirms_base; /* A dry run asks the coordinator too, as a write would. */
    /* The write raises the usage of a ResourceQuota. Until it is stored or has failed, no other
     * such write in its namespace is admitted (shoal/quotas.h). */
    bool charges_quota;
    bool orphans;    /* For a deletion: orphan the dependents. */
    bool foreground; /* For a deletion: keep the object until its dependents are gone. */
    bool evicts;     /* For a deletion: it is the Eviction of a pod. */
    /* For CORE_DELETE: the pod's grace period, or 0 for the one in its spec. The grace period of a
     * terminating pod can only be shortened. */
    uint32_t grace_ms;
    const struct core_register_request *strong; /* For CORE_REGISTER. */
    const struct volume_request *volume;        /* For CORE_VOLUME. */
    /* If too few disks have the write after `ack_timeout_ms`, the reply is ERROR_TIMEOUT and
     * includes the object. The write is not undone. A timeout of 0 selects CORE_ACK_TIMEOUT_MS. */
    enum core_ack ack;
    uint32_t ack_timeout_ms;
    /* For key requests. Only fingerprint, id, created_wall_ms and secret are used. */
    const struct wire_ring_key *ring_key;
    uint8_t key_id;
    bool force;
};

struct event {
    enum event_kind kind;
    /* This step runs no controllers, because the driver's event loop has been busy for too long. */
    bool pauses_control;
    /* Datagrams are waiting and will change the state, so only urgent workloads are reconciled. */
    bool has_backlog;
    /* Each message that this step receives or sends produces an EFFECT_TRACE with `fine` set;
     * gossip records are only counted. This decodes each packet again and changes nothing else. */
    bool traces_messages;
    uint64_t node;
    struct address address;
    bool refused;
    struct bytes payload;
    uint8_t key_id; /* The cluster key that sealed a datagram or stream; 0 if unknown. */
    /* The stream's sender authenticated with a join token instead of the cluster key. */
    bool by_token;
    uint64_t sequence;
    const struct address *seeds;
    size_t seeds_count;
    union {
        const struct wire_usage *usage;
        const json_t *metric;
        const struct admit_response *admitted;
        const struct core_problem *problem;
        const struct floating_report *floating;
        const struct volume_event *volume;
        const struct canary_errors *canary;
        const struct pod_use *pod_use;
        const struct eviction *eviction;
        const void *content;
    };
    const struct core_hooks *feature;
    struct core_request request;
    struct core_pod pod;
};

/* Processes one event and appends to `effects`, without clearing it. Does bounded work, except that
 * a stream message costs O(size). */
void core_step(struct core *core, struct instant now, const struct event *event,
               struct effects *effects);
/* Returns when EVENT_TIMER is due, or BOOT_MS_NEVER. O(log n) or better. */
boot_ms_t core_deadline(const struct core *core);

/* ---- Reading. All results below are valid until the next `core_step`. */

/* Returns the store, for the loops in store/loops.h. */
const struct store *core_store(const struct core *core);
#define CORE_OBJECTS_FOREACH(object, core, ...)                                                    \
    STORE_OBJECTS_FOREACH (object, core_store(core), __VA_ARGS__)
/* Returns NULL if the object is missing, deleted or quarantined (shoal/quarantine.h). O(log n). */
const struct store_object *core_get(const struct core *core, const char *key);

/* Returns false to stop. */
typedef bool (*core_object_visit)(void *context, const struct store_object *object);
/* Returns the resourceVersion that clients see: the object's version, or a later one if its
 * assignments have changed since (store/revision.h). A write may use either as its precondition.
 * O(log n). */
uint64_t core_revision(const struct core *core, const struct store_object *object);
/* Returns a revision that is greater than `above` but still refers to the same version as
 * `revision`. Use it for a change that has no revision of its own. */
uint64_t core_revision_raise(uint64_t revision, uint64_t above);
/* Visits the object's past versions, including those that lost a conflict, newest first. `lost` is
 * true if the version was replaced by a writer that had not seen it. */
typedef bool (*core_version_visit)(void *context, const struct store_object *object, bool lost);
void core_each_version(const struct core *core, const char *key, core_version_visit visit,
                       void *context);
/* Returns true if this node believes that it has caught up with its peers. False briefly after a
 * node with peers starts. */
bool core_synced(const struct core *core);
/* Returns false for a node that joined without state and has not yet received the cluster's state
 * from a synchronized peer, even across restarts (proto/state.md 10). Writes of objects and keys
 * then fail with ERROR_UNAVAILABLE and `core_unsynchronized_message`. */
bool core_has_synchronized(const struct core *core);
/* Returns a static string that says what delays the first synchronization, and what to do. */
const char *core_unsynchronized_message(const struct core *core);
/* The reason of the problem by which a node publishes that message. */
#define CORE_PROBLEM_UNSYNCHRONIZED "NotSynchronized"
/* Returns the newest version seen, which is the resourceVersion of a list. */
uint64_t core_hlc(const struct core *core);

/* Returns true if this node still has the tombstone of the object with this UID. */
bool core_is_deleted(const struct core *core, const char *key, const uint8_t uid[static 16]);

enum core_member_status {
    CORE_MEMBER_UNKNOWN, /* The member is known but has not responded yet. */
    CORE_MEMBER_ALIVE,
    CORE_MEMBER_SUSPECT,
    CORE_MEMBER_DEAD,
    CORE_MEMBER_LEFT,
};
const char *core_member_status_name(enum core_member_status status);

#define CORE_ACCUSERS_MAX 8

/* Many loops read all members, so this has only what is cheap to find. Anything from the node's
 * status or from a search by name belongs in `core_member_details`. */
struct core_member {
    uint64_t node;
    const struct wire_member *record; /* Never NULL. Includes the generation and incarnation. */
    enum core_member_status status;
    bool self;
    bool evictable; /* Other nodes may take over the member's pods. */
    bool banned;
    bool superseded;         /* An earlier identity of a reinstalled node, not a node of its own. */
    bool temporary;          /* It counts toward no majority. */
    bool removed;            /* An operator has removed the member, so it counts as having left. */
    boot_ms_t since_boot_ms; /* When the member entered this status. */
    boot_ms_t last_heard_boot_ms; /* The last authenticated packet; 0 if none. */
    uint32_t rtt_us;              /* Smoothed; 0 if unknown. */
    /* The nodes that suspect this member. Set while it is suspect, and for a time after it is
     * declared dead. */
    uint64_t accusers[CORE_ACCUSERS_MAX];
    size_t accusers_count;
};

struct core_member_details {
    bool name_shared; /* Another live member has the same name. */
    bool assignments_complete;
    const struct wire_resources *allocated; /* NULL until known. */
    struct bytes pressure; /* Why the member accepts no new pods; empty if it accepts them. */
    bool is_in_safe_mode;
    /* Why the member's pods cannot reach other nodes; empty if they can. */
    struct bytes network_problem;
    struct bytes overlap; /* A route of the node that overlaps a cluster subnet; empty if none. */
    /* The node's problems, errors first; see shoal/problems.h. */
    const struct wire_problem *problems;
    size_t problems_count;
    /* Replication lag. `records_seq` is the newest record received from the member's current
     * generation. The times are when its digest last matched this node's, and last differed. Each
     * is 0 if there is none. */
    uint64_t records_seq;
    boot_ms_t digest_equal_boot_ms, digest_differs_boot_ms;
};

/* Declares a pointer to each member in node ID order, including this node and dead ones. With
 * `.name = ...` after the core, it skips the members with other names at little cost. */
#define CORE_MEMBERS_FOREACH(member, ...)                                                          \
    for (struct core_members_walk member##_walk = {.core = __VA_ARGS__};                           \
         member##_walk.index == 0;)                                                                \
        for (const struct core_member *member; (member = core_next_member(&member##_walk)) != NULL;)
struct core_members_walk {
    const struct core *core;
    const char *name;
    size_t index;
    struct core_member member;
};
const struct core_member *core_next_member(struct core_members_walk *walk);

/* Returns this node's ID. */
uint64_t core_self(const struct core *core);
/* Returns false if the node is unknown. */
bool core_member(const struct core *core, uint64_t node, struct core_member *ret_member);
/* Decodes the node's status. The result is empty if the node is unknown. */
struct core_member_details core_member_details(const struct core *core, uint64_t node);
/* Returns true if the member is the Node with its name. At most one member of each name is listed,
 * and none that is banned, removed or superseded. O(log n). */
bool core_member_is_listed(const struct core *core, const struct core_member *member);
/* Returns true if the member belongs to the cluster: it has not left, is not banned, and is not the
 * earlier identity of a reinstalled node. Status, key rotations and feature gates wait for exactly
 * these members. */
bool core_member_is_counted(const struct core *core, const struct core_member *member);
/* Returns the member's `record`, or NULL. */
const struct wire_member *core_member_record(const struct core *core, uint64_t node);
/* Returns true if all members support this wire schema version. Dead members count; those that left
 * or are too old to return do not. Use it to keep a feature off until all agents understand it.
 * O(n). */
bool core_all_support(const struct core *core, uint16_t schema);
/* Returns the schema version that the stored objects need, or 0 if every agent can read them. Older
 * agents are kept out (proto/state.md 3.13). O(1). */
uint16_t core_required_schema(const struct core *core);

/* The key of a ban is this prefix followed by the node ID in 16 hex digits. */
#define CORE_BAN_PREFIX "bans.shoal.dev//"
/* Returns the node that a ban key names, or 0 for any other key. */
uint64_t core_ban_node(const char *key);
bool core_is_banned(const struct core *core, uint64_t node);

/* Writing an object with this prefix and a node's ID removes that node, which then counts as having
 * left unless it responds. If the node returns, it deletes the object (proto/gossip.md 5.5). */
#define CORE_REMOVAL_PREFIX    "removals.shoal.dev//"
#define CORE_REMOVAL_KEY_BYTES (sizeof(CORE_REMOVAL_PREFIX) + 16)
/* Builds the key of a node's removal, and returns `ret_key`. */
const char *core_removal_key(uint64_t node, char ret_key[static CORE_REMOVAL_KEY_BYTES]);

/* Returns false to stop. */
typedef bool (*core_assignment_visit)(void *context, const struct wire_assignment *assignment);
/* Visits the assignments of each workload in the namespace whose name is a prefix of `pod_name`.
 * O(log n + their pods). */
void core_each_assignment_by_name(const struct core *core, const char *namespace_name,
                                  const char *pod_name, core_assignment_visit visit, void *context);
const struct wire_assignment *core_assignment_of_pod(const struct core *core,
                                                     const uint8_t pod_uid[static 16]);

/* The GPUs that this node has reserved for a pod, as in `wire_assignment`. They can be newer than
 * the assignment's, because a pod gets other GPUs if one fails before it starts. */
struct core_pod_gpus {
    uint32_t held;
    uint64_t card;
};
struct core_pod_gpus core_gpus_of_pod(const struct core *core, const uint8_t pod_uid[static 16]);

/* Returns the workload version that the pod runs, as canonical JSON. Later edits to the workload do
 * not affect it. Empty if the version has left the history or the workload is deleted. */
struct bytes core_assignment_body(struct core *core, const struct wire_assignment *assignment);

/* Writes to `text` why the slot has no Ready pod, or "" if it has one. Returns `text`. */
const char *core_why_pending(struct core *core, const uint8_t workload_uid[static 16],
                             uint32_t ordinal, char *text, size_t text_bytes_max);
/* Returns the cause of that text. */
enum cause core_pending_cause(struct core *core, const uint8_t workload_uid[static 16],
                              uint32_t ordinal);

/* Returns the data for `shoal why`, for one pod or, if `pod` is NULL, the whole workload; see
 * `control_explain`. The caller owns the result. */
json_t *core_explain(struct core *core, const uint8_t workload_uid[static 16],
                     const struct wire_assignment *pod);

/* Returns what writing a workload would do to its pods, without changing anything; see
 * `control_plan`. The caller owns the result. */
json_t *core_plan(struct core *core, const char *key, struct bytes body);

/* Returns a workload's `status` as JSON: pod counts, conditions, and why slots are pending. Nodes
 * with the same state return the same status. Returns {} for an unknown workload. The caller owns
 * the result. O(assignments of the workload). */
json_t *core_workload_status(struct core *core, const uint8_t workload_uid[static 16]);

/* `core_services` returns the resolved Services, valid until the next `core_step` or call of either
 * function. It recomputes only what has changed, which is cheap except the first time. To avoid
 * blocking, first call `core_refresh_services` once per event loop iteration until it returns true;
 * each call processes at most `steps_max` objects and workloads. */
bool core_refresh_services(struct core *core, size_t steps_max);
const struct services *core_services(struct core *core);
/* Returns the table without a refresh, or NULL unless its specs and addresses are current. Its pods
 * and endpoints may be outdated: after many nodes fail, refreshing those takes long. */
const struct services *core_service_objects(const struct core *core);
/* Read this before refreshing the Services, and pass it to EVENT_ROUTED once they are installed. An
 * EFFECT_SERVICES follows each increase. */
uint64_t core_routing_sequence(const struct core *core);
struct number_range core_service_range(const struct core *core);
/* Compiles the NetworkPolicies for this node's pods (service/policy.h). The result is valid as long
 * as `arena`, and until the next call. */
struct policy_result core_network_policies(struct core *core, struct arena *arena);
/* Returns NULL if the agent may connect to `to` on behalf of a namespace, or else the reason for
 * denial. If `to` is a Service address, replaces it with an endpoint's address. */
struct tenant_request;
const char *core_route_request(struct core *core, const struct tenant_request *request,
                               struct address *to);

#define CORE_KEYS_MAX 8

/* Decodes the live keys of a key_ring, with the sealing key first. Fails with ERROR_CORRUPT if the
 * ring is invalid or has no key. */
int core_keys_decode(struct bytes ring, struct wire_ring_key ret_keys[CORE_KEYS_MAX],
                     size_t *ret_count, struct error *error);

/* Decodes the ring's authority or data keys (proto/keys.md 8) that are not removed, with the
 * active key first. Returns their number. */
size_t core_keys_of_purpose(struct bytes ring, enum wire_key_purpose purpose,
                            struct wire_ring_key ret_keys[CORE_KEYS_MAX]);

/* A key that has not been removed. `core_each_key` visits the sealing key first. Each member record
 * lists the keys that the member has confirmed. */
struct core_key {
    uint8_t id;
    uint64_t fingerprint;
    bool seals;
    bool used; /* True if the key is or was the sealing key; false if it has only been installed. */
    wall_ms_t created_wall_ms;
};
typedef bool (*core_key_visit)(void *context, const struct core_key *key);
void core_each_key(const struct core *core, core_key_visit visit, void *context);
/* Returns true if a key with this ID has been removed from the ring. */
bool core_key_was_removed(const struct core *core, uint8_t key_id);

struct core_stats {
    uint64_t datagrams_received, streams_received,
        messages_rejected;   /* `messages_rejected` counts undecodable or invalid messages. */
    uint64_t versions_ahead; /* Versions whose writer's clock was more than 500 ms ahead. */
    /* Versions rejected for being more than a day in the future. */
    uint64_t versions_ahead_rejected;
    uint64_t records_forged;  /* Member records that were not signed by the node they describe. */
    uint64_t banned_rejected; /* Messages from banned nodes, and records about them. */
    uint64_t records_implausible; /* Records that cannot have been written by the node they name. */
    uint64_t rejected_by_verdict[16]; /* Indexed by `enum wire_verdict`. */
    uint64_t probes_sent, probes_failed, suspicions_raised, refutations, deaths_declared;
    uint64_t verifications, restarts, push_pulls, stale_messages, name_conflicts, gaps;
    uint32_t local_health; /* Lifeguard's local health, from 0 (healthy) to 8. */
    uint32_t members_unknown, members_alive, members_suspect, members_dead, members_left;
    uint64_t members_hash; /* Equal on nodes that agree on which members are alive. */
    uint32_t updates_system_queued, updates_state_queued;
    uint64_t updates_bytes; /* Size of the queued updates. */
    uint64_t updates_accepted, updates_sent, updates_hinted, updates_superseded, updates_dropped;
    uint64_t anti_entropy_rounds, anti_entropy_equal, anti_entropy_repairs;
    uint64_t objects, assignments, declines, tombstones, versions, conflicts_lost;
    uint64_t records_bytes; /* Encoded size of all replicated state. */
    uint64_t workload_reconciles;
    uint64_t writes_unpersisted, replies_queued; /* Writes and replies that wait for the disk. */
    bool holding;                                /* Fewer than half of the nodes are live. */
    uint64_t digest_root;                        /* Equal on nodes with the same state. */
};
void core_stats(const struct core *core, struct core_stats *ret_stats);

/* The state of clock synchronization (proto/state.md 2). */
struct core_clocks {
    int64_t ahead_ms;     /* The system clock minus the peers' time. */
    int64_t base_ms;      /* Offset from the boot clock to the wall time that the core uses. */
    bool is_checked;      /* `base_ms` is more reliable than a new reading of the system clock. */
    bool rejects_writes;  /* This node cannot safely timestamp versions. */
    uint32_t peers_count; /* Peers compared so far; 0 if nothing is known yet. */
    /* `versions_ahead` counts versions whose writer's clock was over 500 ms ahead, and
     * `versions_rejected` those too far ahead to accept. `last_writer` is the last node that wrote
     * such a version, or 0. */
    uint64_t versions_ahead, versions_rejected;
    uint64_t last_writer, last_ahead_ms;
};
void core_clocks(const struct core *core, struct core_clocks *ret_clocks);

/* Asserts the invariants of every module. For tests and the simulator. O(n). */
void core_validate(struct core *core);

#endif
