/* The simulated disk. Each batch of writes is applied atomically, or lost entirely if the agent
 * crashes. */
#include <string.h>
#include <sys/param.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "shoal/durability.h"
#include "tests/sim/src/checks/contents.h"
#include "tests/sim/src/cluster/damage.h"
#include "tests/sim/src/sim_internal.h"

static int compare_records(const struct sim_record *a, const struct sim_record *b)
{
    if (a->table != b->table)
        return a->table < b->table ? -1 : 1;
    struct bytes left = intern_key(a->key), right = intern_key(b->key);
    size_t size_bytes = left.size_bytes < right.size_bytes ? left.size_bytes : right.size_bytes;
    int order = memcmp(left.data, right.data, size_bytes);
    if (order != 0 || left.size_bytes == right.size_bytes)
        return order;
    return left.size_bytes < right.size_bytes ? -1 : 1;
}

TREE_GENERATE(sim_records, sim_record, link, compare_records)

/* Returns a shared copy of `bytes`. This saves memory, because all disks hold the same records. */
static const void *hold(struct sim *sim, struct bytes bytes)
{
    bool is_new = false;
    return intern_hold(sim->shared, bytes, 0, &is_new);
}

static void put_u32(struct buf *buf, size_t value)
{
    const uint8_t bytes[] = {(uint8_t)(value >> 24), (uint8_t)(value >> 16), (uint8_t)(value >> 8),
                             (uint8_t)value};
    buf_append(buf, bytes, sizeof(bytes));
}

static size_t get_u32(const uint8_t **at)
{
    const uint8_t *p = *at;
    *at += 4;
    return (size_t)p[0] << 24 | (size_t)p[1] << 16 | (size_t)p[2] << 8 | p[3];
}

static void drop_record(struct sim *sim, struct sim_node *node, struct sim_record *record)
{
    RB_REMOVE(sim_records, &node->disk, record);
    intern_release(sim->shared, record->key);
    intern_release(sim->shared, record->payload);
    mem_free(record);
}

static void write_record(struct sim *sim, struct sim_node *node, enum effect_table table,
                         struct bytes key, struct bytes payload)
{
    struct sim_record probe = {.table = table, .key = hold(sim, key)};
    struct sim_record *record = RB_FIND(sim_records, &node->disk, &probe);
    if (payload.size_bytes == 0) {
        if (record != NULL)
            drop_record(sim, node, record);
    } else if (record == NULL) {
        record = MEM_NEW(struct sim_record);
        record->table = table;
        record->key = hold(sim, key);
        record->payload = hold(sim, payload);
        RB_INSERT(sim_records, &node->disk, record);
    } else {
        if (table == EFFECT_TABLE_OBJECT)
            contents_check_replacement(sim, node, intern_key(record->payload), payload);
        intern_release(sim->shared, record->payload);
        record->payload = hold(sim, payload);
    }
    intern_release(sim->shared, probe.key);
}

void sim_disk_apply(struct sim *sim, struct sim_node *node, struct bytes batch)
{
    const uint8_t *at = batch.data;
    const uint8_t *end = batch.data + batch.size_bytes;
    while (at < end) {
        enum effect_table table = (enum effect_table)get_u32(&at);
        struct bytes key = {.size_bytes = get_u32(&at)};
        key.data = at;
        at += key.size_bytes;
        struct bytes payload = {.size_bytes = get_u32(&at)};
        payload.data = at;
        at += payload.size_bytes;
        write_record(sim, node, table, key, payload);
    }
}

void sim_disk_collect(struct buf *batch, const struct effect *effect)
{
    put_u32(batch, (size_t)effect->table);
    put_u32(batch, effect->key.size_bytes);
    buf_append(batch, effect->key.data, effect->key.size_bytes);
    put_u32(batch, effect->payload.size_bytes);
    buf_append(batch, effect->payload.data, effect->payload.size_bytes);
}

/* On a slow disk, adds the batch to a commit that has yet to begin, as the agent does. */
static bool join_commit(struct sim *sim, struct sim_node *node, struct buf *batch,
                        uint64_t sequence)
{
    for (size_t i = 0; i < sim->heap_count; i++) {
        struct sim_event *event = sim->heap[i].event;
        if (event->kind != SIM_PERSISTED || event->to != node->index ||
            event->incarnation != node->incarnation || event->at_ms != node->disk_busy_until_ms)
            continue;
        struct buf joined = BUF_INIT;
        buf_append_bytes(&joined, event->payload);
        buf_append_bytes(&joined, bytes_of_buf(batch));
        buf_fini(batch);
        sim_release(event->payload);
        event->payload.data = buf_take(&joined, &event->payload.size_bytes);
        event->number = sequence;
        return true;
    }
    return false;
}

void sim_disk_commit(struct sim *sim, struct sim_node *node, struct buf *batch, uint64_t sequence)
{
    if (batch->size_bytes == 0)
        return;
    const uint64_t now_ms = node_time_ms(sim, node), sync_ms = prng_between(&sim->prng, 1, 5);
    const bool is_slow = now_ms < node->slow_sync_until_ms;
    if (is_slow && node->sync_begin_ms > now_ms && join_commit(sim, node, batch, sequence))
        return;
    node->sync_begin_ms = MAX(node->disk_busy_until_ms, now_ms);
    node->disk_busy_until_ms = node->sync_begin_ms + (is_slow ? node->slow_sync_ms : sync_ms);
    struct sim_event event = {.kind = SIM_PERSISTED,
                              .to = node->index,
                              .from = node->index,
                              .incarnation = node->incarnation,
                              .number = sequence,
                              .at_ms = node->disk_busy_until_ms};
    event.payload.data = buf_take(batch, &event.payload.size_bytes);
    sim_schedule(sim, &event);
}

/* On a crash, applies the commit in progress completely or not at all, and drops later commits. */
void sim_disk_die(struct sim *sim, struct sim_node *node)
{
    struct sim_event *first = NULL;
    for (size_t i = 0; i < sim->heap_count; i++) {
        struct sim_event *event = sim->heap[i].event;
        if (event->kind == SIM_PERSISTED && event->to == node->index &&
            event->incarnation == node->incarnation &&
            (first == NULL || event->number < first->number))
            first = event;
    }
    if (first != NULL && prng_below(&sim->fault_prng, 2) == 0) {
        sim_disk_apply(sim, node, first->payload);
        node->persisted_sequence = first->number;
    }
    check_forget(node);
    node->requested_sequence = node->persisted_sequence = 0;
    node->disk_busy_until_ms = node->sync_begin_ms = 0;
}

void sim_disk_measure(struct sim_node *node, uint64_t *records_count, uint64_t *size_bytes)
{
    struct sim_record *record = NULL;
    RB_FOREACH (record, sim_records, &node->disk) {
        ++*records_count;
        *size_bytes += intern_key(record->key).size_bytes + intern_key(record->payload).size_bytes;
    }
}

void node_lose_disk(struct sim *sim, struct sim_node *node)
{
    struct sim_record *record = NULL;
    while ((record = RB_ROOT(&node->disk)) != NULL)
        drop_record(sim, node, record);
    check_free(node); /* Also drop what the invariant checks remember about the node. */
}

void node_damage_disk(struct sim *sim, struct sim_node *node, bool loses_votes)
{
    const struct bytes yes = bytes_of_string("1");
    struct sim_record *record = NULL, *next = NULL;
    const uint64_t key_bits = prng_next(&sim->fault_prng);
    node->was_damaged = true;
    RB_FOREACH_SAFE (record, sim_records, &node->disk, next) {
        /* A history key starts with the key of its object, which takes its history with it. */
        const struct bytes key = intern_key(record->key);
        const uint64_t hash = hash64(key.data, strnlen((const char *)key.data, key.size_bytes), 0);
        const bool is_exposed = record->table == EFFECT_TABLE_OBJECT ||
                                record->table == EFFECT_TABLE_HISTORY ||
                                (record->table == EFFECT_TABLE_REGISTER && loses_votes);
        if (is_exposed && (key_bits >> hash % 64 & 1) != 0)
            drop_record(sim, node, record);
    }
    write_record(sim, node, EFFECT_TABLE_META, bytes_of_string(CORE_UNSYNCHRONIZED_KEY), yes);
    write_record(sim, node, EFFECT_TABLE_META, bytes_of_string(CORE_LOST_OBJECTS_KEY), yes);
    if (loses_votes)
        write_record(sim, node, EFFECT_TABLE_REGISTER, bytes_of_string(REGISTER_LOSS_KEY), yes);
    check_free(node);
}

bool sim_disk_has(struct sim *sim, struct sim_node *node, enum effect_table table, struct bytes key)
{
    struct sim_record probe = {.table = table, .key = hold(sim, key)};
    const bool found = RB_FIND(sim_records, &node->disk, &probe) != NULL;
    intern_release(sim->shared, probe.key);
    return found;
}

void sim_disk_each(struct sim *sim, struct sim_node *node, enum effect_table table,
                   void (*visit)(struct sim *sim, struct bytes payload))
{
    struct sim_record *record = NULL;
    RB_FOREACH (record, sim_records, &node->disk)
        if (record->table == table)
            visit(sim, intern_key(record->payload));
}

void sim_disk_restore(struct sim *sim, struct sim_node *node)
{
    struct error error = ERROR_INIT;
    struct sim_record *record = NULL;
    RB_FOREACH (record, sim_records, &node->disk)
        if (core_restore(node->core, record->table, intern_key(record->key),
                         intern_key(record->payload), &error) < 0)
            sim_break(sim, "m%u cannot restore its state: %s", node->index, error.message);
}
