/* Remembers deleted objects after their tombstones are gone (proto/state.md 4.1 and 4.2,
 * docs/adr/0066).
 *
 * Tombstones cannot be kept forever. But a node that returns after one was dropped still has the
 * object, and its peers would take that for a creation that they have missed. Each agent run
 * therefore gives consecutive serial numbers to the objects that it creates. When a tombstone is
 * dropped, its object's serial is added to a grow-only set, and a version with such a serial is
 * rejected. The set is stored as ranges, so a million deleted Jobs can fit in a single range. */
#include "src/core/store/objects/expired_tombstones.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "src/core/store/objects/entries.h"

/* ---- Assigning serials */

/* Starts the serials at a random 63-bit number. Nodes that start in the same second share an epoch,
 * and their serials must not overlap. */
static void start_sequence(struct store *store, uint64_t seed)
{
    store->next_serial = (struct serial){.epoch = store->config.generation,
                                         .number = hash64_pair(store->config.node, seed) >> 1};
}

/* Derives a serial for a record that lacks one, so that such records never share a serial. */
static struct serial implied_serial(const struct version *version)
{
    const struct store_object *view = &version->view;
    return (struct serial){.epoch = view->created_wall_ms / 1000,
                           .number = hash64_pair(store_key_hash(view), view->created_wall_ms)};
}

static struct serial serial_of(const struct version *version)
{
    return version->serial.epoch != 0 ? version->serial : implied_serial(version);
}

static bool is_same(struct serial a, struct serial b)
{
    return a.epoch == b.epoch && a.number == b.number;
}

static struct serial serial_read(const uint8_t bytes[static SERIAL_BYTES])
{
    struct serial serial = {0, 0};
    for (size_t i = 0; i < 8; i++) {
        serial.epoch = serial.epoch << 8 | bytes[i];
        serial.number = serial.number << 8 | bytes[8 + i];
    }
    return serial;
}

/* Appends `serial` unless it is listed or the list is full. Returns the new size. */
static size_t list_serial(uint8_t *list, size_t size_bytes, struct serial serial)
{
    for (size_t at = 0; at < size_bytes; at += SERIAL_BYTES)
        if (is_same(serial_read(list + at), serial))
            return size_bytes;
    if (size_bytes + SERIAL_BYTES > WIRE_OBJECT_OTHER_SERIALS_BYTES_MAX)
        return size_bytes;
    persist_put_u64(list + size_bytes, serial.epoch);
    persist_put_u64(list + size_bytes + 8, serial.number);
    return size_bytes + SERIAL_BYTES;
}

void serials_stamp(const struct store *store, const struct version *current,
                   struct wire_object *object,
                   uint8_t space[static WIRE_OBJECT_OTHER_SERIALS_BYTES_MAX])
{
    struct serial serial = current != NULL ? current->serial : store->next_serial;
    object->serial_epoch = serial.epoch;
    object->serial_number = serial.number;
    if (current == NULL || !object->deleted)
        return;
    /* The deletion also covers concurrent creations of its UID, and those that it supersedes. */
    uint32_t ids[UIDS_MAX];
    size_t count = entry_live(store, current->view.key, ids), size_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (object->scope != WIRE_TOMBSTONE_SCOPE_NAME && entry_at(store, ids[i])->head != current)
            continue;
        for (const struct version *held = entry_at(store, ids[i])->head; held != NULL;
             held = held->next)
            if (!is_same(serial_of(held), serial_of(current)))
                size_bytes = list_serial(space, size_bytes, serial_of(held));
    }
    object->other_serials = (struct bytes){space, size_bytes};
}

/* Picks a new serial sequence if a peer has a serial that this run has yet to assign. That happens
 * after a virtual machine is rolled back together with its memory. */
void serials_observe(struct store *store, const struct version *version)
{
    if (version->view.version.node == store->config.node &&
        version->serial.epoch == store->next_serial.epoch &&
        version->serial.number - store->next_serial.number <= UINT32_MAX)
        start_sequence(store, hash64_pair(version->serial.number, store->hlc.latest));
}

/* ---- The deleted serials */

static struct serial_range *range_at(const struct store *store, uint32_t id)
{
    return slab_at(&store->deleted.ranges, id);
}

/* Ranges do not overlap, so their ends order them. */
static int by_end(const void *context, const void *item, uint32_t id)
{
    const struct serial_range *probe = item, *range = range_at(context, id);
    if (probe->epoch != range->epoch)
        return probe->epoch < range->epoch ? -1 : 1;
    return (probe->last > range->last) - (probe->last < range->last);
}

void serials_init(struct store *store)
{
    slab_init(&store->deleted.ranges, sizeof(struct serial_range));
    index_init(&store->deleted.by_end, by_end, store);
    start_sequence(store, hash64_pair(store->config.generation, store->config.seed));
}

void serials_fini(struct store *store)
{
    index_fini(&store->deleted.by_end);
    slab_fini(&store->deleted.ranges);
}

struct index_at serials_lower(const struct store *store, struct serial serial)
{
    const struct serial_range probe = {.epoch = serial.epoch, .last = serial.number};
    return index_lower(&store->deleted.by_end, &probe);
}

struct wire_serial_range serials_range(const struct store *store, uint32_t id)
{
    const struct serial_range *range = range_at(store, id);
    return (struct wire_serial_range){
        .epoch = range->epoch, .first = range->first, .last = range->last};
}

/* Returns the first range of `epoch` that overlaps [first, last], or `INDEX_NONE`. */
static uint32_t find_overlap(const struct store *store, uint64_t epoch, uint64_t first,
                             uint64_t last)
{
    uint32_t id =
        index_get(&store->deleted.by_end, serials_lower(store, (struct serial){epoch, first}));
    if (id == INDEX_NONE)
        return INDEX_NONE;
    const struct serial_range *range = range_at(store, id);
    return range->epoch == epoch && range->first <= last ? id : INDEX_NONE;
}

static uint32_t find_serial(const struct store *store, struct serial serial)
{
    return find_overlap(store, serial.epoch, serial.number, serial.number);
}

uint32_t serials_find(const struct store *store, const struct version *version)
{
    if (store->deleted.by_end.count == 0)
        return INDEX_NONE;
    return find_serial(store, serial_of(version));
}

static uint64_t hash_of(const struct serial_range *range)
{
    return hash64_pair(hash64_pair(range->epoch, range->first), range->last);
}

static void remove_range(struct store *store, uint32_t id)
{
    const struct serial_range *range = range_at(store, id);
    persist_meta(store, PERSIST_SERIALS_PREFIX, range->epoch, range->first,
                 (struct bytes){.data = NULL});
    store->deleted.hash -= hash_of(range);
    index_remove(&store->deleted.by_end, range, id);
    slab_remove(&store->deleted.ranges, id);
}

static void insert_range(struct store *store, const struct serial_range *range)
{
    ASSERT(range->first <= range->last);
    ASSERT(find_overlap(store, range->epoch, range->first, range->last) == INDEX_NONE);
    uint32_t id = slab_add(&store->deleted.ranges);
    *range_at(store, id) = *range;
    index_insert(&store->deleted.by_end, range, id);
    store->deleted.hash += hash_of(range);
    const struct wire_serial_range record = serials_range(store, id);
    buf_auto_t encoded = BUF_INIT;
    wire_serial_range_encode(&record, &encoded);
    persist_meta(store, PERSIST_SERIALS_PREFIX, range->epoch, range->first, bytes_of_buf(&encoded));
}

void serials_add(struct store *store, struct serial_range range)
{
    if (range.first > range.last)
        return;
    uint64_t before = range.first - (range.first > 0);
    uint64_t after = range.last + (range.last < UINT64_MAX);
    for (uint32_t id; (id = find_overlap(store, range.epoch, before, after)) != INDEX_NONE;) {
        const struct serial_range *held = range_at(store, id);
        if (held->first <= range.first && held->last >= range.last)
            return;
        range.first = held->first < range.first ? held->first : range.first;
        range.last = held->last > range.last ? held->last : range.last;
        remove_range(store, id);
    }
    insert_range(store, &range);
    /* At the limit, drop a range, although that can revive a deleted object. Merging two ranges
     * would be worse: it could delete a live object. */
    if (store->deleted.by_end.count > store->config.serial_ranges_max)
        remove_range(store, index_get(&store->deleted.by_end, index_first()));
}

/* Marks a serial as deleted, unless a later edit has made the object with that serial live again
 * (proto/state.md 3.2). */
static void remember_unless_live(struct store *store, const char *key, struct serial serial)
{
    uint32_t ids[UIDS_MAX];
    size_t count = entry_live(store, key, ids);
    for (size_t i = 0; i < count; i++)
        if (is_same(serial_of(entry_at(store, ids[i])->head), serial))
            return;
    serials_add(store, (struct serial_range){serial.epoch, serial.number, serial.number});
}

void serials_remember(struct store *store, const struct version *tombstone)
{
    ASSERT(tombstone->deleted); /* Only a tombstone proves a deletion. */
    remember_unless_live(store, tombstone->view.key, serial_of(tombstone));
    if (!tombstone->whole)
        return;
    struct wire_object record;
    struct wire_arena arena;
    wire_arena_init(&arena, 1);
    enum wire_verdict verdict =
        wire_object_decode(object_version_record(tombstone), &arena, &record);
    ASSERT(verdict == WIRE_OK);
    for (size_t at = 0; at < record.other_serials.size_bytes; at += SERIAL_BYTES)
        remember_unless_live(store, tombstone->view.key,
                             serial_read(record.other_serials.data + at));
    wire_arena_fini(&arena);
}

void serials_put_range(const struct store *store, uint32_t id, struct buf *out)
{
    struct wire_serial_range range = serials_range(store, id);
    wire_put_deleted_serials(out,
                             &(struct wire_deleted_serials){.ranges = &range, .ranges_count = 1});
}

void serials_validate(const struct store *store)
{
    const struct index *index = &store->deleted.by_end;
    const struct serial_range *last = NULL;
    uint64_t hash = 0;
    INDEX_FOREACH (id, index) {
        const struct serial_range *range = range_at(store, id);
        ASSERT(range->first <= range->last);
        ASSERT(last == NULL || last->epoch < range->epoch ||
               (last->epoch == range->epoch && last->last < range->first &&
                last->last + 1 < range->first));
        hash += hash_of(range);
        last = range;
    }
    ASSERT(hash == store->deleted.hash && index->count == store->deleted.ranges.used_count);
    ASSERT(index->count <= store->config.serial_ranges_max);
}
