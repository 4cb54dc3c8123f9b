/* A node's replica of the cluster state (proto/state.md): objects (T1), and the assignments,
 * declines and status that nodes publish (T2). This header covers the lifecycle, limits and
 * changes. See also store/objects.h, store/assignments.h and store/sync.h.
 *
 * Merging the same records in any order, any number of times, gives the same state and digest. The
 * store is pure and single-threaded: the caller supplies time and identifiers.
 *
 * Pointers that readers receive are valid until the next call that takes a non-const store. */
#ifndef SHOAL_STORE_H
#define SHOAL_STORE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/intern.h"
#include "base/time.h"
#include "effect/effects.h"
#include "store/hlc.h"
#include "wire/wire.h"

#define STORE_SCHEMA_MAX 63

struct store_config {
    uint64_t node;       /* This node. */
    uint64_t generation; /* This run's generation. */
    uint64_t seed;       /* Random for each run, so that cloned nodes use different serials. */
    uint16_t schema;     /* Objects that need a newer one are invalid. At most STORE_SCHEMA_MAX. */
    /* Limits. A value of 0 selects the default. */
    size_t objects_max;     /* Default: 100,000. */
    size_t deletions_max;   /* Recent tombstones (proto/state.md 4). Default: 100,000. */
    size_t assignments_max; /* Includes released assignments. Default: 200,000. */
    size_t declines_max;    /* Default: 65,536. */
    size_t nodes_max;       /* Default: 20,000. */
    size_t history_max;     /* Earlier versions per object. Default: 10. */
    size_t tombstones_max;  /* Old tombstones (proto/state.md 4). Default: 65,536. */
    size_t total_bytes_max; /* Total size of encoded records. Default: 512 MiB. */
    /* Ranges of deleted serials (proto/state.md 4.2). Default: 262,144 plus the number of objects
     * and tombstones, since each can split a range. */
    size_t serial_ranges_max;
    /* Above this many records, anti-entropy compares leaves before listing records. Default: 2,048,
     * at which the list and the leaves are equally large. */
    size_t listed_whole_max;
    /* A pool of encoded assignments, declines and node statuses, shared by the stores in this
     * process. Must outlive them; may be NULL. */
    struct intern *shared;
};

struct store;

struct store *store_new(const struct store_config *config);
void store_free(struct store *store); /* Accepts NULL. */

/* ---- The result of receiving or writing a record */

enum store_origin {
    STORE_LOCAL,  /* Written by this node. */
    STORE_REMOTE, /* Received from a peer. */
    STORE_DISK,   /* Loaded from disk after a restart. */
};

enum store_verdict {
    STORE_NEW,           /* The key was unknown. */
    STORE_REPLACED,      /* Replaced an older record. */
    STORE_DUPLICATE,     /* Already known. */
    STORE_STALE,         /* Superseded by the stored record, without a conflict. */
    STORE_CONFLICT_LOST, /* Lost to a concurrent write. Kept in the history and reported. */
    STORE_DEAD,          /* Belongs to a deleted UID or to an earlier generation of a node. */
    /* A peer has an outdated record that this node wrote. The caller must supersede it. */
    STORE_FOREIGN_OWN,
    STORE_LIMIT,   /* Dropped because a limit was reached. */
    STORE_INVALID, /* Dropped because the record is invalid. */
    STORE_AHEAD,   /* Dropped because its clock is implausibly far ahead. */
};
#define STORE_VERDICTS_COUNT (STORE_AHEAD + 1)

/* One disk write. All writes of a change belong in one transaction, and can be restored in any
 * order. Of the tables in effect/effects.h, OBJECT holds each key's current version or newest
 * tombstone, HISTORY holds the other versions, and ASSIGNMENT holds this node's unreleased
 * assignments. */
struct store_persist {
    enum effect_table table;
    struct bytes key;
    struct bytes payload; /* The encoded record, or empty to delete. */
};

struct store_object;

struct store_change {
    enum store_verdict verdict;
    enum wire_message_type type;
    bool spread; /* The digest changed, so broadcast the record (`store_put_record`). */
    /* The sender has outdated data. If it used a stream, respond with `store_put_record`. */
    bool response;
    bool visible; /* Readers see a change. */
    /* How far the writer's clock is ahead; set only above `HLC_AHEAD_REPORT_MS`. */
    uint64_t ahead_ms;

    /* For objects: the new and previous versions, and the loser of a conflict. Each may be NULL. */
    const char *key;
    const struct store_object *object;
    const struct store_object *before;
    const struct store_object *loser;

    /* For an assignment, a decline or a node status: the caller's record, borrowed. */
    bool was_hidden; /* Readers did not see the record that it replaces. */
    const struct wire_assignment *assignment;
    const struct wire_decline *decline;
    const struct wire_node_status *node_status;

    const struct store_persist *persists;
    size_t persists_count;

    uint64_t key_hash; /* Identifies the record across versions and peers (proto/state.md 6.1). */
    uint64_t record;   /* Handle for `store_put_record`. */
};

/* Merges a copy of an object, assignment, decline or node_status. Any other type is
 * `STORE_INVALID`. `*ret_change` is valid until the store next changes. */
enum store_verdict store_apply(struct store *store, struct instant now, enum store_origin origin,
                               const struct wire_message *message, struct store_change *ret_change);
/* Appends the stored record that `change` refers to, if there is one. */
void store_put_record(const struct store *store, const struct store_change *change,
                      struct buf *out);

/* ---- Expiry of declines and released assignments */

void store_tick(struct store *store, struct instant now);
/* Returns when `store_tick` next has work, or `BOOT_MS_NEVER`. */
boot_ms_t store_deadline(const struct store *store);
/* What the caller knows about the cluster's clocks (proto/state.md 2). All fields start as
 * false. */
struct store_clock {
    bool unverified; /* The wall clock may be wrong, so versions do not use it. */
};
void store_set_clock(struct store *store, struct store_clock clock);
/* Returns the wall time at which version `hlc` was written. Use this instead of hlc_wall_ms for
 * comparisons with the wall clock. While version time is ahead (hlc_time_ms), the result is an
 * estimate that overstates the age of earlier versions. */
wall_ms_t store_written_wall_ms(const struct store *store, struct instant now, uint64_t hlc);
/* Returns the newest version written or seen. */
uint64_t store_hlc(const struct store *store);

struct store_stats {
    uint64_t objects, tombstones_young, tombstones_old,
        versions; /* `versions` includes the history. */
    uint64_t assignments, assignments_released, declines, nodes;
    uint64_t encoded_bytes; /* Total size of all records. */
    uint64_t conflicts_lost;
    uint64_t verdicts[STORE_VERDICTS_COUNT];
    uint64_t exchanges, exchanges_equal; /* Digests compared, and how many were equal. */
    uint64_t records_sent;
    uint64_t digest_root;
};
void store_stats(const struct store *store, struct store_stats *ret_stats);

/* Asserts that the indexes, counts and digest match the records. O(n log n). */
void store_validate(const struct store *store);

#endif
