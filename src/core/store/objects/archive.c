/* Copies an archive from one node to another, page by page (proto/state.md 4.3). */
#include "store/archive.h"

#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/store/objects/entries.h"
#include "src/core/store/objects/expired_tombstones.h"

/* Maximum tombstones per page. The receiver merges a page in one step, in about 2 ms. */
#define PAGE_TOMBSTONES_MAX 256

uint64_t store_archive_hash(const struct store *store)
{
    return store->settled_hash + store->deleted.hash;
}

size_t store_serial_ranges_count(const struct store *store)
{
    return store->deleted.by_end.count;
}

void store_put_archive_query(const struct store *store, const struct wire_archive_cursor *from,
                             struct buf *out)
{
    wire_put_archive_query(
        out, &(struct wire_archive_query){.from = *from, .tombstones_hash = store->settled_hash});
}

/* Appends a page of tombstones. The deleted serials are sent after all tombstones, so that they
 * cover tombstones dropped during the copy. */
static struct wire_archive_page put_tombstones(const struct store *store,
                                               const struct wire_archive_cursor *from,
                                               struct buf *stream)
{
    const struct entry_probe probe = {.key = "", .hlc = from->high, .node = from->low};
    struct index_at at = index_lower(&store->tombstones, &probe);
    size_t count = 0;
    for (uint32_t id;
         (id = index_get(&store->tombstones, at)) != INDEX_NONE && entry_at(store, id)->settled;
         at = index_next(&store->tombstones, at)) {
        const struct wire_version *version = &entry_at(store, id)->head->view.version;
        if (count++ == PAGE_TOMBSTONES_MAX)
            return (struct wire_archive_page){.has_next = true,
                                              .next = {.high = version->hlc, .low = version->node}};
        entry_put(store, id, stream);
    }
    return (struct wire_archive_page){.has_next = true, .next = {.serials = true}};
}

static struct wire_archive_page put_serials(const struct store *store, struct serial from,
                                            struct buf *stream)
{
    const struct index *index = &store->deleted.by_end;
    struct wire_archive_page page = {.has_next = false};
    struct wire_deleted_serials serials = {
        .ranges = MEM_NEW_ARRAY(struct wire_serial_range, WIRE_DELETED_SERIALS_RANGES_COUNT_MAX)};
    struct index_at at = serials_lower(store, from);
    for (uint32_t id; !page.has_next && (id = index_get(index, at)) != INDEX_NONE;
         at = index_next(index, at)) {
        struct wire_serial_range range = serials_range(store, id);
        if (serials.ranges_count < WIRE_DELETED_SERIALS_RANGES_COUNT_MAX)
            serials.ranges[serials.ranges_count++] = range;
        else
            page = (struct wire_archive_page){
                .has_next = true,
                .next = {.serials = true, .high = range.epoch, .low = range.first}};
    }
    wire_put_deleted_serials(stream, &serials);
    mem_free(serials.ranges);
    return page;
}

void store_put_archive_page(const struct store *store, const struct wire_archive_query *query,
                            struct buf *stream)
{
    const struct wire_archive_cursor *from = &query->from;
    struct wire_archive_page page;
    if (from->serials)
        page = put_serials(store, (struct serial){from->high, from->low}, stream);
    else if (query->tombstones_hash == store->settled_hash)
        page = put_serials(store, (struct serial){0, 0}, stream);
    else
        page = put_tombstones(store, from, stream);
    wire_put_archive_page(stream, &page);
}

/* Adds a range of deleted serials and schedules a sweep. It does so even for a known range, because
 * the peer may have sent it after seeing a deleted object on this node. */
static void add_range(struct store *store, const struct wire_serial_range *range)
{
    serials_add(store, (struct serial_range){range->epoch, range->first, range->last});
    set_aside_schedule_sweep(store);
}

void store_take_deleted_serials(struct store *store, const struct wire_deleted_serials *serials,
                                struct store_change *ret_change)
{
    store_begin(store);
    for (size_t i = 0; i < serials->ranges_count; i++)
        add_range(store, &serials->ranges[i]);
    *ret_change = store_change_of(WIRE_MESSAGE_DELETED_SERIALS);
    ret_change->persists = store->persists;
    ret_change->persists_count = store->persists_count;
}

static bool load_range(struct store *store, struct bytes payload)
{
    struct wire_serial_range range;
    struct wire_arena arena;
    wire_arena_init(&arena, 1);
    bool decoded = wire_serial_range_decode(payload, &arena, &range) == WIRE_OK;
    if (decoded)
        add_range(store, &range);
    wire_arena_fini(&arena);
    return decoded;
}

bool store_restore_meta(struct store *store, struct bytes key, struct bytes payload)
{
    store_begin(store);
    if (bytes_have_prefix(key, PERSIST_SERIALS_PREFIX))
        return load_range(store, payload);
    return !bytes_have_prefix(key, PERSIST_SET_ASIDE_PREFIX) || set_aside_load(store, payload);
}
