/* Measures how long each dead member has been absent (proto/gossip.md 7.3).
 *
 * Other modules wait for some time before they give up on a dead node's pods. While this node is in
 * a minority or its process is paused, however, it would not notice that the member is running. If
 * that time counted, this node could return from a partition with all its waits expired, and
 * replace the pods of healthy nodes.
 *
 * The table therefore has a second clock, the *listening time*, which stops in those cases. Each
 * dead member remembers that clock's reading at its death. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/membership/table.h"

/* Returns the current listening time. Times on this clock are signed, because a death that was
 * restored from disk or reported by a peer may be earlier than the clock's zero. */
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
    /* If the clock is already stopped, the stall is part of that interval and must not count
     * twice. */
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

void member_review_absences(struct member_table *table)
{
    table->needs_review = true;
}
