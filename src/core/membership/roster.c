/* The member list: a dense array of entries, with sorted indexes by node ID, address and name. A
 * member keeps its position in the array, its *slot*, until it is forgotten. Every change also
 * updates the view hash, which lets two members compare their lists in one ping. */
#include "src/core/membership/roster.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"

#include <string.h>

#include "base/bisect.h"
#include "base/bytes.h"

/* ---- Sorted arrays of slots */

static int compare_address(const struct wire_address *a, const struct wire_address *b)
{
    int order = memcmp(a->ip, b->ip, sizeof(a->ip));
    if (order != 0)
        return order;
    return a->port < b->port ? -1 : a->port > b->port;
}

/* An index's sort key. The node ID breaks ties. */
enum sorting {
    BY_ID,
    BY_ADDRESS,
    BY_NAME,
};

static int compare(enum sorting sorting, const struct wire_member *a, const struct wire_member *b)
{
    int order = 0;
    if (sorting == BY_ADDRESS)
        order = compare_address(&a->address, &b->address);
    else if (sorting == BY_NAME)
        order = bytes_compare(a->name, b->name);
    return order != 0 ? order : compare_u64(a->node, b->node);
}

/* Node IDs are hashes and thus evenly distributed, so a lookup can estimate an ID's position from
 * its value. With 10,000 members, that takes 3 or 4 cache misses instead of the 13 of a binary
 * search. Crafted IDs could make it linear, so it falls back to bisection after this many
 * estimates. */
#define GUESSES_MAX 8

static size_t lower_bound_id(const struct roster *roster, const struct slots *slots, uint64_t node)
{
    size_t low = 0, high = slots->count;
    uint64_t low_id = 0, high_id = UINT64_MAX; /* ID bounds of the remaining range. */
    for (int guesses = 0; low < high; guesses++) {
        uint64_t span = (high_id - low_id) >> 32, ahead = (node - low_id) >> 32;
        size_t middle = low + (high - low) / 2;
        if (guesses < GUESSES_MAX && ahead < span)
            middle = low + (size_t)(ahead * (high - low) / span);
        uint64_t id = entry_node(&roster->entries[slots->items[middle]]);
        if (id == node)
            return middle;
        if (id < node) {
            low = middle + 1;
            low_id = id;
        } else {
            high = middle;
            high_id = id;
        }
    }
    return low;
}

/* Returns the first position whose entry is not less than `key`. */
static size_t lower_bound(const struct roster *roster, const struct slots *slots,
                          enum sorting sorting, const struct wire_member *key)
{
    const struct entry *entries = roster->entries;
    size_t at = slots->count;
    if (sorting == BY_ID)
        return lower_bound_id(roster, slots, key->node);
    if (at > 0 && compare(sorting, &entries[slots->items[at - 1]].record->value, key) < 0)
        return at;
    BISECT(at, slots->count, compare(sorting, &entries[slots->items[at]].record->value, key) < 0);
    return at;
}

static void slots_push(struct slots *slots, uint32_t slot)
{
    MEM_GROW(slots->items, slots->count, slots->capacity);
    slots->items[slots->count++] = slot;
}

static void index_insert(struct roster *roster, struct slots *slots, enum sorting sorting,
                         uint32_t slot)
{
    size_t at = lower_bound(roster, slots, sorting, &roster->entries[slot].record->value);
    ASSERT(at == slots->count || slots->items[at] != slot);
    slots_push(slots, slot);
    memmove(&slots->items[at + 1], &slots->items[at],
            (slots->count - 1 - at) * sizeof(*slots->items));
    slots->items[at] = slot;
}

static void index_remove(struct roster *roster, struct slots *slots, enum sorting sorting,
                         uint32_t slot)
{
    size_t at = lower_bound(roster, slots, sorting, &roster->entries[slot].record->value);
    ASSERT(at < slots->count && slots->items[at] == slot);
    slots->count--;
    memmove(&slots->items[at], &slots->items[at + 1], (slots->count - at) * sizeof(*slots->items));
}

/* ---- The live and dead sets */

/* Returns the set to which the member's status assigns it, `live` or `lost`, or NULL for
 * neither. */
static struct slots *set_of(struct roster *roster, uint32_t slot)
{
    uint8_t status = roster->entries[slot].status;
    if (slot == roster->self)
        return NULL;
    if (member_status_is_live(status))
        return &roster->live;
    return status == MEMBER_DEAD ? &roster->lost : NULL;
}

uint32_t roster_target(const struct roster *roster, uint64_t round)
{
    const struct slots *live = &roster->live;
    if (live->count == 0)
        return SLOT_NONE;
    size_t successor = lower_bound_id(roster, live, entry_node(&roster->entries[roster->self]));
    return live->items[(successor + round % live->count) % live->count];
}

uint32_t roster_random_dead(const struct roster *roster, struct prng *prng)
{
    if (roster->lost.count == 0)
        return SLOT_NONE;
    return roster->lost.items[prng_below(prng, roster->lost.count)];
}

/* ---- The roster */

/* Returns the member's contribution to the view hash (proto/gossip.md 6.2). Alive and suspect
 * members hash alike, so a suspicion does not make views differ. The contributions are combined
 * with XOR, so one can be removed by applying it again. */
static uint64_t hash_of(const struct entry *entry)
{
    if (!member_status_is_live(entry->status))
        return 0;
    const struct wire_member *value = &entry->record->value;
    return hash64_pair(hash64_pair(value->node, value->generation), value->incarnation);
}

void roster_init(struct roster *roster, struct intern *shared)
{
    *roster = (struct roster){.shared = shared, .self = SLOT_NONE};
}

void roster_fini(struct roster *roster)
{
    for (size_t i = 0; i < roster->slots_count; i++) {
        record_free(roster->shared, roster->entries[i].record);
        mem_free(roster->entries[i].peer);
    }
    mem_free(roster->entries);
    mem_free(roster->free_slots.items);
    mem_free(roster->by_id.items);
    mem_free(roster->by_address.items);
    mem_free(roster->by_name.items);
    mem_free(roster->live.items);
    mem_free(roster->lost.items);
}

static uint32_t take_slot(struct roster *roster)
{
    if (roster->free_slots.count > 0)
        return roster->free_slots.items[--roster->free_slots.count];
    MEM_GROW(roster->entries, roster->slots_count, roster->slots_capacity);
    return (uint32_t)roster->slots_count++;
}

uint32_t roster_add(struct roster *roster, const struct record *record)
{
    ASSERT(roster_find(roster, record->value.node) == SLOT_NONE);
    uint32_t slot = take_slot(roster);
    roster->entries[slot] = (struct entry){.record = record, .status = MEMBER_UNKNOWN};
    index_insert(roster, &roster->by_id, BY_ID, slot);
    index_insert(roster, &roster->by_address, BY_ADDRESS, slot);
    index_insert(roster, &roster->by_name, BY_NAME, slot);
    roster->count_of[MEMBER_UNKNOWN]++;
    roster->revision++;
    return slot;
}

void roster_remove(struct roster *roster, uint32_t slot)
{
    struct entry *entry = roster_at(roster, slot);
    struct slots *set = set_of(roster, slot);
    ASSERT(entry_inquiry(entry) == NULL && slot != roster->self);
    if (set != NULL)
        index_remove(roster, set, BY_ID, slot);
    roster->view_hash ^= hash_of(entry);
    roster->count_of[entry->status]--;
    index_remove(roster, &roster->by_id, BY_ID, slot);
    index_remove(roster, &roster->by_address, BY_ADDRESS, slot);
    index_remove(roster, &roster->by_name, BY_NAME, slot);
    record_free(roster->shared, entry->record);
    roster->revision++;
    entry_forget_peer(entry);
    *entry = (struct entry){.record = NULL};
    slots_push(&roster->free_slots, slot);
}

void roster_replace(struct roster *roster, uint32_t slot, const struct record *record)
{
    struct entry *entry = roster_at(roster, slot);
    ASSERT(record->value.node == entry_node(entry));
    roster->view_hash ^= hash_of(entry);
    index_remove(roster, &roster->by_address, BY_ADDRESS, slot);
    index_remove(roster, &roster->by_name, BY_NAME, slot);
    record_free(roster->shared, entry->record);
    roster->revision++;
    entry->record = record;
    index_insert(roster, &roster->by_address, BY_ADDRESS, slot);
    index_insert(roster, &roster->by_name, BY_NAME, slot);
    roster->view_hash ^= hash_of(entry);
}

void roster_set_status(struct roster *roster, uint32_t slot, enum member_status status)
{
    /* A node never suspects itself. */
    ASSERT(slot != roster->self || status == MEMBER_ALIVE || status == MEMBER_LEFT);
    struct entry *entry = roster_at(roster, slot);
    struct slots *set = set_of(roster, slot);
    roster->view_hash ^= hash_of(entry);
    ASSERT(roster->count_of[entry->status] > 0);
    roster->count_of[entry->status]--;
    entry->status = (uint8_t)status;
    roster->count_of[status]++;
    roster->view_hash ^= hash_of(entry);
    struct slots *set_new = set_of(roster, slot);
    /* A change between alive and suspect keeps the revision (see `member_revision`). */
    roster->revision += set != &roster->live || set_new != &roster->live;
    if (set == set_new)
        return;
    if (set != NULL)
        index_remove(roster, set, BY_ID, slot);
    if (set_new != NULL)
        index_insert(roster, set_new, BY_ID, slot);
}

struct entry *roster_at(struct roster *roster, uint32_t slot)
{
    ASSERT(slot < roster->slots_count && roster->entries[slot].record != NULL);
    return &roster->entries[slot];
}

uint32_t roster_find(const struct roster *roster, uint64_t node)
{
    if (roster->self != SLOT_NONE && entry_node(&roster->entries[roster->self]) == node)
        return roster->self; /* Every step looks up this node. */
    size_t at = lower_bound_id(roster, &roster->by_id, node);
    if (at == roster->by_id.count)
        return SLOT_NONE;
    uint32_t slot = roster->by_id.items[at];
    return entry_node(&roster->entries[slot]) == node ? slot : SLOT_NONE;
}

size_t roster_find_address(const struct roster *roster, const struct address *address,
                           size_t *ret_count)
{
    struct wire_member key = {.address = address_to_wire(address)};
    size_t at = lower_bound(roster, &roster->by_address, BY_ADDRESS, &key);
    size_t end = at;
    while (end < roster->by_address.count &&
           compare_address(&roster->entries[roster->by_address.items[end]].record->value.address,
                           &key.address) == 0)
        end++;
    *ret_count = end - at;
    return at;
}

size_t roster_find_name(const struct roster *roster, struct bytes name, size_t *ret_count)
{
    struct wire_member key = {.name = name};
    size_t at = lower_bound(roster, &roster->by_name, BY_NAME, &key);
    size_t end = at;
    while (end < roster->by_name.count &&
           bytes_compare(roster->entries[roster->by_name.items[end]].record->value.name, name) == 0)
        end++;
    *ret_count = end - at;
    return at;
}

#define SAME_NAME_MAX 16 /* Bounds the search if many members share a name. */

uint32_t roster_find_same_name(const struct roster *roster, uint32_t slot)
{
    size_t count = 0;
    size_t at = roster_find_name(roster, roster->entries[slot].record->value.name, &count);
    for (size_t i = at; i < at + count && i < at + SAME_NAME_MAX; i++) {
        uint32_t other = roster->by_name.items[i];
        uint8_t status = roster->entries[other].status;
        if (other != slot && member_status_is_live(status))
            return other;
    }
    return SLOT_NONE;
}

size_t roster_live_count(const struct roster *roster)
{
    return roster->count_of[MEMBER_ALIVE] + roster->count_of[MEMBER_SUSPECT];
}

/* ---- Entries */

struct peer entry_peer_known(const struct entry *entry)
{
    if (entry->peer != NULL)
        return *entry->peer;
    boot_ms_t met_boot_ms = entry->first_met ? entry->since_boot_ms : 0;
    return (struct peer){.heard_boot_ms = met_boot_ms, .responded_boot_ms = met_boot_ms};
}

struct peer *entry_peer(struct entry *entry)
{
    if (entry->peer == NULL) {
        struct peer known = entry_peer_known(entry);
        entry->peer = MEM_NEW(struct peer);
        *entry->peer = known;
    }
    return entry->peer;
}

void entry_forget_peer(struct entry *entry)
{
    ASSERT(entry_inquiry(entry) == NULL);
    mem_free(entry->peer);
    entry->peer = NULL;
}

void entry_settle(struct entry *entry, boot_ms_t now_ms, boot_ms_t now_boot_ms)
{
    entry->settled_ms = now_ms;
    entry->since_boot_ms = now_boot_ms & ENTRY_MS_MAX;
    entry->presumed_dead = false;
}

void peer_rtt_sample(struct peer *peer, uint32_t rtt_us)
{
    if (peer->srtt_us == 0) {
        peer->srtt_us = rtt_us > 0 ? rtt_us : 1;
        peer->rttvar_us = rtt_us / 2;
        return;
    }
    uint32_t deviation = rtt_us > peer->srtt_us ? rtt_us - peer->srtt_us : peer->srtt_us - rtt_us;
    peer->rttvar_us = (uint32_t)(((uint64_t)peer->rttvar_us * 3 + deviation) / 4);
    peer->srtt_us = (uint32_t)(((uint64_t)peer->srtt_us * 7 + rtt_us) / 8);
    if (peer->srtt_us == 0)
        peer->srtt_us = 1;
}

static void validate_index(const struct roster *roster, const struct slots *slots,
                           enum sorting sorting, size_t used_count)
{
    ASSERT(slots->count == used_count);
    for (size_t i = 1; i < slots->count; i++)
        ASSERT(compare(sorting, &roster->entries[slots->items[i - 1]].record->value,
                       &roster->entries[slots->items[i]].record->value) < 0);
}

void roster_validate(const struct roster *roster)
{
    size_t used_count = 0, live_count = 0, lost_count = 0;
    uint64_t view_hash = 0;
    for (uint32_t slot = 0; slot < roster->slots_count; slot++) {
        const struct entry *entry = &roster->entries[slot];
        if (entry->record == NULL)
            continue;
        used_count++;
        view_hash ^= hash_of(entry);
        ASSERT(entry->status < MEMBER_STATUS_COUNT);
        bool live = member_status_is_live(entry->status);
        live_count += live && slot != roster->self;
        lost_count += entry->status == MEMBER_DEAD && slot != roster->self;
    }
    ASSERT(view_hash == roster->view_hash);
    validate_index(roster, &roster->live, BY_ID, live_count);
    validate_index(roster, &roster->lost, BY_ID, lost_count);
    validate_index(roster, &roster->by_id, BY_ID, used_count);
    validate_index(roster, &roster->by_address, BY_ADDRESS, used_count);
    validate_index(roster, &roster->by_name, BY_NAME, used_count);
    ASSERT(roster->free_slots.count + used_count == roster->slots_count);
}
