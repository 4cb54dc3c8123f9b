/* Invariant 80: a list and the watches that continue it report the versions that one node saw, in
 * that order and without gaps, or fail with 410. A client that follows them ends up with what a
 * list shows. Informers run during the faults, and for a while after them. They lose their
 * connections and move between nodes at random, also between the pages of a list. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "tests/sim/src/checks/contents.h"
#include "tests/sim/src/workloads/informer.h"

#define CONFIG_MAPS "/api/v1/namespaces/default/configmaps"
#define KEY_PREFIX  "configmaps/default/watched-"
#define NAMES_COUNT 3
#define TICK_MS     50
/* The mean number of ticks between writes, between disconnections of one informer, and between its
 * lists. */
#define WRITE_TICKS      6
#define DISCONNECT_TICKS 30
#define LIST_TICKS       300
#define CALM_MS          2000
/* An informer must catch up within this many comparisons. */
#define COMPARISONS_MAX 20
#define COMPARISON_MS   500

/* Each write of a watched ConfigMap has a serial number, which also determines its label. */
#define ABSENT 0
static bool is_selected(uint32_t serial)
{
    return serial % 3 != 0;
}

static const struct {
    const char *path, *selector;
    bool has_computed_status; /* It can differ under one version until the nodes agree. */
} collections[] = {
    {CONFIG_MAPS, "", false},
    {CONFIG_MAPS, "selected", false},
    {"/api/v1/namespaces/default/pods", "app%3Dw0", true},
    {"/apis/apps/v1/namespaces/default/deployments", "", true},
    {"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", "", false},
};
#define INFORMERS_COUNT ARRAY_LENGTH(collections)

/* The serial numbers that one ConfigMap has had on one node, starting with ABSENT. */
struct history {
    uint32_t *serials;
    size_t count, capacity;
    uint8_t uid[16];
};

struct sim_watches {
    struct prng prng;
    struct informer informers[INFORMERS_COUNT];
    struct history (*histories)[NAMES_COUNT]; /* By node. */
    json_t *contents;                         /* The listed objects, by UID and version. */
    uint32_t serial;
    uint64_t
        calm_until_ms; /* Clients also write and move until then, although faults have ended. */
};

/* ---- What the nodes saw */

static uint32_t serial_of(const json_t *config_map)
{
    return (uint32_t)strtoul(field_text(config_map, "data.serial"), NULL, 10);
}

static void append_serial(struct history *history, uint32_t serial)
{
    if (history->count > 0 && history->serials[history->count - 1] == serial)
        return;
    MEM_GROW(history->serials, history->count, history->capacity);
    history->serials[history->count++] = serial;
}

static const struct history *update_history(struct sim *sim, const struct sim_node *node,
                                            unsigned number)
{
    struct history *history = &sim->watches->histories[node->index][number];
    char key[64];
    TEXT_FORMAT(key, KEY_PREFIX "%u", number);
    const struct store_object *object = core_get(node->core, key);
    bool exists = object != NULL;
    if (!exists || memcmp(history->uid, object->uid, sizeof(object->uid)) != 0)
        append_serial(history, ABSENT);
    if (exists) {
        json_t *json = model_body_parse(object->body);
        memcpy(history->uid, object->uid, sizeof(object->uid));
        append_serial(history, serial_of(json));
        json_decref(json);
    }
    return history;
}

void watchers_object_changed(struct sim *sim, const struct sim_node *node, const char *key)
{
    if (sim->watches != NULL && string_has_prefix(key, KEY_PREFIX))
        (void)update_history(sim, node, (unsigned)(key[strlen(KEY_PREFIX)] - '0'));
}

void watchers_node_started(struct sim *sim, const struct sim_node *node)
{
    for (unsigned i = 0; sim->watches != NULL && i < NAMES_COUNT; i++)
        (void)update_history(sim, node, i);
}

/* Returns true if the informer's view of the object went from `before` to `after` on the node. */
static bool has_transition(const struct history *history, const struct informer *informer,
                           uint32_t before, uint32_t after)
{
    /* A node that cannot keep up merges the changes of an object. */
    const bool may_skip = informer->source->cpu_busy_until_us != 0;
    bool follows = false;
    for (size_t i = 0; i < history->count; i++) {
        uint32_t serial = history->serials[i];
        if (informer->selector[0] != '\0' && !is_selected(serial))
            serial = ABSENT;
        if (follows && serial == after && serial != before)
            return true;
        follows = serial == before || (follows && may_skip);
    }
    return before == after; /* A write gets a new version if its coordinator changes. */
}

/* ---- The order of events */

static uint64_t version_of(const json_t *object)
{
    return strtoull(field_text(object, "metadata.resourceVersion"), NULL, 10);
}

/* Returns the path of a field in which the objects differ, or NULL. It ignores versions and times,
 * which nodes can compute differently. */
static const char *find_difference(const json_t *a, const json_t *b)
{
    static const char *const paths[] = {"metadata.uid",
                                        "metadata.generation",
                                        "metadata.labels",
                                        "metadata.deletionTimestamp",
                                        "data",
                                        "spec",
                                        "endpoints",
                                        "status.phase",
                                        "status.replicas",
                                        "status.readyReplicas",
                                        "status.updatedReplicas"};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        if (field_at(a, paths[i]) != field_at(b, paths[i]) &&
            !json_equal(field_at(a, paths[i]), field_at(b, paths[i])))
            return paths[i];
    return !string_equal(field_condition(a, "Ready"), field_condition(b, "Ready")) ? "Ready" : NULL;
}

/* Returns what is wrong with the event, or NULL. */
static const char *find_fault(const struct informer *informer, const struct informer_event *event)
{
    const bool is_added = string_equal(event->type, "ADDED");
    const bool is_deleted = string_equal(event->type, "DELETED");
    const struct sim_watches *watches = informer->sim->watches;
    if (is_deleted && event->before == NULL && informer->selector[0] != '\0')
        return NULL; /* The node did not know the previous labels (docs/adr/0080). */
    if (is_added != (event->before == NULL))
        return is_added ? "it has the object" : "it does not have the object";
    if (!is_deleted && event->follows_list && find_difference(event->object, event->before) == NULL)
        return NULL; /* The node has no earlier rendering to compare the object with. */
    if (version_of(event->object) == version_of(event->before))
        return "it has that version";
    if (version_of(event->object) < version_of(event->before) && !event->follows_list)
        return "it has a newer version";
    if (!string_has_prefix(event->name, "watched-"))
        return NULL;
    const int number = event->name[strlen("watched-")] - '0';
    return has_transition(&watches->histories[informer->source->index][number], informer,
                          serial_of(event->before), is_deleted ? ABSENT : serial_of(event->object))
               ? NULL
               : "that is not the next change that the node saw";
}

static void print_object(const json_t *object)
{
    (void)json_dumpf(object, stdout, JSON_COMPACT);
    putchar('\n');
}

static void check_event(struct informer *informer, const struct informer_event *event)
{
    const char *fault = find_fault(informer, event);
    if (fault == NULL)
        return;
    if (informer->sim->options.trace) {
        print_object(event->before);
        print_object(event->object);
    }
    sim_break(informer->sim,
              "invariant 80: %s gets %s %s at %" PRIu64 " from m%u, but %s (it has %" PRIu64 ")",
              informer->name, event->type, event->name, version_of(event->object),
              informer->node->index, fault, version_of(event->before));
}

static void check_page(struct informer *informer, const json_t *list)
{
    struct sim_watches *watches = informer->sim->watches;
    if (!collections[informer - watches->informers].has_computed_status)
        contents_check_list(informer->sim, list, watches->contents);
}

/* ---- The clients */

static struct sim_node *pick_node(struct sim *sim)
{
    return &sim->nodes[prng_below(&sim->watches->prng, sim->options.nodes)];
}

static void write_config_map(struct sim *sim, unsigned number)
{
    struct sim_watches *watches = sim->watches;
    struct sim_node *node = pick_node(sim);
    const bool deletes = prng_below(&watches->prng, 5) == 0;
    const uint32_t serial = ++watches->serial;
    char key[64], manifest[256];
    TEXT_FORMAT(key, KEY_PREFIX "%u", number);
    TEXT_FORMAT(manifest,
                "{apiVersion: v1, kind: ConfigMap, metadata: {name: watched-%u, labels: {%s: "
                "'true'}}, data: {serial: '%u'}}",
                number, is_selected(serial) ? "selected" : "other", serial);
    if (deletes)
        request_delete(sim, node, key);
    else
        request_write(sim, node, CORE_APPLY, key, manifest);
}

static void schedule_tick(struct sim *sim)
{
    sim_schedule(sim, &(struct sim_event){.kind = SIM_WATCHERS, .at_ms = sim->now_ms + TICK_MS});
}

void watchers_tick(struct sim *sim)
{
    struct sim_watches *watches = sim->watches;
    if (watches == NULL)
        return;
    const bool is_active = !sim->quiet || sim->now_ms < watches->calm_until_ms;
    if (is_active && prng_below(&watches->prng, WRITE_TICKS) == 0) {
        const unsigned number = (unsigned)prng_below(&watches->prng, NAMES_COUNT);
        write_config_map(sim, number);
        /* Simultaneous writes through two nodes can get the same version. */
        if (prng_below(&watches->prng, 3) == 0)
            write_config_map(sim, (number + 1) % NAMES_COUNT);
    }
    for (size_t i = 0; i < INFORMERS_COUNT; i++) {
        struct informer *informer = &watches->informers[i];
        /* Disconnections are more frequent in the short time after the faults. */
        if (is_active && prng_below(&watches->prng, DISCONNECT_TICKS / (sim->quiet ? 3U : 1U)) == 0)
            informer_move(informer, prng_below(&watches->prng, sim->quiet ? 2 : 4) == 0
                                        ? pick_node(sim)
                                        : informer->node);
        else if (!sim->quiet && prng_below(&watches->prng, LIST_TICKS) == 0)
            informer_reset(informer);
        else
            informer_poll(informer);
    }
    schedule_tick(sim);
}

void watchers_start(struct sim *sim)
{
    if (sim->options.no_api || sim->options.writes_max == 0)
        return;
    struct sim_watches *watches = sim->watches = MEM_NEW(struct sim_watches);
    prng_seed(&watches->prng, hash64_pair(sim->options.seed, 80));
    watches->contents = json_object();
    watches->histories = mem_alloc(sim->options.nodes, sizeof(*watches->histories));
    for (size_t i = 0; i < INFORMERS_COUNT; i++) {
        struct informer *informer = &watches->informers[i];
        *informer = (struct informer){.sim = sim,
                                      .prng = &watches->prng,
                                      .path = collections[i].path,
                                      .selector = collections[i].selector,
                                      .node = pick_node(sim),
                                      .on_event = check_event,
                                      .on_page = check_page};
        TEXT_FORMAT(informer->name, "informer-%zu", i);
    }
    schedule_tick(sim);
}

void watchers_stop(struct sim *sim)
{
    struct sim_watches *watches = sim->watches;
    if (watches == NULL)
        return;
    for (size_t i = 0; i < INFORMERS_COUNT; i++)
        informer_reset(&watches->informers[i]);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (size_t j = 0; j < NAMES_COUNT; j++)
            mem_free(watches->histories[i][j].serials);
    mem_free(watches->histories);
    json_decref(watches->contents);
    mem_free(watches);
    sim->watches = NULL;
}

/* ---- The final state */

/* Compares the informer's copy with a list from its node. */
static bool is_current(struct sim *sim, struct informer *informer, char *reason)
{
    struct sim_http http = {.on_done = NULL};
    char target[128];
    snprintf(reason, SIM_REASON_BYTES, "is not watching");
    TEXT_FORMAT(target, "%s?labelSelector=%s", informer->path, informer->selector);
    sim_http_send(sim, &http, informer->node,
                  &(struct sim_http_request){.method = "GET", .target = target});
    (void)sim_run_until(sim, sim->now_ms + TICK_MS);
    json_auto_t *list = sim_http_json(&http);
    json_auto_t *differences =
        list != NULL && informer_is_watching(informer) ? informer_compare(informer, list) : NULL;
    JSON_OBJECT_FOREACH (name, difference, differences) {
        char text[SIM_REASON_BYTES];
        snprintf(reason, SIM_REASON_BYTES, "has %s, which %s", name,
                 informer_describe(difference, text));
    }
    sim_http_reset(&http);
    return differences != NULL && json_object_size(differences) == 0;
}

static void await_informers(struct sim *sim, const char *when)
{
    char reason[SIM_REASON_BYTES];
    for (size_t i = 0; i < INFORMERS_COUNT; i++) {
        struct informer *informer = &sim->watches->informers[i];
        for (int tries = 1;
             !is_current(sim, informer, reason) && sim_run_until(sim, sim->now_ms + COMPARISON_MS);
             tries++)
            if (tries == COMPARISONS_MAX)
                sim_break(sim, "invariant 80: %s, %s on m%u %s", when, informer->name,
                          informer->node->index, reason);
    }
}

void check_watches(struct sim *sim)
{
    struct sim_watches *watches = sim->watches;
    if (watches == NULL)
        return;
    await_informers(sim, "after the faults");
    watches->calm_until_ms = sim->now_ms + CALM_MS;
    if (sim_run_until(sim, watches->calm_until_ms) && sim_await_quiet(sim, "after watches moved"))
        await_informers(sim, "after it moved between nodes");
    watchers_stop(sim);
    contents_check_all(sim);
}
