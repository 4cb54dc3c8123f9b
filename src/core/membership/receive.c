/* Handles pings, acks and nacks, and dispatches the other membership messages (proto/gossip.md 4).
 *
 * There are two kinds of evidence that a member is running. Any authenticated packet shows that it
 * can send, and is normally enough to end a verification or a suspicion. An ack of one of this
 * node's pings shows that it can also receive. Only an ack counts once a member has ignored pings
 * for a long time.
 *
 * Neither is enough for a dead member. It must also refute its death with a newer record, because
 * that record is what spreads to the other nodes and cancels the accusations against it. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/membership/table.h"

/* A member is unresponsive once this many pings, over this much time, have had no ack. */
#define UNRESPONSIVE_PINGS 10u
#define UNRESPONSIVE_MS    10000u

/* ---- Liveness evidence */

/* Handles a packet from a member that is marked dead. The member may not know of its death, so this
 * function sends it the accusation to refute (proto/gossip.md 4.7). If a peer has already relayed a
 * newer record, there is nothing to refute, and the member only has to acknowledge a ping.
 *
 * This happens at most once per period. Two members that consider each other dead would otherwise
 * respond to each other in an endless loop, as has happened in the foca library. */
static void echo_death(struct member_table *table, uint32_t slot, struct member_output *output)
{
    struct peer *peer = entry_peer(roster_at(&table->roster, slot));
    if (table->now_ms - peer->contacted_ms < table->timing.period_ms)
        return;
    if (roster_at(&table->roster, slot)->renewed) {
        contact_now(table, slot, 0, false);
        return;
    }
    peer->contacted_ms = table->now_ms;
    struct buf *buf = send_begin(table);
    send_put_self(table, buf);
    (void)accuse_put(table, slot, buf);
    send_to(table, slot, MEMBER_VIA_DATAGRAM, buf, true, output);
}

/* Returns true if the member has left many pings unanswered. A member that can send but not receive
 * keeps sending packets, and each of them would clear its suspicion, so it would never be declared
 * dead. Once it is unresponsive, only an ack counts as a sign of life (proto/gossip.md 4.2). */
static bool is_unresponsive(const struct member_table *table, const struct peer *peer)
{
    return peer->unanswered_count >= UNRESPONSIVE_PINGS &&
           table->now_ms - peer->unanswered_ms >= UNRESPONSIVE_MS;
}

bool member_is_unheard(const struct member_table *table)
{
    return roster_live_count(&table->roster) > 1 && table->unanswered_count >= UNRESPONSIVE_PINGS &&
           table->now_ms - table->unanswered_ms >= UNRESPONSIVE_MS;
}

/* Handles a sign of life. `responded` means that the member acknowledged a ping, so both directions
 * work. */
static void note_alive(struct member_table *table, uint32_t slot, bool responded,
                       struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    struct inquiry *inquiry = entry_inquiry(entry);
    if (responded)
        entry->peer->unanswered_count = table->unanswered_count = 0;
    if (member_status_is_live(entry->status) && is_unresponsive(table, entry->peer))
        return;
    switch ((enum member_status)entry->status) {
    case MEMBER_UNKNOWN:
        change_alive(table, slot, MEMBER_CHANGE_JOINED, output);
        return;
    case MEMBER_ALIVE:
        if (responded) {
            entry->peer->unacked = 0;
            entry->peer->responded_boot_ms = table->now_boot_ms;
        }
        if (inquiry != NULL && inquiry->kind == INQUIRY_PROBE && !responded)
            /* This prevents a suspicion. The probe stays open, so that its ack can still be
             * timed. */
            inquiry->heard = true;
        else
            inquiry_close(table, slot);
        return;
    case MEMBER_SUSPECT:
        change_alive(table, slot, MEMBER_CHANGE_RESPONDED, output);
        return;
    case MEMBER_DEAD:
        if (responded && entry->renewed)
            change_revived(table, slot, output);
        else
            echo_death(table, slot, output);
        return;
    case MEMBER_LEFT:
        return;
    }
    UNREACHABLE();
}

void member_heard(struct member_table *table, struct instant now, uint64_t node,
                  const struct address *address, enum member_via via, struct member_output *output)
{
    clock_enter(table, now);
    if (!table->started || table->left || node == 0 || node == member_self(table))
        return;
    uint32_t slot = roster_find(&table->roster, node);
    if (slot == SLOT_NONE) {
        /* The sender is unknown. Its record usually follows in the same packet, so request it only
         * after a short delay, and the record's arrival cancels the request. A stream from a new
         * member normally holds a push_pull, which includes the record. */
        if (via == MEMBER_VIA_DATAGRAM)
            unknown_node_note(table, node, node, address, NULL, table->timing.timeout_min_ms / 5);
        return;
    }
    struct entry *entry = roster_at(&table->roster, slot);
    struct peer *peer = entry_peer(entry);
    peer->heard_boot_ms = peer->direct_boot_ms = table->now_boot_ms;
    if (via == MEMBER_VIA_DATAGRAM && entry->record->value.behind_nat)
        peer->endpoint = *address;
    note_alive(table, slot, false, output);
    if (via == MEMBER_VIA_DATAGRAM)
        probe_woken(table);
}

/* ---- Ping, ack, nack */

/* Requests the member's record if a ping or an ack shows a newer generation or incarnation than the
 * known one. `incarnation` is NULL for a ping, which carries none. */
static void compare_record(struct member_table *table, uint32_t slot, uint64_t generation,
                           const uint32_t *incarnation, uint64_t query_node,
                           const struct address *query_address)
{
    const struct wire_member *value = &roster_at(&table->roster, slot)->record->value;
    bool newer =
        generation > value->generation || (incarnation != NULL && generation == value->generation &&
                                           *incarnation > value->incarnation);
    if (newer)
        unknown_node_note(table, value->node, query_node, query_address, NULL, 0);
}

/* Signs the challenge of an indirect probe. Without the signature, a relay could acknowledge pings
 * on behalf of a dead member and keep it alive. */
static void sign_ack(const struct member_table *table, uint64_t challenge,
                     uint8_t proof[static SIGNER_SIGNATURE_BYTES], struct wire_ack *ack)
{
    uint8_t statement[ACK_STATEMENT_BYTES];
    if (table->signer.sign == NULL)
        return;
    ack_statement(member_self(table), challenge, statement);
    table->signer.sign(table->signer.context, (struct bytes){statement, sizeof(statement)}, proof);
    ack->proof = (struct bytes){proof, SIGNER_SIGNATURE_BYTES};
}

static enum member_verdict receive_ping(struct member_table *table, uint64_t from_node,
                                        const struct address *from_address, enum member_via via,
                                        const struct wire_ping *ping, struct member_output *output)
{
    const struct wire_member *own = self_value(table);
    if (ping->target != 0 && ping->target != own->node)
        return MEMBER_NOT_FOR_US;
    uint32_t slot = roster_find(&table->roster, from_node);
    struct wire_ack ack = {.seq = ping->seq};
    ack.view_matches = ping->view != 0 && ping->view == table->roster.view_hash;
    if (!ack.view_matches) { /* If the views match, the sender already knows these fields. */
        ack.generation = own->generation;
        ack.incarnation = own->incarnation;
        ack.view = table->roster.view_hash;
    }
    uint8_t proof[SIGNER_SIGNATURE_BYTES];
    if (ping->challenge != 0)
        sign_ack(table, ping->challenge, proof, &ack);
    struct buf *buf = send_begin(table);
    /* Include this node's record if the sender may need it: to lift a suspicion, or because the two
     * nodes do not know each other yet. */
    if (ping->suspected || ping->target == 0 || slot == SLOT_NONE)
        send_put_self(table, buf);
    if (slot != SLOT_NONE && ping->generation != 0 &&
        ping->generation < roster_at(&table->roster, slot)->record->value.generation)
        /* The sender has an older generation than its known record, so send it that record. It is a
         * duplicate process (proto/gossip.md 4.9), or its generation went backward (3.4). */
        wire_put_member(buf, &roster_at(&table->roster, slot)->record->value);
    /* If this node accuses the sender, tell it, so that it can refute the accusation. */
    if (slot != SLOT_NONE)
        (void)accuse_put(table, slot, buf);
    wire_put_ack(buf, &ack);
    send_message(table, from_node, from_address, via, buf, true, output);
    if (slot != SLOT_NONE) {
        compare_record(table, slot, ping->generation, NULL, from_node, from_address);
        if (roster_at(&table->roster, slot)->status == MEMBER_ALIVE)
            exchange_compare(table, slot, ping->view, output);
    }
    return MEMBER_OK;
}

/* Returns true if `seq` is in the range of the pings that this inquiry has sent. The unsigned
 * subtractions keep this correct when the sequence numbers wrap around. */
static bool is_our_ping(const struct inquiry *inquiry, uint32_t seq)
{
    return inquiry != NULL && inquiry->pings_count > 0 &&
           seq - inquiry->seq_first <= inquiry->seq_last - inquiry->seq_first;
}

static void take_round_trip(const struct member_table *table, struct peer *peer,
                            const struct inquiry *inquiry)
{
    uint64_t sent_us = inquiry->ping_sent_ms * 1000 + inquiry->ping_sent_sub_us;
    uint64_t now_us = table->now_ms * 1000 + table->now_sub_us;
    uint32_t rtt_us = now_us > sent_us ? (uint32_t)(now_us - sent_us) : 1;
    peer_rtt_sample(peer, rtt_us);
}

/* Measures the round trip that `clock_stretch_ms` uses. The smoothed RTT learns only from the ack
 * of an open inquiry's latest ping. On a link that is slower than the timeouts, no ack qualifies,
 * so the timeouts would never grow. The first ping after each ack is therefore timed separately,
 * however late its ack arrives. */
static void take_timed_ack(const struct member_table *table, struct peer *peer, uint32_t seq)
{
    if (peer->timed_seq == 0 || seq != peer->timed_seq)
        return;
    peer->timed_seq = 0;
    peer->trips_ms[1] = peer->trips_ms[0];
    peer->trips_ms[0] = (uint16_t)min_u64(table->now_ms - peer->unanswered_ms, UINT16_MAX);
}

/* Starts the exchange that `member_review_absences` has requested, if any, with a member that has
 * just acknowledged a probe and is thus known to be reachable. */
static void review_absences_with(struct member_table *table, uint32_t slot,
                                 struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    const struct address address = record_address(entry->record);
    if (table->needs_review && table->roster.lost.count > 0)
        exchange_start(table, entry_node(entry), &address, output);
    table->needs_review = false;
}

/* Handles an ack that came directly from the member. */
static void take_response(struct member_table *table, uint32_t slot, const struct wire_ack *ack,
                          enum member_via via, struct member_output *output)
{
    struct entry *entry = roster_at(&table->roster, slot);
    struct inquiry *inquiry = entry_inquiry(entry);
    take_timed_ack(table, entry_peer(entry), ack->seq);
    link_loss_note_ack(entry, output);
    if (entry->peer->acks_count < entry->peer->pings_count)
        entry->peer->acks_count++;
    /* Record the ack even if its probe has already ended. Probes prefer the member that has not
     * responded for longest, so all nodes would otherwise keep probing a member that is already
     * slow. */
    entry->peer->unanswered_count = 0;
    entry->peer->responded_boot_ms = table->now_boot_ms;
    if (!is_our_ping(inquiry, ack->seq))
        return;
    bool probed = inquiry->kind == INQUIRY_PROBE;
    entry->peer->knows_us = ack->view_matches;
    clock_unmute(table, inquiry->ping_sent_ms);
    /* Only the send time of the last ping is known, and a stream's delay may include connecting. */
    if (via == MEMBER_VIA_DATAGRAM && ack->seq == inquiry->seq_last)
        take_round_trip(table, entry->peer, inquiry);
    if (probed && via == MEMBER_VIA_DATAGRAM)
        clock_health(table, -1);
    if (probed)
        review_absences_with(table, slot, output);
    note_alive(table, slot, true, output);
}

/* Returns true if the target itself has signed a relayed ack, or if this table uses no
 * signatures. */
static bool is_proven(const struct member_table *table, const struct entry *entry,
                      uint64_t challenge, const struct wire_ack *ack)
{
    uint8_t statement[ACK_STATEMENT_BYTES];
    if (table->signer.verify == NULL)
        return true;
    ack_statement(ack->subject, challenge, statement);
    return table->signer.verify(table->signer.context, ack->subject,
                                entry->record->value.public_key,
                                (struct bytes){statement, sizeof(statement)}, ack->proof);
}

/* Handles an ack that a relay has forwarded. It counts only if it responds to the indirect probe
 * that is in progress, and carries the target's signature of that probe's challenge. */
static enum member_verdict take_relayed(struct member_table *table, const struct wire_ack *ack,
                                        struct member_output *output)
{
    uint32_t slot = roster_find(&table->roster, ack->subject);
    const struct inquiry *inquiry =
        slot == SLOT_NONE ? NULL : entry_inquiry(roster_at(&table->roster, slot));
    if (inquiry == NULL || inquiry->relays_count == 0 || inquiry->relay_seq != ack->seq)
        return MEMBER_NOT_FOR_US;
    if (inquiry->kind != INQUIRY_PROBE && inquiry->kind != INQUIRY_CONTACT)
        return MEMBER_NOT_FOR_US;
    if (!is_proven(table, roster_at(&table->roster, slot), inquiry->relay_challenge, ack)) {
        table->stats.forgeries++;
        return MEMBER_FORGED;
    }
    entry_peer(roster_at(&table->roster, slot))->heard_boot_ms = table->now_boot_ms;
    link_loss_note_ack(roster_at(&table->roster, slot), output);
    note_alive(table, slot, true, output);
    return MEMBER_OK;
}

static enum member_verdict receive_ack(struct member_table *table, uint64_t from_node,
                                       const struct address *from_address, enum member_via via,
                                       const struct wire_ack *ack, struct member_output *output)
{
    if (ack->subject != 0 && ack->subject != from_node)
        return take_relayed(table, ack, output);
    if (relay_ack(table, from_node, ack, output))
        return MEMBER_OK;
    uint32_t slot = roster_find(&table->roster, from_node);
    if (slot == SLOT_NONE)
        return MEMBER_UNKNOWN_NODE;
    compare_record(table, slot, ack->generation, &ack->incarnation, from_node, from_address);
    const struct inquiry *inquiry = entry_inquiry(roster_at(&table->roster, slot));
    uint64_t view = ack->view;
    /* An ack omits the view hash if it equals the one in the ping. This node's view may have
     * changed since then, so compare with the hash that was sent. */
    if (ack->view_matches && is_our_ping(inquiry, ack->seq))
        view = inquiry->ping_view;
    take_response(table, slot, ack, via, output);
    if (roster_at(&table->roster, slot)->status == MEMBER_ALIVE)
        exchange_compare(table, slot, view, output);
    return MEMBER_OK;
}

static enum member_verdict receive_nack(struct member_table *table, const struct wire_nack *nack)
{
    struct inquiry *inquiry;
    RB_FOREACH (inquiry, member_inquiries, &table->inquiries) {
        if (inquiry->kind != INQUIRY_PROBE || inquiry->relays_count == 0 ||
            inquiry->relay_seq != nack->seq)
            continue;
        if (inquiry->nacks_count < inquiry->relays_count)
            inquiry->nacks_count++;
        return MEMBER_OK;
    }
    return MEMBER_NOT_FOR_US;
}

static enum member_verdict receive_query(struct member_table *table, uint64_t from_node,
                                         const struct address *from_address, enum member_via via,
                                         const struct wire_member_query *query,
                                         struct member_output *output)
{
    uint32_t slot = roster_find(&table->roster, query->node);
    if (slot == SLOT_NONE)
        return MEMBER_UNKNOWN_NODE;
    send_record(table, slot, from_node, from_address, via, output);
    return MEMBER_OK;
}

static enum member_verdict dispatch(struct member_table *table, uint64_t from_node,
                                    const struct address *from_address, enum member_via via,
                                    const struct wire_message *message,
                                    struct member_output *output)
{
    switch (message->type) {
    case WIRE_MESSAGE_PING:
        return receive_ping(table, from_node, from_address, via, &message->as.ping, output);
    case WIRE_MESSAGE_ACK:
        return receive_ack(table, from_node, from_address, via, &message->as.ack, output);
    case WIRE_MESSAGE_PING_REQUEST:
        return relay_request(table, from_node, from_address, &message->as.ping_request, output);
    case WIRE_MESSAGE_NACK:
        return receive_nack(table, &message->as.nack);
    case WIRE_MESSAGE_ACCUSE:
        return accuse_receive(table, from_node, from_address, &message->as.accuse, output);
    case WIRE_MESSAGE_MEMBER:
        return record_receive(table, from_node, from_address, via, &message->as.member, output);
    case WIRE_MESSAGE_MEMBER_QUERY:
        return receive_query(table, from_node, from_address, via, &message->as.member_query,
                             output);
    case WIRE_MESSAGE_PUSH_PULL:
        return exchange_receive(table, from_node, from_address, &message->as.push_pull, output);
    default:
        return MEMBER_NOT_MEMBERSHIP;
    }
}

enum member_verdict member_receive(struct member_table *table, struct instant now,
                                   uint64_t from_node, const struct address *from_address,
                                   enum member_via via, const struct wire_message *message,
                                   struct member_output *output)
{
    clock_enter(table, now);
    if (!table->started || from_node == 0)
        return MEMBER_NOT_FOR_US;
    if (from_node == member_self(table))
        return self_duplicate(table, from_address, message, output);
    if (table->left && message->type != WIRE_MESSAGE_MEMBER_QUERY)
        return MEMBER_NOT_FOR_US;
    /* Send datagram responses to the address in the member's record, because a stream comes from an
     * ephemeral port. */
    struct address address = *from_address;
    uint32_t slot = roster_find(&table->roster, from_node);
    if (via == MEMBER_VIA_STREAM && slot != SLOT_NONE)
        address = record_address(roster_at(&table->roster, slot)->record);
    return dispatch(table, from_node, &address, via, message, output);
}

/* ---- Send failures */

void member_unreachable(struct member_table *table, struct instant now,
                        const struct address *address, bool refused, struct member_output *output)
{
    clock_enter(table, now);
    size_t count = 0;
    if (!table->started || table->left)
        return;
    size_t at = roster_find_address(&table->roster, address, &count);
    for (size_t i = at; i < at + count; i++) {
        uint32_t slot = table->roster.by_address.items[i];
        const struct entry *entry = roster_at(&table->roster, slot);
        /* The address of a member behind NAT is valid only at its own site. Here it may belong to
         * an unrelated host, so an error from it says nothing about the member. */
        if (slot == table->roster.self || entry->record->value.behind_nat)
            continue;
        if (refused && entry_inquiry(entry) == NULL && entry->status == MEMBER_ALIVE)
            verify_open(table, slot, output);
        else if (refused && entry_inquiry(entry) != NULL)
            refused_ping(table, slot, output);
        else if (!refused && entry_inquiry(entry) != NULL &&
                 entry_inquiry(entry)->kind == INQUIRY_PROBE && entry_inquiry(entry)->step < 3)
            inquiry_due(table, entry_inquiry(entry),
                        table->now_ms); /* The ping was never sent, so do not wait for its ack. */
    }
}

void member_stream_failed(struct member_table *table, struct instant now, uint64_t node)
{
    clock_enter(table, now);
    if (table->reply_to == node)
        table->reply_to = 0;
    /* The interval between exchanges grows when they do not make the views agree. An exchange that
     * was never delivered is no reason to wait that long, so allow the next one soon. */
    if (node != 0 && table->differs_since_ms != PROTOCOL_MS_NEVER &&
        table->exchange_due_ms > table->now_ms + table->timing.push_pull_min_ms)
        table->exchange_due_ms = table->now_ms + table->timing.push_pull_min_ms;
}
