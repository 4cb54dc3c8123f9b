/* Verification, suspicion, death and eviction (proto/gossip.md 4.4 to 4.6 and 7).
 *
 * Unlike in SWIM 4.2 and Lifeguard, a member does not trust an accusation. It pings the subject
 * twice, and only if that fails does it suspect the subject and forward the accusation. A false
 * accusation thus stops at the first hop, while a true one is confirmed by all members at once,
 * which allows a short timeout. The pings carry the accusation, so the subject can refute it even
 * if it never hears from the accuser. */
#include "base/assert.h"
#include "base/bytes.h"
#include "src/core/membership/table.h"

/* On average, at most this many members keep pinging a suspect. */
#define PINGERS_MAX 32u
/* After a refused ping, the next is sent after a probe period divided by this. The delay is short
 * because it adds to each hop of a death report. No agent restarts that quickly. */
#define REFUSED_AGAIN_PART 20u

enum verify_step {
    VERIFY_START,
    VERIFY_AGAIN,
    VERIFY_VERDICT,
};

/* ---- Verification */

void verify_open(struct member_table *table, uint32_t slot, struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    ASSERT(entry->status == MEMBER_ALIVE);
    if (entry_inquiry(entry) != NULL && entry_inquiry(entry)->kind == INQUIRY_VERIFY)
        return;
    inquiry_close(table, slot); /* Cancel any probe; verification sends its own pings. */
    struct inquiry *inquiry = inquiry_open(table, slot, INQUIRY_VERIFY);
    inquiry->suspected_ms = table->now_ms;
    table->stats.verifications++;
}

static void verify_verdict(struct member_table *table, struct inquiry *inquiry,
                           struct member_output *output)
{
    if (clock_is_muted(table)) {
        inquiry_close(table, inquiry->slot);
        return;
    }
    suspect_enter(table, inquiry,
                  inquiry->accusers_count > 0 ? MEMBER_CHANGE_VERIFIED : MEMBER_CHANGE_PROBE_FAILED,
                  output);
}

void verify_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, inquiry->slot);
    ASSERT(inquiry->kind == INQUIRY_VERIFY && entry->status == MEMBER_ALIVE);
    switch ((enum verify_step)inquiry->step) {
    case VERIFY_START:
        send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
        inquiry->step = VERIFY_AGAIN;
        inquiry_due(table, inquiry, table->now_ms + inquiry->timeout_ms);
        return;
    case VERIFY_AGAIN:
        send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
        send_ping(table, inquiry, MEMBER_VIA_STREAM, output);
        /* A member that refuted recently is probably slow, so wait longer. */
        inquiry->step = VERIFY_VERDICT;
        inquiry_due(table, inquiry,
                    table->now_ms + inquiry->timeout_ms * (1 + entry_flaps(table, entry)));
        return;
    case VERIFY_VERDICT:
        verify_verdict(table, inquiry, output);
        return;
    }
    UNREACHABLE();
}

/* ---- Suspicion */

/* Gossips one accusation. Each accuser uses its own gossip variant, so that accusations do not
 * replace each other. The suspect's next record (variant 0) replaces them all. */
void suspect_spread(struct member_table *table, const struct inquiry *inquiry, uint32_t index,
                    struct member_output *output)
{
    ASSERT(inquiry->kind == INQUIRY_SUSPECT && index < inquiry->accusers_count);
    const struct wire_member *value = &roster_at(&table->roster, inquiry->slot)->record->value;
    struct wire_accuse accuse = {
        .subject = value->node,
        .generation = value->generation,
        .incarnation = value->incarnation,
        .status = WIRE_MEMBER_STATUS_SUSPECT,
        .accuser = inquiry->accusers[index],
        .connection_refused = (inquiry->refused_mask >> index & 1) != 0,
    };
    struct buf *buf = send_begin(table);
    wire_put_accuse(buf, &accuse);
    struct member_output_item *item = output_add(output, MEMBER_BROADCAST, accuse.accuser);
    item->key = value->node;
    item->variant = accuse.accuser;
    output_payload(output, item, bytes_of_buf(buf));
}

/* Returns true if accusation number `index` can still shorten the suspicion timeout (Lifeguard
 * 4.2). */
static bool is_worth_spreading(const struct inquiry *inquiry, uint32_t index)
{
    return index <= inquiry->confirmations_wanted;
}

/* Returns when the member stopped responding: the time of this node's first ping, or 4/5 of a
 * period earlier if a peer accused it first. */
static protocol_ms_t evidence_ms(const struct member_table *table, const struct inquiry *inquiry)
{
    protocol_ms_t theirs_ms = table->timing.period_ms * 8 / 10;
    bool confirmed = inquiry->kind == INQUIRY_VERIFY && inquiry->accusers_count > 0;
    return confirmed && inquiry->started_ms > theirs_ms ? inquiry->started_ms - theirs_ms
                                                        : inquiry->started_ms;
}

void suspect_enter(struct member_table *table, struct inquiry *inquiry, enum member_change change,
                   struct member_output *output)
{
    /* Only this node's own failed check causes a suspicion, and none does right after a stall. */
    ASSERT(inquiry->kind == INQUIRY_PROBE || inquiry->kind == INQUIRY_VERIFY);
    ASSERT(!clock_is_muted(table));
    size_t live_count = roster_live_count(&table->roster);
    uint32_t accused_before = inquiry->accusers_count;
    if (inquiry->kind != INQUIRY_VERIFY)
        inquiry->suspected_ms = table->now_ms;
    inquiry->evidence_ms = evidence_ms(table, inquiry);
    inquiry_become(table, inquiry, INQUIRY_SUSPECT);
    inquiry->own_failed = true;
    inquiry->suspicion_timeout_min_ms =
        clock_stretch_ms(table, roster_at(&table->roster, inquiry->slot),
                         suspicion_timeout_min_ms(&table->timing, live_count));
    inquiry->confirmations_wanted = suspicion_confirmations_wanted(live_count);
    inquiry->observers_count = live_count > 1 ? (uint32_t)live_count - 1 : 1;
    (void)inquiry_accuse(inquiry, member_self(table), inquiry->refused_count >= 2);
    table->stats.suspicions++;
    change_suspect(table, inquiry->slot, change, output);
    for (uint32_t i = 0; i < inquiry->accusers_count; i++)
        if (is_worth_spreading(inquiry, i) ||
            (i == accused_before && inquiry->refused_mask >> i & 1))
            suspect_spread(table, inquiry, i, output);
    inquiry_due(table, inquiry, table->now_ms);
    if (accused_before == 0)
        probe_silent_members(table, output);
    suspect_update_deadline(table, inquiry, output);
}

/* Returns true if enough members each had two pings refused by the suspect's host: three, or all
 * observers if there are fewer (proto/gossip.md 4.6). */
static bool is_refused_by_enough(const struct inquiry *inquiry)
{
    uint32_t refused_by = 0;
    for (uint32_t mask = inquiry->refused_mask; mask != 0; mask &= mask - 1)
        refused_by++;
    uint32_t wanted = inquiry->observers_count < 3 ? inquiry->observers_count : 3;
    return inquiry->refused_count >= 2 && refused_by >= wanted;
}

void suspect_update_deadline(struct member_table *table, struct inquiry *inquiry,
                             struct member_output *output)
{
    ASSERT(inquiry->kind == INQUIRY_SUSPECT && inquiry->accusers_count > 0);
    if (is_refused_by_enough(inquiry)) {
        inquiry->refused = true;
        change_dead(table, inquiry->slot, MEMBER_CHANGE_REFUSED, output);
        return;
    }
    uint32_t min_ms = inquiry->suspicion_timeout_min_ms;
    inquiry->deadline_ms =
        inquiry->suspected_ms +
        suspicion_timeout_ms(min_ms, min_ms * table->timing.suspicion_max_factor,
                             inquiry->accusers_count - 1, inquiry->confirmations_wanted);
    inquiry_due(table, inquiry, clock_earlier(inquiry->due_ms, inquiry->deadline_ms));
}

/* Returns true if this node should keep pinging the suspect. Once a ping has been refused, all
 * members keep pinging, because the host's next reply settles the suspicion. */
static bool keeps_pinging(struct member_table *table, const struct inquiry *inquiry)
{
    size_t live_count = roster_live_count(&table->roster);
    return inquiry->refused_mask != 0 || inquiry->refused_count > 0 || live_count <= PINGERS_MAX ||
           prng_below(&table->prng, live_count) < PINGERS_MAX;
}

void suspect_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output)
{
    ASSERT(roster_at(&table->roster, inquiry->slot)->status == MEMBER_SUSPECT &&
           inquiry->own_failed);
    if (table->now_ms >= inquiry->deadline_ms && !clock_is_muted(table)) {
        change_dead(table, inquiry->slot, MEMBER_CHANGE_TIMED_OUT, output);
        return;
    }
    uint32_t pause_ms = inquiry->timeout_ms > 100 ? inquiry->timeout_ms : 100;
    if (clock_is_muted(table)) {
        inquiry->deadline_ms = table->muted_until_ms + pause_ms;
    } else if (keeps_pinging(table, inquiry)) {
        send_ping(table, inquiry, MEMBER_VIA_DATAGRAM, output);
        if (inquiry->pings_count % 4 == 0)
            send_ping(table, inquiry, MEMBER_VIA_STREAM, output);
    }
    inquiry_due(table, inquiry, clock_earlier(inquiry->deadline_ms, table->now_ms + pause_ms));
}

/* ---- Death */

/* Returns until when a dead member may still be restarting (proto/gossip.md 5.7). Without an
 * accuser, it has been silent since this node first heard of it, which is long enough. */
static protocol_ms_t restart_ends_ms(const struct member_table *table, const struct entry *entry)
{
    bool is_restarting =
        entry->record->value.restarting && entry_inquiry(entry)->accusers_count > 0;
    return is_restarting ? entry->settled_ms + table->timing.restart_hold_ms : 0;
}

/* Makes a dead member evictable (proto/gossip.md 7.1). */
void dead_step(struct member_table *table, struct inquiry *inquiry, struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, inquiry->slot);
    ASSERT(entry->status == MEMBER_DEAD);
    const protocol_ms_t blocked_until_ms = restart_ends_ms(table, entry);
    if (blocked_until_ms > table->now_ms) {
        inquiry_due(table, inquiry, blocked_until_ms);
        return;
    }
    ASSERT(inquiry->own_failed || inquiry->accusers_count >= 2);
    change_evictable(table, inquiry->slot, output);
    inquiry_close(table, inquiry->slot);
}

/* ---- Refused pings */

/* Handles a refused ping. After the first, pings again soon. After the second, marks the member
 * suspect. */
void refused_ping(struct member_table *table, uint32_t slot, struct member_output *output)
{
    struct inquiry *inquiry = entry_inquiry(roster_at(&table->roster, slot));
    if (inquiry->pings_count == 0 ||
        (inquiry->refused_count > 0 && inquiry->seq_refused == inquiry->seq_last))
        return;
    inquiry->seq_refused = inquiry->seq_last;
    inquiry->refused_count++;
    if (inquiry->kind == INQUIRY_CONTACT) {
        inquiry_due(table, inquiry, table->now_ms);
        return;
    }
    if (inquiry->refused_count < 2) {
        protocol_ms_t again_ms = table->now_ms + table->timing.period_ms / REFUSED_AGAIN_PART;
        inquiry_due(table, inquiry, clock_earlier(inquiry->due_ms, again_ms));
        return;
    }
    if (inquiry->kind == INQUIRY_PROBE || inquiry->kind == INQUIRY_VERIFY) {
        if (!clock_is_muted(table))
            suspect_enter(table, inquiry, MEMBER_CHANGE_REFUSED, output);
    } else if (inquiry->kind == INQUIRY_SUSPECT) {
        uint64_t self = member_self(table);
        if (inquiry_accuse(inquiry, self, true)) {
            uint32_t index = 0;
            while (inquiry->accusers[index] != self)
                index++;
            suspect_spread(table, inquiry, index, output);
        }
        suspect_update_deadline(table, inquiry, output);
    }
}
