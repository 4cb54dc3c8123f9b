#include "tests/sim/src/checks/race.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/text.h"

/* A race runs for one in this many seeds. */
#define SEEDS_CHECKED 2
#define TICK_MS       4
/* A client pauses for up to this long after a success, and after a failure. */
#define PAUSE_MS_MAX 10
#define RETRY_MS_MAX 150
/* The fault begins within this time after the clients. */
#define FAULT_AFTER_MS_MAX 40
#define FAULT_MS_MAX       4000
#define ROUND_MS_MAX       120000
#define APPLY_TRIES_MAX    10

enum race_fault {
    RACE_NO_FAULT,
    RACE_LOSS,
    RACE_SLOW_CPU,
    RACE_SLOW_SYNC,
    RACE_STALL,
    RACE_CRASH,
    RACE_POWER,
    RACE_PARTITION,
    RACE_FAULTS_COUNT
};

static void inject_race_fault(struct race *race, struct sim_node *node, uint64_t for_ms)
{
    struct sim *sim = race->sim;
    const uint64_t fault =
        sim->options.faults != 0 ? prng_below(&race->prng, RACE_FAULTS_COUNT) : 0;
    if (fault >= RACE_CRASH)
        race->failed = node;
    if (fault == RACE_LOSS) {
        sim->loss_ppm = (uint32_t)prng_below(&race->prng, 200000);
        sim_trace(sim, "loss %u ppm", sim->loss_ppm);
    } else if (fault == RACE_SLOW_CPU) {
        fault_slow_cpu(sim, node, &race->prng, for_ms);
    } else if (fault == RACE_SLOW_SYNC) {
        fault_slow_sync(sim, node, &race->prng, for_ms);
    } else if (fault == RACE_STALL) {
        fault_stall(sim, node, for_ms);
    } else if (fault == RACE_CRASH) {
        node_kill_agent(sim, node);
    } else if (fault == RACE_POWER) {
        node_power_off(sim, node);
    } else if (fault == RACE_PARTITION) {
        sim->side[node->index] = 1;
        sim_trace(sim, "m%u is partitioned", node->index);
    }
}

static void end_race_fault(struct sim *sim, struct sim_node *node)
{
    sim->loss_ppm = sim->options.loss_ppm;
    fault_heal(sim);
    node->powered = true;
    node_boot(sim, node);
}

/* Returns true if all clients are done. */
static bool run_clients(struct race *race)
{
    const uint64_t now_ms = race->sim->now_ms;
    bool all_done = true;
    for (size_t i = 0; i < race->clients_count; i++) {
        struct race_client *client = &race->clients[i];
        const bool has_failed =
            client->http.response.status == 0 || client->http.response.status >= 400;
        if (sim_http_is_busy(&client->http)) {
            client->next_ms = 0;
        } else if (client->next_ms == 0) {
            client->next_ms =
                now_ms + prng_below(&race->prng, has_failed ? RETRY_MS_MAX : PAUSE_MS_MAX);
        } else if (!client->is_done && now_ms >= client->next_ms) {
            client->is_done = race->act(race, client);
            client->next_ms = 0;
        }
        all_done = all_done && client->is_done;
    }
    return all_done;
}

/* Runs until `until_ms`, or with `awaits_clients` until they are done. Returns true if they are. */
static bool run_race(struct race *race, uint64_t until_ms, bool awaits_clients)
{
    struct sim *sim = race->sim;
    bool all_done = false;
    while (sim->now_ms < until_ms && !(awaits_clients && all_done)) {
        all_done = run_clients(race);
        if (!sim_run_until(sim, sim->now_ms + TICK_MS))
            break;
        race->observe(race);
    }
    return all_done;
}

bool race_round(struct race *race)
{
    struct sim *sim = race->sim;
    const uint64_t first = prng_below(&race->prng, sim->options.nodes);
    struct sim_node *victim = &sim->nodes[prng_below(&race->prng, sim->options.nodes)];
    const uint64_t for_ms =
        prng_between(&race->prng, 1, FAULT_MS_MAX >> prng_below(&race->prng, 8));
    race->failed = NULL;
    race->clients_count = MIN(sim->options.nodes + 1, RACE_CLIENTS_MAX);
    for (size_t i = 0; i < race->clients_count; i++)
        race->clients[i] = (struct race_client){
            .node = &sim->nodes[(first + i) % sim->options.nodes], .next_ms = sim->now_ms};
    (void)run_race(race, sim->now_ms + prng_below(&race->prng, FAULT_AFTER_MS_MAX), false);
    inject_race_fault(race, victim, for_ms);
    (void)run_race(race, sim->now_ms + for_ms, false);
    end_race_fault(sim, victim);
    race->observe(race); /* A restarted node has a view of its own for a few milliseconds. */
    if (!run_race(race, sim->now_ms + ROUND_MS_MAX, true))
        sim_break(sim, "invariant %u: a client makes no progress", race->invariant);
    for (size_t i = 0; i < race->clients_count; i++)
        sim_http_reset(&race->clients[i].http);
    return sim_await_quiet(sim, "after clients raced");
}

bool race_nodes_agree(const struct race *race)
{
    bool found = race->failed != NULL;
    for (uint32_t i = 0; i < race->sim->options.nodes && !found; i++)
        CORE_MEMBERS_FOREACH (member, race->sim->nodes[i].core) {
            found = member->status != CORE_MEMBER_ALIVE &&
                    sim_node_of(race->sim, member)->node_id == member->node;
            if (found)
                break;
        }
    return !found;
}

bool race_apply(struct race *race, const char *key, const char *manifest)
{
    struct sim *sim = race->sim;
    const struct user_write write = {
        .verb = CORE_APPLY, .key = key, .manifest = manifest, .ack = CORE_ACK_LOCAL};
    for (int i = 0; i < APPLY_TRIES_MAX && !sim->result->broken; i++) {
        const uint64_t failed_count = sim->failed_writes_count;
        request_to_api(sim, &sim->nodes[prng_below(&race->prng, sim->options.nodes)], &write);
        if (sim_await_quiet(sim, "before clients race") && sim->failed_writes_count == failed_count)
            return true;
    }
    sim_break(sim, "invariant %u: no node accepts %s", race->invariant, key);
    return false;
}

bool race_begin(struct race *race)
{
    struct sim *sim = race->sim;
    char key[64], manifest[128];
    prng_seed(&race->prng, hash64_pair(sim->options.seed, race->invariant));
    if (prng_below(&race->prng, SEEDS_CHECKED) != 0 || sim->options.no_api || sim->options.liar)
        return false;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        end_race_fault(sim, &sim->nodes[i]);
    TEXT_FORMAT(key, "namespaces//%s", race->namespace_name);
    TEXT_FORMAT(manifest, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}",
                race->namespace_name);
    return race_apply(race, key, manifest);
}

void race_end(struct race *race)
{
    char key[64];
    TEXT_FORMAT(key, "namespaces//%s", race->namespace_name);
    request_delete(race->sim, &race->sim->nodes[0], key);
    (void)sim_await_quiet(race->sim, "after a namespace was deleted");
}
