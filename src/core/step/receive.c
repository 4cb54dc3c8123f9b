/* Decodes a payload from a peer, and passes each of its messages to the module that handles it.
 * Recently seen messages are skipped without decoding them. */
#include "src/core/step/receive.h"
#include "base/bytes.h"
#include "controllers/pod_objects.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/controllers.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/members/detour.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"

/* Maximum records of one stream message that are gossiped onward. */
#define SPREAD_STREAM_MAX 16

/* Handles a membership message. Returns false if the rest of the payload must be dropped. */
static bool take_swim(struct core *core, uint64_t node, const struct address *address,
                      const struct wire_message *message, bool stream)
{
    enum member_verdict verdict = member_receive(core->members, core->now, node, address,
                                                 stream ? MEMBER_VIA_STREAM : MEMBER_VIA_DATAGRAM,
                                                 message, &core->member_output);
    if (verdict == MEMBER_REJECTED || verdict == MEMBER_NOT_MEMBERSHIP || verdict == MEMBER_FULL)
        core->stats.messages_rejected++;
    swim_flush(core);
    return verdict != MEMBER_FORGED;
}

static void take_offer(struct core *core, const struct wire_offer *offer)
{
    if (!core->adoption_done || core->bootstrap.pending || core->clock.unverified)
        return; /* Ignore the offer until this node is ready; the peer will try another node. */
    struct control_view view = control_view_of(core);
    control_offered(core->control, &view, offer, &core->control_output);
}

static void take_evict(struct core *core, const struct wire_evict *evict)
{
    struct control_view view = control_view_of(core);
    (void)control_evict(core->control, &view, evict, &core->control_output);
}

/* Sends the records that a peer requested after a hint. Uses datagrams where possible, which need
 * no connection. */
static void send_hinted(struct core *core, uint64_t node, const struct address *address,
                        const struct wire_want *want)
{
    buf_auto_t packet = BUF_INIT, record = BUF_INIT;
    for (size_t i = 0; i < want->key_hashes_count && i < STORE_REQUESTED_MAX; i++) {
        buf_clear(&record);
        store_put_newest(core->store, want->key_hashes[i], &record);
        struct bytes bytes = {record.data, record.size_bytes};
        if (packet.size_bytes > 0 && packet.size_bytes + bytes.size_bytes > DATAGRAM_BYTES_MAX) {
            path_send(core, node, address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&packet));
            buf_clear(&packet);
        }
        if (bytes.size_bytes > DATAGRAM_BYTES_MAX)
            path_send(core, node, address, MEMBER_VIA_STREAM, bytes);
        else
            buf_append_bytes(&packet, bytes);
    }
    if (packet.size_bytes > 0)
        path_send(core, node, address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&packet));
}

/* Applies an assignment, decline or status of the node `subject`. These records are not signed, and
 * one with a huge generation or sequence number would override all that the node writes later. A
 * record is therefore dropped if its generation is newer than the node's signed member record, or
 * its sequence number is implausible. Returns the record's key hash if further copies can be
 * ignored, and otherwise 0. */
static uint64_t take_record(struct core *core, uint64_t subject, uint64_t generation, uint64_t seq,
                            const struct wire_message *message, struct buf *response)
{
    struct member_view view;
    bool newer_generation =
        member_find(core->members, subject, &view) && generation > view.record->generation;
    if (newer_generation)
        core->newer_generation = subject; /* Request the node's member record in the next round. */
    if (newer_generation || seq > RECORD_SEQ_MAX) {
        core->stats.records_implausible++;
        return 0;
    }
    uint64_t key_hash = records_apply(core, message, response);
    if (subject == core->node && message->type == WIRE_MESSAGE_ASSIGNMENT) {
        const struct control_view control = control_view_of(core);
        control_recall_phase(core->control, &control, &message->as.assignment,
                             &core->control_output);
    }
    if (subject == core->node && seq > RECORD_SEQ_OWN_MAX)
        effects_fatal(
            core->effects,
            "a member has forged a record of this node that exhausts its sequence numbers: restart "
            "the agent to get a new generation, then find that member and run `shoal node ban`");
    return key_hash;
}

static uint64_t take_any_record(struct core *core, const struct wire_message *message,
                                struct buf *response)
{
    switch (message->type) {
    case WIRE_MESSAGE_ASSIGNMENT:
        return take_record(core, message->as.assignment.node,
                           message->as.assignment.node_generation, message->as.assignment.seq,
                           message, response);
    case WIRE_MESSAGE_DECLINE:
        return take_record(core, message->as.decline.node, message->as.decline.node_generation,
                           message->as.decline.seq, message, response);
    case WIRE_MESSAGE_NODE_STATUS:
        return take_record(core, message->as.node_status.node, message->as.node_status.generation,
                           message->as.node_status.seq, message, response);
    default:
        return records_apply(core, message, response);
    }
}

static void take_any(struct core *core, const struct wire_message *message, struct bytes encoded,
                     struct buf *response)
{
    uint64_t key_hash = take_any_record(core, message, response);
    if (key_hash != 0)
        gossip_heard_note(core->heard, core->now, encoded, key_hash);
}

static bool is_record(enum wire_message_type type)
{
    return type == WIRE_MESSAGE_OBJECT || type == WIRE_MESSAGE_ASSIGNMENT ||
           type == WIRE_MESSAGE_DECLINE || type == WIRE_MESSAGE_NODE_STATUS;
}

/* Applies the records of a batch without gossiping them. */
static void take_batch_records(struct core *core, struct bytes rest)
{
    uint32_t spread_left = core->spread_left;
    core->spread_left = 0;
    while (rest.size_bytes > 0) {
        struct wire_message message;
        size_t size_bytes = 0;
        enum wire_verdict verdict = wire_message_decode(rest, &core->arena, &message, &size_bytes);
        if (verdict != WIRE_OK || !is_record(message.type))
            core->stats.messages_rejected++;
        else if (!bans_should_drop(core, &message))
            gossip_batched(core->gossip, core->now, take_any_record(core, &message, NULL),
                           (struct bytes){rest.data, size_bytes});
        if (verdict != WIRE_OK && verdict != WIRE_UNKNOWN_TYPE)
            break;
        rest.data += size_bytes;
        rest.size_bytes -= size_bytes;
    }
    core->spread_left = spread_left;
}

static void take_batch(struct core *core, const struct wire_batch *batch)
{
    if (batches_note_duplicate(core->batches, core->now.boot_ms, batch->id))
        return;
    uint64_t implausible = core->stats.records_implausible, learned = core->records_learned;
    relay_forward(core, batch);
    take_batch_records(core, batch->records);
    /* If the writer has just restarted, its batch can arrive before its new member record, and the
     * records were then dropped as implausible. Do not keep such a batch, so that the next
     * announcement makes this node request it again. A batch that is kept is announced only if it
     * had a new record. Otherwise a batch that has expired on some nodes could circulate
     * forever. */
    if (core->stats.records_implausible == implausible)
        batches_add(core->batches, core->now.boot_ms, batch->id, batch->records,
                    core->records_learned != learned);
}

/* This function and the next two return false for a message of another type. */
static bool take_replication(struct core *core, uint64_t node, const struct address *address,
                             const struct wire_message *message)
{
    switch (message->type) {
    case WIRE_MESSAGE_WANT:
        if (message->as.want.hinted)
            send_hinted(core, node, address, &message->as.want);
        else
            transfers_take(core, node, address, message);
        return true;
    case WIRE_MESSAGE_DIGEST:
    case WIRE_MESSAGE_SUMMARIES:
    case WIRE_MESSAGE_LEAVES_QUERY:
    case WIRE_MESSAGE_LEAVES:
        transfers_take(core, node, address, message);
        return true;
    case WIRE_MESSAGE_BATCH:
        take_batch(core, &message->as.batch);
        return true;
    case WIRE_MESSAGE_BATCH_HINT:
        relay_take_hint(core, node, &message->as.batch_hint);
        return true;
    case WIRE_MESSAGE_BATCH_QUERY:
        relay_take_query(core, node, &message->as.batch_query);
        return true;
    case WIRE_MESSAGE_STALE_SECRETS:
        stale_secrets_take(core, node, message->as.stale_secrets.digest);
        return true;
    case WIRE_MESSAGE_ARCHIVE_QUERY:
    case WIRE_MESSAGE_ARCHIVE_PAGE:
    case WIRE_MESSAGE_DELETED_SERIALS:
        archive_take(core, node, address, message);
        return true;
    default:
        return false;
    }
}

static bool take_write(struct core *core, uint64_t node, const struct wire_message *message)
{
    switch (message->type) {
    case WIRE_MESSAGE_STORED_QUERY:
        acks_take_query(core, node, &message->as.stored_query);
        return true;
    case WIRE_MESSAGE_STORED:
        acks_take_stored(core, node, &message->as.stored);
        return true;
    case WIRE_MESSAGE_COMMIT:
        coordinator_take(core, node, &message->as.commit);
        return true;
    case WIRE_MESSAGE_COMMIT_RESULT:
        coordinator_take_result(core, node, &message->as.commit_result);
        return true;
    case WIRE_MESSAGE_REGISTER_PREPARE:
    case WIRE_MESSAGE_REGISTER_PROMISE:
    case WIRE_MESSAGE_REGISTER_ACCEPT:
    case WIRE_MESSAGE_REGISTER_ACCEPTED:
    case WIRE_MESSAGE_REGISTER_REJECT:
    case WIRE_MESSAGE_REGISTER_LIST:
    case WIRE_MESSAGE_REGISTER_PAGE:
    case WIRE_MESSAGE_REGISTER_FORGET:
    case WIRE_MESSAGE_REGISTER_EXTEND:
    case WIRE_MESSAGE_REGISTER_PENDING:
    case WIRE_MESSAGE_ROSTER:
    case WIRE_MESSAGE_ROSTER_QUERY:
        core->stats.messages_rejected += !strong_receive(core, node, message);
        return true;
    default:
        return false;
    }
}

static bool take_control(struct core *core, uint64_t node, const struct wire_message *message)
{
    switch (message->type) {
    case WIRE_MESSAGE_OFFER:
        take_offer(core, &message->as.offer);
        return true;
    case WIRE_MESSAGE_USAGE:
        control_usage_received(core->control, node, &message->as.usage, core->now.boot_ms);
        return true;
    case WIRE_MESSAGE_EVICT:
        take_evict(core, &message->as.evict);
        return true;
    case WIRE_MESSAGE_WITHDRAW:
        withdrawals_take_query(core, node, &message->as.withdraw);
        return true;
    case WIRE_MESSAGE_WITHDRAWN:
        withdrawals_take_response(core, node, &message->as.withdrawn);
        return true;
    default:
        return false;
    }
}

/* Handles a joining node's request to test whether it can accept connections, from which it learns
 * whether it is behind NAT (proto/gossip.md 5.3). The test must use a new connection, so the stream
 * is sent without a node ID. With one, the transport would reuse the connection that the joining
 * node has opened. */
static void dial_back(struct core *core, const struct wire_address *wanted, struct buf *response)
{
    const struct address address = swim_address_of(wanted);
    if (response->size_bytes > 0 || !address_is_set(&address))
        return; /* One stream message opens at most one connection. */
    const struct wire_member *self = &core->config.self;
    struct wire_dial_back reply = {.has_wireguard = self->tunnel_key.size_bytes > 0};
    /* A node that is behind NAT itself only responds. If it could connect, that might just mean
     * that both nodes are at the same site, and not that other sites can. */
    if (!self->behind_nat) {
        /* The message on the new connection has no address. If another agent listens there, it
         * would take a message with an address for a request, and dial back in turn. */
        buf_auto_t call = BUF_INIT;
        wire_put_dial_back(&call, &reply);
        effects_stream(core->effects, 0, &address, bytes_of_buf(&call));
        reply.has_address = true;
        reply.address = core_member_record(core, core->node)->address;
    }
    wire_put_dial_back(response, &reply);
}

/* Returns false if the rest of the payload must be dropped. */
static bool take(struct core *core, uint64_t node, const struct address *address,
                 const struct wire_message *message, struct bytes encoded, struct buf *response)
{
    if (bans_should_drop(core, message))
        return true;
    switch (message->type) {
    case WIRE_MESSAGE_OBJECT:
    case WIRE_MESSAGE_ASSIGNMENT:
    case WIRE_MESSAGE_DECLINE:
    case WIRE_MESSAGE_NODE_STATUS:
        take_any(core, message, encoded, response);
        return true;
    case WIRE_MESSAGE_KEY_RING:
        if (response == NULL || !keys_take(core, node, &message->as.key_ring))
            core->stats.messages_rejected++;
        return true;
    case WIRE_MESSAGE_CLOCK_QUERY:
        clocks_respond(core, node, address, &message->as.clock_query);
        return true;
    case WIRE_MESSAGE_CLOCK:
        clocks_take(core, node, &message->as.clock);
        return true;
    case WIRE_MESSAGE_PATH_PROBE:
        if (path_take_probe(core, node, &message->as.path_probe))
            commits_resend_to(core, node);
        return true;
    case WIRE_MESSAGE_DIAL_BACK:
        if (response != NULL && message->as.dial_back.has_address)
            dial_back(core, &message->as.dial_back.address, response);
        return true;
    case WIRE_MESSAGE_IDENTITY_QUERY:
        if (response != NULL)
            clones_respond(core, &message->as.identity_query, response);
        return true;
    default:
        return take_replication(core, node, address, message) || take_write(core, node, message) ||
               take_control(core, node, message) ||
               take_swim(core, node, address, message, response != NULL);
    }
}

/* A node with a join token is not a member yet and may only request the keys. */
static void receive_from_joiner(struct core *core, const struct event *event)
{
    struct wire_message message;
    size_t consumed_bytes = 0;
    wire_arena_reset(&core->arena);
    enum wire_verdict verdict =
        wire_message_decode(event->payload, &core->arena, &message, &consumed_bytes);
    bool is_key_request = verdict == WIRE_OK && message.type == WIRE_MESSAGE_KEY_REQUEST &&
                          message.as.key_request.node == event->node;
    if (!is_key_request || !keys_requested(core, event->node, &event->address))
        core->stats.messages_rejected++;
}

/* Returns how many received records to gossip further. A node that is catching up gossips none,
 * because its peers already have them (proto/state.md 6.7). */
static uint32_t spread_limit(const struct core *core, uint64_t node, bool stream)
{
    if (core->lacks_state || (stream && node == core->transfer.source))
        return 0;
    return stream ? SPREAD_STREAM_MAX : UINT32_MAX;
}

static void take_payload(struct core *core, const struct event *event)
{
    buf_auto_t response = BUF_INIT;
    struct address known;
    uint64_t node = event->node;
    const struct address *address = &event->address;
    struct bytes payload = event->payload;
    bool stream = event->kind == EVENT_STREAM;
    if (stream && swim_address(core, node, &known))
        address = &known; /* Reply to the member's address, not to the stream's ephemeral port. */
    core->spread_left = spread_limit(core, node, stream);
    while (payload.size_bytes > 0) {
        struct wire_message message;
        wire_arena_reset(&core->arena); /* Nothing decoded outlives its message. */
        /* Only datagrams are checked against the cache of duplicates. A record on a stream usually
         * comes from anti-entropy, which has found that the two nodes differ, and it may need a
         * response even if this node has seen it before. */
        uint64_t key_hash = 0;
        size_t consumed_bytes =
            stream ? 0 : gossip_heard_size(core->heard, core->now, payload, &key_hash);
        enum wire_verdict verdict = WIRE_OK;
        bool heard = consumed_bytes > 0;
        if (heard)
            gossip_heard_again(core->gossip, GOSSIP_STATE, key_hash);
        else
            verdict = wire_message_decode(payload, &core->arena, &message, &consumed_bytes);
        if (verdict != WIRE_OK) {
            core->stats.messages_rejected++;
            core->stats.rejected_by_verdict[verdict]++;
            if (verdict != WIRE_UNKNOWN_TYPE)
                break; /* Stop, because the next message cannot be located. */
        } else if (!heard &&
                   !take(core, node, address, &message,
                         (struct bytes){payload.data, consumed_bytes}, stream ? &response : NULL)) {
            /* After a forged record, drop the rest of the payload, because each record costs a
             * signature check. */
            break;
        }
        payload.data += consumed_bytes;
        payload.size_bytes -= consumed_bytes;
    }
    if (response.size_bytes > 0)
        path_send(core, node, address, MEMBER_VIA_STREAM, bytes_of_buf(&response));
}

static bool admits_sender(struct core *core, const struct event *event)
{
    if (core_is_banned(core, event->node))
        core->stats.banned_rejected++;
    else if (event->by_token)
        receive_from_joiner(core, event);
    else if (outdated_rejects(core, event))
        core->stats.messages_rejected++;
    else
        return true;
    return false;
}

/* Handles a datagram or stream message. If it is a detour, the sender is a relay and the payload
 * comes from another node. Only the sender is reported to membership as a sign of life, because a
 * relay could replay old payloads to keep a dead member alive. */
void receive_payload(struct core *core, const struct event *event)
{
    const bool stream = event->kind == EVENT_STREAM;
    struct event inner = *event;
    if (!admits_sender(core, event))
        return;
    member_heard(core->members, core->now, event->node, &event->address,
                 stream ? MEMBER_VIA_STREAM : MEMBER_VIA_DATAGRAM, &core->member_output);
    swim_flush(core);
    keys_note_peer_key(core, event->node, event->key_id);
    if (stream)
        path_stream_heard(core, event->node);
    if (detour_unwrap(core, &inner) && (inner.node == event->node || admits_sender(core, &inner)))
        take_payload(core, &inner);
}
