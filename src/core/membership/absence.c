/* Measures how long each dead member has been absent (proto/gossip.md 7.3).
 *
 * Waits for a silent node must not run while this node could not have heard it, as in a minority
 * or during a pause of this process. The table therefore has a second clock, the listening time,
 * which stops in those cases. Each dead member remembers that clock's reading at its death. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/membership/table.h"

static int64_t listening_ms(const struct member_table *table)
{
    const boot_ms_t until_boot_ms = min_u64(table->now_boot_ms, table->deaf_since_boot_ms);
    return (int64_t)until_boot_ms - (int64_t)table->deaf_ms;
}

void member_set_listening(struct member_table *table, bool is_listening)
{
    if (is_listening == (table->deaf_since_boot_ms == BOOT_MS_NEVER))
        return;
    if (is_listening)
        table->deaf_ms += table->now_boot_ms - table->deaf_since_boot_ms;
    table->deaf_since_boot_ms = is_listening ? BOOT_MS_NEVER : table->now_boot_ms;
}

void absence_skip_stall(struct member_table *table, uint64_t stall_ms)
{
    if (table->deaf_since_boot_ms == BOOT_MS_NEVER)
        table->deaf_ms += stall_ms;
}

void absence_begin(struct member_table *table, struct entry *entry, uint64_t silent_ms,
                   uint64_t waited_ms)
{
    ASSERT(entry->status == MEMBER_DEAD);
    entry->since_boot_ms =
        (table->now_boot_ms - min_u64(silent_ms, table->now_boot_ms)) & ENTRY_MS_MAX;
    entry_peer(entry)->died_listening_ms =
        listening_ms(table) - (int64_t)min_u64(waited_ms, ENTRY_MS_MAX);
    table->roster.revision++;
}

uint64_t absence_waited_ms(const struct member_table *table, const struct entry *entry)
{
    return entry->status == MEMBER_DEAD
               ? (uint64_t)(listening_ms(table) - entry->peer->died_listening_ms)
               : 0;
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

/* ---- This node's own absences */

void absence_note_own(struct member_table *table, const struct wire_accuse *accuse, bool is_current,
                      struct member_output *output)
{
    const bool is_downtime =
        accuse->generation < self_value(table)->generation && !table->knows_downtime;
    if (accuse->status != WIRE_MEMBER_STATUS_DEAD || accuse->age_s == 0 ||
        (!is_current && !is_downtime))
        return;
    table->knows_downtime |= is_downtime;
    struct member_output_item *item = output_add(output, MEMBER_WAS_ABSENT, member_self(table));
    item->change = is_downtime ? MEMBER_CHANGE_RESTARTED : MEMBER_CHANGE_REFUTED;
    item->absent_ms = (uint64_t)accuse->age_s * 1000;
}

void absence_tell_restarted(struct member_table *table, uint32_t slot, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    struct buf *buf = send_begin(table);
    if (entry->status == MEMBER_DEAD && entry->evictable && accuse_put(table, slot, buf))
        send_to(table, slot, MEMBER_VIA_DATAGRAM, buf, false, output);
}
