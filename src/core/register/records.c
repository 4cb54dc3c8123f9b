/* An acceptor's registers in memory and on disk, and their limits. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/register/register_internal.h"

/* The *floor* is the highest ballot counter that any freed record had promised. An acceptor rejects
 * ballots up to the floor for keys without a record, so that a delayed message cannot bring back a
 * deleted value. The floor must therefore survive a restart. It is stored like a record, as the
 * promised ballot of this reserved key. */
static const char floor_key[] = "roster#floor";
#define FLOOR_KEY ((struct bytes){(const uint8_t *)floor_key, sizeof(floor_key) - 1})

static bool begins_with(struct bytes key, const void *prefix, size_t size_bytes)
{
    return key.size_bytes >= size_bytes && memcmp(key.data, prefix, size_bytes) == 0;
}

bool is_roster_key(struct bytes key)
{
    return begins_with(key, "roster#", strlen("roster#"));
}

enum register_pool register_pool_of(struct bytes key)
{
    return begins_with(key, "leases/", strlen("leases/")) ? REGISTER_POOL_LEASES
                                                          : REGISTER_POOL_SYSTEM;
}

/* ---- Memory */

static int compare_records(const struct record *a, const struct record *b)
{
    return bytes_compare(a->key, b->key);
}

TREE_GENERATE(records, record, link, compare_records)

struct record *acceptor_find(struct registers *registers, struct bytes key)
{
    struct record probe = {.key = key};
    return RB_FIND(records, &registers->records, &probe);
}

struct record *acceptor_next(struct record *record)
{
    return RB_NEXT(records, NULL, record);
}

struct record *acceptor_after(struct registers *registers, struct bytes key)
{
    struct record probe = {.key = key};
    struct record *record = RB_NFIND(records, &registers->records, &probe);
    return record != NULL && bytes_equal(record->key, key) ? acceptor_next(record) : record;
}

struct record *acceptor_add(struct registers *registers, struct bytes key)
{
    struct record *record = MEM_NEW(struct record);
    record->key = bytes_copy(key);
    record->since_boot_ms = record->promised_boot_ms = registers->now.boot_ms;
    /* A freed record of this key may have promised a contending ballot as high as the floor, so
     * extensions up to there must stay refused. */
    record->contended = (struct ballot){.counter = registers->floor, .node = UINT64_MAX};
    ASSERT(RB_INSERT(records, &registers->records, record) == NULL);
    registers->records_count++;
    registers->pool_counts[register_pool_of(key)]++;
    return record;
}

static void drop(struct registers *registers, struct record *record)
{
    RB_REMOVE(records, &registers->records, record);
    ASSERT(registers->pool_counts[register_pool_of(record->key)] > 0);
    registers->records_count--;
    registers->pool_counts[register_pool_of(record->key)]--;
    bytes_free(record->key);
    mem_free(record->value);
    mem_free(record);
}

void record_set_value(struct record *record, const struct wire_register_value *value)
{
    struct buf encoded = BUF_INIT;
    wire_register_value_encode(value, &encoded);
    mem_free(record->value);
    record->value = buf_take(&encoded, &record->value_bytes);
}

struct wire_register_record record_to_wire(const struct record *record, struct wire_arena *arena)
{
    struct wire_register_record wire = {.key = record->key,
                                        .promised = ballot_to_wire(&record->promised)};
    if (record->value_bytes > 0) {
        struct bytes value = {.data = record->value, .size_bytes = record->value_bytes};
        wire.has_accepted = wire.has_value = true;
        wire.accepted = ballot_to_wire(&record->accepted);
        ASSERT(wire_register_value_decode(value, arena, &wire.value) == WIRE_OK);
    }
    return wire;
}

/* An acceptor knows nothing of the extensions from before it started, or from before the voters
 * changed. It must assume that one happened at that very moment, which is `roster_boot_ms`. The
 * exception is a record whose age was passed on by the last change of the voters
 * (proto/registers.md 5.6). */
uint64_t record_extended_age_ms(const struct registers *registers, const struct record *record)
{
    /* An age that wrapped around would prove that any lease has expired. */
    ASSERT(registers->roster_boot_ms <= registers->now.boot_ms &&
           (record == NULL || record->extended_boot_ms <= registers->now.boot_ms));
    const bool is_copied = record != NULL && record->copied_epoch != 0 &&
                           record->copied_epoch >= registers->roster.copied;
    return registers->now.boot_ms - max_u64(is_copied ? 0 : registers->roster_boot_ms,
                                            record != NULL ? record->extended_boot_ms : 0);
}

void records_free(struct registers *registers)
{
    struct record *record = NULL;
    while ((record = RB_ROOT(&registers->records)) != NULL)
        drop(registers, record);
}

/* ---- Limits (proto/registers.md 2) */

static size_t free_count_of(const struct registers *registers, struct bytes key)
{
    size_t count = registers->pool_counts[register_pool_of(key)];
    return count < registers->config.registers_max ? registers->config.registers_max - count : 0;
}

/* Roster keys are exempt from the limit, because only one exists at a time. */
bool records_have_capacity(const struct registers *registers, struct bytes key)
{
    return is_roster_key(key) || free_count_of(registers, key) > 0;
}

/* Returns the length of "kind/namespace/" in the key, or 0 if it has another form. */
static size_t prefix_bytes_of(struct bytes key)
{
    size_t slashes_count = 0;
    for (size_t i = 0; i < key.size_bytes; i++)
        if (key.data[i] == '/' && ++slashes_count == 2)
            return i + 1;
    return 0;
}

/* Returns true if the key's namespace is within its share of registers. Always true during a roster
 * change, which must copy every existing key. */
bool records_within_share(struct registers *registers, struct bytes key)
{
    size_t share_count = LIMIT_SHARE_FACTOR * free_count_of(registers, key), own_count = 0;
    size_t prefix_bytes = prefix_bytes_of(key);
    if (registers->pool_counts[register_pool_of(key)] <= share_count ||
        registers->roster.next_count > 0 || prefix_bytes == 0)
        return true;
    for (struct record *record = acceptor_after(registers, (struct bytes){key.data, prefix_bytes});
         record != NULL && begins_with(record->key, key.data, prefix_bytes);
         record = acceptor_next(record))
        own_count++;
    return own_count <= share_count;
}

/* Counts the largest namespace's keys in each pool. Keys of one kind and namespace are adjacent. */
static void count_largest_shares(const struct registers *registers,
                                 size_t counts[static REGISTER_POOLS_COUNT])
{
    struct records records = registers->records;
    struct record *record = NULL;
    struct bytes prefix = {.data = NULL};
    size_t count = 0;
    RB_FOREACH (record, records, &records) {
        if (prefix.size_bytes == 0 || !begins_with(record->key, prefix.data, prefix.size_bytes)) {
            prefix = (struct bytes){record->key.data, prefix_bytes_of(record->key)};
            count = 0;
        }
        size_t *largest = &counts[register_pool_of(record->key)];
        if (prefix.size_bytes > 0 && ++count > *largest)
            *largest = count;
    }
}

void registers_measure_limits(const struct registers *registers, struct limits *limits)
{
    static const enum limit of_pool[] = {[REGISTER_POOL_LEASES] = LIMIT_LEASES,
                                         [REGISTER_POOL_SYSTEM] = LIMIT_REGISTERS};
    struct limit_usage *fullest = &limits->of[LIMIT_NAMESPACE_REGISTERS];
    size_t largest[REGISTER_POOLS_COUNT] = {0}, max = registers->config.registers_max;
    count_largest_shares(registers, largest);
    for (size_t i = 0; i < REGISTER_POOLS_COUNT; i++) {
        struct limit_usage share = limit_share(largest[i], registers->pool_counts[i], max);
        limits->of[of_pool[i]] = (struct limit_usage){registers->pool_counts[i], max};
        if (i == 0 || limit_percent(share) > limit_percent(*fullest))
            *fullest = share;
    }
}

/* ---- Disk */

/* Persists a record, or deletes it if `wire` is NULL. */
static uint64_t put(struct registers *registers, struct bytes name,
                    const struct wire_register_record *wire)
{
    buf_auto_t key = BUF_INIT;
    buf_auto_t payload = BUF_INIT;
    buf_append_byte(&key, 'k');
    buf_append_bytes(&key, name);
    if (wire != NULL)
        wire_register_record_encode(wire, &payload);
    return registers->output->persist(registers->output->context, bytes_of_buf(&key),
                                      bytes_of_buf(&payload));
}

void record_persist(struct registers *registers, struct record *record)
{
    struct wire_register_record wire = record_to_wire(record, &registers->arena);
    /* A record without this field is restored as if its promised ballot had contended, so the field
     * is always written. The format cannot encode a counter of 0 for "none". A counter of 1 has the
     * same effect, because all real ballots are higher. */
    wire.has_contended = true;
    wire.contended = (struct wire_ballot){.counter = max_u64(record->contended.counter, 1),
                                          .node = record->contended.node};
    record->sequence = put(registers, record->key, &wire);
}

void records_set_floor(struct registers *registers, uint64_t floor)
{
    const struct wire_register_record wire = {
        .key = FLOOR_KEY, .promised = {.counter = floor, .node = registers->config.node}};
    registers->floor = floor;
    (void)put(registers, FLOOR_KEY, &wire);
}

static void erase(struct registers *registers, struct record *record)
{
    (void)put(registers, record->key, NULL);
    drop(registers, record);
}

/* Persists the floor before deleting the record. This is crash-safe because writes reach the disk
 * in order. */
void record_forget(struct registers *registers, struct record *record)
{
    if (record->promised.counter > registers->floor)
        records_set_floor(registers, record->promised.counter);
    erase(registers, record);
}

void records_erase(struct registers *registers, bool roster_keys)
{
    struct record *record = NULL;
    struct record *next = NULL;
    RB_FOREACH_SAFE (record, records, &registers->records, next)
        if (is_roster_key(record->key) == roster_keys)
            erase(registers, record);
}

/* Loads a record from disk even if it exceeds the limits, because an acceptor must not forget its
 * promises. The record's age restarts at 0. */
bool records_restore(struct registers *registers, struct bytes payload)
{
    struct wire_register_record wire;
    if (wire_register_record_decode(payload, &registers->arena, &wire) != WIRE_OK ||
        wire.has_accepted != wire.has_value)
        return false;
    struct ballot promised = ballot_of(&wire.promised);
    struct ballot accepted = ballot_of(&wire.accepted);
    if (wire.has_accepted && ballot_compare(&accepted, &promised) > 0)
        return false;
    note_counter(registers, promised.counter);
    if (bytes_equal(wire.key, FLOOR_KEY)) {
        registers->floor = promised.counter;
        return true;
    }
    struct record *record = acceptor_find(registers, wire.key);
    if (record == NULL)
        record = acceptor_add(registers, wire.key);
    record->promised = promised;
    record->contended = wire.has_contended ? ballot_of(&wire.contended) : promised;
    if (wire.has_accepted) {
        record->accepted = accepted;
        record_set_value(record, &wire.value);
    }
    return true;
}

void records_validate(const struct registers *registers)
{
    struct record *record = NULL;
    struct records records = registers->records;
    size_t counts[REGISTER_POOLS_COUNT] = {0};
    RB_FOREACH (record, records, &records) {
        counts[register_pool_of(record->key)]++;
        ASSERT(record->key.size_bytes > 0 && record->key.size_bytes <= REGISTER_KEY_BYTES_MAX);
        ASSERT(record->promised.counter != 0);
        ASSERT(ballot_compare(&record->accepted, &record->promised) <= 0);
        ASSERT((record->value_bytes == 0) == (record->accepted.counter == 0));
    }
    ASSERT(ARRAY_EQUAL(counts, registers->pool_counts));
    ASSERT(counts[REGISTER_POOL_LEASES] + counts[REGISTER_POOL_SYSTEM] == registers->records_count);
}
