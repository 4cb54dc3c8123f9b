/* The records that a node publishes about itself: assignments, declines and node status. Only
 * that node writes them, so the newest (generation, seq) wins (proto/state.md 5).
 *
 * A record is stale if its node is dead, has left, or has published all of its assignments again in
 * a later generation. A restart alone does not make it stale, because the pods keep running. A
 * released assignment is a tombstone: it is not in the digest, and is kept for 120 s to block older
 * copies. Readers see neither stale records nor tombstones. */
#ifndef SHOAL_STORE_ASSIGNMENTS_H
#define SHOAL_STORE_ASSIGNMENTS_H

#include "store/store.h"

/* How long released assignments and expired declines are kept. This is much longer than an update
 * takes to reach every member. At 10,000 nodes, that is about 14 anti-entropy rounds of up to 5 s
 * each. */
#define STORE_TOMBSTONE_KEEP_MS 120000

/* ---- Writing this node's records. These functions fill in the record's node, generation and
 * seq. */
enum store_verdict store_write_assignment(struct store *store, struct instant now,
                                          struct wire_assignment *assignment,
                                          struct store_change *ret_change);
enum store_verdict store_write_decline(struct store *store, struct instant now,
                                       struct wire_decline *decline,
                                       struct store_change *ret_change);
enum store_verdict store_write_node_status(struct store *store, struct instant now,
                                           struct wire_node_status *status,
                                           struct store_change *ret_change);
/* Handles `STORE_FOREIGN_OWN` by publishing a newer version of `assignment` that is marked as
 * released. `*ret_released` receives that version, which borrows from `assignment`. */
enum store_verdict store_release_foreign(struct store *store, struct instant now,
                                         const struct wire_assignment *assignment,
                                         struct wire_assignment *ret_released,
                                         struct store_change *ret_change);
/* Like `store_apply`, but for decoded records. `ret_change` points to the caller's record. */
enum store_verdict store_put_assignment(struct store *store, struct instant now,
                                        const struct wire_assignment *assignment,
                                        enum store_origin origin, struct store_change *ret_change);
enum store_verdict store_put_decline(struct store *store, struct instant now,
                                     const struct wire_decline *decline, enum store_origin origin,
                                     struct store_change *ret_change);
enum store_verdict store_put_node_status(struct store *store, struct instant now,
                                         const struct wire_node_status *status,
                                         enum store_origin origin, struct store_change *ret_change);

/* Returns this node's status, or NULL. The pointer is valid until the status changes. Simulations
 * use it to start with a converged cluster. */
struct status;
const struct status *store_own_status(const struct store *store);
/* Adds a node status from another store without copying it. Both stores must use the same `shared`
 * table. Does nothing if the node is already known. */
void store_import_status(struct store *store, const struct status *status);

/* ---- Node liveness */

/* Marks the node's records up to `generation` as stale because it is dead or has left. 0 marks it
 * alive. The mark is not persisted and does not affect the digest. */
void store_set_node_stale(struct store *store, uint64_t node, uint64_t generation);
/* Sets whether the assignment keeps its slot while its node is stale. If so, readers see it as not
 * ready, with the reason `STORE_REASON_NODE_LOST`. The setting is not replicated. Returns true if
 * the assignment's visibility changed. */
#define STORE_REASON_NODE_LOST "NodeLost"
bool store_await_assignment(struct store *store, uint64_t node, const uint8_t pod_uid[static 16],
                            bool awaited);
/* Returns true if the assignment is visible only because of `store_await_assignment`. */
bool store_assignment_is_awaited(const struct store *store, uint64_t node,
                                 const uint8_t pod_uid[static 16]);
/* What the network assumes about a pod whose node is stale (docs/adr/0309). Each value after the
 * first is weaker than the one before. */
enum store_presumption {
    STORE_PRESUMED_NOTHING, /* The node is not stale, or the controllers have not decided yet. */
    STORE_PRESUMED_SERVING, /* If it was Ready, a Service without another endpoint uses it. */
    STORE_PRESUMED_RUNNING, /* NetworkPolicies still know its address. */
    STORE_PRESUMED_GONE,
};
struct store_assignment_brief;
/* Records what the network should assume about a pod whose node is stale. This is the opinion of
 * this node, and is not replicated. */
void store_presume(struct store *store, const struct store_assignment_brief *pod,
                   enum store_presumption presumption);
/* Drops all records of another node, and returns their newest generation, or 0 if it had none. */
uint64_t store_drop_node(struct store *store, uint64_t node);
/* Drops all records of a node that has been dead for a day. Its known generations are then rejected
 * for `STORE_TOMBSTONE_KEEP_MS`, so that slower peers cannot restore the records. */
void store_forget_node(struct store *store, struct instant now, uint64_t node);

/* ---- Reading. Unless noted, stale, released and expired records are skipped. */

typedef bool (*store_assignment_visit)(void *context, const struct wire_assignment *assignment);
typedef bool (*store_decline_visit)(void *context, const struct wire_decline *decline,
                                    boot_ms_t until_boot_ms);

/* A position in assignment order that stays valid across changes. A zeroed cursor is the start. */
struct store_assignment_cursor {
    uint8_t workload_uid[16];
    uint32_t ordinal;
    uint64_t node;
    uint8_t pod_uid[16];
};
/* Visits the assignments of each workload in the namespace whose name is a prefix of `pod_name`.
 * NULL selects all workloads. O(log n + their pods). */
void store_each_assignment_by_name(const struct store *store, const char *namespace_name,
                                   const char *pod_name, store_assignment_visit visit,
                                   void *context);
/* The fields of an assignment that placement needs. */
struct store_assignment_brief {
    const uint8_t *pod_uid; /* 16 bytes; valid for one iteration. */
    uint64_t node;
    uint64_t version_hash; /* Changes with each record that `node` publishes for the pod. */
    uint32_t record;       /* Private to the store. */
    uint32_t ordinal;
    enum wire_assignment_state state;
    bool ready;
    bool wants_move;
    bool ended_by_failure;
    bool awaited;    /* Kept although its node is stale; see `store_await_assignment`. */
    bool wait_ended; /* The wait has ended: `store_await_assignment` last got false. */
    enum store_presumption presumption;
    uint32_t rank;
    uint32_t node_deaths;
    uint32_t attempt, ended_attempt;
    uint64_t object_generation, template_hash;
    uint64_t admission, mutation;
    wall_ms_t created_wall_ms, ready_wall_ms, running_wall_ms;
};
/* Returns the whole assignment that `brief` summarizes, as STORE_ASSIGNMENTS_FOREACH would give it.
 * The store must not have changed. The result may be in `space`, and is valid until the next
 * read. */
const struct wire_assignment *store_assignment_of_brief(const struct store *store,
                                                        const struct store_assignment_brief *brief,
                                                        struct wire_assignment *space);
/* Visits the slot of each of a node's assignments, including stale ones. */
typedef void (*store_workload_visit)(void *context, const uint8_t workload_uid[static 16],
                                     uint32_t ordinal);
void store_each_workload_of_node(const struct store *store, uint64_t node,
                                 store_workload_visit visit, void *context);
/* Returns the pod's assignment, or NULL. If two nodes have one (docs/adr/0181), this node
 * wins, and then the larger node ID. O(nodes * log assignments). */
const struct wire_assignment *store_assignment_of_pod(const struct store *store,
                                                      const uint8_t pod_uid[static 16]);
/* Returns the assignment even if it is stale, or NULL if it is unknown or released. */
const struct wire_assignment *store_assignment(const struct store *store, uint64_t node,
                                               const uint8_t pod_uid[static 16]);
/* Like `store_assignment`, but also returns a released assignment while its tombstone is kept. */
const struct wire_assignment *store_last_assignment(const struct store *store, uint64_t node,
                                                    const uint8_t pod_uid[static 16]);
/* Visits each node that has records, in unspecified order, with the generation of its status (0 if
 * there is none). The callback returns false to stop. */
typedef bool (*store_node_visit)(void *context, uint64_t node, uint64_t generation);
void store_each_node(const struct store *store, store_node_visit visit, void *context);
bool store_assignment_is_stale(const struct store *store, uint64_t node, uint64_t generation);

/* Visits the slot's unexpired declines. `until_boot_ms` is the expiry time. */
void store_each_decline_of_slot(const struct store *store, struct instant now,
                                const struct wire_slot *slot, store_decline_visit visit,
                                void *context);
/* Returns the node's newest sequence number in `generation`, or 0 if there is none. O(log n). */
uint64_t store_node_seq(const struct store *store, uint64_t node, uint64_t generation);
/* Returns NULL if the node's status is unknown. */
const struct wire_node_status *store_node_status(const struct store *store, uint64_t node);
/* Like `store_node_status`, but decodes into `space` without caching, for scans of all nodes. Valid
 * until the next read. */
const struct wire_node_status *store_node_status_transient(const struct store *store, uint64_t node,
                                                           struct wire_node_status *space);

#endif
