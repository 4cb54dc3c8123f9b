/* Verification, suspicion, death and eviction (proto/gossip.md 4.4 to 4.6 and 7).
 *
 * Unlike in SWIM 4.2 and Lifeguard, a member does not trust an accusation. It pings the subject
 * twice, and only if that fails does it suspect the subject and forward the accusation. A false
 * accusation thus stops at the first hop, while a true one is confirmed by all members at once,
 * which allows a short timeout. The pings carry the accusation, so the subject can refute it even
 * if it never hears from the accuser.
 *
 * One inquiry follows the member through these stages. It starts as a probe or a verification,
 * becomes `INQUIRY_SUSPECT` when that fails, and `INQUIRY_DEAD` when the suspicion times out. It is
 * closed when the member becomes evictable, or earlier by a sign of life (receive.c) or a newer
 * record (record_merge.c).
 *
 * A ping is *refused* if the member's host responds that the port is closed. The host is then up
 * and the agent is not, so there is no need to wait for timeouts. Two refusals fail a check, and
 * three members whose checks failed in that way end the suspicion. */
#include "base/assert.h"
#include "base/bytes.h"
#include "src/core/membership/table.h"

/* Every member that suspects another keeps pinging it. In a large cluster that would flood a
 * suspect that is merely overloaded, so only this many do so on average. */
#define PINGERS_MAX 32u
/* After a refused ping, the second ping follows after the probe period divided by this, or 25 ms.
 * Each member needs two refusals before it forwards an accusation, so the delay adds to every hop
 * and must be short. A restarting agent is protected by `refused_hold_ms` instead. */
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
    /* If the verification fails, its duration counts toward the suspicion timeout. */
    inquiry->suspected_ms = table->now_ms;
    table->stats.verifications++;
}

/* Ends a verification that got no response. A node that has just stalled may not have read the
 * response yet, so it drops the verification instead of suspecting the member. */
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
        /* A member that has recently recovered from suspicions is probably slow again, so wait one
         * more timeout for each of them. */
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

/* Returns true if the accusation at `index` in the list of accusers should be gossiped. The first
 * accusation and K confirmations bring the suspicion timeout to its minimum, so further ones would
 * only add traffic (Lifeguard 4.2). */
static bool is_worth_spreading(const struct inquiry *inquiry, uint32_t index)
{
    return index <= inquiry->confirmations_wanted;
}

/* Returns the time since which the member is known not to have responded. That is normally the time
 * of this node's first ping. If this node was verifying a peer's accusation, that peer's probe had
 * already failed, which takes at least 80% of a period, so the time is that much earlier. The hold
 * before an eviction then ends at about the same time on the accuser and on the other nodes. */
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
    ASSERT(inquiry->pings_count >= 2); /* One lost packet is not enough. */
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
    /* The accusations of peers were held back during the verification, so forward them now. This
     * node's own accusation follows them in the list. If its pings were refused, it is sent even
     * when there are enough confirmations, because peers count refusals separately. */
    for (uint32_t i = 0; i < inquiry->accusers_count; i++)
        if (is_worth_spreading(inquiry, i) ||
            (i == accused_before && inquiry->refused_mask >> i & 1))
            suspect_spread(table, inquiry, i, output);
    inquiry_due(table, inquiry, table->now_ms);
    /* Only a node that found the failure by itself looks for others. If every verifier did, each
     * failure would cause a burst of pings from the whole cluster. */
    if (accused_before == 0)
        probe_silent_members(table, output);
    suspect_update_deadline(table, inquiry, output);
}

/* Returns true if the suspect can be declared dead without waiting for the timeout, because its
 * host has refused two pings from each of three members (proto/gossip.md 4.6). With fewer than
 * three other members, all of them suffice. This node must have been refused itself, so that
 * reports from peers alone cannot shorten the wait to nothing. */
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

/* Returns true if this node should ping the suspect in this step. In a large cluster only a random
 * sample does (`PINGERS_MAX`). Once any member has been refused, however, all keep pinging. Each
 * needs two refusals of its own, and one that lost a packet would otherwise wait for the whole
 * timeout. */
static bool keeps_pinging(struct member_table *table, const struct inquiry *inquiry)
{
    size_t live_count = roster_live_count(&table->roster);
    return inquiry->refused_mask != 0 || inquiry->refused_count > 0 || live_count <= PINGERS_MAX ||
           prng_below(&table->prng, live_count) < PINGERS_MAX;
}

/* Declares the suspect dead if its timeout has expired, and otherwise pings it again, so that it
 * has many chances to learn of the accusation. After a stall of this node, the refutation may be
 * waiting unread, so the timeout is moved to just after the time in which this node accuses
 * nobody. */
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

/* Returns the time before which a dead member must not be evicted because it announced a restart,
 * or 0 (proto/gossip.md 5.7). Its pods are still running, and its next agent should be back soon.
 *
 * A member without accusers gets no such hold. It was not seen to fail, but was found dead by
 * attempts to contact it, as after this node's own start, so its announcement is not recent. */
static protocol_ms_t restart_ends_ms(const struct member_table *table, const struct entry *entry)
{
    bool is_restarting =
        entry->record->value.restarting && entry_inquiry(entry)->accusers_count > 0;
    return is_restarting ? entry->settled_ms + table->timing.restart_hold_ms : 0;
}

/* Makes a dead member evictable (proto/gossip.md 7.1). This step is scheduled for the end of the
 * normal hold, and waits longer only for an announced restart. */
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

/* Handles a report that the member's port is closed, while the member has an inquiry. After the
 * first refusal, pings again soon. After the second, suspects the member, or adds the refusal to
 * this node's accusation if it is already suspect. An attempt to contact a member that is not live
 * ends at the first refusal. */
void refused_ping(struct member_table *table, uint32_t slot, struct member_output *output)
{
    struct inquiry *inquiry = entry_inquiry(roster_at(&table->roster, slot));
    /* The report does not say which datagram was refused, and gossip to the same address is refused
     * too. Count at most one refusal for each ping. */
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
