/* Keeps an informer for every replicated kind on one node, during the whole run. They list only
 * when they must, because a new list would hide a lost event. checks/watches.c has the informers
 * that lose connections and move. */
#include "tests/sim/src/workloads/every_kind.h"

#include <stdio.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/kind.h"
#include "tests/sim/src/workloads/informer.h"

/* In larger clusters, the watches of pods would dominate the run time. */
#define NODES_MAX_CHECKED 20
#define POLL_MS           500
/* An event is lost if neither the copy nor the listed object changes for this long. It covers a
 * pass of api/watch/recheck.c over 500 objects. */
#define LOST_MS 5000
/* Time for a new pod to start, and to be Ready for its minReadySeconds. */
#define AVAILABLE_MS 8000

struct sim_every_kind {
    struct {
        char path[96];
        struct informer informer;
    } kinds[MODEL_KINDS_COUNT];
    size_t kinds_count;
    uint64_t poll_ms;
};

/* Lets the informers act if that is due. It needs no timer of its own. */
static void poll_all(struct sim *sim)
{
    struct sim_every_kind *all = sim->every_kind;
    if (sim->now_ms < all->poll_ms)
        return;
    all->poll_ms = sim->now_ms + POLL_MS;
    for (size_t i = 0; i < all->kinds_count; i++)
        informer_poll(&all->kinds[i].informer);
}

void every_kind_start(struct sim *sim)
{
    if (sim->options.no_api || sim->options.nodes > NODES_MAX_CHECKED)
        return;
    struct sim_every_kind *all = sim->every_kind = MEM_NEW(struct sim_every_kind);
    sim->after_event = poll_all;
    sim->when_quiet = every_kind_check;
    MODEL_KINDS_FOREACH (kind) {
        if (kind->is_custom || kind->unreplicated)
            continue;
        __auto_type entry = &all->kinds[all->kinds_count++];
        TEXT_FORMAT(entry->path, "/%s/%s/%s", kind->group[0] != '\0' ? "apis" : "api",
                    kind->api_version, kind->plural);
        entry->informer =
            (struct informer){.sim = sim,
                              .name = "every-kind",
                              .path = entry->path,
                              .selector = "",
                              .node = &sim->nodes[sim->options.seed % sim->options.nodes]};
    }
}

void every_kind_stop(struct sim *sim)
{
    for (size_t i = 0; sim->every_kind != NULL && i < sim->every_kind->kinds_count; i++)
        informer_reset(&sim->every_kind->kinds[i].informer);
    mem_free(sim->every_kind);
    sim->every_kind = NULL;
    sim->after_event = NULL;
    sim->when_quiet = NULL;
}

/* Returns the result of `informer_compare`, or NULL if the node does not respond at once. */
static json_t *compare_now(struct sim *sim, struct informer *informer)
{
    struct sim_http http = {.on_done = NULL};
    if (!informer_is_watching(informer))
        return NULL;
    sim_http_send(sim, &http, informer->node,
                  &(struct sim_http_request){.method = "GET", .target = informer->path});
    (void)sim_run_until(sim, sim->now_ms);
    json_auto_t *list = http.response.status == 200 ? sim_http_json(&http) : NULL;
    sim_http_reset(&http);
    informer_poll(informer);
    return list != NULL && informer_is_watching(informer) ? informer_compare(informer, list) : NULL;
}

/* Keeps the entries that are the same in `now`. */
static void keep_lasting(json_t *lasting, const json_t *now)
{
    json_auto_t *before = json_copy(lasting);
    JSON_OBJECT_FOREACH (name, difference, before)
        if (!json_equal(difference, json_object_get(now, name)))
            json_object_del(lasting, name);
}

static void check_kind(struct sim *sim, struct informer *informer, const char *when)
{
    json_auto_t *lasting = compare_now(sim, informer);
    const uint64_t end_ms = sim->now_ms + LOST_MS;
    while (json_object_size(lasting) > 0 && sim->now_ms < end_ms &&
           sim_run_until(sim, sim->now_ms + POLL_MS)) {
        json_auto_t *now = compare_now(sim, informer);
        keep_lasting(lasting, now);
    }
    JSON_OBJECT_FOREACH (name, difference, lasting) {
        char text[SIM_REASON_BYTES];
        sim_break(sim, "invariant 83: %s, on m%u, %s/%s %s", when, informer->node->index,
                  informer->path, name, informer_describe(difference, text));
    }
}

void every_kind_check(struct sim *sim, const char *when)
{
    struct sim_every_kind *all = sim->every_kind;
    for (size_t i = 0; all != NULL && i < all->kinds_count && !sim->result->broken; i++)
        check_kind(sim, &all->kinds[i].informer, when);
}

void check_status_over_time(struct sim *sim)
{
    struct sim_every_kind *all = sim->every_kind;
    if (all == NULL || all->kinds[0].informer.node->core == NULL)
        return;
    request_write(sim, all->kinds[0].informer.node, CORE_APPLY, "replicasets.apps/default/slow",
                  "{apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: slow}, spec: "
                  "{minReadySeconds: 3, selector: {matchLabels: {app: slow}}, template: {metadata: "
                  "{labels: {app: slow}}, spec: {containers: [{name: main, image: i}]}}}}");
    if (sim_run_until(sim, sim->now_ms + AVAILABLE_MS))
        every_kind_check(sim, "after minReadySeconds");
}
