/* Contacts members that are not live (proto/gossip.md 5).
 *
 * An *unknown* member is one whose record came from a peer or from disk. The record may be long out
 * of date, and nodes that trusted it could keep a phantom member alive by passing it around. As in
 * Tarantool's SWIM, the member therefore counts as alive only after this node has heard from it. It
 * is retried for `unknown_max_ms`, and then declared dead.
 *
 * A *dead* member may only be on the other side of a partition. Once both sides have declared each
 * other dead, neither probes the other, so the partition would never heal. Each node therefore
 * keeps contacting random dead members and its seeds. The ping tells a member that it is considered
 * dead, and the member rejoins by refuting that. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "src/core/membership/table.h"

/* The pause between attempts to reach an unknown member grows by `RETRY_MS` with each attempt, up
 * to `RETRY_MAX_MS`. A random part of up to half is subtracted. */
#define RETRY_MS     1000u
#define RETRY_MAX_MS 5000u
/* How many dead members are contacted at a time. */
#define HEAL_DEAD_COUNT 2
/* The minimum time between searches for members that have moved, each of which opens streams. */
#define SEARCH_PAUSE_MS 500u
/* How long after a death the smaller side of a partition retries dead members in every period. */
#define EAGER_HEAL_MS 300000u
/* Number of join attempts at one-second intervals. Later, seeds are retried as rarely as dead
 * members. */
#define SEED_EAGER_TRIES 10u
/* Number of dead members that are remembered beyond `dead_memory_ms`, so that a long partition can
 * heal without seeds. */
#define DEAD_KEPT_COUNT 32u
/* Looking for members to forget scans the whole table, so it is done only once in this many heal
 * intervals, or once a minute. */
#define REAP_EVERY_HEALS 12u

enum contact_step {
    CONTACT_START,
    CONTACT_AGAIN,
    CONTACT_INDIRECT,
    CONTACT_VERDICT,
};

/* Schedules a contact. Contacts average 0.5 ms apart, so that a join or a cold start of thousands
 * of nodes causes at most 2,000 packets per second. */
void contact_open(struct member_table *table, uint32_t slot, uint64_t reported_by)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    ASSERT(entry->status == MEMBER_UNKNOWN || entry->status == MEMBER_DEAD);
    struct inquiry *inquiry = inquiry_open(table, slot, INQUIRY_CONTACT);
    inquiry->reported_by = reported_by;
    uint64_t spread_ms = prng_below(&table->prng, table->contacts_count / 2 + 1);
    inquiry_due(table, inquiry, table->now_ms + spread_ms);
}

/* Returns true if the member is the old identity of a reinstalled node: an alive member has the
 * same name and address, and a later generation. A node that restarts loads the old identity from
 * its disk as unknown. It will never respond, so it is declared dead after one attempt. Otherwise
 * its pods would count as running for `unknown_max_ms`. */
static bool is_superseded(struct member_table *table, uint32_t slot)
{
    uint32_t other = roster_find_same_name(&table->roster, slot);
    if (other == SLOT_NONE || roster_at(&table->roster, other)->status != MEMBER_ALIVE)
        return false;
    const struct wire_member *old = &roster_at(&table->roster, slot)->record->value;
    const struct wire_member *live = &roster_at(&table->roster, other)->record->value;
    return live->generation > old->generation && live->address.port == old->address.port &&
           ARRAY_EQUAL(old->address.ip, live->address.ip);
}

/* Returns true if this node should retry dead members in every period, so that a partition heals
 * quickly. Only a node that has lost at least half of the members does so. Every partition has such
 * a side, and one side is enough to reconnect both. A large cluster that has lost one member thus
 * does not flood that member's address. */
static bool heals_eagerly(const struct member_table *table)
{
    return table->roster.lost.count >= roster_live_count(&table->roster) &&
           table->now_ms < table->death_ms + EAGER_HEAL_MS;
}

/* Returns true if this node or a member that is alive has the address. */
static bool has_live_member(struct member_table *table, const struct address *address)
{
    size_t count = 0;
    const size_t at = roster_find_address(&table->roster, address, &count);
    for (size_t i = at; i < at + count; i++)
        if (roster_at(&table->roster, table->roster.by_address.items[i])->status == MEMBER_ALIVE)
            return true;
    return false;
}

/* Sends this node's record to whichever member now has the address, unless an alive member is known
 * there. This needs a stream, because a datagram is encrypted for a particular node, and this node
 * does not know which one will receive it. */
static void send_self_to_address(struct member_table *table, const struct address *address,
                                 struct member_output *output)
{
    if (address->port == 0 || has_live_member(table, address))
        return;
    struct buf *buf = send_begin(table);
    send_put_self(table, buf);
    send_message(table, 0, address, MEMBER_VIA_STREAM, buf, false, output);
    /* Any failed contact can start a search, and eager retries are ten times as frequent as normal
     * ones. Limit their searches to the normal rate, so that a partition does not cause a flood of
     * connections. */
    table->search_due_ms =
        table->now_ms +
        (heals_eagerly(table) ? table->timing.heal_interval_ms / HEAL_DEAD_COUNT : SEARCH_PAUSE_MS);
}

/* Looks for members whose addresses have changed, as after a DHCP server has reassigned them.
 * Another member may now have the address that does not respond, and the missing member may have a
 * former address of this node. */
static void search_moved(struct member_table *table, const struct inquiry *inquiry,
                         struct member_output *output)
{
    const struct address last = record_address(roster_at(&table->roster, inquiry->slot)->record);
    if (table->now_ms < table->search_due_ms)
        return;
    /* If the port was closed, no agent runs at that address, and a stream would be refused too. */
    if (inquiry->refused_count == 0)
        send_self_to_address(table, &last, output);
    send_self_to_address(table, &table->former_addresses[0], output);
    send_self_to_address(table, &table->former_addresses[1], output);
}

/* Ends an attempt that got no response. A dead member stays dead, and becomes evictable after the
 * hold if it is not yet. An unknown member is retried after a pause, or declared dead if its time
 * is up. */
static void contact_failed(struct member_table *table, struct inquiry *inquiry,
                           struct member_output *output)
{
    ASSERT(inquiry->kind == INQUIRY_CONTACT);
    struct entry *entry = roster_at(&table->roster, inquiry->slot);
    inquiry->own_failed = true;
    entry->renewed = false;
    if (entry->status == MEMBER_DEAD && entry->evictable) {
        /* Report the member as evictable again. It may have restarted, taken on pods and died again
         * without this node noticing, and the caller must treat those assignments as stale too. */
        (void)output_add(output, MEMBER_EVICTABLE, entry_node(entry));
        inquiry_close(table, inquiry->slot);
        return;
    }
    if (entry->status == MEMBER_DEAD) {
        inquiry->evidence_ms = inquiry->started_ms;
        inquiry_become(table, inquiry, INQUIRY_DEAD);
        protocol_ms_t due_ms = inquiry->evidence_ms + table->timing.evict_hold_ms;
        inquiry_due(table, inquiry, due_ms > table->now_ms ? due_ms : table->now_ms);
        return;
    }
    inquiry->attempts_count++;
    if (table->now_ms - inquiry->started_ms >= table->timing.unknown_max_ms ||
        is_superseded(table, inquiry->slot)) {
        inquiry->evidence_ms = inquiry->started_ms;
        change_dead(table, inquiry->slot, MEMBER_CHANGE_NO_RESPONSE, output);
        return;
    }
    uint64_t pause_ms = (uint64_t)RETRY_MS * inquiry->attempts_count;
    if (pause_ms > RETRY_MAX_MS)
        pause_ms = RETRY_MAX_MS;
    pause_ms = pause_ms / 2 + prng_below(&table->prng, pause_ms / 2 + 1);
    inquiry->step = CONTACT_START;
    inquiry->pings_count = 0;
    inquiry->refused_count = 0;
    inquiry_due(table, inquiry, table->now_ms + pause_ms);
}

void contact_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, inquiry->slot);
    ASSERT(entry->status == MEMBER_UNKNOWN || entry->status == MEMBER_DEAD);
    /* The host has reported that the port is closed, so the remaining steps would be pointless. */
    if (inquiry->refused_count > 0 && inquiry->step != CONTACT_START)
        inquiry->step = CONTACT_VERDICT;
    switch ((enum contact_step)inquiry->step) {
    case CONTACT_START:
        entry_peer(roster_at(&table->roster, inquiry->slot))->contacted_ms = table->now_ms;
        send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
        inquiry->step = CONTACT_AGAIN;
        inquiry_due(table, inquiry, table->now_ms + inquiry->timeout_ms);
        return;
    case CONTACT_AGAIN:
        send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
        inquiry->step = CONTACT_INDIRECT;
        inquiry_due(table, inquiry, table->now_ms + inquiry->timeout_ms);
        return;
    case CONTACT_INDIRECT:
        /* Relays and a stream are worth their cost only if a peer has just sent the member's
         * record, which suggests that it can be reached somehow. Routine retries use only
         * datagrams. */
        if (inquiry->reported_by != 0) {
            send_ping_requests(table, inquiry, output);
            send_ping(table, inquiry, MEMBER_VIA_STREAM, output);
        }
        inquiry->step = CONTACT_VERDICT;
        inquiry_due(table, inquiry, table->now_ms + 2 * inquiry->timeout_ms);
        return;
    case CONTACT_VERDICT:
        search_moved(table, inquiry, output);
        contact_failed(table, inquiry, output);
        return;
    }
    UNREACHABLE();
}

/* ---- Seeds */

/* Contacts the seeds at which no alive member is known. Uses streams, because a joining node needs
 * the full member list. Passes node ID 0, which accepts any node, because a seed is only an address
 * and may have been reinstalled with a new ID. */
static void try_seeds(struct member_table *table, struct member_output *output)
{
    for (size_t i = 0; i < table->seeds_count; i++)
        if (!has_live_member(table, &table->seeds[i]))
            exchange_start(table, 0, &table->seeds[i], output);
}

/* Retries the seeds for as long as this node is alone. */
void seeds_run(struct member_table *table, struct member_output *output)
{
    if (roster_live_count(&table->roster) > 1) {
        table->seed_tries_count = 0;
        /* From now on, `heal_run` retries the seeds that are still missing. */
        table->seed_due_ms = PROTOCOL_MS_NEVER;
        return;
    }
    table->seed_tries_count++;
    bool eager = table->seed_tries_count < SEED_EAGER_TRIES;
    table->seed_due_ms =
        table->now_ms + (eager ? table->timing.seed_retry_ms : table->timing.heal_interval_ms);
    try_seeds(table, output);
}

/* ---- Dead members */

/* Contacts random dead members. If an attempt is already waiting for a response, pings again at
 * once. On an isolated node the local health score makes the timeouts several times longer, and the
 * partition may have healed since the last ping. */
static void try_dead(struct member_table *table, struct member_output *output)
{
    for (int i = 0; i < HEAL_DEAD_COUNT; i++) {
        uint32_t slot = roster_random_dead(&table->roster, &table->prng);
        if (slot == SLOT_NONE)
            return;
        struct inquiry *inquiry = entry_inquiry(roster_at(&table->roster, slot));
        if (inquiry == NULL)
            contact_open(table, slot, 0);
        else if (inquiry->kind == INQUIRY_CONTACT && inquiry->step != CONTACT_START)
            /* Do not wait for its timeout. */
            send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
    }
}

/* Forgets the members that left or died more than `dead_memory_ms` ago, but never reduces the dead
 * ones below `DEAD_KEPT_COUNT`. */
static void reap(struct member_table *table, struct member_output *output)
{
    for (uint32_t slot = 0; slot < table->roster.slots_count; slot++) {
        const struct entry *entry = &table->roster.entries[slot];
        if (entry->record == NULL || slot == table->roster.self ||
            table->now_ms - entry->settled_ms < table->timing.dead_memory_ms)
            continue;
        bool dead = entry->status == MEMBER_DEAD && entry->evictable &&
                    table->roster.lost.count > DEAD_KEPT_COUNT;
        if (dead || entry->status == MEMBER_LEFT)
            change_forget(table, slot, output);
    }
}

protocol_ms_t heal_deadline(const struct member_table *table)
{
    bool alone = roster_live_count(&table->roster) <= 1;
    if (!alone && table->roster.lost.count == 0)
        return PROTOCOL_MS_NEVER;
    const protocol_ms_t due_ms = heals_eagerly(table)
                                     ? clock_earlier(table->eager_due_ms, table->heal_due_ms)
                                     : table->heal_due_ms;
    /* `heal_due_ms` may have passed while there was nothing to heal and no timer was set. Never
     * return a past time, because `clock_enter` would conclude that this process had stalled. */
    return due_ms > table->now_ms ? due_ms : table->now_ms;
}

void heal_run(struct member_table *table, struct member_output *output)
{
    if (table->now_ms < table->heal_due_ms) {
        if (table->eager_due_ms <= table->now_ms && heals_eagerly(table)) {
            table->eager_due_ms = table->now_ms + table->timing.period_ms;
            try_dead(table, output);
        }
        return;
    }
    table->heal_due_ms = table->now_ms + table->timing.heal_interval_ms;
    if (table->eager_due_ms <= table->now_ms)
        table->eager_due_ms = table->now_ms + table->timing.period_ms;
    if (roster_live_count(&table->roster) > 1)
        try_seeds(table, output);
    else if (table->seed_due_ms == PROTOCOL_MS_NEVER)
        table->seed_due_ms = table->now_ms;
    try_dead(table, output);
    if (++table->heal_count % REAP_EVERY_HEALS == 0)
        reap(table, output);
}

/* ---- Banned and removed members */

void member_expel(struct member_table *table, struct instant now, uint64_t node,
                  enum member_change change, struct member_output *output)
{
    clock_enter(table, now);
    uint32_t slot = roster_find(&table->roster, node);
    if (slot == SLOT_NONE || slot == table->roster.self ||
        roster_at(&table->roster, slot)->status == MEMBER_LEFT)
        return;
    roster_at(&table->roster, slot)->needs_broadcast = false;
    change_left(table, slot, change, output);
}

void member_readmit(struct member_table *table, struct instant now, uint64_t node,
                    struct member_output *output)
{
    clock_enter(table, now);
    uint32_t slot = roster_find(&table->roster, node);
    if (slot == SLOT_NONE || slot == table->roster.self || !table->started || table->left ||
        roster_at(&table->roster, slot)->status != MEMBER_LEFT ||
        roster_at(&table->roster, slot)->record->value.status == WIRE_MEMBER_STATUS_LEFT)
        return;
    change_unknown(table, slot, output);
    contact_open(table, slot, 0);
}
