/* The clients of a trial, which is a simulation of the register module alone (trial.h). Each sends
 * one operation at a time to the agent on its own node. The invariants are listed in
 * docs/development/simulator.md. */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "tests/sim/src/registers/trial_internal.h"

#define KEY_PLAIN 0
#define KEY_LEASE 1

static const char *const keys[TRIAL_KEYS] = {"r/plain", "l/lease"};

static struct trial_node *node_of(struct trial *trial, const struct trial_client *client)
{
    return &trial->nodes[client->node];
}

static void act_again(struct trial *trial, const struct trial_client *client, uint64_t within_us)
{
    trial_schedule(
        trial, (struct trial_event){.kind = TRIAL_CLIENT,
                                    .at_us = trial->now_us + prng_below(&trial->prng, within_us),
                                    .number = client->index});
}

/* ---- Leases */

static bool holds_lease_now(const struct trial *trial, const struct trial_client *client)
{
    return client->holds_lease &&
           voter_clock_ms(trial, &trial->nodes[client->node]) < client->holds_until_ms;
}

static void check_only_holder(struct trial *trial, const struct trial_client *client)
{
    for (uint32_t i = 0; i < trial->clients_count && holds_lease_now(trial, client); i++)
        if (i != client->index && holds_lease_now(trial, &trial->clients[i]))
            trial_break(trial, "invariant 2: %s and %s hold the lease at once", client->holder,
                        trial->clients[i].holder);
}

/* Records a lease grant and checks that no other client holds the lease (invariant 2). */
static void note_grant(struct trial *trial, struct trial_client *client,
                       const struct register_result *result)
{
    uint64_t token = result->value.lease.token;
    bool renewed = token == trial->token_max && trial->token_holder == client->index &&
                   client->verb != REGISTER_ACQUIRE;
    if (client->verb == REGISTER_RENEW && !client->holds_lease)
        return; /* The client has released the lease in the meantime. */
    client->holds_lease = true;
    client->holds_until_ms = result->holds_until_boot_ms;
    client->token = token;
    client->lease_sequence = result->value.sequence;
    client->duration_ms = result->value.lease.duration_ms;
    client->ballot = result->ballot;
    if (!holds_lease_now(trial, client))
        return;
    trial->result->grants += !renewed;
    trial_trace(trial, "%s holds the lease with token %llu", client->holder,
                (unsigned long long)token);
    if (token < trial->token_max || (token == trial->token_max && !renewed))
        trial_break(trial, "invariant 2: a token did not increase: %llu after %llu",
                    (unsigned long long)token, (unsigned long long)trial->token_max);
    trial->token_max = token;
    trial->token_holder = client->index;
    check_only_holder(trial, client);
}

static void note_extension(struct trial *trial, struct trial_client *client,
                           const struct register_result *result)
{
    if (result->outcome == REGISTER_CONFLICT)
        client->ballot.counter = 0;
    if (result->outcome != REGISTER_DONE)
        return;
    client->holds_until_ms = result->holds_until_boot_ms;
    check_only_holder(trial, client);
}

/* ---- Requests */

static void choose_plain(struct trial *trial, struct trial_client *client,
                         struct register_request *request)
{
    uint64_t choice = prng_below(&trial->prng, 10);
    request->verb = choice < 4 ? REGISTER_READ : REGISTER_WRITE;
    if (choice >= 4 && choice < 8) {
        request->check_sequence = true;
        request->sequence = client->seen_sequence;
    }
    if (choice >= 4 && prng_chance_ppm(&trial->prng, trial->delete_ppm))
        request->verb = REGISTER_DELETE;
}

static void choose_lease(struct trial *trial, struct trial_client *client,
                         struct register_request *request)
{
    static const uint32_t durations_ms[] = {1000, 2000, 5000};
    uint64_t choice = prng_below(&trial->prng, 10);
    request->verb = choice < 2 ? REGISTER_READ : REGISTER_ACQUIRE;
    if (client->holds_lease && choice >= 2)
        request->verb = choice < 7   ? REGISTER_RENEW
                        : choice < 9 ? REGISTER_RELEASE
                                     : REGISTER_ACQUIRE;
    request->token = client->token;
    request->duration_ms = durations_ms[prng_below(&trial->prng, 3)];
    request->holder = bytes_of_string(client->holder);
    if (client->holds_lease && prng_chance_ppm(&trial->prng, trial->delete_ppm)) {
        request->verb = REGISTER_DELETE;
        request->check_sequence = true;
        request->sequence = client->lease_sequence;
    }
    if (request->verb == REGISTER_RELEASE || request->verb == REGISTER_DELETE)
        client->holds_lease = false; /* Stop using the lease before releasing it. */
    else if (request->verb != REGISTER_READ && prng_below(&trial->prng, 4) == 0)
        request->verb = REGISTER_REPLACE;
    if (request->verb == REGISTER_REPLACE)
        request->object = request->holder;
}

static void submit(struct trial *trial, struct trial_client *client,
                   struct register_request *request)
{
    struct trial_node *node = node_of(trial, client);
    uint64_t body = ++trial->requests;
    request->id = body;
    request->key = (struct bytes){(const uint8_t *)keys[client->key], strlen(keys[client->key])};
    request->body = (struct bytes){(const uint8_t *)&body, sizeof(body)};
    client->request = request->id;
    client->verb = request->verb;
    client->history = trial->history_count[client->key]++;
    trial->history[client->key][client->history] = (struct linear_operation){
        .kind = request->verb == REGISTER_DELETE ? LINEAR_MAYBE_DELETE : LINEAR_MAYBE,
        .call_us = trial->now_us,
        .return_us = LINEAR_NO_RESPONSE,
        .checks = request->check_sequence,
        .expected = request->sequence};
    trial->result->operations++;
    trial_trace(trial, "%s at n%u requests verb %d on %s", client->holder, client->node,
                (int)request->verb, keys[client->key]);
    voter_submit(trial, node, request);
}

/* An extension neither reads nor changes the value, so it is not part of the history. */
static void extend(struct trial *trial, struct trial_client *client)
{
    const struct register_request request = {.id = ++trial->requests,
                                             .verb = REGISTER_EXTEND,
                                             .key = bytes_of_string(keys[KEY_LEASE]),
                                             .duration_ms = client->duration_ms,
                                             .ballot = client->ballot};
    client->request = request.id;
    client->verb = request.verb;
    trial_trace(trial, "%s at n%u extends its lease", client->holder, client->node);
    voter_submit(trial, node_of(trial, client), &request);
}

void client_act(struct trial *trial, struct trial_client *client)
{
    struct trial_node *node = node_of(trial, client);
    struct register_request request = {.verb = REGISTER_READ};
    if (client->request != 0 || trial->quiet)
        return;
    if (node->registers == NULL || node->paused) {
        act_again(trial, client, trial->think_us * 2);
        return;
    }
    if (client->holds_lease && client->ballot.counter != 0 && prng_below(&trial->prng, 8) != 0) {
        extend(trial, client);
        return;
    }
    client->key = (uint32_t)prng_below(&trial->prng, TRIAL_KEYS);
    /* Leave room in the key's history for each client's final read. */
    if (trial->history_count[client->key] >= LINEAR_OPERATIONS_MAX - TRIAL_CLIENTS_MAX)
        return;
    if (trial->now_us < trial->key_from_us[client->key]) {
        act_again(trial, client, trial->think_us);
        return;
    }
    if (client->key == KEY_PLAIN)
        choose_plain(trial, client, &request);
    else
        choose_lease(trial, client, &request);
    submit(trial, client, &request);
}

void client_final_read(struct trial *trial, struct trial_client *client, uint32_t key)
{
    struct register_request request = {.verb = REGISTER_READ};
    client->key = key;
    submit(trial, client, &request);
}

bool client_is_obsolete(struct trial *trial, const struct register_idle *idle)
{
    uint32_t key = idle->value->has_lease ? KEY_LEASE : KEY_PLAIN;
    if (trial->quiet || !prng_chance_ppm(&trial->prng, 2 * trial->delete_ppm) ||
        trial->history_count[key] >= LINEAR_OPERATIONS_MAX - TRIAL_CLIENTS_MAX)
        return false;
    trial_trace(trial, "n%u finds %s obsolete", trial->acting, keys[key]);
    trial->history[key][trial->history_count[key]++] =
        (struct linear_operation){.kind = LINEAR_MAYBE_DELETE,
                                  .call_us = trial->now_us,
                                  .return_us = LINEAR_NO_RESPONSE,
                                  .checks = true,
                                  .expected = idle->value->sequence};
    return true;
}

/* ---- Responses */

/* Removes the client's operation from the history, because it had no effect and observed
 * nothing. The entry becomes an optional write whose precondition never holds. */
static void forget(struct trial *trial, const struct trial_client *client)
{
    struct linear_operation *operation = &trial->history[client->key][client->history];
    *operation = (struct linear_operation){.kind = LINEAR_MAYBE,
                                           .call_us = LINEAR_NO_RESPONSE,
                                           .return_us = LINEAR_NO_RESPONSE,
                                           .checks = true,
                                           .expected = UINT64_MAX};
}

static uint64_t tag_of(const struct wire_register_value *value)
{
    uint64_t tag = hash64_pair(value->writer, value->operation);
    return tag == 0 ? 1 : tag;
}

static bool is_own_value(const struct trial_client *client, const struct register_result *result,
                         uint64_t request)
{
    if (client->key == KEY_PLAIN)
        return result->has_value && result->value.body.size_bytes == sizeof(request) &&
               memcmp(result->value.body.data, &request, sizeof(request)) == 0;
    return result->has_value && result->value.has_lease;
}

static void note(struct trial *trial, struct trial_client *client,
                 const struct register_result *result)
{
    struct linear_operation *operation = &trial->history[client->key][client->history];
    bool reads = client->verb == REGISTER_READ || result->outcome == REGISTER_CONFLICT;
    if (result->outcome == REGISTER_UNKNOWN)
        return;
    if (result->outcome != REGISTER_DONE && result->outcome != REGISTER_CONFLICT) {
        forget(trial, client);
        return;
    }
    if (!reads && client->verb == REGISTER_DELETE) {
        operation->kind = LINEAR_DELETE;
        operation->return_us = trial->now_us;
        trial->result->deletions++;
        return;
    }
    if (!reads && !is_own_value(client, result, client->request))
        trial_break(trial, "%s got a successful result with a value that it did not write",
                    client->holder);
    operation->kind = reads ? LINEAR_READ : LINEAR_WRITE;
    operation->return_us = trial->now_us;
    operation->sequence = result->has_value ? result->value.sequence : 0;
    operation->tag = result->has_value ? tag_of(&result->value) : 0;
    if (result->outcome == REGISTER_CONFLICT && operation->checks &&
        operation->sequence == operation->expected &&
        (client->verb != REGISTER_DELETE || result->has_value))
        trial_break(trial, "%s got a conflict although its precondition held", client->holder);
    if (result->outcome == REGISTER_DONE && !reads && operation->checks &&
        operation->expected != 0 && operation->sequence != operation->expected + 1)
        trial_break(trial, "%s wrote although its precondition did not hold", client->holder);
    if (client->key == KEY_PLAIN)
        client->seen_sequence = operation->sequence;
}

static void count(struct trial *trial, enum register_outcome outcome)
{
    trial->result->done += outcome == REGISTER_DONE;
    trial->result->conflicts += outcome == REGISTER_CONFLICT;
    trial->result->unknown += outcome == REGISTER_UNKNOWN;
    trial->result->unavailable += outcome == REGISTER_UNAVAILABLE;
}

/* Schedules the client's next action. After a failed acquire, sometimes picks the exact moment at
 * which the lease expires. */
static void act_after(struct trial *trial, const struct trial_client *client,
                      const struct register_result *result)
{
    uint64_t expired_ms = result->has_value && result->value.has_lease
                              ? lease_expired_ms(result->value.lease.duration_ms)
                              : 0;
    if (client->verb == REGISTER_ACQUIRE && result->outcome == REGISTER_CONFLICT &&
        expired_ms > result->age_ms && prng_below(&trial->prng, 2) == 0)
        trial_schedule(trial, (struct trial_event){.kind = TRIAL_CLIENT,
                                                   .at_us = trial->now_us +
                                                            (expired_ms - result->age_ms) * 1000,
                                                   .number = client->index});
    else
        act_again(trial, client, trial->think_us);
}

void client_reply(struct trial *trial, const struct register_result *result)
{
    uint32_t i = 0;
    while (i < trial->clients_count && trial->clients[i].request != result->id)
        i++;
    if (i == trial->clients_count)
        return;
    struct trial_client *client = &trial->clients[i];
    trial_trace(trial, "%s: %s, sequence %llu%s%s", client->holder,
                register_outcome_name(result->outcome), (unsigned long long)result->value.sequence,
                result->text[0] == '\0' ? "" : ": ", result->text);
    trial->result->hash =
        hash64_pair(trial->result->hash, (uint64_t)result->outcome ^ trial->now_us << 8);
    count(trial, result->outcome);
    if (client->verb == REGISTER_EXTEND)
        note_extension(trial, client, result);
    else
        note(trial, client, result);
    bool grants = client->verb == REGISTER_ACQUIRE || client->verb == REGISTER_RENEW ||
                  client->verb == REGISTER_REPLACE;
    if (result->outcome == REGISTER_DONE && grants)
        note_grant(trial, client, result);
    else if (result->outcome == REGISTER_CONFLICT && client->verb == REGISTER_RENEW)
        client->holds_lease = false;
    client->request = 0;
    act_after(trial, client, result);
}

void client_lost(struct trial *trial, struct trial_client *client, bool power)
{
    client->ballot.counter = 0; /* It is valid only in one run of the agent. */
    if (power)
        client->holds_lease = false; /* A client loses power with its node. */
    if (client->request == 0)
        return;
    client->request = 0;
    if (client->verb == REGISTER_READ)
        forget(trial, client);
    act_again(trial, client, trial->think_us * 2);
}

/* ---- Final check */

void client_check(struct trial *trial)
{
    for (uint32_t key = 0; key < TRIAL_KEYS; key++) {
        enum linear_verdict verdict = linear_check(trial->history[key], trial->history_count[key]);
        trial->result->undecided += verdict == LINEAR_TOO_LARGE;
        if (verdict == LINEAR_BROKEN)
            trial_break(trial, "invariant 6: the history of %s is not linearizable", keys[key]);
    }
}
