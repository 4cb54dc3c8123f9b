/* Decodes assignments, declines and node statuses on demand, and caches the results. The store
 * keeps these records encoded to save memory. */
#include "src/core/store/encoding/decode_cache.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "src/core/store/records/records.h"

struct decoded {
    union {
        struct wire_assignment assignment;
        struct wire_decline decline;
        struct wire_node_status status;
    } as;
};

/* A cache slot. It stays `used` after invalidation, with `decoded` NULL, until the table is
 * rebuilt. */
struct kept {
    struct decoded *decoded;
    uint32_t record;
    bool used;
};

#define KEPT_CAPACITY_MIN 64 /* Must be a power of two. */
#define BUFFER_KEEP_BYTES ((size_t)64 << 10)

struct reader *record_reader_new(void)
{
    struct reader *reader = MEM_NEW(struct reader);
    /* No arena limit is needed; the store's limits bound what one step can read. */
    wire_arena_init(&reader->arena, SIZE_MAX / 2);
    wire_arena_init(&reader->former, SIZE_MAX / 2);
    wire_arena_init(&reader->scratch, 0);
    buf_init(&reader->tail, 0);
    buf_init(&reader->encoded, 0);
    return reader;
}

void record_reader_free(struct reader *reader)
{
    if (reader == NULL)
        return;
    wire_arena_fini(&reader->arena);
    wire_arena_fini(&reader->former);
    wire_arena_fini(&reader->scratch);
    buf_fini(&reader->tail);
    buf_fini(&reader->encoded);
    mem_free(reader->kept);
    mem_free(reader->briefs);
    mem_free(reader);
}

static void forget_all(struct reader *reader)
{
    mem_free(reader->kept);
    reader->kept = NULL;
    reader->cache_count = reader->cache_capacity = 0;
}

static void trim_buffer(struct buf *buf)
{
    if (buf->capacity_bytes > BUFFER_KEEP_BYTES)
        buf_fini(buf);
}

void record_reader_trim(struct reader *reader)
{
    trim_buffer(&reader->tail);
    trim_buffer(&reader->encoded);
    if (reader->former.arena.used_bytes > 0) {
        wire_arena_fini(&reader->former);
        wire_arena_init(&reader->former, SIZE_MAX / 2);
    }
    if (reader->arena.arena.used_bytes <= READER_KEEP_BYTES)
        return;
    struct wire_arena empty = reader->former;
    reader->former = reader->arena;
    reader->arena = empty;
    forget_all(reader);
}

/* Returns the record's slot, or the empty slot for it. The table must not be full. */
static struct kept *find(struct kept *kept, size_t capacity, uint32_t record)
{
    size_t at = (record * UINT64_C(0x9E3779B97F4A7C15) >> 32) & (capacity - 1);
    while (kept[at].used && kept[at].record != record)
        at = (at + 1) & (capacity - 1);
    return &kept[at];
}

void record_reader_forget(struct reader *reader, uint32_t record)
{
    if (reader->cache_count > 0)
        find(reader->kept, reader->cache_capacity, record)->decoded = NULL;
}

/* Rebuilds the table so that it is at most a quarter full, and drops invalidated slots. */
static void grow_cache(struct reader *reader)
{
    size_t count = 0, capacity = KEPT_CAPACITY_MIN;
    for (size_t i = 0; i < reader->cache_capacity; i++)
        count += reader->kept[i].decoded != NULL;
    while (capacity <= count * 4)
        capacity *= 2;
    struct kept *kept = MEM_NEW_ARRAY(struct kept, capacity);
    for (size_t i = 0; i < reader->cache_capacity; i++)
        if (reader->kept[i].decoded != NULL)
            *find(kept, capacity, reader->kept[i].record) = reader->kept[i];
    mem_free(reader->kept);
    reader->kept = kept;
    reader->cache_capacity = capacity;
    reader->cache_count = count;
}

static struct decoded **cache_slot_of(struct reader *reader, uint32_t record)
{
    if (reader->cache_count >= reader->cache_capacity / 2)
        grow_cache(reader);
    struct kept *kept = find(reader->kept, reader->cache_capacity, record);
    if (!kept->used) {
        *kept = (struct kept){.used = true, .record = record};
        reader->cache_count++;
    }
    return &kept->decoded;
}

/* Returns the bytes to decode: the record's blob, or an arena copy of the unpacked record. */
static struct bytes stable_bytes(const struct store *store, const struct record *record)
{
    struct bytes bytes = record_unpack(store, record);
    if (record->reference == REFERENCE_NONE)
        return bytes;
    uint8_t *copy = wire_arena_alloc(&store->reader->arena, bytes.size_bytes, 1);
    memcpy(copy, bytes.data, bytes.size_bytes);
    return (struct bytes){copy, bytes.size_bytes};
}

static struct bytes status_bytes(const struct store *store, uint32_t node)
{
    return intern_key(record_node_at(store, node)->status);
}

static const struct decoded *decode(const struct store *store, uint32_t id)
{
    struct reader *reader = store->reader;
    struct decoded **place = cache_slot_of(reader, id);
    if (*place != NULL)
        return *place;
    struct decoded *decoded = wire_arena_alloc(&reader->arena, 1, sizeof(*decoded));
    enum wire_verdict verdict = WIRE_OK;
    if ((id & NUMBER_OF_STATUS) != 0) {
        verdict = wire_node_status_decode(status_bytes(store, id & ~NUMBER_OF_STATUS),
                                          &reader->arena, &decoded->as.status);
    } else {
        const struct record *record = record_at(store, id);
        struct bytes bytes = stable_bytes(store, record);
        if (record->kind == RECORD_ASSIGNMENT)
            verdict = wire_assignment_decode(bytes, &reader->arena, &decoded->as.assignment);
        else
            verdict = wire_decline_decode(bytes, &reader->arena, &decoded->as.decline);
    }
    ASSERT(verdict == WIRE_OK);
    *place = decoded;
    return decoded;
}

const struct wire_assignment *record_reader_assignment(const struct store *store, uint32_t record)
{
    return &decode(store, record)->as.assignment;
}

const struct wire_decline *record_reader_decline(const struct store *store, uint32_t record)
{
    return &decode(store, record)->as.decline;
}

const struct wire_node_status *record_reader_status(const struct store *store, uint32_t node)
{
    return &decode(store, NUMBER_OF_STATUS | node)->as.status;
}

const struct wire_assignment *record_reader_assignment_transient(const struct store *store,
                                                                 uint32_t record,
                                                                 struct wire_assignment *space)
{
    struct reader *reader = store->reader;
    if (reader->arena.arena.used_bytes < READER_KEEP_BYTES)
        return record_reader_assignment(store, record);
    struct bytes bytes = record_unpack(store, record_at(store, record));
    wire_arena_reset(&reader->scratch);
    enum wire_verdict verdict = wire_assignment_decode(bytes, &reader->scratch, space);
    ASSERT(verdict == WIRE_OK);
    return space;
}

const struct wire_node_status *record_reader_status_transient(const struct store *store,
                                                              uint32_t node,
                                                              struct wire_node_status *space)
{
    struct wire_arena *arena = &store->reader->scratch;
    wire_arena_reset(arena);
    enum wire_verdict verdict = wire_node_status_decode(status_bytes(store, node), arena, space);
    ASSERT(verdict == WIRE_OK);
    return space;
}

void record_reader_put(const struct store *store, uint32_t record, struct buf *out)
{
    static const enum wire_message_type types[] = {
        [RECORD_COMPLETE] = WIRE_MESSAGE_NODE_STATUS,
        [RECORD_ASSIGNMENT] = WIRE_MESSAGE_ASSIGNMENT,
        [RECORD_DECLINE] = WIRE_MESSAGE_DECLINE,
    };
    const struct record *kept = record_at(store, record);
    wire_put_encoded(out, types[kept->kind], record_unpack(store, kept));
}

void record_reader_put_status(const struct store *store, uint32_t node, struct buf *out)
{
    wire_put_encoded(out, WIRE_MESSAGE_NODE_STATUS, status_bytes(store, node));
}
