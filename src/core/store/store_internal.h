/* The store's internal data structures, shared by the files of this module. */
#ifndef SHOAL_STORE_INTERNAL_H
#define SHOAL_STORE_INTERNAL_H

#include <string.h>

#include "base/arena.h"
#include "base/memory.h"
#include "base/trail.h"
#include "src/core/store/containers/blobs.h"
#include "src/core/store/containers/index.h"
#include "src/core/store/containers/slab.h"
#include "src/core/store/encoding/decode_cache.h"
#include "store/assignments.h"
#include "store/hlc.h"
#include "store/kept_ports.h"
#include "store/limits.h"
#include "store/memory.h"
#include "store/objects.h"
#include "store/store.h"
#include "store/sync.h"

/* How long, by version time, a tombstone takes part in the digest (proto/state.md 4). */
#define TOMBSTONE_YOUNG_MS ((uint64_t)24 * 3600 * 1000)
/* The maximum number of concurrent creations kept under one key. */
#define UIDS_MAX 4
/* The maximum total size of one UID's earlier versions. */
#define HISTORY_BYTES_MAX ((size_t)256 << 10)
/* Once the records that nodes publish exceed this total size, assignments are stored as deltas
 * (encoding/delta.h). */
#define PACK_ABOVE_BYTES ((size_t)1 << 20)
/* The size of `store.recent`. A hash collision overwrites the entry. */
#define RECENT_COUNT 4096u

/* ---- Objects */

enum on_disk { ON_DISK_NOT, ON_DISK_OBJECT, ON_DISK_HISTORY };

/* Identifies one creation of an object (proto/state.md 4.1). */
struct serial {
    uint64_t epoch, number;
};

/* One version in a single allocation: the struct, the body, and the NUL-terminated key. A record
 * with fields that the struct cannot represent is stored verbatim in place of the body. A
 * large one may be stored verbatim in the host's memory instead (store/memory.h). */
struct version {
    struct version *next; /* The next older version. */
    struct store_object view;
    struct memo memo;
    uint64_t parent_hlc, parent_node; /* The parent version; 0 for a newly created object. */
    uint64_t precedence;              /* See store/precedence.h. */
    uint64_t creator;                 /* As in the record; see `object_version_creator`. */
    struct serial serial;             /* The epoch is 0 if the record has no serial. */
    uint8_t namespace_uid[16];        /* Valid if `has_namespace` is set. */
    uint32_t encoded_bytes;           /* Size of the encoded record. */
    bool deleted : 1;
    bool retired : 1;
    bool whole : 1;     /* `view` points into the encoded record; see `object_version_record`. */
    bool is_hosted : 1; /* `data` starts with the address of that record. */
    bool has_namespace : 1;
    bool by_controller : 1;
    bool is_reissue : 1; /* The record has an `original`, and is therefore `whole`. */
    uint8_t mark;        /* enum wire_deletion_mark */
    uint8_t scope;       /* enum wire_tombstone_scope */
    uint8_t schema;      /* 0 in a tombstone. */
    uint8_t on_disk;     /* enum on_disk */
    uint8_t data[];
};

/* Returns the encoded record of a `whole` version. */
static inline struct bytes object_version_record(const struct version *version)
{
    struct bytes record = {version->data, version->encoded_bytes};
    if (version->is_hosted)
        memcpy(&record.data, version->data, sizeof(record.data));
    return record;
}

/* All versions of one UID under one key. Invariant: versions are strictly descending, and a
 * tombstone is the only version. */
struct entry {
    struct version *head;
    uint64_t key_hash;
    uint16_t versions_count;
    bool settled; /* An old tombstone, which is not in the digest. */
};

/* ---- Assignments, declines and node statuses */

/* A node's newest status is stored in `struct node`, not as a record. */
enum record_kind { RECORD_STATUS, RECORD_COMPLETE, RECORD_ASSIGNMENT, RECORD_DECLINE };

#define REFERENCE_NONE UINT8_MAX

/* One record that a node has published, such as an assignment, in 64 bytes. The key hash is not
 * stored, because each extra byte costs 100 kB at 100,000 assignments. */
struct record {
    uint64_t generation, seq;
    uint8_t pod_uid[16]; /* Assignments only. */
    const uint8_t *blob; /* The encoded record or its delta; NULL for an expired decline. */
    uint32_t blob_bytes;
    uint32_t node, workload; /* Slab IDs. Only assignments and declines have a workload. */
    uint32_t ordinal;
    uint32_t timer; /* `SLAB_NONE` if there is none. */
    uint8_t kind;   /* enum record_kind */
    /* For an assignment, true if the pod succeeded or failed. Always true for a status. */
    bool complete : 1;
    bool tombstone : 1; /* Released or expired: hidden and not in the digest. */
    /* The assignment keeps its slot even if its node is stale (`store_await_assignment`). */
    bool awaited : 1, wait_ended : 1; /* See `store_await_assignment`. */
    bool passive : 1;                 /* See store/pods.h. */
    uint8_t presumption : 2;          /* enum store_presumption */
    /* Index of the workload's reference that `blob` is a delta against, or `REFERENCE_NONE` if
     * `blob` is not compressed. */
    uint8_t reference;
};

/* A node's newest status. It is immutable and shared between stores, and its intern key is the
 * encoded record (base/intern.h). */
struct status {
    uint64_t node;
    uint64_t generation, seq;
    uint64_t key_hash; /* See `node_key_hash`. */
    bool complete;     /* The status has `assignments_complete` set. */
};

/* Node state that few nodes need. Always present if the node has no status. */
struct node_extra {
    uint64_t id, key_hash;
    uint64_t stale_generation; /* The generation in which the node died or left. */
    /* The node's records up to this generation are rejected until `timer` expires. */
    uint64_t rejected_generation;
    /* The newest version among all of the node's records. */
    uint64_t newest_generation, newest_seq;
    /* Record ID of the newest complete status, if that is not the node's current status. */
    uint32_t complete;
    uint32_t records_count;
    uint32_t timer;
};

/* Per-node state, limited to 16 bytes to save memory. Invariants: no assignment or decline is older
 * than `node_floor`; if `more` is NULL, the status is the node's only record. */
struct node {
    const struct status *status;
    struct node_extra *more;
};

#define REFERENCES_MAX 4
struct reference {
    uint32_t users_count;
    uint32_t size_bytes;
    uint8_t data[];
};

enum workload_order { BY_NAMESPACE, BY_NAME, WORKLOAD_ORDERS_COUNT };

struct workload {
    uint8_t uid[16];
    uint64_t newest_seq; /* The newest seq of its assignments, including released ones. */
    uint32_t users_count;
    uint64_t hashes[WORKLOAD_ORDERS_COUNT]; /* See workload_names.c. 0 until it has had a pod. */
    struct reference *references[REFERENCES_MAX];
};

struct timer {
    boot_ms_t due_boot_ms;
    /* The record that expires, or `SLAB_NONE` if the timer belongs to the node itself. */
    uint32_t record;
    uint32_t node;
};

/* State that reads modify, even though they take a const store. */
struct reads {
    struct trail trail;
    uint64_t hidden_count;
    /* Where recent keys were found, by their hash. Each change of a pod looks up the same few. */
    struct index_at key_hints[128];
};

enum share_kind { SHARE_OBJECTS, SHARE_BYTES, SHARE_KINDS_COUNT };

/* The usage of one namespace. Removed when it reaches zero. */
struct share {
    char *namespace_name; /* Owned; "" for the objects outside any namespace. */
    int64_t held[SHARE_KINDS_COUNT];
};

/* The serials of objects whose tombstones were dropped. Invariant: ranges neither overlap nor
 * touch. */
struct deleted_serials {
    struct slab ranges;
    struct index by_end;
    uint64_t hash; /* Sum of the range hashes. */
};

/* Copies of the objects that were removed because the archive lists their serial as deleted. */
struct set_aside {
    struct version **objects; /* Sorted by key. */
    size_t count, capacity, size_bytes;
    uint64_t sweep_key_hash; /* Where the sweep resumes. */
    uint32_t sweeps_count;   /* Remaining sweeps over all entries. */
};

struct store {
    struct store_config config;
    bool (*needs_body)(
        const struct store_object *version); /* See `store_limit_history`. NULL keeps them all. */
    size_t cluster_objects_max;              /* Set by `store_limit_writes`. */
    store_list_ports *list_ports;            /* May be NULL. */
    struct kept_port *kept_ports;
    size_t kept_ports_count, kept_ports_capacity;
    struct hlc hlc;
    uint64_t precedence_max; /* The highest precedence of any version merged since the start. */
    struct store_clock clock;
    uint64_t seq; /* The seq of the last assignment, decline or status that this node wrote. */

    struct slab entries;
    /* Sorted by key, then live before deleted, then newest first, then UID. */
    struct index entries_by_key;
    struct index entries_by_uid;     /* Live entries by UID, key. */
    struct index entries_by_hash;    /* By key hash, key, UID. */
    struct index entries_by_version; /* By version, key, UID. */
    struct index tombstones;         /* Deleted entries by version, key, UID. */
    /* Number of old tombstones, which have left the digest but still reject the versions that they
     * deleted (objects/tombstones.c). They come first in `tombstones`. */
    uint32_t settled_count;
    uint64_t settled_hash;                        /* Sum of the old tombstones' hashes. */
    uint32_t schema_counts[STORE_SCHEMA_MAX + 1]; /* Entries by the `schema` of their head. */
    struct serial next_serial;
    struct deleted_serials deleted;
    struct set_aside set_aside;
    uint64_t versions_count;
    struct share *shares; /* Sorted by `namespace_name`. */
    size_t shares_count, shares_capacity;
    struct wire_version *quarantined; /* Sorted. */
    size_t quarantined_count;
    struct reads *reads;

    struct slab records, nodes, workloads, timers;
    struct blobs blobs;           /* Record blobs, unless `config.shared` is set. */
    struct index records_by_node; /* By node, kind, then slot (declines) or pod UID. */
    /* All records except declines, sorted by key hash, node, kind and pod UID. */
    struct index records_by_hash;
    /* Unreleased assignments by workload UID, ordinal, node, pod UID. */
    struct index assignments_by_slot;
    struct index declines_by_slot;
    struct index nodes_by_hash; /* By the key hash of the node's status, then ID. */
    struct index workloads_by_uid, timers_by_due;
    /* By the hash of the namespace or of the name (`hashes` in `struct workload`), then UID. */
    struct index workloads_by[WORKLOAD_ORDERS_COUNT];
    uint32_t statuses_count;
    uint32_t assignments_count, assignments_released_count,
        declines_count; /* `assignments_count` includes released ones. */

    size_t versions_bytes, records_bytes;
    /* Sums of record hashes. Each bucket is the sum of its leaves. */
    uint64_t buckets[STORE_BUCKETS_COUNT];
    uint64_t leaves[STORE_LEAVES_COUNT];

    uint64_t updates_count;          /* Counts the peer records that changed the digest. */
    struct store_transfer *transfer; /* NULL if none is in progress. */
    uint64_t pages_count;
    uint64_t transfer_first;     /* The key hash at which the next transfer begins. */
    boot_ms_t transfer_boot_ms;  /* The earliest time for it. */
    struct requested *requested; /* Recent requests caused by hints; allocated on demand. */
    /* Digest items of recently stored records; allocated when the first hint arrives. */
    uint64_t *recent;
    struct store_stats stats;

    /* Replaced data, freed only by the next change, because callers may write a record that they
     * just read. */
    struct version *retired_versions;
    /* The full versions that `entry_drop_body` has replaced with copies that have no body. A
     * controller may read the version that it has replaced until its step ends, so only
     * `store_trim_memos` frees them. */
    struct version *dropped_bodies;
    struct bytes *old_blobs;
    size_t old_blobs_count, old_blobs_capacity;
    const struct status **old_statuses;
    size_t old_statuses_count, old_statuses_capacity;
    struct arena scratch; /* Backs the results of the current change. */
    struct store_persist *persists;
    size_t persists_count, persists_capacity;
    struct memo_pool memos;
    struct store_memory memory;
    struct reader *reader;
};

/* ---- change.c */
void object_version_free(struct store *store, struct version *version);
void store_free_replaced(struct store *store);
/* Invalidates earlier results. Every public function that changes the store calls this first. */
void store_begin(struct store *store);
struct store_change store_change_of(enum wire_message_type type);
/* Records `verdict` in `change` and in the statistics, and returns it. */
enum store_verdict store_count(struct store *store, struct store_change *change,
                               enum store_verdict verdict);
bool store_bytes_fit(const struct store *store, size_t more_bytes);

/* ---- digest.c */
uint64_t store_digest_item(uint64_t key_hash, uint64_t high, uint64_t low);
void store_digest_add(struct store *store, uint64_t key_hash, uint64_t high, uint64_t low);
void store_digest_subtract(struct store *store, uint64_t key_hash, uint64_t high, uint64_t low);
static inline uint32_t digest_bucket(uint64_t key_hash)
{
    return (uint32_t)(key_hash >> 58);
}
static inline uint32_t digest_leaf(uint64_t key_hash)
{
    return (uint32_t)(key_hash >> 52);
}

/* Tags that say which table the ID in `store_change.record` refers to. */
#define RECORD_IS_ENTRY   (UINT64_C(1) << 32)
#define RECORD_IS_T2      (UINT64_C(2) << 32)
#define RECORD_IS_SERIALS (UINT64_C(4) << 32) /* A range of deleted serials; only in responses. */
/* A flag that turns a node index into the ID of that node's status. The decode cache uses it
 * too. */
#define NUMBER_OF_STATUS (UINT32_C(1) << 31)
#define RECORD_IS_STATUS (RECORD_IS_T2 | NUMBER_OF_STATUS)

#endif
