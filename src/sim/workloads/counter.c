/* Invariant 49: of the conditional writes with one base, exactly one wins while nodes agree on who
 * is alive. Clients on several nodes read a counter from their own node and write back the next
 * value, on the condition that its version is unchanged. Meanwhile one node fails and returns, or
 * the network is partitioned. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/coordinator.h"
#include "shoal/volume_moves.h"
#include "src/sim/sim_internal.h"

#define KEY         "configmaps/default/counter"
#define PREFIX      "{\"data\":{\"n\":\""
#define CLIENTS_MAX 4
#define VALUES_MAX  8192
/* A client pauses for up to this long between increments. */
#define PAUSE_MS_MAX 30
#define TICK_MS      2
/* Each phase runs for at least PHASE_MS, and until every client has had an increment accepted. */
#define PHASE_MS     300
#define PHASE_MS_MAX 20000
/* Longer than any request can wait for its coordinator. */
#define REPLY_MS_MAX 25000

enum fault { FAULT_CRASH, FAULT_RESTART, FAULT_POWER, FAULT_STALL, FAULT_PARTITION, FAULTS_COUNT };

struct client {
    struct sim_node *node;
    uint64_t request; /* 0 while the client pauses. */
    uint64_t incarnation, value, next_ms;
    bool has_won; /* In the current phase. */
};

struct sim_counter {
    struct prng prng;
    struct client clients[CLIENTS_MAX];
    size_t clients_count;
    bool is_stopping;
    /* Some node has considered a running node dead, so the guarantee does not apply. */
    bool disagreed;
    const struct sim_node *victim; /* The node that was stopped on purpose. */
    uint64_t accepted_count, doubtful_count, highest;
    uint64_t repeated; /* A value that was acknowledged twice, or 0. */
    bool accepted[VALUES_MAX];
};

static bool read_counter(const struct sim_node *node, uint64_t *ret_hlc, uint64_t *ret_value)
{
    char text[64];
    const struct store_object *object = core_get(node->core, KEY);
    if (object == NULL)
        return false;
    *ret_hlc = object->version.hlc;
    TEXT_FORMAT(text, "%.*s", (int)object->body.size_bytes, (const char *)object->body.data);
    *ret_value = strtoull(text + strlen(PREFIX), NULL, 10);
    return true;
}

/* Creates the counter with the value 1 if the client's node does not have it. */
static void increment(struct sim *sim, struct client *client)
{
    char body[64];
    uint64_t hlc = 0, value = 0;
    bool exists = read_counter(client->node, &hlc, &value);
    if (value + 1 >= VALUES_MAX)
        return;
    client->value = value + 1;
    client->request = sim->requests + 1;
    client->incarnation = client->node->incarnation;
    int length = snprintf(body, sizeof(body), PREFIX "%" PRIu64 "\"}}", client->value);
    request_send(
        sim, client->node,
        (struct core_request){.verb = exists ? CORE_REPLACE : CORE_CREATE,
                              .key = KEY,
                              .body = {(const uint8_t *)body, (size_t)length},
                              .precondition_hlc = hlc,
                              /* The API's default, or an explicit level. */
                              .ack = client->value % 2 == 0 ? CORE_ACK_SHOWN : CORE_ACK_LOCAL,
                              .ack_timeout_ms = 100,
                              .commit = CORE_COMMIT_COORDINATED});
}

bool counter_reply(struct sim *sim, const struct effect *effect)
{
    struct sim_counter *counter = sim->counter;
    for (size_t i = 0; counter != NULL && i < counter->clients_count; i++) {
        struct client *client = &counter->clients[i];
        if (client->request != effect->request)
            continue;
        sim_trace(sim, "m%u writes %" PRIu64 " to the counter: %s", client->node->index,
                  client->value, error_code_name(effect->code));
        client->request = 0;
        client->next_ms = sim->now_ms + prng_below(&counter->prng, PAUSE_MS_MAX);
        counter->doubtful_count += effect->code == ERROR_TIMEOUT;
        if (effect->code != ERROR_NONE)
            return true;
        if (counter->accepted[client->value])
            counter->repeated = client->value;
        counter->accepted[client->value] = client->has_won = true;
        counter->accepted_count++;
        if (client->value > counter->highest)
            counter->highest = client->value;
        return true;
    }
    return false;
}

/* Of two nodes, only the voter accepts conditional writes without the other. */
static bool is_in_minority(const struct sim *sim, const struct sim_node *node)
{
    if (sim->options.nodes > 2)
        return sim->side[node->index] != 0;
    return !core_is_voter(node->core) &&
           (sim->side[0] != sim->side[1] || sim->nodes[1 - node->index].core == NULL);
}

/* Lets the clients act. Returns true once all have won in this phase, or have stopped. */
static bool tick(struct sim *sim)
{
    struct sim_counter *counter = sim->counter;
    bool done = true;
    for (size_t i = 0; i < counter->clients_count; i++) {
        struct client *client = &counter->clients[i];
        if (client->request != 0 && client->incarnation != client->node->incarnation) {
            client->request = 0;
            counter->doubtful_count++;
        }
        if (client->node->core == NULL)
            continue;
        CORE_MEMBERS_FOREACH (member, client->node->core) {
            const struct sim_node *node = sim_node_of(sim, member);
            if (member->status == CORE_MEMBER_DEAD && node->node_id == member->node &&
                node != sim->counter->victim)
                sim->counter->disagreed = true;
        }
        if (client->request == 0 && !counter->is_stopping && !client->node->stalled &&
            sim->now_ms >= client->next_ms)
            increment(sim, client);
        const bool is_rejected = is_in_minority(sim, client->node);
        done =
            done && (counter->is_stopping ? client->request == 0 : client->has_won || is_rejected);
    }
    return done;
}

static void run_phase(struct sim *sim, uint64_t at_most_ms, const char *when)
{
    uint64_t begin_ms = sim->now_ms;
    for (size_t i = 0; i < sim->counter->clients_count; i++)
        sim->counter->clients[i].has_won = false;
    while ((!tick(sim) || sim->now_ms < begin_ms + PHASE_MS) &&
           sim_run_until(sim, sim->now_ms + TICK_MS))
        if (sim->now_ms > begin_ms + at_most_ms)
            sim_break(sim, "invariant 49: a client of the counter makes no progress %s", when);
}

static struct sim_node *pick_victim(struct sim *sim)
{
    struct prng *prng = &sim->counter->prng;
    uint64_t coordinator = core_coordinator(sim->nodes[0].core, KEY);
    bool spares_coordinator = prng_below(prng, 4) == 0;
    for (uint32_t i = 0; i < sim->options.nodes && !spares_coordinator; i++)
        if (sim->nodes[i].node_id == coordinator)
            return &sim->nodes[i];
    return &sim->nodes[prng_below(prng, sim->options.nodes)];
}

static void run_fault(struct sim *sim, enum fault fault)
{
    struct sim_node *victim = pick_victim(sim);
    if (fault == FAULT_PARTITION) {
        sim->side[victim->index] = 1;
        sim->counter->disagreed = true;
    } else if (fault == FAULT_STALL) {
        fault_stall(sim, victim, prng_between(&sim->counter->prng, 50, 1500));
    } else {
        sim->counter->victim = victim;
        if (fault == FAULT_POWER)
            node_power_off(sim, victim);
        else
            node_kill_agent(sim, victim);
    }
    if (fault != FAULT_RESTART)
        run_phase(sim, PHASE_MS_MAX, "during a failure");
    fault_heal(sim);
    victim->powered = true;
    node_boot(sim, victim);
    run_phase(sim, PHASE_MS_MAX, "after a failure");
}

static void check_result(struct sim *sim)
{
    const struct sim_counter *counter = sim->counter;
    uint64_t hlc = 0, value = 0;
    (void)read_counter(&sim->nodes[0], &hlc, &value);
    sim_trace(sim,
              "the counter is %" PRIu64 " after %" PRIu64 " increments, %" PRIu64 " in doubt%s",
              value, counter->accepted_count, counter->doubtful_count,
              counter->disagreed ? ", with disagreement" : "");
    if (counter->disagreed)
        return;
    if (counter->repeated != 0)
        sim_break(sim, "invariant 49: two clients both raised the counter to %" PRIu64,
                  counter->repeated);
    else if (value < counter->highest || value > counter->accepted_count + counter->doubtful_count)
        sim_break(sim,
                  "invariant 49: the counter is %" PRIu64 " after %" PRIu64
                  " acknowledged increments and %" PRIu64 " in doubt",
                  value, counter->accepted_count, counter->doubtful_count);
}

void check_counter(struct sim *sim)
{
    if (sim->options.nodes < 2 || sim->options.liar ||
        !sim_await_quiet(sim, "before the counter is incremented"))
        return;
    struct sim_counter *counter = sim->counter = MEM_NEW(struct sim_counter);
    prng_seed(&counter->prng, hash64_pair(sim->options.seed, 49));
    uint64_t first = prng_below(&counter->prng, sim->options.nodes);
    counter->clients_count = sim->options.nodes < CLIENTS_MAX ? sim->options.nodes : CLIENTS_MAX;
    for (size_t i = 0; i < counter->clients_count; i++)
        counter->clients[i].node = &sim->nodes[(first + i) % sim->options.nodes];
    sim->loss_ppm = (uint32_t)prng_below(&counter->prng, 30000);
    run_phase(sim, PHASE_MS_MAX, "in a healthy cluster");
    if (!sim->result->broken)
        run_fault(sim, (enum fault)prng_below(&counter->prng, FAULTS_COUNT));
    counter->is_stopping = true;
    run_phase(sim, REPLY_MS_MAX, "at the end");
    sim->loss_ppm = sim->options.loss_ppm;
    if (sim_await_quiet(sim, "after the counter was incremented"))
        check_result(sim);
    sim->counter = NULL;
    mem_free(counter);
}
