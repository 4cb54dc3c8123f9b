/* Invariant 43: concurrent evictions through different nodes leave as many Ready pods as their
 * PodDisruptionBudget requires, while the nodes agree on who is alive. The pods are counted where
 * they run, not in any node's view. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "tests/sim/src/checks/race.h"

#define BUDGET_NAMESPACE "budgeted"
#define BUDGET_WORKLOAD  "deployments.apps/" BUDGET_NAMESPACE "/e"
#define BUDGET_REPLICAS  5
#define BUDGET_ROUNDS    3
/* A round ends after this many evictions. */
#define EVICTIONS_COUNT 5
#define READY_MS_MAX    60000
/* The pods of the workload that a client chooses from. */
#define CANDIDATES_MAX (2 * BUDGET_REPLICAS)

struct eviction_race {
    struct race race; /* Must be first. */
    uint8_t workload_uid[16];
    unsigned available_min;
    unsigned evicted_count;
    bool disagreed; /* In this round, some node did not consider another alive. */
};

/* Returns the number of Ready pods, and stores up to CANDIDATES_MAX of them. */
static unsigned find_ready(const struct eviction_race *eviction,
                           const struct sim_pod *ret_pods[static CANDIDATES_MAX])
{
    struct sim *sim = eviction->race.sim;
    unsigned count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]);
             pod != NULL && count < CANDIDATES_MAX; pod = sim_pods_next(pod))
            if (pod->ready && !pod->stopping &&
                memcmp(pod->slot.workload_uid, eviction->workload_uid, 16) == 0)
                ret_pods[count++] = pod;
    return count;
}

static void evict_any(struct eviction_race *eviction, struct race_client *client)
{
    const struct sim_pod *pods[CANDIDATES_MAX];
    const unsigned count = find_ready(eviction, pods);
    char target[160], body[160];
    if (count == 0 || client->node->core == NULL)
        return;
    const struct wire_assignment *assignment = core_assignment_of_pod(
        client->node->core, pods[prng_below(&eviction->race.prng, count)]->uid);
    if (assignment == NULL)
        return;
    const int name_bytes = (int)assignment->pod_name.size_bytes;
    const char *name = (const char *)assignment->pod_name.data;
    TEXT_FORMAT(target, "/api/v1/namespaces/" BUDGET_NAMESPACE "/pods/%.*s/eviction", name_bytes,
                name);
    TEXT_FORMAT(
        body,
        "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"%.*s\"}}",
        name_bytes, name);
    sim_trace(eviction->race.sim, "user evicts %.*s at m%u", name_bytes, name, client->node->index);
    sim_http_send(eviction->race.sim, &client->http, client->node,
                  &(struct sim_http_request){
                      .method = "POST", .target = target, .content_type = SIM_JSON, .body = body});
}

static bool evict_until_done(struct race *race, struct race_client *client)
{
    struct eviction_race *eviction = (struct eviction_race *)race;
    const int status = client->http.response.status;
    if (status != 0)
        sim_trace(race->sim, "m%u has responded %d", client->node->index, status);
    if (status != 0 && status != 201 && status != 404 && status != 429 && status < 502)
        sim_break(race->sim, "invariant 43: a valid eviction gets %d: %s", status,
                  buf_text(&client->http.response.body));
    eviction->evicted_count += status == 201;
    sim_http_reset(&client->http);
    if (eviction->evicted_count >= EVICTIONS_COUNT)
        return true;
    evict_any(eviction, client);
    return false;
}

static void observe_pods(struct race *race)
{
    struct eviction_race *eviction = (struct eviction_race *)race;
    const struct sim_pod *pods[CANDIDATES_MAX];
    eviction->disagreed = eviction->disagreed || !race_nodes_agree(race);
    const unsigned count = find_ready(eviction, pods);
    if (count < eviction->available_min && !eviction->disagreed)
        sim_break(race->sim, "invariant 43: evictions leave %u Ready pods, but the budget needs %u",
                  count, eviction->available_min);
}

static bool await_replicas(struct eviction_race *eviction)
{
    struct sim *sim = eviction->race.sim;
    const struct sim_pod *pods[CANDIDATES_MAX];
    const uint64_t give_up_ms = sim->now_ms + READY_MS_MAX;
    while (find_ready(eviction, pods) != BUDGET_REPLICAS &&
           sim_await_quiet(sim, "before evictions"))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 43: evicted pods are not replaced");
    return !sim->result->broken;
}

static bool create_workload(struct eviction_race *eviction)
{
    struct race *race = &eviction->race;
    const struct store_object *object = NULL;
    char workload[320], budget[256];
    const unsigned unavailable_max = (unsigned)prng_between(&race->prng, 1, 2);
    const bool has_minimum = prng_below(&race->prng, 2) == 0;
    eviction->available_min = BUDGET_REPLICAS - unavailable_max;
    TEXT_FORMAT(workload,
                "{apiVersion: apps/v1, kind: Deployment, metadata: {name: e}, spec: {replicas: "
                "%d, selector: {matchLabels: {app: e}}, template: {metadata: {labels: {app: "
                "e}}, spec: {containers: [{name: c, image: i}]}}}}",
                BUDGET_REPLICAS);
    TEXT_FORMAT(budget,
                "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: e}, spec: "
                "{%s: %u, selector: {matchLabels: {app: e}}}}",
                has_minimum ? "minAvailable" : "maxUnavailable",
                has_minimum ? eviction->available_min : unavailable_max);
    if (!race_apply(race, BUDGET_WORKLOAD, workload) ||
        !race_apply(race, "poddisruptionbudgets.policy/" BUDGET_NAMESPACE "/e", budget) ||
        (object = core_get(race->sim->nodes[0].core, BUDGET_WORKLOAD)) == NULL)
        return false;
    memcpy(eviction->workload_uid, object->uid, sizeof(object->uid));
    return true;
}

void check_evictions(struct sim *sim)
{
    struct eviction_race eviction = {.race = {.sim = sim,
                                              .invariant = 43,
                                              .namespace_name = BUDGET_NAMESPACE,
                                              .act = evict_until_done,
                                              .observe = observe_pods}};
    if (!race_begin(&eviction.race) || !create_workload(&eviction))
        return;
    for (int i = 0; i < BUDGET_ROUNDS; i++) {
        eviction.evicted_count = 0;
        eviction.disagreed = false;
        if (!await_replicas(&eviction) || !race_round(&eviction.race))
            return;
    }
    race_end(&eviction.race);
}
