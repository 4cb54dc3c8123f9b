/* Invariant 49: of the conditional writes with one base, exactly one wins while nodes agree on who
 * is alive. Clients on several nodes read a counter from their own node and write back the next
 * value, on the condition that its version is unchanged. Meanwhile one node fails and returns, or
 * the network is partitioned. With an even seed, the counter is the sum of an object and its
 * status. Each version names its write, so that a client notices if it reads a rejected one. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/status_register.h"
#include "shoal/coordinator.h"
#include "shoal/volume_moves.h"
#include "tests/sim/src/sim_internal.h"

#define KEY         "configmaps/default/counter"
#define PREFIX      "{\"data\":{\"n\":\""
#define CLIENTS_MAX 4
#define VALUES_MAX  8192
#define WRITES_MAX  65536
/* A client pauses for up to this long between increments. */
#define PAUSE_MS_MAX        30
#define STATUS_PAUSE_MS_MAX 4
#define TICK_MS             2
/* Nodes stall briefly, as on a busy host, so that statuses arrive late and are reissued. */
#define STALL_PPM    30000
#define STALL_MS_MAX 50
/* Each phase runs for at least PHASE_MS, and until every client has had an increment accepted. */
#define PHASE_MS     300
#define PHASE_MS_MAX 20000
/* The healthy phases of a counter with a status, whose races are rare. */
#define STATUS_PHASES_COUNT 8
#define STATUS_NODES_MAX    5
/* Longer than any request can wait for its coordinator. */
#define REPLY_MS_MAX 25000

enum fault { FAULT_CRASH, FAULT_RESTART, FAULT_POWER, FAULT_STALL, FAULT_PARTITION, FAULTS_COUNT };

enum write_fact { WRITE_READ = 1, WRITE_REJECTED = 2 };

struct client {
    struct sim_node *node;
    uint64_t request; /* 0 while the client pauses. */
    uint64_t incarnation, value, write, next_ms;
    bool has_won; /* In the current phase. */
};

struct sim_counter {
    struct prng prng;
    struct client clients[CLIENTS_MAX];
    size_t clients_count;
    bool has_status, is_stopping;
    /* Some node has considered a running node dead, so the guarantee does not apply. */
    bool disagreed;
    const struct sim_node *victim; /* The node that was stopped on purpose. */
    uint64_t accepted_count, doubtful_count, highest;
    uint64_t repeated; /* A value that was acknowledged twice, or 0. */
    bool accepted[VALUES_MAX];
    uint8_t writes[WRITES_MAX]; /* Sets of `enum write_fact`, from index 1. */
    uint64_t writes_count;
    uint64_t misreported; /* A write that was both rejected and read, or 0. */
};

/* The object or its status. */
struct part {
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t hlc, value;
};

/* Only a failed coordinator may have shown a write that is then rejected. */
static void note_write(struct sim *sim, uint64_t write, enum write_fact fact)
{
    struct sim_counter *counter = sim->counter;
    counter->writes[write] |= (uint8_t)fact;
    if (counter->writes[write] == (WRITE_READ | WRITE_REJECTED) && counter->victim == NULL)
        counter->misreported = write;
}

static const struct store_object *read_part(struct sim *sim, const struct sim_node *node,
                                            struct part *part)
{
    char text[128], *end;
    const struct store_object *object = core_get(node->core, part->key);
    if (object == NULL)
        return NULL;
    part->hlc = object->version.hlc;
    TEXT_FORMAT(text, "%.*s", (int)object->body.size_bytes, (const char *)object->body.data);
    part->value = strtoull(text + strlen(PREFIX), &end, 10);
    note_write(sim, strtoull(end, NULL, 10), WRITE_READ);
    return object;
}

static uint64_t read_counter(struct sim *sim, const struct sim_node *node,
                             struct part ret_parts[static 2])
{
    ret_parts[0] = (struct part){.key = KEY};
    ret_parts[1] = (struct part){.hlc = 0};
    const struct store_object *object = read_part(sim, node, &ret_parts[0]);
    if (object != NULL && model_status_key_of(KEY, object->uid, ret_parts[1].key))
        (void)read_part(sim, node, &ret_parts[1]);
    return ret_parts[0].value + ret_parts[1].value;
}

/* Creates the counter with the value 1 if the client's node does not have it. */
static void increment(struct sim *sim, struct client *client)
{
    struct sim_counter *counter = sim->counter;
    char body[128];
    struct part parts[2];
    client->value = read_counter(sim, client->node, parts) + 1;
    if (client->value >= VALUES_MAX || counter->writes_count + 1 >= WRITES_MAX)
        return;
    const bool exists = parts[0].hlc != 0, is_pair = exists && counter->has_status;
    const bool is_status = is_pair && prng_below(&counter->prng, 2) == 0;
    const struct part *own = &parts[is_status], *other = &parts[!is_status];
    client->write = ++counter->writes_count;
    client->request = sim->requests + 1;
    client->incarnation = client->node->incarnation;
    TEXT_FORMAT(body, PREFIX "%" PRIu64 " %" PRIu64 "\"}%s}", own->value + 1, client->write,
                is_status ? ",\"object\":\"" KEY "\"" : "");
    request_send(
        sim, client->node,
        (struct core_request){.verb = own->hlc != 0 ? CORE_REPLACE : CORE_CREATE,
                              .key = own->key,
                              .body = {(const uint8_t *)body, strlen(body)},
                              .precondition_hlc = own->hlc,
                              .companion_key = is_pair ? other->key : NULL,
                              .companion_hlc = other->hlc,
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
        sim_trace(sim, "m%u writes %" PRIu64 " to the counter (write %" PRIu64 "): %s",
                  client->node->index, client->value, client->write, error_code_name(effect->code));
        client->request = 0;
        client->next_ms =
            sim->now_ms +
            prng_below(&counter->prng, counter->has_status ? STATUS_PAUSE_MS_MAX : PAUSE_MS_MAX);
        counter->doubtful_count += effect->code == ERROR_TIMEOUT;
        if (effect->code != ERROR_NONE && effect->code != ERROR_TIMEOUT)
            note_write(sim, client->write, WRITE_REJECTED);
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
        if (counter->has_status && prng_chance_ppm(&counter->prng, STALL_PPM))
            fault_stall(sim, client->node, prng_between(&counter->prng, 1, STALL_MS_MAX));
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
    struct part parts[2];
    const uint64_t value = read_counter(sim, &sim->nodes[0], parts);
    sim_trace(sim,
              "the counter is %" PRIu64 " after %" PRIu64 " increments, %" PRIu64 " in doubt%s",
              value, counter->accepted_count, counter->doubtful_count,
              counter->disagreed ? ", with disagreement" : "");
    if (counter->disagreed)
        return;
    if (counter->misreported != 0)
        sim_break(sim,
                  "invariant 49: write %" PRIu64 " of the counter was rejected, but took effect",
                  counter->misreported);
    else if (counter->repeated != 0)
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
    counter->has_status = sim->options.seed % 2 == 0 && sim->options.nodes <= STATUS_NODES_MAX;
    /* A status has no history, so its writes rely on the replay window (proto/envelope.md 3.5). */
    const uint32_t duplicate_ppm = sim->mix.duplicate_ppm;
    if (counter->has_status)
        sim->mix.duplicate_ppm = 0;
    sim->loss_ppm = (uint32_t)prng_below(&counter->prng, 30000);
    for (int i = counter->has_status ? STATUS_PHASES_COUNT : 1; i > 0 && !sim->result->broken; i--)
        run_phase(sim, PHASE_MS_MAX, "in a healthy cluster");
    if (!sim->result->broken)
        run_fault(sim, (enum fault)prng_below(&counter->prng, FAULTS_COUNT));
    counter->is_stopping = true;
    run_phase(sim, REPLY_MS_MAX, "at the end");
    sim->loss_ppm = sim->options.loss_ppm;
    sim->mix.duplicate_ppm = duplicate_ppm;
    if (sim_await_quiet(sim, "after the counter was incremented"))
        check_result(sim);
    sim->counter = NULL;
    mem_free(counter);
}
