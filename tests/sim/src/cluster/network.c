/* The simulated network: latency, loss, duplication, reordering and partitions. A stream is either
 * delivered or fails. Packets are not encrypted, but reach only nodes that have their key. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "tests/sim/src/cluster/firewall.h"
#include "tests/sim/src/cluster/nat.h"
#include "tests/sim/src/sim_internal.h"

#define LATENCY_MIN_MS 0
#define LATENCY_MAX_MS 3
/* Nodes that simulate a newer version append an unknown message to payloads up to this size. */
#define UPDATES_BELOW_BYTES 1100
/* Time until an attempt to connect to an unreachable node fails. */
#define CONNECT_TIMEOUT_MS 3000

struct address sim_address(uint32_t node)
{
    struct address address = {.port = SIM_PORT};
    address.ip[10] = address.ip[11] = 0xff;
    address.ip[12] = 10;
    address.ip[13] = (uint8_t)(node >> 16);
    address.ip[14] = (uint8_t)(node >> 8);
    address.ip[15] = (uint8_t)node;
    return address;
}

struct address sim_current_address(const struct sim *sim, uint32_t node)
{
    return sim_address((node + sim->address_shift) % sim->options.nodes);
}

/* After a shift, a packet may reach a node that lacks the key for which it was sealed. */
static bool is_misdirected(const struct sim *sim, uint32_t to, const struct effect *effect)
{
    return sim->address_shift != 0 && effect->node != 0 && effect->node != sim->nodes[to].node_id;
}

static uint32_t node_at(const struct sim *sim, const struct address *address)
{
    uint32_t index =
        (uint32_t)address->ip[13] << 16 | (uint32_t)address->ip[14] << 8 | address->ip[15];
    ASSERT(index < sim->options.nodes);
    return (index + sim->options.nodes - sim->address_shift % sim->options.nodes) %
           sim->options.nodes;
}

struct sim_node *sim_node_of(const struct sim *sim, const struct core_member *member)
{
    struct address address;
    for (uint32_t i = 0; sim->address_shift != 0 && i < sim->options.nodes; i++)
        if (sim->nodes[i].node_id == member->record->node)
            return &sim->nodes[i];
    memcpy(address.ip, member->record->address.ip, sizeof(address.ip));
    return &sim->nodes[node_at(sim, &address)];
}

bool sim_reaches(const struct sim *sim, uint32_t from, uint32_t to)
{
    if (!sim->nodes[from].powered || !sim->nodes[to].powered)
        return false;
    if (sim->side[from] == sim->side[to] || !sim->partitioned || from == sim->bridge ||
        to == sim->bridge)
        return true;
    return sim->one_way && sim->side[from] < sim->side[to];
}

uint64_t sim_latency_ms(const struct sim *sim, struct prng *prng)
{
    if (prng_chance_ppm(prng, sim->mix.late_ppm))
        return prng_between(prng, LATENCY_MAX_MS, sim->mix.late_max_ms);
    return prng_between(prng, LATENCY_MIN_MS, LATENCY_MAX_MS);
}

static uint64_t latency_ms(struct sim *sim)
{
    return sim_latency_ms(sim, &sim->prng);
}

/* The distant nodes are those behind NAT, or else the last one. */
static uint64_t distance_ms(const struct sim *sim, uint32_t node)
{
    return nat_hides(sim, node) || node + 1 == sim->options.nodes ? sim->options.distance_ms : 0;
}

static struct sim_event event_to(const struct sim *sim, enum sim_event_kind kind, uint32_t from,
                                 uint32_t to, uint64_t in_ms)
{
    return (struct sim_event){.kind = kind,
                              .from = from,
                              .to = to,
                              .at_ms = node_time_ms(sim, &sim->nodes[from]) + in_ms +
                                       distance_ms(sim, from) + distance_ms(sim, to),
                              .incarnation = sim->nodes[to].incarnation,
                              .address = nat_source(sim, from, sim_current_address(sim, from))};
}

static struct bytes payload_of(const struct sim_node *node, struct bytes payload)
{
    struct bytes updates = node_unknown_messages();
    if (!node->newer || payload.size_bytes > UPDATES_BELOW_BYTES)
        return sim_copy(payload);
    uint8_t *data = mem_alloc(1, payload.size_bytes + updates.size_bytes);
    memcpy(data, payload.data, payload.size_bytes);
    memcpy(data + payload.size_bytes, updates.data, updates.size_bytes);
    return (struct bytes){data, payload.size_bytes + updates.size_bytes};
}

struct key_search {
    uint8_t wanted_id; /* 0 for the sealing key. */
    uint8_t found_id;
};

static bool match_key(void *context, const struct core_key *key)
{
    struct key_search *search = context;
    if (search->wanted_id == 0 ? key->seals : key->id == search->wanted_id)
        search->found_id = key->id;
    return search->found_id == 0;
}

uint8_t sim_sealing_key(const struct sim_node *node)
{
    struct key_search search = {.wanted_id = 0};
    core_each_key(node->core, match_key, &search);
    return search.found_id;
}

bool sim_has_key(const struct sim_node *node, uint8_t key_id)
{
    struct key_search search = {.wanted_id = key_id};
    core_each_key(node->core, match_key, &search);
    return search.found_id == key_id;
}

static uint8_t key_of(const struct sim_node *sender, const struct effect *effect)
{
    return effect->key_id != 0 || sender->core == NULL ? effect->key_id : sim_sealing_key(sender);
}

/* Counts a packet on the links of both nodes, and delays a stream until they have carried it. */
static void carry(struct sim *sim, struct sim_event *event)
{
    for (int i = 0; i < 2; i++) {
        struct sim_link *link = &sim->nodes[i == 0 ? event->from : event->to].link;
        link->carried_bytes += event->payload.size_bytes;
        if (link->bytes_per_ms != 0 && event->kind == SIM_STREAM)
            event->at_ms = link->busy_until_ms = max_u64(link->busy_until_ms, event->at_ms) +
                                                 event->payload.size_bytes / link->bytes_per_ms;
    }
    sim_schedule(sim, event);
}

void sim_send_datagram(struct sim *sim, uint32_t from, const struct effect *effect)
{
    uint32_t to = node_at(sim, &effect->address);
    sim->result->datagrams++;
    sim->result->datagram_bytes += effect->payload.size_bytes;
    bool lost = prng_chance_ppm(&sim->prng, sim->loss_ppm);
    bool twice = prng_chance_ppm(&sim->prng, sim->mix.duplicate_ppm);
    if (lost || !sim_reaches(sim, from, to) || !firewall_passes_datagram(sim, from, to) ||
        !nat_passes_datagram(sim, from, to, &effect->address))
        return;
    if (sim->nodes[to].core == NULL) { /* No agent runs, so the host reports a closed port. */
        if (sim_reaches(sim, to, from)) {
            struct sim_event rejected = event_to(sim, SIM_REJECTED, to, from, latency_ms(sim));
            sim_schedule(sim, &rejected);
        }
        return;
    }
    if (is_misdirected(sim, to, effect))
        return;
    const uint8_t key_id = key_of(&sim->nodes[from], effect);
    for (int i = 0; i <= (int)twice && sim_has_key(&sim->nodes[to], key_id); i++) {
        struct sim_event event = event_to(sim, SIM_DATAGRAM, from, to, latency_ms(sim));
        event.key_id = key_id;
        event.payload = payload_of(&sim->nodes[from], effect->payload);
        carry(sim, &event);
    }
}

void sim_send_stream(struct sim *sim, uint32_t from, const struct effect *effect)
{
    uint32_t to = node_at(sim, &effect->address);
    sim->result->streams++;
    sim->result->stream_bytes += effect->payload.size_bytes;
    bool both = sim_reaches(sim, from, to) && sim_reaches(sim, to, from) &&
                firewall_passes_stream(sim, from, to) && nat_passes_stream(sim, from, to);
    const uint8_t key_id = key_of(&sim->nodes[from], effect);
    if (both && sim->nodes[to].core != NULL && sim_has_key(&sim->nodes[to], key_id) &&
        !is_misdirected(sim, to, effect)) {
        struct sim_event event = event_to(sim, SIM_STREAM, from, to, 1 + latency_ms(sim));
        event.key_id = key_id;
        event.payload = payload_of(&sim->nodes[from], effect->payload);
        carry(sim, &event);
        return;
    }
    struct sim_event failed =
        event_to(sim, SIM_STREAM_FAILED, to, from, both ? latency_ms(sim) : CONNECT_TIMEOUT_MS);
    failed.number = effect->node;
    sim_schedule(sim, &failed);
}

static void lose_watch(struct sim *sim, uint32_t watcher, uint32_t watched, uint64_t node,
                       uint64_t in_ms)
{
    struct sim_event lost = event_to(sim, SIM_WATCH_LOST, watched, watcher, in_ms);
    lost.number = node;
    sim_schedule(sim, &lost);
}

void sim_watch(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    node->watched = SIM_NO_NODE;
    if (effect->node == 0)
        return;
    uint32_t to = node_at(sim, &effect->address);
    bool both = sim_reaches(sim, node->index, to) && sim_reaches(sim, to, node->index) &&
                firewall_lets_connect(sim, node->index, to) && !nat_hides(sim, to);
    if (both && sim->nodes[to].core != NULL && sim->nodes[to].node_id == effect->node)
        node->watched = to;
    else
        lose_watch(sim, node->index, to, effect->node, both ? latency_ms(sim) : CONNECT_TIMEOUT_MS);
}

/* Tells the nodes that watch `node` that their watch connection has closed. Skips unreachable ones,
 * since watches are only an optimization. */
void sim_close_watches(struct sim *sim, const struct sim_node *node)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *watcher = &sim->nodes[i];
        if (watcher->core == NULL || watcher->watched != node->index)
            continue;
        watcher->watched = SIM_NO_NODE;
        if (sim_reaches(sim, node->index, i))
            lose_watch(sim, i, node->index, node->node_id, latency_ms(sim));
    }
}
