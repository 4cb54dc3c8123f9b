/* Responds to the agent, and sends it its share of the cluster's gossip. All nodes behave alike, so
 * one of them receives on average as much as each sends (proto/gossip.md 8). */
#include "base/array.h"
#include "base/big_endian.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "gossip/batches.h"
#include "gossip/gossip.h"
#include "store/sync.h"
#include "tests/bench/thousand/peers.h"

#define PROBE_PERIOD_MS  500
#define VOTERS_COUNT     7
#define ACCUSERS_COUNT   4
#define LOST_BATCHES_PPM 10000
#define AWAITED_SEQ      1

static struct buf unsent; /* Batches that are in the store, but have not reached the agent. */

static uint32_t group_size(void)
{
    uint32_t size = 16;
    while (size * size <= world.peers_count)
        size++;
    return size;
}

/* ---- Membership */

/* proto/gossip.md 6.2 */
static uint64_t peers_view;

static uint64_t view_of(const struct record *record)
{
    const struct wire_member *member = &record->value;
    return hash64_pair(hash64_pair(member->node, member->generation), member->incarnation);
}

static uint64_t view_hash(void)
{
    return peers_view ^ view_of(world.agent);
}

void send_and_ping(struct buf *payload)
{
    wire_put_ping(payload, &(struct wire_ping){.seq = AWAITED_SEQ});
    send_stream(&world.peers[0], payload);
    world.awaits_ack = true;
}

/* A peer has the agent's labels, capacity and version. */
static void sign_record(struct peer *peer)
{
    char name[16];
    uint8_t subnet[5] = {[4] = 24};
    const struct signer signer = seal_signer(&peer->identity);
    const struct address address = net_address(peer->net);
    struct wire_member member = world.agent->value;
    MEM_AUTO struct wire_label *labels =
        mem_dup(member.labels, member.labels_count * sizeof(*labels));
    TEXT_FORMAT(name, "peer-%td", peer - world.peers);
    for (size_t i = 0; i < member.labels_count; i++)
        if (bytes_equal(labels[i].value, member.name))
            labels[i].value = bytes_of_string(name);
    store_be(subnet, peer->subnet, 4);
    member.node = peer->identity.id;
    member.generation = PEERS_GENERATION;
    member.incarnation = 0;
    member.name = bytes_of_string(name);
    member.labels = labels;
    member.address = address_to_wire(&address);
    member.public_key.data = member.tunnel_key.data = peer->identity.public_key;
    member.pod_subnet = (struct bytes){subnet, sizeof(subnet)};
    peer->record = record_new_signed(NULL, &member, &signer);
    peers_view ^= view_of(peer->record);
}

void announce_members(void)
{
    buf_auto_t payload = BUF_INIT;
    for (uint32_t i = 0; i < world.peers_count; i++) {
        sign_record(&world.peers[i]);
        wire_put_member(&payload, &world.peers[i].record->value);
        peer_write_status(&world.peers[i], &payload);
    }
    wire_put_roster_query(&payload, &(struct wire_roster_query){.origin = 0});
    send_and_ping(&payload);
}

/* Like nearly all nodes of a large cluster, the agent gets no vote. */
static void take_votes(struct wire_roster roster, struct buf *reply)
{
    uint64_t voters[VOTERS_COUNT];
    if (world.has_voters)
        return;
    for (size_t i = 0, at; i < VOTERS_COUNT; i++) {
        for (at = i; at > 0 && voters[at - 1] > world.peers[i].identity.id; at--)
            voters[at] = voters[at - 1];
        voters[at] = world.peers[i].identity.id;
    }
    roster.epoch += 2;
    roster.voters = voters;
    roster.voters_count = VOTERS_COUNT;
    roster.next_count = 0;
    wire_put_roster(reply, &roster);
    world.has_voters = true;
}

/* proto/gossip.md 4.3 */
static void relay_probe(const struct wire_ping_request *request, struct buf *reply)
{
    uint8_t statement[22] = "answer", proof[SIGNER_SIGNATURE_BYTES];
    store_be(statement + 6, request->target, 8);
    store_be(statement + 14, request->challenge, 8);
    for (const struct peer *peer = world.peers; peer < world.peers + world.peers_count; peer++) {
        if (peer->identity.id != request->target || peer->is_off)
            continue;
        const struct signer signer = seal_signer(&peer->identity);
        signer.sign(signer.context, (struct bytes){statement, sizeof(statement)}, proof);
        wire_put_ack(reply, &(struct wire_ack){.seq = request->seq,
                                               .subject = request->target,
                                               .proof = {proof, sizeof(proof)}});
        return;
    }
    wire_put_nack(reply, &(struct wire_nack){.seq = request->seq});
}

/* Each accuser's suspicion is a broadcast of its own, and a death lists them all. */
static void put_accusations(const struct peer *victim, struct buf *out)
{
    const bool is_dead = victim->status == WIRE_MEMBER_STATUS_DEAD;
    uint64_t accusers[ACCUSERS_COUNT];
    for (size_t i = 0; i < ACCUSERS_COUNT; i++)
        accusers[i] = live_peer()->identity.id;
    for (size_t i = 0; i < (is_dead ? 1 : ACCUSERS_COUNT); i++)
        wire_put_accuse(out, &(struct wire_accuse){.subject = victim->identity.id,
                                                   .generation = PEERS_GENERATION,
                                                   .status = victim->status,
                                                   .accuser = accusers[i],
                                                   .accusers = accusers,
                                                   .accusers_count = is_dead ? ACCUSERS_COUNT : 0});
}

static void put_members(struct buf *out)
{
    wire_put_push_pull(out,
                       &(struct wire_push_pull){.reply = true, .members_count = world.peers_count});
    for (const struct peer *peer = world.peers; peer < world.peers + world.peers_count; peer++) {
        wire_put_member(out, &peer->record->value);
        if (peer->status != WIRE_MEMBER_STATUS_ALIVE)
            put_accusations(peer, out);
    }
}

void gossip_accusations(struct peer *victim, enum wire_member_status status)
{
    buf_auto_t payload = BUF_INIT;
    victim->status = status;
    peers_view ^= status == WIRE_MEMBER_STATUS_DEAD ? view_of(victim->record) : 0;
    put_accusations(victim, &payload);
    for (int copies = 2 * (32 - __builtin_clz(world.peers_count + 1)); copies > 0; copies--)
        send_datagram(live_peer(), &payload);
}

/* ---- Records */

void gossip_records(const struct buf *records)
{
    if (records->size_bytes > GOSSIP_SMALL_BYTES_MAX) {
        for (int i = 0; i < GOSSIP_FANOUT; i++)
            send_stream(live_peer(), records);
        return;
    }
    const uint32_t id = (uint32_t)prng_next(&world.prng);
    batches_add(world.batches, now().boot_ms, id, bytes_of_buf(records), true);
    if (!prng_chance_ppm(&world.prng, LOST_BATCHES_PPM))
        buf_append_be(&unsent, id, 4);
}

static void send_batch(struct peer *from, uint32_t id, bool is_relayed_by_agent)
{
    buf_auto_t payload = BUF_INIT;
    struct wire_batch batch = {.id = id, .records = batches_find(world.batches, id)};
    if (is_relayed_by_agent) {
        const uint64_t width = UINT64_MAX / world.peers_count * group_size();
        batch.after_node = prng_below(&world.prng, UINT64_MAX - width);
        batch.last_node = batch.after_node + width;
    }
    if (batch.records.size_bytes > 0)
        wire_put_batch(&payload, &batch);
    send_datagram(from, &payload);
}

static void send_hints(void)
{
    uint32_t ids[WIRE_BATCH_HINT_IDS_COUNT_MAX * GOSSIP_PACKETS_MAX];
    size_t count = batches_take_announcements(world.batches, now().boot_ms, ARRAY_LENGTH(ids), ids);
    while (count > 0) {
        buf_auto_t payload = BUF_INIT;
        const size_t taken = 1 + (count - 1) % WIRE_BATCH_HINT_IDS_COUNT_MAX;
        count -= taken;
        wire_put_batch_hint(&payload,
                            &(struct wire_batch_hint){.ids = ids + count, .ids_count = taken});
        for (int i = 0; i < GOSSIP_FANOUT; i++)
            send_datagram(live_peer(), &payload);
    }
}

void protocol_tick(void)
{
    static boot_ms_t probe_boot_ms;
    buf_auto_t ping = BUF_INIT;
    for (size_t at = 0; at < unsent.size_bytes; at += 4)
        send_batch(live_peer(), (uint32_t)load_be(unsent.data + at, 4),
                   prng_below(&world.prng, group_size()) == 0);
    buf_clear(&unsent);
    send_hints();
    batches_expire(world.batches, now().boot_ms);
    store_tick(world.store, now());
    if (!world.has_voters || now().boot_ms < probe_boot_ms)
        return;
    probe_boot_ms = now().boot_ms + PROBE_PERIOD_MS;
    wire_put_ping(&ping,
                  &(struct wire_ping){.target = world.agent->value.node, .view = view_hash()});
    send_datagram(live_peer(), &ping);
}

/* For each round of anti-entropy that the agent starts, a peer starts one with the agent. */
static void note_digest(const struct wire_digest *digest)
{
    buf_auto_t payload = BUF_INIT;
    if (digest->root == store_digest(world.store, NULL))
        world.equal_boot_ms = now().boot_ms;
    if (!digest->reply)
        store_put_digest(world.store, false, &payload);
    send_datagram(live_peer(), &payload);
}

static void replicate(struct peer *peer, const struct wire_message *message)
{
    buf_auto_t datagram = BUF_INIT, stream = BUF_INIT;
    struct store_change change;
    if (message->type == WIRE_MESSAGE_DIGEST)
        note_digest(&message->as.digest);
    if (message->type == WIRE_MESSAGE_BATCH_QUERY)
        for (size_t i = 0; i < message->as.batch_query.ids_count; i++)
            send_batch(peer, message->as.batch_query.ids[i], false);
    if (message->type == WIRE_MESSAGE_BATCH &&
        batches_find(world.batches, message->as.batch.id).size_bytes == 0) {
        batches_add(world.batches, now().boot_ms, message->as.batch.id, message->as.batch.records,
                    true);
        protocol_receive(peer, message->as.batch.records, false);
    }
    if (message->type == WIRE_MESSAGE_DIGEST && !message->as.digest.reply)
        store_transfer_end(world.store); /* The peers share a store, so none may keep it busy. */
    if (!store_anti_entropy(world.store, now(), message, &datagram, &stream) &&
        store_apply(world.store, now(), STORE_REMOTE, message, &change) != STORE_INVALID &&
        change.response)
        store_put_record(world.store, &change, &stream);
    if (store_transfer_state(world.store) == STORE_TRANSFER_READY)
        store_transfer_request(world.store, &stream);
    send_datagram(peer, &datagram);
    send_stream(peer, &stream);
}

/* ---- Receiving */

static void accept_commit(const struct wire_commit *commit, struct buf *reply)
{
    wire_put_commit_result(reply, &(struct wire_commit_result){.round = commit->round,
                                                               .origin = commit->origin,
                                                               .responder = commit->target,
                                                               .term = commit->term,
                                                               .view = view_hash()});
}

static void take(struct peer *peer, const struct wire_message *message, struct buf *reply)
{
    switch (message->type) {
    case WIRE_MESSAGE_MEMBER:
        if (world.agent == NULL ||
            (message->as.member.node == world.agent->value.node &&
             record_compare_age(&message->as.member, &world.agent->value) > 0))
            world.agent = record_new(NULL, &message->as.member);
        return;
    case WIRE_MESSAGE_PING:
        wire_put_ack(reply, &(struct wire_ack){.seq = message->as.ping.seq, .view = view_hash()});
        return;
    case WIRE_MESSAGE_PUSH_PULL:
        put_members(reply);
        return;
    case WIRE_MESSAGE_ACK:
        world.awaits_ack &= message->as.ack.seq != AWAITED_SEQ;
        return;
    case WIRE_MESSAGE_PING_REQUEST:
        relay_probe(&message->as.ping_request, reply);
        return;
    case WIRE_MESSAGE_ROSTER:
        take_votes(message->as.roster, reply);
        return;
    case WIRE_MESSAGE_COMMIT:
        accept_commit(&message->as.commit, reply);
        return;
    case WIRE_MESSAGE_CLOCK_QUERY:
        wire_put_clock(reply,
                       &(struct wire_clock){.sent_boot_ms = message->as.clock_query.sent_boot_ms,
                                            .wall_ms = now().wall_ms});
        return;
    default:
        replicate(peer, message);
    }
}

void protocol_receive(struct peer *peer, struct bytes payload, bool is_stream)
{
    buf_auto_t reply = BUF_INIT;
    struct wire_arena arena;
    wire_arena_init(&arena, (size_t)32 << 20);
    while (payload.size_bytes > 0 && !peer->is_off) {
        struct wire_message message;
        size_t size_bytes = 0;
        const enum wire_verdict verdict =
            wire_message_decode(payload, &arena, &message, &size_bytes);
        require(verdict == WIRE_OK || verdict == WIRE_UNKNOWN_TYPE, wire_verdict_name(verdict));
        if (verdict == WIRE_OK)
            take(peer, &message, &reply);
        payload = (struct bytes){payload.data + size_bytes, payload.size_bytes - size_bytes};
    }
    wire_arena_fini(&arena);
    (is_stream ? send_stream : send_datagram)(peer, &reply);
}
