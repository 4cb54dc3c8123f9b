/* Merges incoming member records (proto/gossip.md 3), which correspond to the Alive messages of
 * SWIM 4.2. The record with the higher (generation, incarnation) wins, provided that its subject
 * has signed it.
 *
 * A record is *direct* if its subject sent it, and otherwise *relayed*. A direct record shows that
 * the member is running now. A relayed one shows only that it was running at some time. That is
 * enough to refute a suspicion of an older incarnation, but a member that is not live must respond
 * to this node before it becomes alive (contact.c). Its record is not gossiped until then. */
#include "base/assert.h"
#include "src/core/membership/table.h"

#include <string.h>

/* A new record that arrives over a stream, normally in a push_pull, is gossiped only up to this
 * cluster size. A node that joins a larger cluster would otherwise broadcast thousands of records
 * that all others know. A node that does lack one finds out from the view hash. */
#define SPREAD_PUSHED_MAX 256u

/* Makes room for a new member. If the table is full, forgets the evictable member that died or left
 * first. Returns false if the table is full and has no such member. */
static bool reserve_entry(struct member_table *table, struct member_output *output)
{
    if (table->roster.by_id.count < table->members_max)
        return true;
    uint32_t oldest = SLOT_NONE;
    for (uint32_t slot = 0; slot < table->roster.slots_count; slot++) {
        const struct entry *entry = &table->roster.entries[slot];
        bool gone = entry->record != NULL && slot != table->roster.self && entry->evictable &&
                    (entry->status == MEMBER_DEAD || entry->status == MEMBER_LEFT);
        if (gone && (oldest == SLOT_NONE ||
                     entry->settled_ms < roster_at(&table->roster, oldest)->settled_ms))
            oldest = slot;
    }
    if (oldest == SLOT_NONE)
        return false;
    change_forget(table, oldest, output);
    return true;
}

static enum member_verdict take_new(struct member_table *table, const struct wire_member *value,
                                    bool direct, uint64_t from_node, bool spread,
                                    struct member_output *output)
{
    if (!reserve_entry(table, output)) {
        output_trace(output, MEMBER_TRACE, value->node,
                     "member rejected: the cluster has reached its limit of %zu members",
                     table->members_max);
        return MEMBER_FULL;
    }
    uint32_t slot = roster_add(&table->roster, record_new(table->roster.shared, value));
    struct entry *entry = roster_at(&table->roster, slot);
    entry_settle(entry, table->now_ms, table->now_boot_ms);
    ASSERT(table->roster.by_id.count <= table->members_max);
    entry->needs_broadcast = spread;
    if (value->status == WIRE_MEMBER_STATUS_LEFT) {
        change_left(table, slot, MEMBER_CHANGE_LEFT, output);
    } else if (direct) {
        entry_peer(entry)->heard_boot_ms = table->now_boot_ms;
        change_alive(table, slot, MEMBER_CHANGE_JOINED, output);
    } else {
        contact_open(table, slot, from_node);
    }
    return MEMBER_OK;
}

const struct record *member_own_record(const struct member_table *table)
{
    return table->roster.entries[table->roster.self].record;
}

void member_import_record(struct member_table *table, struct instant now,
                          const struct record *record)
{
    clock_enter(table, now);
    ASSERT(table->started);
    if (roster_find(&table->roster, record->value.node) != SLOT_NONE ||
        table->roster.by_id.count >= table->members_max)
        return;
    uint32_t slot = roster_add(&table->roster, intern_hold_again(record));
    struct entry *entry = roster_at(&table->roster, slot);
    entry_settle(entry, table->now_ms, table->now_boot_ms);
    entry->first_met = true;
    roster_set_status(&table->roster, slot, MEMBER_ALIVE);
}

/* If an attempt is already waiting for responses, it is normally left to finish. `is_new` says that
 * a newer record has just arrived, and restarts the attempt. Its pings may have been lost in a
 * partition that has now healed, and its failure would mark the new incarnation dead. */
void contact_now(struct member_table *table, uint32_t slot, uint64_t reported_by, bool is_new)
{
    struct entry *entry = roster_at(&table->roster, slot);
    struct inquiry *inquiry = entry_inquiry(entry);
    ASSERT(entry->status == MEMBER_UNKNOWN || entry->status == MEMBER_DEAD);
    ASSERT(inquiry == NULL || inquiry->kind == INQUIRY_CONTACT || inquiry->kind == INQUIRY_DEAD);
    if (inquiry == NULL) {
        ASSERT(entry->status == MEMBER_DEAD);
        contact_open(table, slot, reported_by);
        return;
    }
    inquiry->reported_by = reported_by;
    if (inquiry->kind == INQUIRY_DEAD) /* Delay eviction until the contact has finished. */
        inquiry->started_ms = table->now_ms;
    else if (inquiry->step != 0 && !is_new)
        return;
    if (inquiry->kind == INQUIRY_DEAD || inquiry->step != 0) {
        inquiry_become(table, inquiry, INQUIRY_CONTACT);
        inquiry->pings_count = 0;
        inquiry->refused_count = 0;
    }
    inquiry_due(table, inquiry,
                table->now_ms + prng_below(&table->prng, table->contacts_count / 2 + 1));
}

/* Applies a newer record of a live member: a refutation, an update or a restart. */
static void renew_live(struct member_table *table, uint32_t slot, bool direct, bool restarted,
                       bool changed, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    bool suspect = entry->status == MEMBER_SUSPECT;
    bool accused = entry_inquiry(entry) != NULL && entry_inquiry(entry)->kind == INQUIRY_VERIFY;
    if (restarted) {
        table->stats.restarts++;
        change_alive(table, slot, MEMBER_CHANGE_RESTARTED, output);
    } else if (suspect) {
        change_alive(table, slot, MEMBER_CHANGE_REFUTED, output);
    } else if (changed) {
        change_alive(table, slot, MEMBER_CHANGE_UPDATED, output);
    } else {
        if (accused)
            inquiry_close(table, slot);
        if (entry->needs_broadcast)
            spread_record(table, slot, output);
    }
    if (restarted && !direct)
        verify_open(table, slot, output); /* The new run has not been heard from directly. */
}

/* Tells a member that has restarted how long this node has considered it dead. A member normally
 * learns that from the accusation that it refutes, and uses it to detect that it is flapping
 * (proto/gossip.md 7.5). A new generation is not accused, so it would never find out. Call this
 * before the record is replaced, so that the accusation cites the previous run. */
static void tell_restarted(struct member_table *table, uint32_t slot, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    struct buf *buf = send_begin(table);
    if (entry->status == MEMBER_DEAD && entry->evictable && accuse_put(table, slot, buf))
        send_to(table, slot, MEMBER_VIA_DATAGRAM, buf, false, output);
}

static enum member_verdict take_newer(struct member_table *table, uint32_t slot,
                                      const struct wire_member *value, bool direct,
                                      uint64_t from_node, bool spread, struct member_output *output)
{
    ASSERT(slot != table->roster.self); /* Only this node changes its own record (own_record.c). */
    struct entry *entry = roster_at(&table->roster, slot);
    /* A record never replaces a newer one. */
    ASSERT(record_compare_age(value, &entry->record->value) >= 0);
    bool restarted = value->generation > entry->record->value.generation || entry->restarted;
    bool changed = !record_same_content(value, &entry->record->value);
    enum member_status status_old = (enum member_status)entry->status;
    if (value->generation > entry->record->value.generation)
        tell_restarted(table, slot, output);
    roster_replace(&table->roster, slot, record_new(table->roster.shared, value));
    entry->needs_broadcast = spread;
    if (value->status == WIRE_MEMBER_STATUS_LEFT) {
        change_left(table, slot, MEMBER_CHANGE_LEFT, output);
        return MEMBER_OK;
    }
    if (member_status_is_live(status_old)) {
        renew_live(table, slot, direct, restarted, changed, output);
        return MEMBER_OK;
    }
    if (direct) {
        enum member_change change =
            status_old == MEMBER_DEAD && !restarted ? MEMBER_CHANGE_REFUTED : MEMBER_CHANGE_JOINED;
        if (restarted && status_old == MEMBER_DEAD)
            change = MEMBER_CHANGE_RESTARTED;
        change_alive(table, slot, change, output);
        return MEMBER_OK;
    }
    if (status_old == MEMBER_LEFT) {
        change_unknown(table, slot, output);
        contact_open(table, slot, from_node);
    } else {
        /* A peer relayed a newer record of a member that is dead or unknown here. The death that
         * this node knows was that of an older record, so the member counts as having been back,
         * and its absence starts anew. It stays dead until it responds, but is no longer accused
         * (`renewed`). */
        if (status_old == MEMBER_DEAD)
            absence_begin(table, entry, 0, 0);
        entry->renewed = status_old == MEMBER_DEAD;
        entry->restarted = status_old == MEMBER_DEAD && restarted;
        contact_now(table, slot, from_node, true);
    }
    return MEMBER_OK;
}

/* Handles a record with the same generation and incarnation. */
static enum member_verdict take_equal(struct member_table *table, uint32_t slot,
                                      const struct wire_member *value, bool direct,
                                      uint64_t from_node, struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    const struct wire_member *known = &entry->record->value;
    if (value->status != known->status) { /* At equal age, "left" overrides "alive" (SWIM 4.2). */
        if (value->status == WIRE_MEMBER_STATUS_LEFT)
            return take_newer(table, slot, value, direct, from_node, true, output);
        return MEMBER_STALE;
    }
    if (!wire_member_equal(value, known)) {
        /* Two different records have the same incarnation. Choose by their bytes, so that all
         * members agree. */
        struct buf *buf = send_begin(table);
        wire_member_encode(value, buf);
        struct bytes old = entry->record->encoded;
        size_t common = buf->size_bytes < old.size_bytes ? buf->size_bytes : old.size_bytes;
        int order = memcmp(buf->data, old.data, common);
        if (order > 0 || (order == 0 && buf->size_bytes > old.size_bytes))
            return take_newer(table, slot, value, direct, from_node, true, output);
        return MEMBER_STALE;
    }
    /* The record is the known one. If this node had it only from a peer and the dead member now
     * sends it itself, the member is back. If a peer sends the record of a member that is not live
     * here, that peer may be able to reach it, so try again, at most once per period. */
    bool gone = entry->status == MEMBER_DEAD || entry->status == MEMBER_UNKNOWN;
    if (direct && entry->renewed)
        change_revived(table, slot, output);
    else if (gone && !direct &&
             table->now_ms - entry_peer_known(entry).contacted_ms >= table->timing.period_ms)
        contact_now(table, slot, from_node, false);
    return MEMBER_DUPLICATE;
}

/* Handles an outdated record. If it came from the node that it describes, that node restarted with
 * its clock or disk set back. Replies with the newer record, so that the node raises its generation
 * (own_record.c). */
static enum member_verdict take_older(struct member_table *table, uint32_t slot, bool direct,
                                      const struct address *from_address, enum member_via via,
                                      struct member_output *output)
{
    table->stats.stale_messages++;
    if (direct)
        send_record(table, slot, entry_node(roster_at(&table->roster, slot)), from_address, via,
                    output);
    return MEMBER_STALE;
}

/* Returns true if the record would change the table. Only such records are verified, so each
 * signature is checked once. */
static bool is_unseen(struct member_table *table, uint32_t slot, const struct wire_member *value)
{
    if (slot == SLOT_NONE)
        return true;
    const struct wire_member *known = &roster_at(&table->roster, slot)->record->value;
    int age = record_compare_age(value, known);
    return age > 0 || (age == 0 && !wire_member_equal(value, known));
}

enum member_verdict record_receive(struct member_table *table, uint64_t from_node,
                                   const struct address *from_address, enum member_via via,
                                   const struct wire_member *value, struct member_output *output)
{
    if (!record_is_valid(value))
        return MEMBER_REJECTED;
    if (value->node == member_self(table))
        return self_record(table, from_node, from_address, value, output);
    bool direct = from_node == value->node;
    bool spread = via == MEMBER_VIA_DATAGRAM || table->roster.by_id.count <= SPREAD_PUSHED_MAX;
    uint32_t slot = roster_find(&table->roster, value->node);
    enum member_verdict verdict;
    if (is_unseen(table, slot, value) && !record_is_authentic(value, &table->signer)) {
        table->stats.forgeries++;
        return MEMBER_FORGED;
    }
    int age = slot == SLOT_NONE
                  ? 1
                  : record_compare_age(value, &roster_at(&table->roster, slot)->record->value);
    if (slot == SLOT_NONE)
        verdict = take_new(table, value, direct, from_node, spread, output);
    else if (age > 0)
        verdict = take_newer(table, slot, value, direct, from_node, spread, output);
    else if (age == 0)
        verdict = take_equal(table, slot, value, direct, from_node, output);
    else
        verdict = take_older(table, slot, direct, from_address, via, output);
    slot = roster_find(&table->roster, value->node);
    struct wire_accuse accuse;
    /* An accusation may have been waiting for this record (record_query.c). */
    if (slot != SLOT_NONE &&
        unknown_node_resolve(table, &roster_at(&table->roster, slot)->record->value, &accuse))
        (void)accuse_receive(table, from_node, from_address, &accuse, output);
    if (direct && via == MEMBER_VIA_STREAM)
        exchange_record_arrived(table, from_node, output);
    return verdict;
}

void member_restore_absence(struct member_table *table, const struct member_absence *absence,
                            struct member_output *output)
{
    ASSERT(table->started);
    const uint32_t slot = roster_find(&table->roster, absence->node);
    struct entry *entry = slot != SLOT_NONE ? roster_at(&table->roster, slot) : NULL;
    if (entry == NULL || entry->status != MEMBER_UNKNOWN ||
        entry->record->value.generation != absence->generation ||
        entry->record->value.incarnation != absence->incarnation)
        return;
    change_dead(table, slot, MEMBER_CHANGE_REPORTED, output);
    absence_begin(table, entry, absence->silent_ms, absence->waited_ms);
    entry->presumed_dead = true;
}
