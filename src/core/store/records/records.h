/* The tables of the records that nodes publish about themselves (assignments, declines and
 * statuses), of those nodes, and of the workloads that the records refer to. */
#ifndef SHOAL_STORE_RECORDS_H
#define SHOAL_STORE_RECORDS_H

#include "src/core/store/store_internal.h"

/* A search key for the record indexes. A NULL UID sorts first. */
struct record_probe {
    enum record_kind kind;
    uint64_t node;
    const uint8_t *workload_uid;
    uint32_t ordinal;
    const uint8_t *pod_uid;
    uint64_t key_hash;
};

void records_init(struct store *store);
void records_fini(struct store *store);

static inline struct record *record_at(const struct store *store, uint32_t id)
{
    return slab_at(&store->records, id);
}
static inline struct node *record_node_at(const struct store *store, uint32_t id)
{
    return slab_at(&store->nodes, id);
}
static inline struct workload *workload_at(const struct store *store, uint32_t id)
{
    return slab_at(&store->workloads, id);
}

struct record_probe record_probe_of(const struct store *store, const struct record *record);
static inline uint64_t record_key_hash(const struct store *store, const struct record *record)
{
    return record_probe_of(store, record).key_hash;
}
/* Returns the key hash used in digests and summaries (proto/state.md 6.1), from the kind, node, and
 * slot or pod UID. */
uint64_t record_probe_hash(const struct record_probe *probe);
/* Returns false for declines and tombstones. */
bool record_in_digest(const struct record *record);
/* Finds a record by node, kind, and slot or pod UID. Returns `INDEX_NONE` if there is none. */
uint32_t record_find(const struct store *store, const struct record_probe *probe);

/* To change a record, detach it from the indexes, counts and digest, change it, and then attach or
 * drop it. */
uint32_t record_add(struct store *store, const struct record_probe *probe, uint32_t node);
/* Sets the workload of a record, which must be detached and have no blob. */
void record_set_workload(struct store *store, struct record *record, const uint8_t uid[static 16]);
void record_detach(struct store *store, uint32_t id);
void record_attach(struct store *store, uint32_t id);
/* Frees a detached record. Call `record_node_release` afterward. */
void record_drop(struct store *store, uint32_t id);

/* ---- workload_names.c */

/* A pod's name starts with its workload's name. If that was truncated, at least this many bytes
 * remain. */
#define PREFIX_BYTES_MAX 32

void workload_names_init(struct store *store);
/* Splits a key of the form "plural/namespace/name" into the namespace and the first
 * PREFIX_BYTES_MAX bytes of the name. Returns false if the key is malformed. */
bool workload_key_split(struct bytes key, struct bytes ret_parts[static WORKLOAD_ORDERS_COUNT]);
/* Hashes a workload's name within the namespace that has `namespace_hash`. To hash the name of a
 * namespace itself, pass 0. Never returns 0. */
uint64_t workload_name_hash(struct bytes name, uint64_t namespace_hash);
/* Computes the hashes under which a workload is indexed by namespace and by name. Writes nothing if
 * the key is malformed. */
void workload_key_hash(struct bytes key, uint64_t ret_hashes[static WORKLOAD_ORDERS_COUNT]);
/* Adds the workload to the indexes unless it is there, or removes it if `hashes` is NULL. */
void workload_set_hashes(struct store *store, uint32_t id, const uint64_t *hashes);
/* Returns the first workload with this hash whose UID is above that of `after`, which may be NULL.
 */
const struct workload *workload_next(const struct store *store, enum workload_order by,
                                     uint64_t hash, const struct workload *after);

/* ---- nodes.c */

static inline uint64_t node_id(const struct node *node)
{
    return node->status != NULL ? node->status->node : node->more->id;
}
static inline uint64_t node_key_hash(const struct node *node)
{
    return node->status != NULL ? node->status->key_hash : node->more->key_hash;
}
/* Returns the newest generation in which the node has announced all of its assignments, or 0. Its
 * assignments and declines of earlier generations are obsolete. */
uint64_t node_floor(const struct store *store, const struct node *node);
static inline uint64_t node_stale_generation(const struct node *node)
{
    return node->more != NULL ? node->more->stale_generation : 0;
}
static inline uint64_t node_rejected_generation(const struct node *node)
{
    return node->more != NULL ? node->more->rejected_generation : 0;
}
void node_newest(const struct node *node, uint64_t *ret_generation, uint64_t *ret_seq);
static inline bool node_has_records(const struct node *node)
{
    return node->status != NULL || node->more->records_count > 0;
}
/* Returns true if `node->more`, which must not be NULL, holds nothing beyond what the status
 * has. */
bool node_is_plain(const struct node *node);
/* Returns the node's `more`, creating it if needed. */
struct node_extra *node_extra(struct node *node);
void node_note_newest(struct node *node, uint64_t generation, uint64_t seq);

uint32_t record_node_find(const struct store *store, uint64_t id);
/* Finds or creates a node. If `limited` is set, returns `SLAB_NONE` at the limit. */
uint32_t record_node_get(struct store *store, uint64_t id, bool limited);
/* Frees the node's `more` field if it is redundant, and the whole node if it is empty. Call it
 * after every change to a node. */
void record_node_release(struct store *store, uint32_t id);
/* A search key for `nodes_by_hash`. */
struct node_probe {
    uint64_t key_hash, id;
};
struct node_probe record_node_probe(uint64_t id);
/* Sets the node's status to `encoded` and updates the digest. `status` supplies its generation, seq
 * and complete fields, or is NULL to remove it. */
void record_node_set_status(struct store *store, uint32_t id, const struct status *status,
                            struct bytes encoded);
/* Frees a node while the store is being destroyed. */
void record_node_fini(const struct store *store, struct node *node);
/* Returns the IDs of a node's records, so that they can be changed. The caller frees `*ret_ids`. */
size_t record_node_records(const struct store *store, uint64_t node, uint32_t **ret_ids);

void record_timer_set(struct store *store, uint32_t *timer, uint32_t record, uint32_t node,
                      boot_ms_t due_boot_ms);
void record_timer_clear(struct store *store, uint32_t *timer);

/* ---- pack.c */
void record_pack(struct store *store, struct record *record, struct bytes encoded);
void record_free_blob(struct store *store, struct record *record);
/* Frees a blob that `record_free_blob` moved to `old_blobs`. */
void record_blob_free(struct store *store, struct bytes blob);
/* Returns the encoded record: the blob itself, or a copy rebuilt in the reader's buffer. */
struct bytes record_unpack(const struct store *store, const struct record *record);
/* Returns an encoded assignment for reading keys above 5; keys 1 to 5 may be missing. The result is
 * valid as long as that of `record_unpack`. */
struct bytes record_tail(const struct store *store, const struct record *record);

/* Returns true if readers do not see the record, because its node is lost. */
bool record_is_stale(const struct store *store, const struct record *record);

#endif
