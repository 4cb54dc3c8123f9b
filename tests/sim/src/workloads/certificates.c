/* Invariant 57: a certificate takes one order, also if the ordering node fails between any two
 * steps. The run lasts until a certificate has been issued and renewed. If DNS-01 validates one of
 * its hosts, no TXT record may remain. */
#include <string.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/features/certificates/core/call.h"
#include "src/features/certificates/core/certificate.h"
#include "tests/sim/src/cluster/acme_server.h"
#include "tests/sim/src/sim_internal.h"

#define ISSUER_KEY  "acmeissuers.shoal.dev//default"
#define INGRESS_KEY "ingresses.networking.k8s.io/default/acme"
#define SECRET_KEY  "secrets/default/acme-tls"
#define LIFETIME_MS 24000
#define TICK_MS     10
#define CALL_MS_MAX 200
#define DOWN_MS_MAX 15000
#define RUN_MS_MAX  240000
/* An issuance and a renewal have about this many calls together. */
#define CALLS_COUNT 10
/* The writes that follow a call take about this long. */
#define WRITES_MS 100

static const struct acme_subject subject = {"default", "acme", "acme-tls"};

/* The call that a node's agent is executing. */
struct client {
    struct acme_step step; /* Its object is NULL if there is none. */
    uint64_t incarnation, ticket, done_ms;
    bool has_begun;
};

struct sim_certificates {
    struct prng prng;
    struct acme_server server;
    struct client *clients;
    uint64_t calls_left;          /* Until the fault. */
    struct sim_node *victim;      /* NULL before the fault. */
    uint64_t fault_ms, return_ms; /* 0 unless the event is due. */
    bool disagreed; /* A running node was declared dead, so the guarantee does not apply. */
};

/* ---- The server's validation */

struct expectation {
    const char *token, *response;
    bool is_met;
};

static void match_challenge(void *context, const char *host, const char *token,
                            const char *response)
{
    struct expectation *expected = context;
    if (string_equal(token, expected->token) && string_equal(response, expected->response))
        expected->is_met = true;
}

/* Every node that has not failed must respond. */
static bool validate(void *context, const char *host, const char *token, const char *response)
{
    struct sim *sim = context;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct expectation expected = {token, response, false};
        if (&sim->nodes[i] == sim->certificates->victim)
            continue;
        (void)core_services(sim->nodes[i].core);
        core_each_challenge(sim->nodes[i].core, subject.namespace_name, subject.ingress,
                            subject.secret, match_challenge, &expected);
        if (!expected.is_met)
            return false;
    }
    return true;
}

/* ---- The clients */

void certificates_execute(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    if (sim->certificates == NULL)
        return;
    struct client *client = &sim->certificates->clients[node->index];
    acme_step_fini(&client->step);
    *client = (struct client){.step = acme_step_copy(effect->content),
                              .incarnation = node->incarnation,
                              .ticket = effect->request};
}

static void begin_call(struct sim *sim, struct sim_node *node, struct client *client)
{
    struct sim_certificates *state = sim->certificates;
    const struct acme_transport transport = acme_server_transport(&state->server);
    const uint64_t duration_ms = prng_below(&state->prng, CALL_MS_MAX);
    state->server.now_wall_ms = node_now(sim, node).wall_ms;
    acme_call(&client->step, &acme_server_crypto, &transport);
    client->has_begun = true;
    client->done_ms = sim->now_ms + duration_ms;
    if (state->calls_left-- == 0) {
        state->victim = node;
        state->fault_ms = sim->now_ms + prng_below(&state->prng, duration_ms + WRITES_MS);
    }
}

static void run_client(struct sim *sim, struct sim_node *node, struct client *client)
{
    if (client->step.object == NULL || node->core == NULL ||
        client->incarnation != node->incarnation)
        return;
    if (!client->has_begun)
        begin_call(sim, node, client);
    if (sim->now_ms < client->done_ms)
        return;
    const struct acme_result result = {.ticket = client->ticket, .object = client->step.object};
    node_step(
        sim, node,
        &(struct event){.kind = EVENT_FEATURE, .feature = &certificates_core, .content = &result});
    acme_step_fini(&client->step);
}

/* ---- The run */

static void run_fault(struct sim *sim)
{
    struct sim_certificates *state = sim->certificates;
    if (state->fault_ms != 0 && sim->now_ms >= state->fault_ms) {
        if (prng_below(&state->prng, 2) == 0)
            node_power_off(sim, state->victim);
        else
            node_kill_agent(sim, state->victim);
        state->fault_ms = 0;
        state->return_ms = sim->now_ms + prng_below(&state->prng, DOWN_MS_MAX);
    } else if (state->return_ms != 0 && sim->now_ms >= state->return_ms) {
        state->victim->powered = true;
        node_boot(sim, state->victim);
        state->return_ms = 0;
    }
}

/* Returns when the node's certificate became valid, or 0 if it has none. */
static wall_ms_t check_secret(struct sim *sim, const struct sim_node *node)
{
    struct error error = ERROR_INIT;
    struct buf chain = BUF_INIT, key = BUF_INIT;
    wall_ms_t begin_wall_ms = 0, end_wall_ms = 0;
    const struct store_object *object = NULL;
    json_t *secret =
        (object = core_get(node->core, SECRET_KEY)) != NULL ? model_body_parse(object->body) : NULL;
    const json_t *data = json_object_get(secret, "data");
    base64_decode(json_text(json_object_get(data, "tls.crt")), &chain);
    base64_decode(json_text(json_object_get(data, "tls.key")), &key);
    if (secret != NULL &&
        (!acme_server_crypto.read_validity(buf_text(&chain), &begin_wall_ms, &end_wall_ms) ||
         acme_server_crypto.verify(buf_text(&chain), buf_text(&key), &error) < 0))
        sim_break(sim, "invariant 57: m%u has a certificate without its key", node->index);
    json_decref(secret);
    buf_fini(&chain);
    buf_fini(&key);
    return begin_wall_ms;
}

/* Checks the newest order: its predecessor must have yielded a certificate that is due. */
static void check_orders(struct sim *sim, const struct sim_node *node)
{
    const struct acme_server *server = &sim->certificates->server;
    const json_t *previous = json_array_get(server->orders, json_array_size(server->orders) - 2);
    wall_ms_t begin_wall_ms = 0, end_wall_ms = 0;
    struct core_clocks clocks; /* The node may not be using its system clock (proto/state.md 2). */
    core_clocks(node->core, &clocks);
    if (previous == NULL || sim->certificates->disagreed)
        return;
    if (json_object_size(server->zone) > 0)
        sim_break(sim, "invariant 57: a TXT record has outlasted its order");
    if (!acme_server_crypto.read_validity(field_text(previous, "chain"), &begin_wall_ms,
                                          &end_wall_ms) ||
        node_now(sim, node).boot_ms + (uint64_t)clocks.base_ms < begin_wall_ms + LIFETIME_MS / 2)
        sim_break(sim, "invariant 57: a certificate is ordered again while its order is %s",
                  field_text(previous, "status"));
}

static void tick(struct sim *sim)
{
    struct sim_certificates *state = sim->certificates;
    run_fault(sim);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        size_t orders_count = json_array_size(state->server.orders);
        if (sim->nodes[i].core != NULL)
            CORE_MEMBERS_FOREACH (member, sim->nodes[i].core) {
                const struct sim_node *node = sim_node_of(sim, member);
                if (member->status == CORE_MEMBER_DEAD && node->node_id == member->node &&
                    node != sim->certificates->victim)
                    sim->certificates->disagreed = true;
            }
        run_client(sim, &sim->nodes[i], &state->clients[i]);
        if (json_array_size(state->server.orders) > orders_count)
            check_orders(sim, &sim->nodes[i]);
    }
}

/* Runs until every node is up and has a certificate from after `after_wall_ms`. Returns when the
 * last node's certificate became valid. */
static wall_ms_t await_certificate(struct sim *sim, wall_ms_t after_wall_ms)
{
    const struct sim_certificates *state = sim->certificates;
    uint64_t end_ms = sim->now_ms + RUN_MS_MAX;
    wall_ms_t begin_wall_ms = 0;
    uint32_t done_count = 0;
    while ((done_count < sim->options.nodes || state->fault_ms != 0 || state->return_ms != 0) &&
           sim_run_until(sim, sim->now_ms + TICK_MS)) {
        tick(sim);
        while (done_count < sim->options.nodes && sim->nodes[done_count].core != NULL &&
               (begin_wall_ms = check_secret(sim, &sim->nodes[done_count])) > after_wall_ms)
            done_count++;
        if (sim->now_ms > end_ms)
            sim_break(sim, "invariant 57: m%u gets no new certificate", done_count);
    }
    return begin_wall_ms;
}

static bool create_objects(struct sim *sim)
{
    buf_auto_t issuer = BUF_INIT;
    buf_printf(&issuer,
               "{apiVersion: shoal.dev/v1, kind: ACMEIssuer, metadata: {name: default},"
               " spec: {server: '" ACME_SERVER_URL "'%s}}",
               hash64_pair(sim->options.seed, 2136) % 2 == 0
                   ? ", dns01: {propagationSeconds: 1, httpreq: {endpoint: 'https://dns'},"
                     " domains: [{name: b.test, namespaces: [default]}]}"
                   : "");
    request_write(sim, &sim->nodes[0], CORE_APPLY, ISSUER_KEY, buf_text(&issuer));
    request_write(sim, &sim->nodes[0], CORE_APPLY, INGRESS_KEY,
                  "{apiVersion: networking.k8s.io/v1, kind: Ingress,"
                  " metadata: {name: acme, annotations: {kubernetes.io/tls-acme: 'true'}},"
                  " spec: {tls: [{secretName: acme-tls}], rules: [{host: a.test}, {host: b.test}],"
                  " defaultBackend: {service: {name: web, port: {number: 80}}}}}");
    return sim_await_quiet(sim, "after an Ingress has requested a certificate");
}

/* Otherwise the renewals would continue. */
static void delete_objects(struct sim *sim)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!sim_await_quiet(sim, "after a certificate was renewed"))
        return;
    request_delete(sim, &sim->nodes[0], INGRESS_KEY);
    if (!sim_await_quiet(sim, "after an Ingress was deleted"))
        return;
    /* The API does not let users write orders. */
    request_to_core(
        sim, &sim->nodes[0],
        &(struct user_write){.verb = CORE_DELETE,
                             .key = acme_order_key(subject.namespace_name, subject.secret, key)});
    (void)sim_await_quiet(sim, "after an order was deleted");
}

void check_certificates(struct sim *sim)
{
    struct sim_certificates state = {.victim = NULL};
    prng_seed(&state.prng, hash64_pair(sim->options.seed, 57));
    if (prng_below(&state.prng, 4) != 0 || sim->options.nodes < 2 || sim->options.liar ||
        !sim_await_quiet(sim, "before a certificate is ordered"))
        return;
    acme_server_init(&state.server);
    state.server.lifetime_ms = LIFETIME_MS;
    state.server.reuses_orders = prng_below(&state.prng, 4) == 0;
    state.server.validate = validate;
    state.server.context = sim;
    state.calls_left = prng_below(&state.prng, CALLS_COUNT);
    state.clients = MEM_NEW_ARRAY(struct client, sim->options.nodes);
    sim->certificates = &state;
    if (create_objects(sim))
        (void)await_certificate(sim, await_certificate(sim, 0));
    sim->certificates = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        acme_step_fini(&state.clients[i].step);
    mem_free(state.clients);
    acme_server_fini(&state.server);
    delete_objects(sim);
}
