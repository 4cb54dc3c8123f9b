/* A cache of decoded assignments, declines and node statuses. These records are stored encoded, and
 * decoded into an arena on first read. An entry lasts until its record changes or the arena exceeds
 * its limit, which is checked only when the store changes. */
#ifndef SHOAL_STORE_ENCODING_DECODE_CACHE_H
#define SHOAL_STORE_ENCODING_DECODE_CACHE_H

#include "base/buf.h"
#include "wire/wire.h"

/* Cache size limit, about 200 assignments. That is more than one step reads repeatedly, yet small
 * compared to an idle agent's memory. */
#define READER_KEEP_BYTES ((size_t)256 << 10)

struct store;
struct decoded;
struct kept;

struct reader {
    /* A hash table of decoded records, keyed by record ID, or by `NUMBER_OF_STATUS` and a node
     * index. */
    struct kept *kept;
    size_t cache_count, cache_capacity;
    struct wire_arena arena; /* Holds the decoded records. */
    /* The previous arena. It is kept until the next trim, because callers may write a record that
     * they have just read. */
    struct wire_arena former;
    struct wire_arena scratch;
    struct buf tail, encoded;              /* Buffers for packing and unpacking a record. */
    struct store_assignment_brief *briefs; /* See brief_cache.h. */
    uint32_t briefs_count;
};

struct reader *record_reader_new(void);
void record_reader_free(struct reader *reader);
/* Clears the cache if it is too large. Earlier results stay valid until the next call. */
void record_reader_trim(struct reader *reader);
void record_reader_forget(struct reader *reader, uint32_t record);

/* Return the decoded record. The result survives one `record_reader_trim` but not two, and is
 * invalid once the record's blob is freed. */
const struct wire_assignment *record_reader_assignment(const struct store *store, uint32_t record);
const struct wire_decline *record_reader_decline(const struct store *store, uint32_t record);
const struct wire_node_status *record_reader_status(const struct store *store, uint32_t node);
/* Variants for scans. If the cache is full, the result is valid only until the next call of a
 * reader function. */
const struct wire_assignment *record_reader_assignment_transient(const struct store *store,
                                                                 uint32_t record,
                                                                 struct wire_assignment *space);
const struct wire_node_status *record_reader_status_transient(const struct store *store,
                                                              uint32_t node,
                                                              struct wire_node_status *space);
/* Append a record or a node's status as a message. */
void record_reader_put(const struct store *store, uint32_t record, struct buf *out);
void record_reader_put_status(const struct store *store, uint32_t node, struct buf *out);

#endif
