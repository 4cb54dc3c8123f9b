/* Probes one member per period (SWIM 3.1; proto/gossip.md 4.1 and 4.2).
 *
 * In SWIM 4.3, each member works through its own shuffled list, so by chance a failed member can go
 * unprobed for several periods. Here the live members form a ring in ID order, and in each round
 * every member probes the one that is the same distance ahead of it. The distance comes from the
 * wall clock. If views and clocks agree, each member is therefore probed exactly once per round. A
 * small cluster instead probes the member that has been silent longest.
 *
 * A probe pings, pings again at 40% of the period, tries three relays and a stream at 50%, and
 * fails at 80 to 100%. A short measured round trip shortens the first two steps. The second ping
 * covers a single lost packet, the relays a broken link between two nodes, and the stream a network
 * that drops only datagrams. Any packet from the target in the meantime prevents a suspicion,
 * unless the target is unresponsive (receive.c). */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/membership/table.h"

/* How many other members `probe_silent_members` considers after one failure. */
#define SILENT_PROBES_COUNT 8
/* With up to this many peers, the longest-silent peer is probed. This detects failures soonest in a
 * small cluster. */
#define FEW_COUNT 8u
/* Maximum probe targets to try in search of one that is not already being checked. */
#define TURNS_MAX 16u
/* With up to this many peers, `probe_silent_members` scans all of them for silence. */
#define SCAN_ALL_MAX 128u
/* A healthy node may skip one probe round in this many (`may_skip_next_round`). The first value
 * applies with more than `FEW_COUNT` peers, and the second otherwise. */
#define SKIP_EVERY_MANY 4u
#define SKIP_EVERY_FEW  8u
/* A *flap* is a suspicion from which the member recovered. Each recent flap gives the member one
 * more probe before it is suspected again, so that a slow member does not cause a stream of
 * accusations. One flap is forgotten per `FLAP_MEMORY_MS`, and at most `FLAPS_MAX` count
 * (proto/gossip.md 4.7). */
#define FLAP_MEMORY_MS ((protocol_ms_t)30000)
#define FLAPS_MAX      3u

enum probe_step {
    PROBE_START,
    PROBE_AGAIN,
    PROBE_INDIRECT,
    PROBE_VERDICT,
};

uint32_t entry_flaps(const struct member_table *table, const struct entry *entry)
{
    protocol_ms_t quiet_ms = table->now_ms - entry_peer_known(entry).flapped_ms;
    uint64_t forgotten = quiet_ms / FLAP_MEMORY_MS;
    uint32_t flaps = entry->flaps < FLAPS_MAX ? entry->flaps : FLAPS_MAX;
    return forgotten >= flaps ? 0 : flaps - (uint32_t)forgotten;
}

/* Returns the time from the start of a probe to its second ping. */
static uint32_t again_ms(const struct inquiry *inquiry)
{
    return (uint32_t)min_u64(2 * inquiry->timeout_ms, inquiry->period_ms * 4 / 10);
}

/* Returns the time from the start of a probe to its indirect pings. */
static uint32_t indirect_ms(const struct inquiry *inquiry)
{
    return (uint32_t)min_u64(3 * inquiry->timeout_ms, inquiry->period_ms / 2);
}

/* Returns the time from the start of a probe to its failure: two ping timeouts after the indirect
 * pings, but at least 80% of the period. It is less than a whole period, because the next round
 * must know whether it has to repeat the probe. */
static uint32_t verdict_ms(const struct inquiry *inquiry)
{
    uint32_t relayed_ms = indirect_ms(inquiry) + 2 * inquiry->timeout_ms;
    uint32_t least_ms = inquiry->period_ms * 8 / 10;
    return (uint32_t)min_u64(relayed_ms > least_ms ? relayed_ms : least_ms, inquiry->period_ms - 1);
}

/* Returns the time since the member's last packet, or a third of the time since its last ack if
 * that is longer. A member that sends often is thus still probed, which keeps its RTT current. */
static uint64_t silence_ms(const struct member_table *table, const struct entry *entry)
{
    struct peer peer = entry_peer_known(entry);
    uint64_t unheard_ms = table->now_boot_ms - peer.heard_boot_ms;
    uint64_t unacked_ms = (table->now_boot_ms - peer.responded_boot_ms) / 3;
    return unheard_ms > unacked_ms ? unheard_ms : unacked_ms;
}

/* Returns the live peer that has been silent longest and is not being checked, or `SLOT_NONE`.
 * Members that joined together last heard each peer at the same time, and would all choose the same
 * target. Each silence is therefore lengthened by a random 0 to 100%. */
static uint32_t longest_silent(struct member_table *table)
{
    uint32_t best = SLOT_NONE;
    uint64_t best_ms = 0;
    for (size_t i = 0; i < table->roster.live.count; i++) {
        uint32_t slot = table->roster.live.items[i];
        const struct entry *entry = roster_at(&table->roster, slot);
        if (entry_inquiry(entry) != NULL)
            continue;
        uint64_t ms = silence_ms(table, entry);
        ms += prng_below(&table->prng, ms + 1);
        if (best == SLOT_NONE || ms > best_ms) {
            best = slot;
            best_ms = ms;
        }
    }
    return best;
}

/* Advances the round number, which selects the probe target. Members probe different targets only
 * if they use the same number, so it follows the wall clock, measured in periods.
 *
 * Rounds do not start exactly on those boundaries. A number that is one ahead of the clock is
 * therefore kept, because correcting it would probe the same member twice. If the clock stops or is
 * set back, the number is simply incremented, so that the targets keep rotating. */
static void next_round(struct member_table *table)
{
    uint64_t by_wall = table->now_wall_ms / table->timing.period_ms;
    bool runs = by_wall > table->round_by_wall;
    uint64_t next = table->round + 1;
    table->round_by_wall = by_wall;
    table->round = runs && (next < by_wall || next > by_wall + 1) ? by_wall : next;
}

/* Returns the probe target of `round`, or of a later round if that member is already being
 * checked. */
static uint32_t target_of_round(const struct member_table *table, uint64_t round)
{
    for (uint64_t i = 0; i < TURNS_MAX; i++) {
        uint32_t slot = roster_target(&table->roster, round + i);
        if (slot == SLOT_NONE || entry_inquiry(&table->roster.entries[slot]) == NULL)
            return slot;
    }
    return SLOT_NONE;
}

static uint32_t choose(struct member_table *table)
{
    next_round(table);
    if (table->roster.live.count <= FEW_COUNT)
        return longest_silent(table);
    return target_of_round(table, table->round);
}

/* Returns the member whose failed probe must be retried, or else the next regular target. */
static uint32_t next_target(struct member_table *table)
{
    uint32_t retry = table->retry_slot;
    table->retry_slot = SLOT_NONE;
    if (retry != SLOT_NONE) {
        const struct entry *entry = &table->roster.entries[retry];
        if (entry->record != NULL && entry_node(entry) == table->retry_node &&
            entry->status == MEMBER_ALIVE && entry_inquiry(entry) == NULL)
            return retry;
    }
    return choose(table);
}

/* Called when this node is the first to find that a member has failed. The cause may be a wider
 * outage, such as of a rack or of this node's own link, which one probe per period would take long
 * to reveal. This function therefore verifies several other silent members at once. That lets a
 * minority recognize itself before the first eviction (proto/gossip.md 7.2), and lets a sole
 * survivor detect all deaths in seconds. */
void probe_silent_members(struct member_table *table, struct member_output *output)
{
    bool all = table->roster.live.count <= SCAN_ALL_MAX;
    for (uint64_t i = 1; i <= SILENT_PROBES_COUNT; i++) {
        uint32_t slot = all ? longest_silent(table) : target_of_round(table, table->round + i);
        if (slot == SLOT_NONE)
            return;
        const struct entry *entry = roster_at(&table->roster, slot);
        if (entry->status == MEMBER_ALIVE &&
            table->now_boot_ms - entry_peer_known(entry).heard_boot_ms >= table->timing.period_ms)
            verify_open(table, slot, output);
    }
}

/* Returns true if the probe of this member can wait for one more period. Without other traffic,
 * this node hears from each peer at least once per cycle through all peers. The member's silence,
 * including the extra period, must stay below 9/8 of that cycle, or 10/8 in a small cluster. */
static bool is_heard(struct member_table *table, uint32_t slot)
{
    uint64_t others_count = table->roster.live.count;
    uint64_t usual_ms =
        table->timing.period_ms * others_count * (others_count <= FEW_COUNT ? 10 : 9) / 8;
    return silence_ms(table, roster_at(&table->roster, slot)) + table->timing.period_ms < usual_ms;
}

/* Returns true if the next probe round may be skipped, which saves an idle node a wakeup. That
 * applies to every fourth round (every eighth in a small cluster), unless this node is unhealthy or
 * a member that it might probe has been silent for too long. Members with synchronized clocks skip
 * the same round. */
static bool may_skip_next_round(struct member_table *table)
{
    const struct slots *live = &table->roster.live;
    bool many = live->count > FEW_COUNT;
    uint64_t next = table->round + 1;
    if (live->count == 0 || table->health > 0 ||
        next % (many ? SKIP_EVERY_MANY : SKIP_EVERY_FEW) != 0)
        return false;
    if (many) {
        uint32_t slot = target_of_round(table, next);
        return slot != SLOT_NONE && is_heard(table, slot);
    }
    for (size_t i = 0; i < live->count; i++)
        if (!is_heard(table, live->items[i]))
            return false;
    return true;
}

/* Called when a datagram has woken this node. A round's probe may be sent at any time during the
 * round, and the timer sends it only at the end. If the round has begun, this function makes the
 * probe due now. That saves the timer's wakeup, and wakeups are the main cost of an idle node. */
void probe_woken(struct member_table *table)
{
    if (table->round_end_ms <= table->now_ms + clock_period_ms(table))
        table->round_due_ms = clock_earlier(table->round_due_ms, table->now_ms);
}

void probe_round(struct member_table *table, struct member_output *output)
{
    ASSERT(table->started && !table->left);
    uint32_t period_ms = clock_period_ms(table);
    uint32_t slot = next_target(table);
    if (table->round_end_ms < table->now_ms)
        table->round_end_ms = table->now_ms;
    table->round_end_ms += period_ms;
    if (may_skip_next_round(table)) {
        table->round++;
        table->round_end_ms += period_ms;
    }
    table->round_due_ms = table->round_end_ms;
    watch_run(table, output);
    if (slot == SLOT_NONE)
        return;
    struct inquiry *inquiry = inquiry_open(table, slot, INQUIRY_PROBE);
    table->stats.probes_sent++;
    probe_step(table, inquiry, output);
}

/* Decides whether a failed probe was this node's own fault (Lifeguard 4.1). A relay that cannot
 * reach the target sends a nack, so a relay that sent nothing suggests that this node is slow or
 * cut off. Each such relay raises the local health score by one. Without relays there is no way to
 * tell, and the score rises by one. */
static void update_local_health(struct member_table *table, const struct inquiry *inquiry)
{
    ASSERT(inquiry->nacks_count <= inquiry->relays_count);
    if (inquiry->relays_count == 0)
        clock_health(table, 1);
    else if (inquiry->nacks_count < inquiry->relays_count)
        clock_health(table, (int32_t)(inquiry->relays_count - inquiry->nacks_count));
}

/* Ends a probe that got no ack, and suspects the target unless there is a reason for doubt. */
static void verdict(struct member_table *table, struct inquiry *inquiry,
                    struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, inquiry->slot);
    table->stats.probes_failed++;
    /* The target has sent some other packet, so it is running, or this node has just stalled and
     * may not have read the ack yet. */
    if (inquiry->heard || clock_is_muted(table)) {
        inquiry_close(table, inquiry->slot);
        return;
    }
    update_local_health(table, inquiry);
    /* The target has recently recovered from suspicions, so it may be slow again. It must fail one
     * more probe for each of them. Repeat the probe in the next round, and do not let that round be
     * skipped or delayed. */
    if (++entry->peer->unacked <= entry_flaps(table, entry)) {
        table->retry_slot = inquiry->slot;
        table->retry_node = entry_node(entry);
        protocol_ms_t next_ms = inquiry->started_ms + inquiry->period_ms;
        if (next_ms <= table->now_ms)
            next_ms = table->now_ms + 1; /* A round may already have run in this millisecond. */
        table->round_end_ms = clock_earlier(table->round_end_ms, next_ms);
        table->round_due_ms = clock_earlier(table->round_due_ms, table->round_end_ms);
        inquiry_close(table, inquiry->slot);
        return;
    }
    entry->peer->unacked = 0;
    suspect_enter(table, inquiry, MEMBER_CHANGE_PROBE_FAILED, output);
}

/* Returns true if the target is running but slow: it has sent a packet during this probe, and no
 * ping from before this probe is still unanswered. The probe can then no longer lead to a
 * suspicion. Three indirect pings and one over a stream would only add to the target's load. */
static bool is_only_slow(struct member_table *table, const struct inquiry *inquiry)
{
    const struct peer *peer = roster_at(&table->roster, inquiry->slot)->peer;
    return inquiry->heard && peer->unanswered_count <= inquiry->pings_count;
}

void probe_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output)
{
    ASSERT(inquiry->kind == INQUIRY_PROBE);
    ASSERT(roster_at(&table->roster, inquiry->slot)->status == MEMBER_ALIVE);
    switch ((enum probe_step)inquiry->step) {
    case PROBE_START:
        send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
        inquiry->step = PROBE_AGAIN;
        inquiry_due(table, inquiry, inquiry->started_ms + again_ms(inquiry));
        return;
    case PROBE_AGAIN:
        send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
        inquiry->step = PROBE_INDIRECT;
        inquiry_due(table, inquiry, inquiry->started_ms + indirect_ms(inquiry));
        return;
    case PROBE_INDIRECT:
        if (!is_only_slow(table, inquiry)) {
            (void)output_add(output, MEMBER_UNANSWERED, inquiry->node);
            send_ping_requests(table, inquiry, output);
            send_ping(table, inquiry, MEMBER_VIA_STREAM, output);
        }
        inquiry->step = PROBE_VERDICT;
        inquiry_due(table, inquiry, inquiry->started_ms + verdict_ms(inquiry));
        return;
    case PROBE_VERDICT:
        verdict(table, inquiry, output);
        return;
    }
    UNREACHABLE();
}
