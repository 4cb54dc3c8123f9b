/* The state of the merge of one assignment, decline or node status, shared by record_merge.c and
 * status_merge.c. */
#ifndef SHOAL_STORE_RECORDS_INCOMING_H
#define SHOAL_STORE_RECORDS_INCOMING_H

#include "src/core/store/records/records.h"

struct incoming {
    struct store *store;
    enum store_origin origin;
    struct store_change *change;
    struct record_probe key;
    uint64_t generation, seq;
    bool tombstone;
    /* For a status, `assignments_complete`. For an assignment, the pod has finished. */
    bool complete;
    bool passive;
    uint64_t workload_hashes[WORKLOAD_ORDERS_COUNT];
    boot_ms_t due_boot_ms; /* Expiry time, or `BOOT_MS_NEVER`. */
    uint32_t node;         /* Index in the node slab. */
};

/* `incoming_put` looks up the record's node and calls `merge`. The record is encoded first because
 * it may point into the store. */
typedef enum store_verdict (*incoming_merge)(struct incoming *incoming, struct bytes encoded);
enum store_verdict incoming_put(struct incoming *incoming, enum wire_message_type type,
                                const struct buf *encoded, incoming_merge merge);
enum store_verdict incoming_invalid(struct store *store, enum wire_message_type type,
                                    struct store_change *change);

int incoming_compare(const struct incoming *incoming, uint64_t generation, uint64_t seq);
int incoming_compare_to(const struct incoming *incoming, uint32_t id);
bool incoming_is_forgotten(const struct incoming *incoming);
bool incoming_is_own_from_others(const struct incoming *incoming);

/* Notes that the sender has outdated data and must be sent `record`. Returns `verdict`. */
enum store_verdict incoming_respond_with(struct incoming *incoming, uint64_t record,
                                         enum store_verdict verdict);
/* Handles a record of this node that came from a peer: advances this node's sequence number past
 * it. */
enum store_verdict incoming_foreign_own(struct incoming *incoming);
/* Stores the record, replacing the older one at `id` unless that is `INDEX_NONE`. */
enum store_verdict incoming_keep(struct incoming *incoming, uint32_t id, struct bytes encoded);
/* Drops the node's assignments and declines of older generations, once a generation is complete. */
void incoming_drop_older(struct incoming *incoming);

#endif
