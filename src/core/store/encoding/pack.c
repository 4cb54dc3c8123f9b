/* Compresses assignments. They are stored verbatim until the records that nodes publish total
 * `PACK_ABOVE_BYTES`. After that, an assignment is stored without its head (node, version, pod and
 * slot, which `struct record` already has), as a delta against another assignment of its workload.
 * The encoding is canonical (proto/README.md), so unpacking restores the exact bytes, including
 * unknown fields. */
#include "src/core/store/records/records.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/store/encoding/decode_cache.h"
#include "src/core/store/encoding/delta.h"

/* Maximum size of a useful delta: half of the record's size. */
#define WORTH(size_bytes) ((size_bytes) / 2)

/* ---- The head: keys 1 to 5 of an assignment (proto/gossip.toml) */

#define HEAD_BYTES_MAX 80

struct head {
    uint8_t data[HEAD_BYTES_MAX];
    size_t size_bytes;
};

static void put_byte(struct head *head, uint8_t byte)
{
    head->data[head->size_bytes++] = byte;
}

static void put_unsigned(struct head *head, uint64_t value)
{
    unsigned width = value > UINT32_MAX ? 3 : value > UINT16_MAX ? 2 : value > UINT8_MAX ? 1 : 0;
    if (value > 0x7f)
        put_byte(head, (uint8_t)(0xcc + width));
    for (unsigned left_bytes = 1U << width; left_bytes-- > 0;)
        put_byte(head, (uint8_t)(value >> 8 * left_bytes));
}

static void put_uid(struct head *head, const uint8_t uid[static 16])
{
    put_byte(head, 0xc4);
    put_byte(head, 16);
    memcpy(head->data + head->size_bytes, uid, 16);
    head->size_bytes += 16;
}

static void head_of(const struct store *store, const struct record *record, struct head *ret_head)
{
    const uint64_t numbers[] = {node_id(record_node_at(store, record->node)), record->generation,
                                record->seq};
    ret_head->size_bytes = 0;
    for (uint8_t i = 0; i < 3; i++) {
        put_byte(ret_head, i + 1);
        put_unsigned(ret_head, numbers[i]);
    }
    put_byte(ret_head, 4);
    put_uid(ret_head, record->pod_uid);
    put_byte(ret_head, 5);
    put_byte(ret_head, record->ordinal != 0 ? 0x82 : 0x81);
    put_byte(ret_head, 1);
    put_uid(ret_head, workload_at(store, record->workload)->uid);
    if (record->ordinal != 0) {
        put_byte(ret_head, 2);
        put_unsigned(ret_head, record->ordinal);
    }
    ASSERT(ret_head->size_bytes <= HEAD_BYTES_MAX);
}

/* Returns the size of a MessagePack map header. */
static size_t map_bytes(const uint8_t *encoded)
{
    return encoded[0] == 0xde ? 3 : 1;
}

/* Copies the assignment to the reader's buffer without its head (keys 1 to 5). Returns false if the
 * head does not match `record`. */
static bool strip_head(const struct store *store, const struct record *record, struct bytes encoded,
                       struct bytes *ret_tail)
{
    struct buf *tail = &store->reader->tail;
    struct head head;
    head_of(store, record, &head);
    size_t first = map_bytes(encoded.data), rest = first + head.size_bytes;
    if (encoded.size_bytes < rest || memcmp(encoded.data + first, head.data, head.size_bytes) != 0)
        return false;
    buf_clear(tail);
    buf_append(tail, encoded.data, first);
    buf_append(tail, encoded.data + rest, encoded.size_bytes - rest);
    *ret_tail = bytes_of_buf(tail);
    return true;
}

/* ---- Blobs */

static const uint8_t *blob_new(struct store *store, struct bytes blob)
{
    bool is_new = false;
    if (store->config.shared == NULL)
        return blobs_add(&store->blobs, blob);
    return intern_hold(store->config.shared, blob, 0, &is_new);
}

void record_blob_free(struct store *store, struct bytes blob)
{
    if (store->config.shared == NULL)
        blobs_remove(&store->blobs, blob);
    else
        intern_release(store->config.shared, blob.data);
}

static void keep(struct store *store, struct record *record, struct bytes blob, uint8_t reference)
{
    record->blob = blob_new(store, blob);
    record->blob_bytes = (uint32_t)blob.size_bytes;
    record->reference = reference;
    store->records_bytes += blob.size_bytes;
    if (reference != REFERENCE_NONE)
        workload_at(store, record->workload)->references[reference]->users_count++;
}

/* ---- References */

static struct bytes contents(const struct reference *reference)
{
    return (struct bytes){reference->data, reference->size_bytes};
}

static struct reference *reference_new(struct store *store, struct bytes tail)
{
    struct reference *reference = mem_alloc(1, sizeof(*reference) + tail.size_bytes);
    reference->size_bytes = (uint32_t)tail.size_bytes;
    memcpy(reference->data, tail.data, tail.size_bytes);
    store->records_bytes += tail.size_bytes;
    return reference;
}

/* Writes the delta to the reader's buffer. Returns false if it saves too little. */
static bool encode_delta(const struct store *store, const struct record *record, struct bytes tail,
                         uint8_t number, struct bytes *ret_blob)
{
    struct buf *encoded = &store->reader->encoded;
    const struct reference *reference = workload_at(store, record->workload)->references[number];
    buf_clear(encoded);
    delta_encode(contents(reference), tail, encoded);
    *ret_blob = bytes_of_buf(encoded);
    return encoded->size_bytes <= WORTH(tail.size_bytes);
}

static bool pack_with(struct store *store, struct record *record, struct bytes tail, uint8_t number)
{
    struct bytes blob;
    if (!encode_delta(store, record, tail, number, &blob))
        return false;
    keep(store, record, blob, number);
    return true;
}

/* Returns true for an assignment if the store is large, or if its workload already has a
 * reference. */
static bool is_worth_packing(const struct store *store, const struct record *record)
{
    if (record->kind != RECORD_ASSIGNMENT)
        return false;
    const struct workload *workload = workload_at(store, record->workload);
    for (uint8_t i = 0; i < REFERENCES_MAX; i++)
        if (workload->references[i] != NULL)
            return true;
    return store->records_bytes >= PACK_ABOVE_BYTES;
}

static bool may_pack(struct bytes encoded)
{
    return encoded.size_bytes <= DELTA_REFERENCE_BYTES_MAX;
}

/* Packs the workload's earlier assignments against the new reference `number`. */
static void pack_others(struct store *store, uint32_t workload, uint8_t number)
{
    struct record_probe probe = {.workload_uid = workload_at(store, workload)->uid};
    struct index_at at = index_lower(&store->assignments_by_slot, &probe);
    for (uint32_t id; (id = index_get(&store->assignments_by_slot, at)) != INDEX_NONE;
         at = index_next(&store->assignments_by_slot, at)) {
        struct record *record = record_at(store, id);
        struct bytes tail, blob, encoded = {record->blob, record->blob_bytes};
        if (record->workload != workload)
            return;
        if (record->reference != REFERENCE_NONE || !may_pack(encoded) ||
            !strip_head(store, record, encoded, &tail) ||
            !encode_delta(store, record, tail, number, &blob))
            continue;
        record_reader_forget(store->reader, id); /* The cached strings point into the old blob. */
        record_free_blob(store, record);
        keep(store, record, blob, number);
    }
}

/* Stores the record as a delta. Returns false if no reference is similar enough and no new one can
 * be added. */
static bool pack(struct store *store, struct record *record, struct bytes tail)
{
    struct workload *workload = workload_at(store, record->workload);
    uint8_t unused = REFERENCE_NONE;
    for (uint8_t i = 0; i < REFERENCES_MAX; i++) {
        if (workload->references[i] == NULL)
            unused = i;
        else if (pack_with(store, record, tail, i))
            return true;
    }
    /* A reference that only one assignment uses saves nothing. */
    if (unused == REFERENCE_NONE || workload->users_count == 1)
        return false;
    workload->references[unused] = reference_new(store, tail);
    bool packed = pack_with(store, record, tail, unused);
    ASSERT(packed);
    pack_others(store, record->workload, unused);
    return true;
}

void record_pack(struct store *store, struct record *record, struct bytes encoded)
{
    struct bytes tail;
    ASSERT(record->blob == NULL);
    bool like_others = is_worth_packing(store, record) && may_pack(encoded) &&
                       strip_head(store, record, encoded, &tail);
    if (!like_others || !pack(store, record, tail))
        keep(store, record, encoded, REFERENCE_NONE);
}

void record_free_blob(struct store *store, struct record *record)
{
    ASSERT(store->records_bytes >= record->blob_bytes);
    store->records_bytes -= record->blob_bytes;
    MEM_GROW(store->old_blobs, store->old_blobs_count, store->old_blobs_capacity);
    store->old_blobs[store->old_blobs_count++] = (struct bytes){record->blob, record->blob_bytes};
    record->blob = NULL;
    record->blob_bytes = 0;
    if (record->reference == REFERENCE_NONE)
        return;
    struct reference **reference =
        &workload_at(store, record->workload)->references[record->reference];
    ASSERT(*reference != NULL && (*reference)->users_count > 0);
    record->reference = REFERENCE_NONE;
    if (--(*reference)->users_count > 0)
        return;
    store->records_bytes -= (*reference)->size_bytes;
    mem_free(*reference);
    *reference = NULL;
}

struct bytes record_tail(const struct store *store, const struct record *record)
{
    struct bytes blob = {record->blob, record->blob_bytes};
    if (record->reference == REFERENCE_NONE)
        return blob;
    const struct workload *workload = workload_at(store, record->workload);
    struct buf *tail = &store->reader->tail;
    buf_clear(tail);
    bool whole = delta_decode(contents(workload->references[record->reference]), blob, tail);
    ASSERT(whole && !tail->overflowed);
    return bytes_of_buf(tail);
}

struct bytes record_unpack(const struct store *store, const struct record *record)
{
    struct bytes tail = record_tail(store, record);
    if (record->reference == REFERENCE_NONE)
        return tail;
    struct buf *encoded = &store->reader->encoded;
    struct head head;
    head_of(store, record, &head);
    size_t first = map_bytes(tail.data);
    buf_clear(encoded);
    buf_append(encoded, tail.data, first);
    buf_append(encoded, head.data, head.size_bytes);
    buf_append(encoded, tail.data + first, tail.size_bytes - first);
    ASSERT(!encoded->overflowed);
    return bytes_of_buf(encoded);
}
