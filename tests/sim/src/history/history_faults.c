/* Runs the `--history` mode: one fault after another, while the clients write. */
#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/majority.h"
#include "shoal/shutdown.h"
#include "shoal/volume_moves.h"
#include "tests/sim/src/cluster/damage.h"
#include "tests/sim/src/history/history.h"

#define TICK_MS      2
#define FAULT_MS_MAX 12000
#define CALM_MS_MIN  1500
#define CALM_MS_MAX  4000
/* Longer than the time after a membership change in which writes take extra steps. */
#define LONG_CALM_MS    31000
#define DETECTION_MS    6000
#define SHUTDOWN_MS_MAX 60000
#define GOSSIP_MS       300
#define SKEW_MS_MAX     3600000
/* Nodes beyond this number may join while the clients run. */
#define FOUNDERS_MIN 3

#define DEFINITION                                                                                 \
    "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: "      \
    "registers.example.com}, spec: {group: example.com, scope: Namespaced, names: {plural: "       \
    "registers, kind: Register}, versions: [{name: v1, served: true, storage: true, "              \
    "subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, "                        \
    "x-kubernetes-preserve-unknown-fields: true}}}]}}"

static void run_clients(struct history *history, uint64_t for_ms)
{
    struct sim *sim = history->sim;
    const uint64_t until_ms = sim->now_ms + for_ms;
    while (sim->now_ms < until_ms && sim_run_until(sim, sim->now_ms + TICK_MS)) {
        (void)history_tick(history);
        for (uint32_t i = 0; i < history->joined_count; i++)
            if (history_must_reject(history, &sim->nodes[i]) &&
                core_sees_majority(sim->nodes[i].core))
                sim_break(sim, "invariant 179: m%u has not noticed that it lost the majority", i);
    }
}

/* Cuts off fewer than half of the voters, and at most half of the nodes. */
static void partition(struct history *history, enum sim_fault kind)
{
    struct sim *sim = history->sim;
    const uint32_t count = history->joined_count;
    const uint64_t first = prng_below(&history->prng, count);
    uint64_t nodes_left = prng_between(&history->prng, 1, count > 2 ? (count - 1) / 2 : 1);
    uint32_t voters_count = 0, cut_voters_count = 0;
    for (uint32_t i = 0; i < count; i++)
        voters_count += core_is_voter(sim->nodes[i].core);
    for (uint32_t i = 0; i < count && nodes_left > 0; i++) {
        struct sim_node *node = &sim->nodes[(first + i) % count];
        if (core_is_voter(node->core) && ++cut_voters_count * 2 >= voters_count)
            continue;
        sim->side[node->index] = 1;
        nodes_left--;
        if (sim_has_fault(sim, SIM_FAULT_CLOCK))
            node->clock_skew_ms = (int64_t)prng_below(&history->prng, SKEW_MS_MAX);
        sim_trace(sim, "m%u is cut off (%s)", node->index, sim_fault_name(kind));
    }
    sim->one_way = kind == SIM_FAULT_ONE_WAY;
    if (kind == SIM_FAULT_BRIDGE)
        sim->bridge = (uint32_t)((first + count - 1) % count);
    history->partition_ms = sim->now_ms;
    history->is_partial = kind != SIM_FAULT_PARTITION;
}

static void begin_fault(struct history *history, uint64_t for_ms)
{
    static const enum sim_fault kinds[] = {
        SIM_FAULT_PARTITION, SIM_FAULT_PARTITION, SIM_FAULT_PARTITION, SIM_FAULT_ONE_WAY,
        SIM_FAULT_BRIDGE,    SIM_FAULT_STALL,     SIM_FAULT_CRASH,     SIM_FAULT_POWER};
    struct sim *sim = history->sim;
    struct sim_node *node = &sim->nodes[prng_below(&history->prng, history->joined_count)];
    const enum sim_fault kind = kinds[prng_below(&history->prng, ARRAY_LENGTH(kinds))];
    if (!sim_has_fault(sim, kind) || history->joined_count == 1)
        return;
    sim->result->faults++;
    if (kind == SIM_FAULT_STALL)
        fault_stall(sim, node, for_ms);
    else if (kind == SIM_FAULT_CRASH)
        node_kill_agent(sim, node);
    else if (kind == SIM_FAULT_POWER)
        node_power_off(sim, node);
    else
        partition(history, kind);
    history_note_fault(history);
}

/* Also starts a node that is new. */
static void end_fault(struct history *history)
{
    struct sim *sim = history->sim;
    fault_heal(sim);
    history->partition_ms = 0;
    sim_trace(sim, "the fault ends");
    for (uint32_t i = 0; i < history->joined_count; i++) {
        sim->nodes[i].clock_skew_ms = 0;
        sim->nodes[i].powered = true;
        node_boot(sim, &sim->nodes[i]);
    }
}

/* ---- The loss of a voter */

static struct sim_node *first_voter(const struct history *history)
{
    uint32_t i = 0;
    while (i + 1 < history->joined_count && !core_is_voter(history->sim->nodes[i].core))
        i++;
    return &history->sim->nodes[i];
}

static void expect_conditional_write(struct history *history, const char *when)
{
    const size_t first = history->writes_count;
    for (uint64_t ms = 0; ms < LONG_CALM_MS && history->joined_count > 1; ms += CALM_MS_MIN) {
        run_clients(history, CALM_MS_MIN);
        for (size_t i = first; i < history->writes_count; i++)
            if (history->writes[i].verb != HISTORY_APPLY && history->writes[i].status / 100 == 2)
                return;
    }
    if (history->joined_count > 1)
        sim_break(history->sim, "invariant 179: no conditional write succeeds %s", when);
}

/* An administrator sees all nodes up before the next one is stopped. */
static void await_all_nodes(struct history *history)
{
    end_fault(history);
    run_clients(history, DETECTION_MS);
}

static void reboot_voter(struct history *history)
{
    struct sim *sim = history->sim;
    struct sim_node *node = first_voter(history);
    const uint64_t give_up_ms = sim->now_ms + SHUTDOWN_MS_MAX;
    sim_trace(sim, "m%u shuts down", node->index);
    node_step(sim, node, &(struct event){.kind = EVENT_SHUTDOWN});
    while (!sim->result->broken && !core_shutdown_is_done(node->core)) {
        run_clients(history, GOSSIP_MS);
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 179: the shutdown of m%u does not end", node->index);
    }
    node_power_off(sim, node);
    history_note_fault(history);
    expect_conditional_write(history, "after a shutdown");
    await_all_nodes(history);
}

/* The steps of `shoal node remove`. Of two nodes, the other one takes over first. */
static void remove_voter(struct history *history)
{
    static const struct core_register_request reset = {.verb = CORE_ROSTER_RESET};
    struct sim *sim = history->sim;
    struct sim_node *voter = first_voter(history), *other = &sim->nodes[voter->index == 0];
    char key[CORE_REMOVAL_KEY_BYTES];
    buf_auto_t names = BUF_INIT;
    (void)core_removal_key(core_self(voter->core), key);
    for (size_t i = 0; i < history->joined_count * HISTORY_CLIENTS; i++)
        if (history->clients[i].write != 0 && history->joined_count == 2)
            history->writes[history->clients[i].write - 1].spans_takeover = true;
    node_power_off(sim, voter);
    history_note_fault(history);
    run_clients(history, FAULT_MS_MAX);
    sim_trace(sim, "m%u removes m%u", other->index, voter->index);
    if (core_needs_takeover(other->core, &names))
        request_send(
            sim, other,
            (struct core_request){
                .verb = CORE_REGISTER, .key = "", .body = bytes_of_buf(&names), .strong = &reset});
    request_send(
        sim, other,
        (struct core_request){.verb = CORE_APPLY, .key = key, .body = bytes_of_string("{}")});
    expect_conditional_write(history, "after a removal");
    if (core_get(other->core, key) == NULL)
        sim_break(sim, "invariant 179: m%u is not removed", voter->index);
    await_all_nodes(history);
}

static void cut_off(struct history *history, const struct sim_node *node, bool leaves_majority)
{
    fault_heal(history->sim);
    history->sim->side[node->index] = 1;
    history->partition_ms = history->sim->now_ms;
    history->is_partial = !leaves_majority;
    sim_trace(history->sim, "m%u is cut off", node->index);
    history_note_fault(history);
}

/* With three voters, the damaged one returns to the one that has missed the writes, while the only
 * intact copy is cut off. No side then has a majority of intact voters. */
static void damage_voter(struct history *history)
{
    struct sim *sim = history->sim;
    struct sim_node *voter = first_voter(history);
    const uint32_t count = sim->options.nodes;
    if (count > 2)
        cut_off(history, &sim->nodes[(voter->index + 1) % count], true);
    run_clients(history, DETECTION_MS + CALM_MS_MIN);
    node_kill_agent(sim, voter);
    history_note_fault(history);
    node_damage_disk(sim, voter, count > 2 && prng_below(&history->prng, 2) == 0);
    if (count > 2)
        cut_off(history, &sim->nodes[(voter->index + 2) % count], count > 4);
    node_boot(sim, voter);
    run_clients(history, 2 * FAULT_MS_MAX);
    await_all_nodes(history);
    expect_conditional_write(history, "after a voter's disk was damaged");
}

static void run_faults(struct history *history)
{
    struct sim *sim = history->sim;
    struct prng *prng = &history->prng;
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    while (sim->now_ms < end_ms && !sim->result->broken) {
        const uint64_t for_ms = prng_between(prng, 1, FAULT_MS_MAX >> prng_below(prng, 4) / 3 * 3);
        run_clients(history, prng_between(prng, CALM_MS_MIN, CALM_MS_MAX));
        begin_fault(history, for_ms);
        run_clients(history, for_ms);
        if (history->joined_count < sim->options.nodes && prng_below(prng, 2) == 0)
            history->joined_count++;
        end_fault(history);
    }
    run_clients(history, CALM_MS_MIN);
    history->joined_count = sim->options.nodes;
    await_all_nodes(history);
    if (sim->options.nodes > 1)
        damage_voter(history);
    reboot_voter(history);
    if (sim->options.nodes == 2)
        reboot_voter(history);
    if (sim->options.nodes > 1)
        remove_voter(history);
    history->is_stopping = true;
    const uint64_t give_up_ms = sim->now_ms + SIM_RESPONSE_MS_MAX;
    while (!history_tick(history) && sim_run_until(sim, sim->now_ms + TICK_MS))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 179: a request gets no response");
}

void history_run(struct sim *sim)
{
    const uint32_t nodes = sim->options.nodes;
    const size_t clients_count = (size_t)nodes * HISTORY_CLIENTS;
    struct history history = {.sim = sim,
                              .clients = MEM_NEW_ARRAY(struct history_client, clients_count)};
    prng_seed(&history.prng, hash64_pair(sim->options.seed, 179));
    history.joined_count =
        nodes > FOUNDERS_MIN ? nodes - (uint32_t)prng_below(&history.prng, 2) : nodes;
    for (size_t i = 0; i < clients_count; i++)
        history.clients[i] =
            (struct history_client){.node = &sim->nodes[i / HISTORY_CLIENTS], .is_away = true};
    end_fault(&history);
    if (sim_run_until(sim, sim->now_ms + CALM_MS_MAX))
        request_write(sim, &sim->nodes[0], CORE_APPLY,
                      "customresourcedefinitions.apiextensions.k8s.io//registers.example.com",
                      DEFINITION);
    (void)sim_run_until(sim,
                        sim->now_ms + (prng_below(&history.prng, 4) != 0 ? LONG_CALM_MS : 1000));
    history.begin_ms = sim->now_ms;
    run_faults(&history);
    if (sim_await_quiet(sim, "after the last fault"))
        history_check(&history);
    for (size_t i = 0; i < clients_count; i++)
        sim_http_reset(&history.clients[i].http);
    mem_free(history.clients);
    mem_free(history.writes);
}
