/* Read-only queries of the member table, and its invariant check. */
#include "base/assert.h"
#include "base/bytes.h"
#include "src/core/membership/table.h"

static void fill_view(const struct member_table *table, uint32_t slot, struct member_view *ret)
{
    const struct entry *entry = &table->roster.entries[slot];
    const struct inquiry *inquiry = entry_inquiry(entry);
    *ret = (struct member_view){
        .node = entry_node(entry),
        .record = &entry->record->value,
        .status = (enum member_status)entry->status,
        .self = slot == table->roster.self,
        .evictable = entry->evictable,
        .since_boot_ms = entry->since_boot_ms,
        .is_presumed_dead = entry->presumed_dead,
        .waited_ms = absence_waited_ms(table, entry),
        .last_heard_boot_ms = entry_peer_known(entry).heard_boot_ms,
        .rtt_us = entry->peer != NULL ? entry->peer->srtt_us : 0,
    };
    if (ret->self)
        ret->last_heard_boot_ms = table->now_boot_ms;
    bool accused = entry->status == MEMBER_SUSPECT || entry->status == MEMBER_DEAD;
    if (inquiry == NULL || !accused)
        return;
    ret->is_restarting = entry->status == MEMBER_DEAD && !entry->evictable &&
                         !entry->presumed_dead &&
                         (inquiry->refused || entry->record->value.restarting);
    ret->accusers_count = inquiry->accusers_count;
    for (uint32_t i = 0; i < inquiry->accusers_count; i++)
        ret->accusers[i] = inquiry->accusers[i];
}

void member_translate(const struct member_table *table, uint64_t node, struct address *address)
{
    const uint32_t slot = roster_find(&table->roster, node);
    const struct entry *entry = slot != SLOT_NONE ? &table->roster.entries[slot] : NULL;
    if (entry != NULL && entry->record->value.behind_nat && entry->peer != NULL &&
        entry->peer->endpoint.port != 0)
        *address = entry->peer->endpoint;
}

struct member_link member_link(const struct member_table *table, uint64_t node)
{
    const uint32_t slot = roster_find(&table->roster, node);
    const struct peer *peer = slot != SLOT_NONE ? table->roster.entries[slot].peer : NULL;
    if (peer == NULL)
        return (struct member_link){.loss_percent = 0};
    ASSERT(peer->acks_count <= peer->pings_count);
    const uint32_t lost_count = (uint32_t)(peer->pings_count - peer->acks_count);
    /* A single unanswered ping does not count as lost, because its ack may be on its way. */
    const uint32_t awaited_count = peer->unanswered_count == 1;
    return (struct member_link){.direct_boot_ms = peer->direct_boot_ms,
                                .is_lossy = peer->is_lossy,
                                .loss_percent =
                                    lost_count > awaited_count
                                        ? 100 * (lost_count - awaited_count) / peer->pings_count
                                        : 0};
}

bool member_name_is_shared(const struct member_table *table, uint64_t node)
{
    uint32_t slot = roster_find(&table->roster, node);
    return slot != SLOT_NONE && roster_find_same_name(&table->roster, slot) != SLOT_NONE;
}

static bool entry_is_live(const struct entry *entry)
{
    return member_status_is_live(entry->status);
}

bool member_is_superseded(const struct member_table *table, uint64_t node)
{
    const struct roster *roster = &table->roster;
    uint32_t slot = roster_find(roster, node);
    if (slot == SLOT_NONE || slot == roster->self || entry_is_live(&roster->entries[slot]))
        return false;
    const struct record *old = roster->entries[slot].record;
    struct address address = record_address(old);
    size_t count = 0;
    size_t at = roster_find_address(roster, &address, &count);
    for (size_t i = at; i < at + count; i++) {
        const struct entry *other = &roster->entries[roster->by_address.items[i]];
        if (bytes_equal(other->record->value.name, old->value.name) &&
            (entry_is_live(other) || other->record->value.generation > old->value.generation))
            return true;
    }
    return false;
}

/* Returns true if `a` takes precedence over `b` for their common name (see
 * `member_is_shadowed`). */
static bool shadows(const struct entry *a, const struct entry *b)
{
    const struct wire_member *left = &a->record->value, *right = &b->record->value;
    if (entry_is_live(a) != entry_is_live(b))
        return entry_is_live(a);
    if ((a->status == MEMBER_LEFT) != (b->status == MEMBER_LEFT))
        return b->status == MEMBER_LEFT;
    if (left->generation != right->generation)
        return entry_is_live(a) == (left->generation < right->generation);
    return left->node < right->node;
}

bool member_is_shadowed(const struct member_table *table, uint64_t node)
{
    const struct roster *roster = &table->roster;
    uint32_t slot = roster_find(roster, node);
    size_t count = 0;
    if (slot == SLOT_NONE)
        return false;
    size_t at = roster_find_name(roster, roster->entries[slot].record->value.name, &count);
    for (size_t i = at; i < at + count; i++)
        if (shadows(&roster->entries[roster->by_name.items[i]], &roster->entries[slot]))
            return true;
    return false;
}

size_t member_count(const struct member_table *table)
{
    return table->roster.by_id.count;
}

void member_at(const struct member_table *table, size_t index, struct member_view *ret_view)
{
    ASSERT(index < table->roster.by_id.count);
    fill_view(table, table->roster.by_id.items[index], ret_view);
}

bool member_next(const struct member_table *table, size_t *index, struct member_view *ret_view)
{
    if ((*index)++ >= member_count(table))
        return false;
    member_at(table, *index - 1, ret_view);
    return true;
}

bool member_named(const struct member_table *table, struct bytes name, size_t index,
                  struct member_view *ret_view)
{
    size_t count = 0;
    const size_t first = roster_find_name(&table->roster, name, &count);
    if (index < count)
        fill_view(table, table->roster.by_name.items[first + index], ret_view);
    return index < count;
}

const struct wire_member *member_record_at(const struct member_table *table, size_t index,
                                           enum member_status *ret_status)
{
    ASSERT(index < table->roster.by_id.count);
    const struct entry *entry = &table->roster.entries[table->roster.by_id.items[index]];
    *ret_status = (enum member_status)entry->status;
    return &entry->record->value;
}

uint64_t member_revision(const struct member_table *table)
{
    return table->roster.revision;
}

bool member_find(const struct member_table *table, uint64_t node, struct member_view *ret_view)
{
    uint32_t slot = roster_find(&table->roster, node);
    if (slot == SLOT_NONE)
        return false;
    fill_view(table, slot, ret_view);
    return true;
}

size_t member_live_count(const struct member_table *table)
{
    return roster_live_count(&table->roster);
}

uint64_t member_self(const struct member_table *table)
{
    return entry_node(&table->roster.entries[table->roster.self]);
}

static enum member_status status_of(const struct member_table *table, uint64_t node)
{
    uint32_t slot = roster_find(&table->roster, node);
    return slot == SLOT_NONE ? MEMBER_UNKNOWN
                             : (enum member_status)table->roster.entries[slot].status;
}

bool member_is_live(const struct member_table *table, uint64_t node)
{
    enum member_status status = status_of(table, node);
    return member_status_is_live(status);
}

uint64_t member_gaps(const struct member_table *table)
{
    return table->stats.gaps;
}

/* ---- Random selection */

/* With up to this many peers, random picks use a shuffle. Larger clusters use rejection
 * sampling. */
#define PICK_SHUFFLE_MAX 64u

static bool is_pickable(const struct member_table *table, uint32_t slot, uint64_t exclude,
                        member_filter filter, void *context, struct member_view *ret_view)
{
    const struct entry *entry = &table->roster.entries[slot];
    if (entry->status != MEMBER_ALIVE || entry_node(entry) == exclude)
        return false;
    fill_view(table, slot, ret_view);
    return filter == NULL || filter(context, ret_view);
}

static size_t pick_from_few(struct member_table *table, size_t count, uint64_t exclude,
                            member_filter filter, void *context, struct member_view *ret_views)
{
    uint32_t slots[PICK_SHUFFLE_MAX];
    size_t slots_count = table->roster.live.count, picked = 0;
    for (size_t i = 0; i < slots_count; i++)
        slots[i] = table->roster.live.items[i];
    for (size_t i = 0; i < slots_count && picked < count; i++) {
        size_t j = i + prng_below(&table->prng, slots_count - i);
        uint32_t slot = slots[j];
        slots[j] = slots[i];
        if (is_pickable(table, slot, exclude, filter, context, &ret_views[picked]))
            picked++;
    }
    return picked;
}

static size_t pick_from_many(struct member_table *table, size_t count, uint64_t exclude,
                             member_filter filter, void *context, struct member_view *ret_views)
{
    size_t picked = 0;
    for (size_t tries = 0; tries < 8 * count + 8 && picked < count; tries++) {
        size_t at = prng_below(&table->prng, table->roster.live.count);
        uint32_t slot = table->roster.live.items[at];
        bool twice = false;
        for (size_t i = 0; i < picked && !twice; i++)
            twice = ret_views[i].node == entry_node(&table->roster.entries[slot]);
        if (!twice && is_pickable(table, slot, exclude, filter, context, &ret_views[picked]))
            picked++;
    }
    return picked;
}

size_t member_pick(struct member_table *table, size_t count, uint64_t exclude, member_filter filter,
                   void *context, struct member_view ret_views[static MEMBER_PICK_MAX])
{
    ASSERT(count <= MEMBER_PICK_MAX);
    if (table->roster.live.count <= PICK_SHUFFLE_MAX)
        return pick_from_few(table, count, exclude, filter, context, ret_views);
    return pick_from_many(table, count, exclude, filter, context, ret_views);
}

/* ---- Statistics and validation */

void member_stats(const struct member_table *table, struct member_stats *ret_stats)
{
    *ret_stats = table->stats;
    ret_stats->local_health = table->health;
    ret_stats->unknown_count = table->roster.count_of[MEMBER_UNKNOWN];
    ret_stats->alive_count = table->roster.count_of[MEMBER_ALIVE];
    ret_stats->suspect_count = table->roster.count_of[MEMBER_SUSPECT];
    ret_stats->dead_count = table->roster.count_of[MEMBER_DEAD];
    ret_stats->left_count = table->roster.count_of[MEMBER_LEFT];
    ret_stats->view_hash = table->roster.view_hash;
}

/* Returns true if the entry's inquiry is allowed in its status. */
static bool is_inquiry_consistent(const struct member_table *table, const struct entry *entry)
{
    const struct inquiry *inquiry = entry_inquiry(entry);
    switch ((enum member_status)entry->status) {
    case MEMBER_UNKNOWN:
        return !table->started || (inquiry != NULL && inquiry->kind == INQUIRY_CONTACT);
    case MEMBER_ALIVE:
        return inquiry == NULL || inquiry->kind == INQUIRY_PROBE || inquiry->kind == INQUIRY_VERIFY;
    case MEMBER_SUSPECT:
        return inquiry != NULL && inquiry->kind == INQUIRY_SUSPECT && inquiry->own_failed &&
               !entry->evictable;
    case MEMBER_DEAD:
        if (inquiry == NULL)
            return entry->evictable;
        return inquiry->kind == INQUIRY_CONTACT ||
               (inquiry->kind == INQUIRY_DEAD && !entry->evictable);
    case MEMBER_LEFT:
        return inquiry == NULL && entry->evictable;
    }
    return false;
}

void member_validate(const struct member_table *table)
{
    /* The tree macros do not accept const. */
    struct member_inquiries *inquiries = (struct member_inquiries *)(uintptr_t)&table->inquiries;
    size_t inquiries_count = 0, of_entries = 0, contacts_count = 0;
    struct inquiry *inquiry;
    roster_validate(&table->roster);
    RB_FOREACH (inquiry, member_inquiries, inquiries) {
        const struct entry *entry = &table->roster.entries[inquiry->slot];
        ASSERT(entry_inquiry(entry) == inquiry && entry_node(entry) == inquiry->node);
        ASSERT(inquiry->accusers_count <= MEMBER_ACCUSERS_MAX);
        inquiries_count++;
        contacts_count += inquiry->kind == INQUIRY_CONTACT;
    }
    for (uint32_t slot = 0; slot < table->roster.slots_count; slot++) {
        const struct entry *entry = &table->roster.entries[slot];
        if (entry->record == NULL)
            continue;
        of_entries += entry_inquiry(entry) != NULL;
        ASSERT(!entry->evictable || entry->status == MEMBER_DEAD || entry->status == MEMBER_LEFT);
        if (slot == table->roster.self)
            ASSERT(entry_inquiry(entry) == NULL && entry->status != MEMBER_UNKNOWN);
        else if (!table->left)
            ASSERT(is_inquiry_consistent(table, entry));
    }
    ASSERT(inquiries_count == of_entries && contacts_count == table->contacts_count);
    ASSERT(table->health <= MEMBER_LOCAL_HEALTH_MAX);
    ASSERT(roster_at(&((struct member_table *)(uintptr_t)table)->roster, table->roster.self)
               ->record->value.status ==
           (table->left ? WIRE_MEMBER_STATUS_LEFT : WIRE_MEMBER_STATUS_ALIVE));
}
