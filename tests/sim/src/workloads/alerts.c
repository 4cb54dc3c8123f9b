/* Invariant 100: every alert that starts also ends, and a node's failure causes an alert. Each is
 * sent once, unless the sender fails while it sends or a partition creates a second sender. Brief
 * problems cause no alert, and one namespace causes only a few. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/features/alerts/core/alerts.h"
#include "tests/sim/src/sim_internal.h"

#define RECEIVER_KEY ALERTS_RECEIVER_PREFIX "hook"
#define LASTING_KEY  "namespace/shop/lasting"
#define BRIEF_KEY    "namespace/shop/brief"
#define FLOOD_PREFIX "namespace/noisy/"
#define FLOOD_COUNT  12
/* Five alerts and their overflow. */
#define FLOOD_ALERTS_MAX 6
#define HOLD_S           3
#define TICK_MS          100
#define POST_MS_MAX      1000
/* By this time after a delivery, the sender has recorded it on the other nodes. */
#define RECORDED_MS 4000
#define QUIET_MS    12000
#define RUN_MS_MAX  600000

enum fault { FAULT_OTHER_DIES, FAULT_SENDER_DIES, FAULT_PARTITION, FAULTS_COUNT };

/* The effects that a node's agent is executing. */
struct driver {
    uint64_t incarnation;
    bool scans;
    uint64_t ticket;     /* Of the POST; 0 if there is none. */
    uint64_t done_ms;    /* When its response arrives. */
    const char *outcome; /* Its error, or NULL. */
};

struct sim_alerts {
    struct prng prng;
    struct driver *drivers;
    enum fault fault;
    struct sim_node *victim;
    char victim_key[64];
    uint64_t begin_ms, fault_ms, lasting_end_ms, outage_end_ms, message_ms;
    bool has_failed, is_repaired;
    bool disagreed;   /* A running node was declared dead, so there may be two senders. */
    json_t *received; /* By key: the "starts", the "ends", "firing", and the time of the "first". */
};

/* ---- The receiver */

static void receive_alert(struct sim *sim, const char *key, bool is_firing)
{
    struct sim_alerts *state = sim->alerts;
    const json_t *before = json_object_get(state->received, key);
    int64_t starts = field_number(before, "starts", 0) + is_firing;
    int64_t ends = field_number(before, "ends", 0) + !is_firing;
    int64_t first_ms = field_number(before, "first", (int64_t)sim->now_ms);
    bool was_recorded = (uint64_t)first_ms + RECORDED_MS < state->fault_ms;
    bool has_one_sender = state->fault != FAULT_PARTITION && !state->disagreed;
    if (starts == 0)
        sim_break(sim, "invariant 100: %s ends before it starts", key);
    if (has_one_sender && starts > 1 && (state->fault == FAULT_OTHER_DIES || was_recorded))
        sim_break(sim, "invariant 100: the start of %s is sent again", key);
    if (has_one_sender && ends > 1 && state->fault == FAULT_OTHER_DIES)
        sim_break(sim, "invariant 100: the end of %s is sent again", key);
    if (string_equal(key, BRIEF_KEY))
        sim_break(sim, "invariant 100: a brief problem causes an alert");
    json_object_set_new(state->received, key,
                        json_pack("{s:I, s:I, s:I, s:b}", "starts", (json_int_t)starts, "ends",
                                  (json_int_t)ends, "first", (json_int_t)first_ms, "firing",
                                  (int)is_firing));
}

/* Returns the error of the request, or NULL. */
static const char *receive(struct sim *sim, const struct sim_node *node, struct bytes body)
{
    if (sim->now_ms < sim->alerts->outage_end_ms)
        return "HTTP status 503";
    json_t *message = model_body_parse(body);
    const json_t *items = json_object_get(message, "alerts");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        sim_trace(sim, "m%u sends %s %s", node->index, field_text(item, "status"),
                  field_text(item, "key"));
        receive_alert(sim, field_text(item, "key"),
                      string_equal(field_text(item, "status"), "firing"));
    }
    json_decref(message);
    sim->alerts->message_ms = sim->now_ms;
    return NULL;
}

/* ---- The problems that a node sees */

struct view {
    struct sim *sim;
    struct alerts_problem *problems;
    char (*keys)[64];
    size_t count;
};

static void add_problem(struct view *view, const char *namespace_name, const char *key)
{
    snprintf(view->keys[view->count], sizeof(view->keys[0]), "%s", key);
    view->problems[view->count] = (struct alerts_problem){
        .key = view->keys[view->count],
        .reason = namespace_name[0] != '\0' ? "Broken" : ALERTS_REASON_NODE_DOWN,
        .severity = "error",
        .namespace_name = namespace_name,
        .summary = "",
        .hint = "",
        .hides = "",
        .hold_s = HOLD_S};
    view->count++;
}

static void add_dead_member(struct view *view, const struct core_member *member)
{
    const struct sim_node *node = sim_node_of(view->sim, member);
    char key[64];
    TEXT_FORMAT(key, "cluster/m%u", node->index);
    if (member->status != CORE_MEMBER_DEAD || node->node_id != member->node)
        return;
    view->sim->alerts->disagreed |= node != view->sim->alerts->victim;
    add_problem(view, "", key);
}

static void observe(struct sim *sim, struct sim_node *node)
{
    const struct sim_alerts *state = sim->alerts;
    const size_t capacity = sim->options.nodes + FLOOD_COUNT + 2;
    struct view view = {sim, MEM_NEW_ARRAY(struct alerts_problem, capacity),
                        mem_alloc(capacity, sizeof(view.keys[0])), 0};
    CORE_MEMBERS_FOREACH (member, node->core)
        add_dead_member(&view, member);
    if ((sim->now_ms - state->begin_ms) % 10000 < 1500)
        add_problem(&view, "shop", BRIEF_KEY);
    if (sim->now_ms < state->lasting_end_ms)
        add_problem(&view, "shop", LASTING_KEY);
    for (int i = 0; i < FLOOD_COUNT && sim->now_ms < state->lasting_end_ms; i++) {
        char key[64];
        TEXT_FORMAT(key, FLOOD_PREFIX "%d", i);
        add_problem(&view, "noisy", key);
    }
    const struct alerts_event event = {
        .kind = ALERTS_SCANNED, .problems = view.problems, .problems_count = view.count};
    node_step(sim, node,
              &(struct event){.kind = EVENT_FEATURE, .feature = &alerts_core, .content = &event});
    mem_free(view.problems);
    mem_free(view.keys);
}

/* ---- The drivers */

void alerts_execute(struct sim *sim, const struct sim_node *node, const struct effect *effect)
{
    if (sim->alerts == NULL)
        return;
    struct driver *driver = &sim->alerts->drivers[node->index];
    if (driver->incarnation != node->incarnation)
        *driver = (struct driver){.incarnation = node->incarnation};
    if (effect->key.size_bytes == 0) {
        driver->scans = true;
        return;
    }
    driver->ticket = effect->request;
    driver->outcome = receive(sim, node, effect->body);
    driver->done_ms = sim->now_ms + prng_below(&sim->alerts->prng, POST_MS_MAX);
}

static void drive(struct sim *sim, struct sim_node *node, struct driver *driver)
{
    const struct alerts_event posted = {
        .kind = ALERTS_POSTED, .ticket = driver->ticket, .error = driver->outcome};
    if (node->core == NULL || driver->incarnation != node->incarnation)
        return;
    if (driver->scans)
        observe(sim, node);
    driver->scans = false;
    if (driver->ticket == 0 || sim->now_ms < driver->done_ms)
        return;
    driver->ticket = 0;
    node_step(sim, node,
              &(struct event){.kind = EVENT_FEATURE, .feature = &alerts_core, .content = &posted});
}

/* ---- The run */

/* The fault lasts until it has been reported. */
static void run_fault(struct sim *sim)
{
    struct sim_alerts *state = sim->alerts;
    if (!state->has_failed && sim->now_ms >= state->fault_ms) {
        state->has_failed = true;
        sim_trace(sim, "m%u fails", state->victim->index);
        if (state->fault == FAULT_PARTITION)
            sim->side[state->victim->index] = 1;
        else
            node_kill_agent(sim, state->victim);
    } else if (state->has_failed && !state->is_repaired &&
               json_object_get(state->received, state->victim_key) != NULL) {
        state->is_repaired = true;
        if (state->fault == FAULT_PARTITION)
            fault_heal(sim);
        else
            node_boot(sim, state->victim);
    }
}

/* Returns what the receiver still waits for, or NULL. */
static const char *find_unfinished(struct sim *sim)
{
    const struct sim_alerts *state = sim->alerts;
    const char *key;
    json_t *entry;
    size_t flood_count = 0;
    json_object_foreach(state->received, key, entry)
    {
        if (string_has_prefix(key, FLOOD_PREFIX) && ++flood_count > FLOOD_ALERTS_MAX)
            sim_break(sim, "invariant 100: one namespace floods the receiver");
        if (field_true(entry, "firing"))
            return key;
    }
    if (!state->is_repaired)
        return state->victim_key;
    bool is_quiet = sim->now_ms > state->message_ms + QUIET_MS &&
                    sim->now_ms > state->lasting_end_ms + QUIET_MS;
    return is_quiet ? NULL : "silence";
}

static void plan_run(struct sim *sim, struct sim_alerts *state)
{
    const uint32_t count = sim->options.nodes;
    uint32_t index = 0;
    while (index + 1 < count && sim->nodes[index].node_id != core_alerts_sender(sim->nodes[0].core))
        index++;
    state->fault = (enum fault)prng_below(&state->prng, FAULTS_COUNT);
    if (state->fault == FAULT_OTHER_DIES ||
        (state->fault == FAULT_PARTITION && prng_below(&state->prng, 2) == 0))
        index = (index + 1 + (uint32_t)prng_below(&state->prng, count - 1)) % count;
    state->victim = &sim->nodes[index];
    TEXT_FORMAT(state->victim_key, "cluster/m%u", index);
    state->begin_ms = sim->now_ms;
    state->fault_ms = sim->now_ms + prng_between(&state->prng, 2000, 12000);
    state->lasting_end_ms = sim->now_ms + prng_between(&state->prng, 5000, 25000);
    if (prng_below(&state->prng, 4) == 0)
        state->outage_end_ms = sim->now_ms + prng_below(&state->prng, 20000);
    state->drivers = MEM_NEW_ARRAY(struct driver, count);
    state->received = json_object();
}

void check_alerts(struct sim *sim)
{
    struct sim_alerts state = {.victim = NULL};
    const char *unfinished = NULL;
    prng_seed(&state.prng, hash64_pair(sim->options.seed, 100));
    if (prng_below(&state.prng, 8) != 0 || sim->options.nodes < 2 || sim->options.liar ||
        !sim_await_quiet(sim, "before alerts are sent"))
        return;
    request_send(sim, &sim->nodes[0],
                 (struct core_request){.verb = CORE_APPLY,
                                       .key = RECEIVER_KEY,
                                       .body = bytes_of_string("{\"format\":\"generic\"}")});
    if (!sim_await_quiet(sim, "after a receiver was added"))
        return;
    plan_run(sim, &state);
    sim->alerts = &state;
    while ((unfinished = find_unfinished(sim)) != NULL &&
           sim_run_until(sim, sim->now_ms + TICK_MS)) {
        run_fault(sim);
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            drive(sim, &sim->nodes[i], &state.drivers[i]);
        if (sim->now_ms > state.begin_ms + RUN_MS_MAX)
            sim_break(sim, "invariant 100: the receiver still waits for %s", unfinished);
    }
    sim->alerts = NULL;
    mem_free(state.drivers);
    json_decref(state.received);
    (void)sim_await_quiet(sim, "after alerts were sent");
}
