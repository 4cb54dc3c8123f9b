/* The `joins` scenario statement. In each round, three nodes have a large state that others lack.
 *
 * Invariant 288: the link of such a node carries at most 1.2 times the state. */
#include "tests/sim/src/scenario/joins.h"

#include <string.h>

#include "base/bytes.h"
#include "base/text.h"

#define SOURCES_COUNT 3
#define STATE_BYTES   4000000
#define SMALL_BYTES   300
#define LARGE_BYTES   100000
#define POLL_MS       10
#define JOIN_MS_MAX   300000
#define WRITES_COUNT  10
/* A concurrent write can arrive as a proposal, with a query for its confirmation, and in a page. */
#define COPIES_PER_WRITE 3

enum join_arrival { JOIN_ALONE, JOIN_TOGETHER, JOIN_RETURN, JOIN_HEAL, JOIN_ARRIVALS_COUNT };
enum join_fault { JOIN_CALM, JOIN_KILL, JOIN_SOURCE_DIES, JOIN_LINK_DROPS, JOIN_FAULTS_COUNT };

struct join_round {
    enum join_arrival arrival;
    enum join_fault fault;
    uint32_t nodes_count;
    bool has_writes;
    bool has_backlog; /* The sources are still gossiping the state. */
    struct buf body;
    uint64_t state_bytes, writes_count;
};

/* Gives the same objects to all sources, without the cost of replicating them. */
static void fill_sources(struct sim *sim, struct join_round *round)
{
    buf_auto_t payload = BUF_INIT;
    const uint64_t hlc = node_now(sim, &sim->nodes[0]).wall_ms << 16;
    for (uint32_t i = 1; payload.size_bytes < STATE_BYTES; i++) {
        char key[48];
        TEXT_FORMAT(key, "configmaps/default/j%u", i);
        struct wire_object object = {.key = bytes_of_string(key),
                                     .version = {.hlc = hlc + i, .node = sim->nodes[0].node_id},
                                     .generation = 1,
                                     .body = bytes_of_buf(&round->body)};
        memcpy(object.uid, &i, sizeof(i));
        wire_put_object(&payload, &object);
    }
    round->state_bytes = payload.size_bytes;
    for (uint32_t i = 0; i < SOURCES_COUNT; i++) {
        const struct sim_node *from = &sim->nodes[(i + 1) % SOURCES_COUNT];
        node_step(sim, &sim->nodes[i],
                  &(struct event){.kind = round->has_backlog ? EVENT_DATAGRAM : EVENT_STREAM,
                                  .node = from->node_id,
                                  .address = sim_address(from->index),
                                  .payload = bytes_of_buf(&payload)});
    }
}

static void boot_range(struct sim *sim, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end; i++) {
        sim->nodes[i].powered = true;
        node_boot(sim, &sim->nodes[i]);
    }
}

static void prepare_join(struct sim *sim, struct join_round *round)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        node_power_off(sim, &sim->nodes[i]);
        node_lose_disk(sim, &sim->nodes[i]);
        sim->nodes[i].node_id = prng_next(&sim->fault_prng) | 1;
        sim->nodes[i].link = (struct sim_link){.bytes_per_ms = 0};
    }
    slowdowns_end(sim);
    boot_range(sim, 0, round->arrival >= JOIN_RETURN ? round->nodes_count : SOURCES_COUNT);
    (void)sim_run_until(sim, sim->now_ms + 10000);
    for (uint32_t i = SOURCES_COUNT; i < round->nodes_count; i++) {
        sim->side[i] = 1;
        if (round->arrival == JOIN_RETURN)
            node_power_off(sim, &sim->nodes[i]);
    }
    fill_sources(sim, round);
    (void)sim_run_until(sim, sim->now_ms + (round->has_backlog ? 1000 : 20000));
    for (uint32_t i = SOURCES_COUNT; i < round->nodes_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        /* From 1 to 512 Mbit/s. */
        node->link = (struct sim_link){.bytes_per_ms = 125u << 3 * prng_below(&sim->fault_prng, 4)};
        if (prng_below(&sim->fault_prng, 3) == 0)
            fault_slow_cpu(sim, node, &sim->fault_prng, JOIN_MS_MAX);
        if (prng_below(&sim->fault_prng, 3) == 0)
            fault_slow_sync(sim, node, &sim->fault_prng, JOIN_MS_MAX);
    }
    fault_heal(sim);
    boot_range(sim, SOURCES_COUNT, round->nodes_count);
}

/* Loses the streams on their way to the node, and returns the sender of the largest, or NULL. */
static struct sim_node *lose_streams(struct sim *sim, const struct sim_node *node)
{
    const struct sim_event *largest = NULL;
    for (size_t i = 0; i < sim->heap_count; i++) {
        struct sim_event *event = sim->heap[i].event;
        if (event->kind != SIM_STREAM || event->to != node->index)
            continue;
        event->incarnation = 0;
        if (largest == NULL || event->payload.size_bytes > largest->payload.size_bytes)
            largest = event;
    }
    return largest != NULL ? &sim->nodes[largest->from] : NULL;
}

/* Returns false if there is nothing to interrupt right now. */
static bool interrupt_join(struct sim *sim, struct sim_node *node, enum join_fault fault)
{
    struct sim_node *source = lose_streams(sim, node);
    if (source == NULL)
        return false;
    if (fault == JOIN_KILL) {
        node_kill_agent(sim, node);
        node_boot(sim, node);
    } else if (fault == JOIN_SOURCE_DIES) {
        node_power_off(sim, source);
    } else {
        sim->side[node->index] = 1;
        (void)sim_run_until(sim, sim->now_ms + prng_between(&sim->fault_prng, 100, 20000));
        fault_heal(sim);
    }
    return true;
}

static void write_during_join(struct sim *sim, struct join_round *round)
{
    char key[48];
    struct sim_node *node = &sim->nodes[round->writes_count++ % SOURCES_COUNT];
    TEXT_FORMAT(key, "configmaps/default/w%u", (unsigned)round->writes_count);
    if (node->core != NULL)
        request_send(sim, node,
                     (struct core_request){.verb = CORE_APPLY,
                                           .key = key,
                                           .body = bytes_of_buf(&round->body),
                                           .commit = CORE_COMMIT_COORDINATED,
                                           .ack = CORE_ACK_MAJORITY});
}

static uint64_t held_bytes(const struct sim_node *node)
{
    struct core_stats stats;
    core_stats(node->core, &stats);
    return stats.records_bytes;
}

/* Checks a node once it has caught up, and then stops limiting its link. */
static bool has_joined(struct sim *sim, const struct join_round *round, struct sim_node *node)
{
    const struct sim_node *source = &sim->nodes[sim->nodes[0].core == NULL];
    struct core_stats ours, theirs;
    if (node->core == NULL || node->link.bytes_per_ms == 0)
        return true;
    core_stats(node->core, &ours);
    core_stats(source->core, &theirs);
    if (!core_has_synchronized(node->core) || ours.objects != theirs.objects)
        return false;
    const uint64_t written_bytes = COPIES_PER_WRITE * round->writes_count * round->body.size_bytes;
    const double ratio =
        ((double)node->link.carried_bytes - (double)written_bytes) / (double)round->state_bytes;
    sim_trace(sim, "m%u has joined: %.3f times the state at %u kB/s", node->index, ratio,
              node->link.bytes_per_ms);
    if (ratio > 1.2)
        sim_break(sim, "invariant 288: m%u transferred %.2f times the state", node->index, ratio);
    node->link.bytes_per_ms = 0;
    return true;
}

static void play_join(struct sim *sim, struct join_round *round)
{
    struct sim_node *node = &sim->nodes[SOURCES_COUNT];
    const uint64_t fault_bytes =
        prng_between(&sim->fault_prng, STATE_BYTES / 10, STATE_BYTES * 9 / 10);
    const uint64_t give_up_ms = sim->now_ms + JOIN_MS_MAX;
    for (bool is_done = false; !is_done && sim_run_until(sim, sim->now_ms + POLL_MS);) {
        if (round->fault != JOIN_CALM && held_bytes(node) > fault_bytes &&
            interrupt_join(sim, node, round->fault))
            round->fault = JOIN_CALM;
        if (round->has_writes &&
            round->writes_count < held_bytes(node) * WRITES_COUNT / STATE_BYTES &&
            round->writes_count + 1 < WRITES_COUNT)
            write_during_join(sim, round);
        is_done = true;
        for (uint32_t i = SOURCES_COUNT; i < round->nodes_count; i++)
            is_done &= has_joined(sim, round, &sim->nodes[i]);
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 150: a node does not get the state");
    }
}

void joins_run(struct sim *sim, uint64_t rounds_count)
{
    for (uint64_t i = 0; i < rounds_count && !sim->result->broken; i++) {
        struct prng *prng = &sim->fault_prng;
        struct join_round round = {.arrival = (enum join_arrival)(i % JOIN_ARRIVALS_COUNT),
                                   .body = BUF_INIT};
        const int body_bytes = prng_below(prng, 2) == 0 ? SMALL_BYTES : LARGE_BYTES;
        const bool are_several = round.arrival == JOIN_TOGETHER || round.arrival == JOIN_HEAL;
        round.fault = (enum join_fault)prng_below(prng, JOIN_FAULTS_COUNT);
        round.has_writes = prng_below(prng, 2) == 0;
        round.has_backlog = body_bytes == SMALL_BYTES && round.arrival == JOIN_ALONE;
        round.nodes_count = are_several ? sim->options.nodes : SOURCES_COUNT + 1;
        buf_printf(&round.body, "{\"data\":{\"a\":\"%0*d\"}}", body_bytes, 0);
        sim_trace(sim, "join round: arrival %d, fault %d, writes %d, objects of %d bytes",
                  round.arrival, round.fault, round.has_writes, body_bytes);
        prepare_join(sim, &round);
        play_join(sim, &round);
        buf_fini(&round.body);
    }
}
