/* Contacts members that do not count as alive (proto/gossip.md 5): those known only from peers or
 * from disk, and dead ones, which may only be partitioned. A member counts as alive only after it
 * has responded to this node, which prevents phantom members (as in Tarantool). */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "src/core/membership/table.h"

#define RETRY_MS        1000u
#define RETRY_MAX_MS    5000u
#define HEAL_DEAD_COUNT 2
#define SEARCH_PAUSE_MS 500u
/* How long after a death the smaller side of a partition retries dead members in every period. */
#define EAGER_HEAL_MS 300000u
/* Number of join attempts at one-second intervals. Later, seeds are retried as rarely as dead
 * members. */
#define SEED_EAGER_TRIES 10u
/* Number of dead members that are remembered beyond `dead_memory_ms`, so that a long partition can
 * heal without seeds. */
#define DEAD_KEPT_COUNT  32u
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
    struct inquiry *inquiry = inquiry_open(table, slot, INQUIRY_CONTACT);
    inquiry->reported_by = reported_by;
    uint64_t spread_ms = prng_below(&table->prng, table->contacts_count / 2 + 1);
    inquiry_due(table, inquiry, table->now_ms + spread_ms);
}

/* Returns true if the member is the old identity of a reinstalled node. Peers may reload it from
 * disk after a restart, and must not count its pods as running. */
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

/* Returns true if this node should retry dead members in every period. Only a node that has lost at
 * least half of the members does so. That is enough to heal a partition, and a large cluster does
 * not flood the address of one dead member. */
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

/* Sends this node's record to whichever member has the address. That takes a stream, because a
 * datagram is sealed for one node. */
static void send_self_to_address(struct member_table *table, const struct address *address,
                                 struct member_output *output)
{
    if (address->port == 0 || has_live_member(table, address))
        return;
    struct buf *buf = send_begin(table);
    send_put_self(table, buf);
    send_message(table, 0, address, MEMBER_VIA_STREAM, buf, false, output);
    /* Eager retries must not open more streams than the usual ones. */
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
    if (inquiry->refused_count == 0)
        send_self_to_address(table, &last, output);
    send_self_to_address(table, &table->former_addresses[0], output);
    send_self_to_address(table, &table->former_addresses[1], output);
}

static void contact_failed(struct member_table *table, struct inquiry *inquiry,
                           struct member_output *output)
{
    ASSERT(inquiry->kind == INQUIRY_CONTACT);
    struct entry *entry = roster_at(&table->roster, inquiry->slot);
    inquiry->own_failed = true;
    entry->renewed = false;
    if (entry->status == MEMBER_DEAD && entry->evictable) {
        /* Report the member as evictable again. It may have restarted and died again while this
         * node was unreachable. */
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

/* Contacts the seeds. Uses streams, because a joining node needs the full member list. Passes node
 * ID 0, because a seed's ID may have changed. */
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
            send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output); /* Its timeout may be long. */
    }
}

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
    /* Never return a past time, which `clock_enter` would mistake for a stall. */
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
