/* Membership and failure detection. This comment describes the whole module. The file itself
 * creates the member table, restores it from disk, and runs its timers.
 *
 * The protocol is SWIM (Das, Gupta and Motivala, 2002) with the extensions of Lifeguard (Dadgar,
 * Phillips and Currey, 2018). "SWIM 4.2" and "Lifeguard 4.1" are sections of those papers, and bare
 * section numbers refer to proto/gossip.md. The times given here are the defaults (timing.c).
 *
 * Records and statuses
 *
 * Each member describes itself in a *record*, which only it can sign (3.5). Records are ordered by
 * generation, which rises with each start of the agent, and then by incarnation, which rises when
 * the member refutes an accusation or changes its record. A record says only "alive" or "left". The
 * statement that a member is suspect or dead is a separate message, an *accusation*, which cites
 * the generation and incarnation of a record and has no effect on a newer one.
 *
 * A member's *status* is this node's own opinion of it. Alive and suspect members are called
 * *live*.
 *
 *   from           to        when
 *   unknown        alive     any packet arrives from the member
 *   unknown        dead      it is silent for 30 s, or a peer or an earlier run reports its death
 *   alive          suspect   this node's own probe or verification fails
 *   suspect        alive     a packet from the member arrives, or a newer record
 *   suspect        dead      the suspicion times out, or its host refuses enough pings
 *   dead           alive     this node has a newer record, and hears from the member itself
 *   any            left      its record says so, or the caller expels it
 *   left           alive     the member itself sends a newer record
 *   left           unknown   a peer relays a newer record, or the caller readmits the member
 *
 * The course of a failure
 *
 * 1. In each period of 500 ms, a node probes one member (SWIM 3.1; probe.c). It pings twice, and
 *    then asks three other members to ping the target (indirect_probe.c).
 * 2. If the target stays silent, the node suspects it and broadcasts an accusation (SWIM 4.2).
 * 3. Each node that receives the accusation pings the member itself. If that *verification* fails
 *    too, it adds its own accusation (accusation.c, suspect.c).
 * 4. Each further accuser shortens the suspicion timeout (Lifeguard 4.2; suspicion_timeout.c).
 *    Pings to the suspect carry the accusation (the buddy system, Lifeguard 4.3; send.c), so a
 *    member that still runs learns of it, and refutes it with a higher incarnation (own_record.c).
 * 5. When a node's timeout expires, it declares the member dead (transition.c). After a short hold
 *    the member becomes *evictable*, and only then may other nodes replace its pods.
 *
 * A node whose probes go unanswered, or that is accused, may itself be the slow one. Its *local
 * health* score then rises, which lengthens its period and ping timeouts (Lifeguard 4.1;
 * protocol_time.c).
 *
 * Differences from the papers
 *
 * - No node takes a peer's word for the failure of a live member. In SWIM, every receiver of a
 *   Suspect or Confirm message adopts it. Here both only start a verification, so one faulty or
 *   malicious member cannot have a healthy one evicted. It also means that a real failure is
 *   confirmed by all members in parallel, which allows a minimum suspicion timeout of 600 ms.
 * - Likewise, a relayed record never makes a member alive that was not live. The node contacts the
 *   member first (contact.c), which is why there is a status "unknown". An ack that a relay
 *   forwards must be signed by the target.
 * - Any authenticated packet is a sign of life, not only an ack. The exception is a member that
 *   keeps sending but has stopped acknowledging pings (receive.c).
 * - Death is not final. SWIM's Confirm overrides every incarnation, but here a dead member may only
 *   be partitioned. It stays in the table, is contacted now and then, and returns by refuting its
 *   death (contact.c).
 * - Probe targets follow a schedule that all members share, instead of each member's own shuffled
 *   list (SWIM 4.3), and a small cluster probes the member that has been silent longest (probe.c).
 * - Ping timeouts follow the measured round trip of each member. A member that was recently
 *   suspected in error must fail more probes before it is suspected again (4.7).
 * - A failed probe raises the local health score only for missing nacks, or if there was no relay.
 *   If all relays send nacks, the fault is the target's.
 * - A node that was itself stalled discounts the lost time, and accuses nobody until it has
 *   evidence from after the stall (protocol_time.c).
 * - A crashed agent on a running host is found without a timeout. Its idle connection to a neighbor
 *   closes (idle_connection_watch.c), and the host refuses pings (4.6).
 * - Updates are sent at once in packets of their own, and not only piggybacked on pings as in SWIM
 *   4.1 (src/core/gossip). Pings and acks carry a hash of the live members, and two nodes whose
 *   hashes stay different exchange their lists (push_pull.c).
 *
 * What the module does not provide
 *
 * Nodes do not agree on the members at any given instant, and each side of a partition declares the
 * other side dead. "Dead" and "evictable" therefore do not prove that a node has stopped. Anything
 * that must have a single owner needs a register (src/core/register).
 *
 * Structure
 *
 * The roster (roster.c) holds one entry for each member. Every check in progress on a member is an
 * *inquiry* (inquiry.c), which is a small state machine with one timer. `member_validate`
 * (queries.c) asserts which kind of inquiry each status may have. */
#include "src/core/membership/table.h"
#include "base/assert.h"
#include "base/memory.h"

#include <string.h>

struct member_table *member_table_new(const struct member_config *config, struct instant now)
{
    struct member_table *table = MEM_NEW(struct member_table);
    struct wire_member self = config->self;
    self.incarnation = 0;
    self.status = WIRE_MEMBER_STATUS_ALIVE;
    ASSERT(record_is_valid(&self) && config->seeds_count <= MEMBER_SEEDS_MAX);
    ASSERT((config->signer.sign == NULL) == (config->signer.verify == NULL));
    table->timing = config->timing;
    table->signer = config->signer;
    table->members_max = config->members_max != 0 ? config->members_max : MEMBER_MEMBERS_MAX;
    table->now_boot_ms = now.boot_ms;
    table->now_ms = now.boot_ms;
    prng_seed(&table->prng, config->seed);
    roster_init(&table->roster, config->shared);
    buf_init(&table->scratch, 0);
    RB_INIT(&table->inquiries);
    uint32_t slot =
        roster_add(&table->roster, record_new_signed(config->shared, &self, &table->signer));
    table->roster.self = slot;
    roster_set_status(&table->roster, slot, MEMBER_ALIVE);
    entry_settle(roster_at(&table->roster, slot), 0, now.boot_ms);
    table->retry_slot = SLOT_NONE;
    table->round_due_ms = PROTOCOL_MS_NEVER;
    table->seed_due_ms = PROTOCOL_MS_NEVER;
    table->heal_due_ms = PROTOCOL_MS_NEVER;
    table->relay_due_ms = PROTOCOL_MS_NEVER;
    table->unknown_node_due_ms = PROTOCOL_MS_NEVER;
    table->leave_due_ms = PROTOCOL_MS_NEVER;
    table->duplicate_due_ms = PROTOCOL_MS_NEVER;
    table->differs_since_ms = PROTOCOL_MS_NEVER;
    table->deaf_since_boot_ms = BOOT_MS_NEVER;
    table->exchange_gap_ms = table->timing.push_pull_min_ms;
    for (int i = 0; i < RELAYS_MAX; i++)
        table->relays[i].due_ms = PROTOCOL_MS_NEVER;
    memcpy(table->seeds, config->seeds, config->seeds_count * sizeof(*config->seeds));
    table->seeds_count = config->seeds_count;
    return table;
}

void member_table_free(struct member_table *table)
{
    if (table == NULL)
        return;
    for (uint32_t slot = 0; slot < table->roster.slots_count; slot++)
        if (table->roster.entries[slot].record != NULL)
            inquiry_close(table, slot);
    roster_fini(&table->roster);
    buf_fini(&table->scratch);
    mem_free(table);
}

void member_restore(struct member_table *table, const struct wire_member *record)
{
    ASSERT(!table->started);
    if (!record_is_valid(record) || table->roster.by_id.count >= table->members_max)
        return;
    /* This is the record of this node's previous run. Peers ignore records that are older than the
     * one they know, so this run needs a higher generation even if the wall clock, from which the
     * caller derived it, has been set back. */
    if (record->node == member_self(table)) {
        struct wire_member own = *self_value(table);
        self_note_move(table, &record->address, &own.address);
        own.temporary = record->temporary;
        own.first_generation =
            record->first_generation != 0 ? record->first_generation : record->generation;
        if (record->generation >= own.generation && record->generation != UINT64_MAX)
            own.generation = record->generation + 1;
        self_replace(table, &own);
        return;
    }
    if (roster_find(&table->roster, record->node) != SLOT_NONE)
        return;
    uint32_t slot = roster_add(&table->roster, record_new(table->roster.shared, record));
    struct entry *entry = roster_at(&table->roster, slot);
    /* Dead and departed members are forgotten `dead_memory_ms` after their last change of status.
     * Count that time from now, so that it does not include this node's downtime. */
    entry_settle(entry, table->now_ms, table->now_boot_ms);
    if (record->status == WIRE_MEMBER_STATUS_LEFT) {
        roster_set_status(&table->roster, slot, MEMBER_LEFT);
        entry->evictable = true;
    }
}

/* Rejoins the cluster without a restart. The new record supersedes the one that announced this
 * node's departure. */
static void return_from_leave(struct member_table *table)
{
    struct wire_member own = *self_value(table);
    ASSERT(own.status == WIRE_MEMBER_STATUS_LEFT);
    own.status = WIRE_MEMBER_STATUS_ALIVE;
    if (own.incarnation < INCARNATION_MAX) {
        own.incarnation++;
    } else if (own.generation < UINT64_MAX) {
        own.generation++;
        own.incarnation = 0;
    }
    self_replace(table, &own);
    roster_set_status(&table->roster, table->roster.self, MEMBER_ALIVE);
    table->left = false;
    table->leave_due_ms = PROTOCOL_MS_NEVER;
}

void member_start(struct member_table *table, struct instant now, struct member_output *output)
{
    clock_enter(table, now);
    ASSERT(!table->started || table->left);
    if (table->left)
        return_from_leave(table);
    table->started = true;
    for (uint32_t slot = 0; slot < table->roster.slots_count; slot++) {
        const struct entry *entry = &table->roster.entries[slot];
        if (entry->record != NULL && entry->status == MEMBER_UNKNOWN &&
            entry_inquiry(entry) == NULL)
            contact_open(table, slot, 0);
    }
    /* Add jitter so that members that start together do not probe together. */
    table->round_end_ms = table->now_ms + prng_below(&table->prng, table->timing.period_ms) + 1;
    table->round_due_ms = table->round_end_ms;
    table->heal_due_ms = table->now_ms + table->timing.heal_interval_ms +
                         prng_below(&table->prng, table->timing.heal_interval_ms);
    table->seed_due_ms = table->now_ms;
    table->seed_tries_count = 0;
    const struct entry *self = roster_at(&table->roster, table->roster.self);
    output_payload(output, output_add(output, MEMBER_PERSIST, entry_node(self)),
                   self->record->encoded);
    spread_record(table, table->roster.self, output);
}

void member_set_seeds(struct member_table *table, struct instant now, const struct address *seeds,
                      size_t seeds_count)
{
    clock_enter(table, now);
    table->seeds_count = seeds_count < MEMBER_SEEDS_MAX ? seeds_count : MEMBER_SEEDS_MAX;
    for (size_t i = 0; i < table->seeds_count; i++)
        table->seeds[i] = seeds[i];
    if (table->started && roster_live_count(&table->roster) == 1)
        table->seed_due_ms = table->now_ms;
}

/* A node that has left only repeats the announcement of its departure, so no other timer applies to
 * it. */
protocol_ms_t clock_due(const struct member_table *table)
{
    if (!table->started)
        return PROTOCOL_MS_NEVER;
    protocol_ms_t due_ms = clock_earlier(table->leave_due_ms, table->unknown_node_due_ms);
    if (table->left)
        return table->leave_due_ms;
    /* `RB_MIN` does not accept const. */
    struct member_inquiries *inquiries = (struct member_inquiries *)(uintptr_t)&table->inquiries;
    const struct inquiry *first = RB_MIN(member_inquiries, inquiries);
    if (first != NULL)
        due_ms = clock_earlier(due_ms, first->due_ms);
    due_ms = clock_earlier(due_ms, table->round_due_ms);
    due_ms = clock_earlier(due_ms, heal_deadline(table));
    due_ms = clock_earlier(due_ms, table->seed_due_ms);
    due_ms = clock_earlier(due_ms, table->relay_due_ms);
    return clock_earlier(due_ms, table->duplicate_due_ms);
}

/* The timers are in protocol time, which is `lost_ms` behind the caller's boot time. */
boot_ms_t member_deadline(const struct member_table *table)
{
    protocol_ms_t due_ms = clock_due(table);
    return due_ms == PROTOCOL_MS_NEVER ? BOOT_MS_NEVER : due_ms + table->lost_ms;
}

static void run_inquiries(struct member_table *table, struct member_output *output)
{
    struct inquiry *inquiry;
    while ((inquiry = RB_MIN(member_inquiries, &table->inquiries)) != NULL &&
           inquiry->due_ms <= table->now_ms)
        inquiry_run(table, inquiry, output);
}

void member_timer(struct member_table *table, struct instant now, struct member_output *output)
{
    clock_enter(table, now);
    if (!table->started)
        return;
    self_run(table, output);
    if (table->left)
        return;
    if (table->unknown_node_due_ms <= table->now_ms)
        unknown_node_run(table, output);
    if (table->relay_due_ms <= table->now_ms)
        relay_run(table, output);
    heal_run(table, output);
    if (table->seed_due_ms <= table->now_ms)
        seeds_run(table, output);
    if (table->round_due_ms <= table->now_ms)
        probe_round(table, output);
    run_inquiries(table, output);
}
