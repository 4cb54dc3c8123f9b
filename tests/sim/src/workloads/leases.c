/* Register clients that acquire, renew and release leases, and compare-and-set a plain register,
 * through the full core. Invariant 2 (exclusive leases) is checked at each grant, and invariant 6
 * (linearizability) at the end. Trials (registers/trial.h) run many more histories on the register
 * module alone. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/sim/src/registers/linearizability.h"
#include "tests/sim/src/sim_internal.h"

#define CLIENTS_MAX 6
#define KEYS_COUNT  3 /* Key 0 is a plain register; the rest are leases. */
#define THINK_MS    600
/* Timeout of the final read. It allows for a roster change, which can delay an operation by 5 s. */
#define READ_TIMEOUT_MS 8000

struct lease_client {
    uint32_t node;
    /* The ID of the request in progress (0 if none), and the incarnation of the agent that received
     * it. */
    uint64_t request, incarnation;
    uint32_t key;
    size_t history;
    struct core_register_request strong;
    char holder[8];
    bool holds_lease[KEYS_COUNT];
    uint64_t holds_until_ms[KEYS_COUNT], tokens[KEYS_COUNT], sequences[KEYS_COUNT];
};

struct sim_leases {
    struct prng prng;
    struct lease_client clients[CLIENTS_MAX];
    uint32_t clients_count;
    struct linear_operation history[KEYS_COUNT][LINEAR_OPERATIONS_MAX];
    size_t history_count[KEYS_COUNT];
    uint64_t token_max[KEYS_COUNT];
    uint64_t done;
    bool in_scenario; /* The clients run although `sim->quiet` is set. */
};

static const char *const keys[KEYS_COUNT] = {"plain/r", "leases/default/a", "leases/default/b"};

static void plan(struct sim *sim, uint32_t client, uint64_t within_ms)
{
    struct sim_event event = {.kind = SIM_LEASE, .number = client};
    event.at_ms = sim->now_ms + prng_below(&sim->leases->prng, within_ms);
    sim_schedule(sim, &event);
}

void leases_init(struct sim *sim)
{
    struct sim_leases *leases = MEM_NEW(struct sim_leases);
    sim->leases = leases;
    prng_seed(&leases->prng, hash64_pair(sim->options.seed, 6));
    leases->clients_count = CLIENTS_MAX;
    for (uint32_t i = 0; i < CLIENTS_MAX; i++) {
        leases->clients[i].node = (uint32_t)prng_below(&leases->prng, sim->options.nodes);
        TEXT_FORMAT(leases->clients[i].holder, "c%u", i);
        plan(sim, i, 6000);
    }
}

void leases_start(struct sim *sim)
{
    sim->leases->in_scenario = true;
    for (uint32_t i = 0; i < CLIENTS_MAX; i++)
        plan(sim, i, THINK_MS);
}

void leases_fini(struct sim *sim)
{
    mem_free(sim->leases);
}

void leases_power_off(struct sim *sim, const struct sim_node *node)
{
    for (uint32_t i = 0; i < sim->leases->clients_count; i++)
        if (sim->leases->clients[i].node == node->index) /* A client loses power with its node. */
            memset(sim->leases->clients[i].holds_lease, 0,
                   sizeof(sim->leases->clients[i].holds_lease));
}

/* ---- Requests */

static void submit(struct sim *sim, struct lease_client *client, uint32_t key)
{
    struct sim_leases *leases = sim->leases;
    struct sim_node *node = &sim->nodes[client->node];
    struct event event = {
        .kind = EVENT_REQUEST,
        .request = {.verb = CORE_REGISTER, .key = keys[key], .strong = &client->strong}};
    uint64_t body = event.request.id = ++sim->requests;
    event.request.body = (struct bytes){(const uint8_t *)&body, sizeof(body)};
    client->key = key;
    client->request = event.request.id;
    client->incarnation = node->incarnation;
    client->history = leases->history_count[key]++;
    leases->history[key][client->history] =
        (struct linear_operation){.kind = LINEAR_MAYBE,
                                  .call_us = sim->now_ms,
                                  .return_us = LINEAR_NO_RESPONSE,
                                  .checks = client->strong.check_sequence,
                                  .expected = client->strong.sequence};
    node_step(sim, node, &event);
}

static void choose(struct sim *sim, struct lease_client *client, uint32_t key)
{
    static const uint32_t durations_ms[] = {1000, 3000, 10000};
    struct prng *prng = &sim->leases->prng;
    uint64_t choice = prng_below(prng, 10);
    client->strong = (struct core_register_request){
        .verb = CORE_REGISTER_READ,
        .holder = {(const uint8_t *)client->holder, strlen(client->holder)},
        .token = client->tokens[key],
        .duration_ms = durations_ms[prng_below(prng, 3)]};
    if (choice < 2)
        return;
    if (key == 0) {
        client->strong.verb = CORE_REGISTER_WRITE;
        client->strong.check_sequence = choice < 8;
        client->strong.sequence = choice < 8 ? client->sequences[key] : 0;
    } else if (!client->holds_lease[key]) {
        client->strong.verb = CORE_LEASE_ACQUIRE;
    } else {
        client->strong.verb = choice < 8 ? CORE_LEASE_RENEW : CORE_LEASE_RELEASE;
        /* A client that releases stops using the lease at once. */
        client->holds_lease[key] = choice < 8;
    }
}

/* Abandons a request whose agent has died. An abandoned read is made a no-op in the history. */
static void give_up(struct sim *sim, struct lease_client *client)
{
    if (client->strong.verb == CORE_REGISTER_READ)
        sim->leases->history[client->key][client->history] =
            (struct linear_operation){.kind = LINEAR_MAYBE,
                                      .call_us = LINEAR_NO_RESPONSE,
                                      .return_us = LINEAR_NO_RESPONSE,
                                      .checks = true,
                                      .expected = UINT64_MAX};
    client->request = 0;
}

void leases_act(struct sim *sim, uint64_t number)
{
    struct lease_client *client = &sim->leases->clients[number];
    const struct sim_node *node = &sim->nodes[client->node];
    if (client->request != 0 && client->incarnation != node->incarnation)
        give_up(sim, client);
    if (sim->quiet && !sim->leases->in_scenario)
        return;
    plan(sim, (uint32_t)number, THINK_MS);
    uint32_t key = (uint32_t)prng_below(&sim->leases->prng, KEYS_COUNT);
    if (client->request != 0 || node->core == NULL || node->stalled ||
        sim->leases->history_count[key] >= LINEAR_OPERATIONS_MAX - CLIENTS_MAX)
        return;
    choose(sim, client, key);
    submit(sim, client, key);
}

/* ---- Responses */

static bool holds_lease(const struct sim *sim, const struct lease_client *client, uint32_t key)
{
    return client->holds_lease[key] && sim->now_ms < client->holds_until_ms[key];
}

static void note_grant(struct sim *sim, struct lease_client *client,
                       const struct wire_register_response *response)
{
    struct sim_leases *leases = sim->leases;
    uint32_t key = client->key;
    uint64_t token = response->records[0].value.lease.token;
    bool renewed = client->strong.verb == CORE_LEASE_RENEW;
    client->tokens[key] = token;
    if (renewed && !client->holds_lease[key])
        return;
    client->holds_lease[key] = true;
    client->holds_until_ms[key] = sim->now_ms + response->valid_ms;
    if (!holds_lease(sim, client, key))
        return;
    if (token < leases->token_max[key] || (token == leases->token_max[key] && !renewed))
        sim_break(sim, "invariant 2: the token of %s did not increase", keys[key]);
    leases->token_max[key] = token;
    for (uint32_t i = 0; i < leases->clients_count; i++)
        if (&leases->clients[i] != client && holds_lease(sim, &leases->clients[i], key))
            sim_break(sim, "invariant 2: %s and %s hold %s at once", client->holder,
                      leases->clients[i].holder, keys[key]);
}

static void note(struct sim *sim, struct lease_client *client, enum error_code code,
                 const struct wire_register_response *response)
{
    struct linear_operation *operation = &sim->leases->history[client->key][client->history];
    bool found = response->records_count == 1;
    const struct wire_register_value *value = found ? &response->records[0].value : NULL;
    bool reads = client->strong.verb == CORE_REGISTER_READ || code == ERROR_CONFLICT;
    if (code == ERROR_TIMEOUT)
        return;
    if (code != ERROR_NONE && code != ERROR_CONFLICT) {
        /* The request had no effect, so discard it like a read. */
        client->strong.verb = CORE_REGISTER_READ;
        give_up(sim, client);
        return;
    }
    if (code == ERROR_CONFLICT && client->key == 0 && operation->checks &&
        operation->expected == (found ? value->sequence : 0))
        sim_break(sim, "invariant 6: %s got a conflict although its precondition held",
                  client->holder);
    operation->kind = reads ? LINEAR_READ : LINEAR_WRITE;
    operation->return_us = sim->now_ms;
    operation->sequence = found ? value->sequence : 0;
    operation->tag = found ? hash64_pair(value->writer, value->operation) | 1 : 0;
    client->sequences[client->key] = operation->sequence;
    sim->leases->done++;
}

bool leases_reply(struct sim *sim, const struct effect *effect)
{
    struct sim_leases *leases = sim->leases;
    struct wire_arena arena;
    struct wire_register_response response;
    uint32_t i = 0;
    while (i < leases->clients_count && leases->clients[i].request != effect->request)
        i++;
    if (i == leases->clients_count)
        return false;
    struct lease_client *client = &leases->clients[i];
    bool grants =
        client->strong.verb == CORE_LEASE_ACQUIRE || client->strong.verb == CORE_LEASE_RENEW;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_register_response_decode(effect->payload, &arena, &response) == WIRE_OK);
    sim_trace(sim, "%s at m%u, %s: %s%s%s", client->holder, client->node, keys[client->key],
              error_code_name(effect->code), effect->text.size_bytes > 1 ? ": " : "",
              (const char *)effect->text.data);
    note(sim, client, effect->code, &response);
    if (grants && effect->code == ERROR_NONE)
        note_grant(sim, client, &response);
    else if (client->strong.verb == CORE_LEASE_RENEW && effect->code == ERROR_CONFLICT)
        client->holds_lease[client->key] = false;
    client->request = 0;
    wire_arena_fini(&arena);
    return true;
}

/* ---- Final checks */

void leases_check(struct sim *sim)
{
    struct sim_leases *leases = sim->leases;
    leases->in_scenario = false;
    for (uint32_t i = 0; i < leases->clients_count && !sim->result->broken; i++) {
        struct lease_client *client = &leases->clients[i];
        uint64_t done_before = leases->done;
        if (client->request != 0)
            give_up(sim, client);
        if (sim->nodes[client->node].core == NULL)
            continue;
        client->strong = (struct core_register_request){.verb = CORE_REGISTER_READ};
        submit(sim, client, i % KEYS_COUNT);
        /* The read must succeed unless disks were lost. Then the voters may lack a majority until
         * an operator resets them. */
        uint64_t until_ms = sim->now_ms + READ_TIMEOUT_MS;
        while (sim->now_ms < until_ms && leases->done == done_before &&
               sim_run_until(sim, sim->now_ms + READ_TIMEOUT_MS / 20))
            ;
        if (!sim->result->broken && leases->done == done_before && !durability_lost_disks(sim))
            sim_break(sim, "registers: m%u cannot read %s after the faults have ended",
                      client->node, keys[i % KEYS_COUNT]);
    }
    for (uint32_t key = 0; key < KEYS_COUNT && !sim->result->broken; key++)
        if (linear_check(leases->history[key], leases->history_count[key]) == LINEAR_BROKEN)
            sim_break(sim, "invariant 6: the history of %s is not linearizable", keys[key]);
}
