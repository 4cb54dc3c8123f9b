/* Watches the next member in the ID ring through an idle connection (proto/gossip.md 4.10). When a
 * process exits, its host closes the connection at once, well before a probe would notice. A
 * firewall or a restart can also break the connection, so a loss only triggers a verification. */
#include "base/backoff.h"
#include "src/core/membership/table.h"

/* The shortest and longest delay before a lost connection is opened again. */
#define WATCH_AGAIN_MS     ((protocol_ms_t)5000)
#define WATCH_AGAIN_MAX_MS ((protocol_ms_t)320000)

/* Returns true if the watch is for this member, in its current run and at its current address. */
static bool is_watched(const struct watch *watch, const struct wire_member *value)
{
    return watch->node == value->node && watch->generation == value->generation &&
           wire_address_equal(&watch->address, &value->address);
}

void watch_run(struct member_table *table, struct member_output *output)
{
    struct watch *watch = &table->watch;
    uint32_t slot = roster_target(&table->roster, 0);
    if (slot == SLOT_NONE) {
        if (watch->node != 0)
            (void)output_add(output, MEMBER_WATCH, 0);
        *watch = (struct watch){.node = 0};
        return;
    }
    const struct record *record = roster_at(&table->roster, slot)->record;
    if (is_watched(watch, &record->value) && (!watch->lost || table->now_ms < watch->again_ms))
        return;
    if (!is_watched(watch, &record->value))
        *watch = (struct watch){.node = record->value.node,
                                .generation = record->value.generation,
                                .address = record->value.address};
    watch->lost = false;
    watch->since_ms = table->now_ms;
    output_add(output, MEMBER_WATCH, watch->node)->address = record_address(record);
}

/* Returns the delay before reconnecting. It doubles if the connection lasted no longer than the
 * previous delay, as when a firewall blocks it. */
static protocol_ms_t next_pause_ms(const struct member_table *table)
{
    const struct watch *watch = &table->watch;
    bool lasted = table->now_ms - watch->since_ms > watch->pause_ms;
    return backoff_next_ms(lasted ? 0 : watch->pause_ms, WATCH_AGAIN_MS, WATCH_AGAIN_MAX_MS);
}

void member_watch_lost(struct member_table *table, struct instant now, uint64_t node,
                       struct member_output *output)
{
    clock_enter(table, now);
    struct watch *watch = &table->watch;
    if (!table->started || table->left || node != watch->node || node == 0 || watch->lost)
        return;
    watch->lost = true;
    watch->pause_ms = next_pause_ms(table);
    watch->again_ms = table->now_ms + watch->pause_ms;
    uint32_t slot = roster_find(&table->roster, node);
    if (slot != SLOT_NONE && roster_at(&table->roster, slot)->status == MEMBER_ALIVE)
        verify_open(table, slot, output);
}
