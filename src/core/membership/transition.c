/* Status transitions. Whenever a peer's status changes in a running table, a function in this file
 * makes the change, reports it to the caller, and persists or gossips the record as needed. The
 * comment at the top of table.c lists the transitions. */
#include "base/assert.h"
#include "base/bytes.h"
#include "src/core/membership/table.h"

static void emit_changed(struct member_table *table, struct entry *entry,
                         enum member_status status_old, enum member_change change,
                         struct member_output *output)
{
    /* The pods of a member that may be running are never replaced. */
    ASSERT(!entry->evictable || entry->status == MEMBER_DEAD || entry->status == MEMBER_LEFT);
    ASSERT(!entry->renewed || entry->status == MEMBER_DEAD);
    struct member_output_item *item = output_add(output, MEMBER_CHANGED, entry_node(entry));
    item->status_old = status_old;
    item->status_new = (enum member_status)entry->status;
    item->change = change;
    item->was_temporary = entry->was_temporary;
    entry->was_temporary = entry->record->value.temporary;
    if (entry->peer != NULL &&
        (change == MEMBER_CHANGE_RESTARTED || !member_status_is_live(entry->status)))
        link_loss_forget(entry, output);
    entry_settle(entry, table->now_ms, table->now_boot_ms);
}

static void persist(const struct entry *entry, struct member_output *output)
{
    struct member_output_item *item = output_add(output, MEMBER_PERSIST, entry_node(entry));
    output_payload(output, item, entry->record->encoded);
}

/* Returns true if the member's record must be written to disk after this change. A refutation
 * changes only the incarnation, which a restarted node learns again from its peers. */
static bool needs_persist(enum member_change change)
{
    return change == MEMBER_CHANGE_JOINED || change == MEMBER_CHANGE_RESTARTED ||
           change == MEMBER_CHANGE_UPDATED;
}

/* Reports a duplicate name. Names are only for display, so duplicates are allowed. */
static void report_same_name(struct member_table *table, uint32_t slot,
                             struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    struct bytes name = entry->record->value.name;
    uint32_t other = roster_find_same_name(&table->roster, slot);
    if (other == SLOT_NONE)
        return;
    table->stats.conflicts++;
    output_trace(output, MEMBER_TRACE, entry_node(entry),
                 "name conflict: nodes %016llx and %016llx are both named '%.*s'; restart one of "
                 "them with a different --name",
                 (unsigned long long)entry_node(entry),
                 (unsigned long long)entry_node(roster_at(&table->roster, other)),
                 BYTES_ARGS(name));
}

/* Called when this node first hears from a member. If an alive member has the same address, its
 * node was probably reinstalled or its address reassigned. This function verifies such members at
 * once, instead of waiting for their turn to be probed (proto/gossip.md 4.9). */
static void verify_displaced(struct member_table *table, uint32_t slot,
                             struct member_output *output)
{
    struct address address = record_address(roster_at(&table->roster, slot)->record);
    size_t count = 0;
    size_t at = roster_find_address(&table->roster, &address, &count);
    for (size_t i = at; i < at + count; i++) {
        uint32_t other = table->roster.by_address.items[i];
        if (other != slot && other != table->roster.self &&
            roster_at(&table->roster, other)->status == MEMBER_ALIVE)
            verify_open(table, other, output);
    }
}

void change_alive(struct member_table *table, uint32_t slot, enum member_change change,
                  struct member_output *output)
{
    ASSERT(slot != table->roster.self);
    struct entry *entry = roster_at(&table->roster, slot);
    /* A member that has announced its departure returns only with a newer record. */
    ASSERT(entry->record->value.status == WIRE_MEMBER_STATUS_ALIVE);
    enum member_status status_old = (enum member_status)entry->status;
    bool met_before = entry->first_met;
    inquiry_close(table, slot);
    if (status_old == MEMBER_SUSPECT) {
        uint32_t flaps = entry_flaps(table, entry);
        entry->flaps = (uint8_t)(flaps + 1);
        entry_peer(entry)->flapped_ms = table->now_ms;
    }
    entry->evictable = false;
    entry->renewed = entry->restarted = false;
    entry->first_met = true;
    struct peer *peer = entry_peer(entry);
    peer->unacked = 0;
    peer->responded_boot_ms = table->now_boot_ms;
    if (peer->heard_boot_ms == 0)
        peer->heard_boot_ms = table->now_boot_ms;
    roster_set_status(&table->roster, slot, MEMBER_ALIVE);
    emit_changed(table, entry, status_old, change, output);
    if (!met_before || needs_persist(change))
        persist(entry, output);
    if (entry->needs_broadcast)
        spread_record(table, slot, output);
    if (!met_before || needs_persist(change))
        report_same_name(table, slot, output);
    if (!met_before)
        verify_displaced(table, slot, output);
    /* This is the first peer that this node has heard from since its start. If the two agree on the
     * live members, their view hashes match and no exchange would follow. The hash does not cover
     * dead members, however, so exchange lists once to learn which are dead, and since when. */
    if (!met_before && !table->has_exchanged && roster_live_count(&table->roster) == 2) {
        const struct address address = record_address(entry->record);
        exchange_start(table, entry_node(entry), &address, output);
    }
    if (table->sync_with == entry_node(entry)) {
        table->sync_with = 0;
        (void)output_add(output, MEMBER_SYNC_WITH, entry_node(entry));
    }
}

void change_revived(struct member_table *table, uint32_t slot, struct member_output *output)
{
    ASSERT(roster_at(&table->roster, slot)->status == MEMBER_DEAD);
    ASSERT(roster_at(&table->roster, slot)->renewed); /* It has refuted its death. */
    bool restarted = roster_at(&table->roster, slot)->restarted;
    change_alive(table, slot, restarted ? MEMBER_CHANGE_RESTARTED : MEMBER_CHANGE_REFUTED, output);
}

void change_suspect(struct member_table *table, uint32_t slot, enum member_change change,
                    struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    ASSERT(entry->status == MEMBER_ALIVE && entry_inquiry(entry)->kind == INQUIRY_SUSPECT);
    roster_set_status(&table->roster, slot, MEMBER_SUSPECT);
    emit_changed(table, entry, MEMBER_ALIVE, change, output);
}

/* Broadcasts the death in one update, which replaces the accusations that led to it. */
static void spread_death(struct member_table *table, uint32_t slot, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    struct buf *buf = send_begin(table);
    bool written = accuse_put(table, slot, buf);
    ASSERT(written);
    struct member_output_item *item = output_add(output, MEMBER_BROADCAST, member_self(table));
    item->key = entry_node(entry);
    output_payload(output, item, bytes_of_buf(buf));
}

/* Marks a suspect or unknown member dead, and schedules the end of the hold after which it becomes
 * evictable (proto/gossip.md 7.1). Only the death of a suspect is gossiped. This node has never
 * reached a member of unknown status, so it has not seen that member fail. */
void change_dead(struct member_table *table, uint32_t slot, enum member_change change,
                 struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    struct inquiry *inquiry = entry_inquiry(entry);
    enum member_status status_old = (enum member_status)entry->status;
    ASSERT(inquiry != NULL && (status_old == MEMBER_SUSPECT || status_old == MEMBER_UNKNOWN));
    /* No node takes a peer's word for the failure of a live member. */
    ASSERT(status_old != MEMBER_SUSPECT ||
           (inquiry->own_failed && change != MEMBER_CHANGE_REPORTED));
    if (change != MEMBER_CHANGE_REPORTED)
        inquiry_become(table, inquiry, INQUIRY_DEAD);
    roster_set_status(&table->roster, slot, MEMBER_DEAD);
    /* Forget the public address of a member behind NAT. It may return at this node's own site,
     * where the address in its record is the one that works. */
    entry->peer->endpoint = (struct address){.port = 0};
    emit_changed(table, entry, status_old, change, output);
    absence_begin(table, entry, 0, 0);
    /* No live peer is left. Reset the count, or `member_is_unheard` could be true as soon as one
     * returns. */
    if (roster_live_count(&table->roster) <= 1)
        table->unanswered_count = 0;
    table->death_ms = table->now_ms;
    /* A node that can send but not receive declares all its peers dead. If it then retried them in
     * every period, they would take its pings as signs of life and not suspect it. Delay the eager
     * retries, so that the peers have a few silent periods in which to detect the failure. */
    table->eager_due_ms = table->now_ms + EAGER_PAUSE_PERIODS * table->timing.period_ms;
    table->stats.deaths++;
    if (status_old == MEMBER_UNKNOWN && change == MEMBER_CHANGE_REPORTED)
        return; /* The contact already in progress will verify the report. */
    uint32_t hold_ms = inquiry->refused
                           ? table->timing.refused_hold_ms
                           : clock_stretch_ms(table, entry, table->timing.evict_hold_ms);
    protocol_ms_t due_ms = inquiry->evidence_ms + hold_ms;
    inquiry_due(table, inquiry, due_ms > table->now_ms ? due_ms : table->now_ms);
    if (status_old == MEMBER_SUSPECT)
        spread_death(table, slot, output);
}

/* The caller stores the member's absence for the next run, where it applies only if the stored
 * record has the same incarnation (`member_restore_absence`). Refutations are not persisted, so the
 * record on disk may be older, and is written again here. */
void change_evictable(struct member_table *table, uint32_t slot, struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    ASSERT(entry->status == MEMBER_DEAD);
    ASSERT(!entry->evictable && entry_inquiry(entry)->kind == INQUIRY_DEAD);
    entry->evictable = true;
    entry->presumed_dead = false;
    table->roster.revision++;
    persist(entry, output);
    (void)output_add(output, MEMBER_EVICTABLE, entry_node(entry));
}

void change_left(struct member_table *table, uint32_t slot, enum member_change change,
                 struct member_output *output)
{
    ASSERT(slot != table->roster.self);
    struct entry *entry = roster_at(&table->roster, slot);
    /* Unless the caller expels it, only a member's own signed record makes it leave. */
    ASSERT(change != MEMBER_CHANGE_LEFT || entry->record->value.status == WIRE_MEMBER_STATUS_LEFT);
    enum member_status status_old = (enum member_status)entry->status;
    inquiry_close(table, slot);
    entry->evictable = true;
    entry->renewed = entry->restarted = false;
    entry->flaps = 0;
    roster_set_status(&table->roster, slot, MEMBER_LEFT);
    emit_changed(table, entry, status_old, change, output);
    persist(entry, output);
    if (entry->needs_broadcast)
        spread_record(table, slot, output);
}

/* Handles a report that a departed member is back. It stays unknown until it responds. */
void change_unknown(struct member_table *table, uint32_t slot, struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    ASSERT(entry->status == MEMBER_LEFT && entry_inquiry(entry) == NULL);
    entry->evictable = false;
    roster_set_status(&table->roster, slot, MEMBER_UNKNOWN);
    emit_changed(table, entry, MEMBER_LEFT, MEMBER_CHANGE_REPORTED, output);
}

void change_forget(struct member_table *table, uint32_t slot, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    ASSERT(entry->status == MEMBER_DEAD || entry->status == MEMBER_LEFT);
    ASSERT(entry->evictable);
    (void)output_add(output, MEMBER_FORGET, entry_node(entry));
    inquiry_close(table, slot);
    roster_remove(&table->roster, slot);
}
