/* Invariant 184: a scale-down stops no Ready pod while it keeps one that has long been unready, and
 * stops no more pods than the decrement, while the nodes agree on who is alive. One more pod is
 * briefly unready, so that the nodes have different views. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/sim/src/checks/race.h"

#define SHRINK_NAMESPACE "shrinking"
#define SHRINK_REPLICAS  6
#define SHRINK_ROUNDS    3
#define SETTLE_MS_MAX    60000
#define FLICKER_MS_MAX   60

static const struct {
    const char *version, *kind, *prefix, *path, *selector;
} shrinking_kinds[] = {
    {"apps/v1", "Deployment", "deployments.apps", "apis/apps/v1", "{matchLabels: {app: s}}"},
    {"apps/v1", "ReplicaSet", "replicasets.apps", "apis/apps/v1", "{matchLabels: {app: s}}"},
    {"v1", "ReplicationController", "replicationcontrollers", "api/v1", "{app: s}"},
};

struct replica {
    struct sim_node *node;
    uint8_t uid[16];
};

struct shrink_race {
    struct race race; /* Must be first. */
    size_t kind;
    uint8_t workload_uid[16];
    /* The first `unready_count` have long been unready, and the next one flickers. */
    struct replica pods[SHRINK_REPLICAS];
    unsigned unready_count, target_count;
    uint64_t flicker_ms; /* When that pod next changes its readiness. */
    bool is_checked;
};

/* Returns the replica's pod, or NULL if it was told to stop. */
static struct sim_pod *running_pod(const struct replica *replica)
{
    struct sim_pod *pod = sim_pods_find(replica->node, replica->uid);
    return pod != NULL && !pod->stopping ? pod : NULL;
}

static void set_ready(struct sim *sim, const struct replica *replica, bool ready)
{
    struct sim_pod *pod = running_pod(replica);
    if (pod != NULL && pod->ready != ready)
        sim_pods_probe(sim, replica->node, pod, ready);
}

static void observe_stops(struct race *race)
{
    struct shrink_race *shrink = (struct shrink_race *)race;
    struct sim *sim = race->sim;
    const struct replica *flickering = &shrink->pods[shrink->unready_count];
    unsigned ready_count = 0;
    if (sim->now_ms >= shrink->flicker_ms && running_pod(flickering) != NULL) {
        set_ready(sim, flickering, !running_pod(flickering)->ready);
        shrink->flicker_ms = sim->now_ms + prng_below(&race->prng, FLICKER_MS_MAX);
    }
    shrink->is_checked = shrink->is_checked && race_nodes_agree(race);
    for (unsigned i = shrink->unready_count; i < SHRINK_REPLICAS; i++)
        ready_count += running_pod(&shrink->pods[i]) != NULL;
    if (shrink->is_checked && ready_count < shrink->target_count)
        sim_break(sim, "invariant 184: a scale-down to %u leaves %u of the %u Ready pods",
                  shrink->target_count, ready_count, SHRINK_REPLICAS - shrink->unready_count);
}

static unsigned running_count(const struct shrink_race *shrink)
{
    unsigned count = 0;
    for (unsigned i = 0; i < SHRINK_REPLICAS; i++)
        count += running_pod(&shrink->pods[i]) != NULL;
    return count;
}

/* The first client scales the workload, and waits for its pods to stop. */
static bool scale_until_done(struct race *race, struct race_client *client)
{
    struct shrink_race *shrink = (struct shrink_race *)race;
    const char *prefix = shrinking_kinds[shrink->kind].prefix;
    const bool is_written = client->http.response.status == 200;
    char target[160], body[64];
    if (client != &race->clients[0])
        return true;
    if (is_written && (running_count(shrink) <= shrink->target_count || !shrink->is_checked)) {
        observe_stops(race);
        shrink->flicker_ms = UINT64_MAX;
        for (unsigned i = 0; i < SHRINK_REPLICAS; i++)
            set_ready(race->sim, &shrink->pods[i], true);
        return true;
    }
    if (is_written || client->node->core == NULL)
        return false;
    TEXT_FORMAT(target, "/%s/namespaces/" SHRINK_NAMESPACE "/%.*s/s/scale",
                shrinking_kinds[shrink->kind].path, (int)strcspn(prefix, "."), prefix);
    TEXT_FORMAT(body, "{\"spec\":{\"replicas\":%u}}", shrink->target_count);
    sim_trace(race->sim, "user scales to %u at m%u", shrink->target_count, client->node->index);
    sim_http_send(race->sim, &client->http, client->node,
                  &(struct sim_http_request){.method = "PATCH",
                                             .target = target,
                                             .content_type = "application/merge-patch+json",
                                             .body = body});
    return false;
}

/* Finds the workload's pods, in a random order. Returns false unless there are as many as
 * replicas. */
static bool find_replicas(struct shrink_race *shrink)
{
    struct sim *sim = shrink->race.sim;
    unsigned count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod)) {
            if (memcmp(pod->slot.workload_uid, shrink->workload_uid, 16) != 0 ||
                ++count > SHRINK_REPLICAS)
                continue;
            struct replica *place = &shrink->pods[prng_below(&shrink->race.prng, count)];
            shrink->pods[count - 1] = *place;
            place->node = &sim->nodes[i];
            memcpy(place->uid, pod->uid, sizeof(place->uid));
        }
    return count == SHRINK_REPLICAS;
}

static bool scale_up(struct shrink_race *shrink)
{
    struct sim *sim = shrink->race.sim;
    const struct store_object *object = NULL;
    char key[80], manifest[400];
    TEXT_FORMAT(key, "%s/" SHRINK_NAMESPACE "/s", shrinking_kinds[shrink->kind].prefix);
    TEXT_FORMAT(manifest,
                "{apiVersion: %s, kind: %s, metadata: {name: s, annotations: "
                "{shoal.dev/rebalance: never}}, spec: {replicas: %d, selector: %s, template: "
                "{metadata: {labels: {app: s}}, spec: {containers: [{name: c, image: i}]}}}}",
                shrinking_kinds[shrink->kind].version, shrinking_kinds[shrink->kind].kind,
                SHRINK_REPLICAS, shrinking_kinds[shrink->kind].selector);
    if (!race_apply(&shrink->race, key, manifest) ||
        (object = core_get(sim->nodes[0].core, key)) == NULL)
        return false;
    memcpy(shrink->workload_uid, object->uid, sizeof(object->uid));
    const uint64_t give_up_ms = sim->now_ms + SETTLE_MS_MAX;
    while (!find_replicas(shrink) && sim_await_quiet(sim, "before a scale-down"))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 184: the workload does not return to its replicas");
    return !sim->result->broken;
}

/* Makes the first pods unready, and waits until every node knows. */
static void make_unready(struct shrink_race *shrink)
{
    struct sim *sim = shrink->race.sim;
    const uint64_t give_up_ms = sim->now_ms + SETTLE_MS_MAX;
    for (unsigned i = 0; i < shrink->unready_count; i++) {
        set_ready(sim, &shrink->pods[i], false);
        for (uint32_t k = 0; k < sim->options.nodes && sim->now_ms < give_up_ms;) {
            const struct wire_assignment *assignment =
                core_assignment_of_pod(sim->nodes[k].core, shrink->pods[i].uid);
            if (assignment == NULL || !assignment->ready)
                k++;
            else if (!sim_run_until(sim, sim->now_ms + 20))
                return;
            shrink->is_checked = shrink->is_checked && race_nodes_agree(&shrink->race);
        }
    }
}

void check_scale_down(struct sim *sim)
{
    struct shrink_race shrink = {.race = {.sim = sim,
                                          .invariant = 184,
                                          .namespace_name = SHRINK_NAMESPACE,
                                          .act = scale_until_done,
                                          .observe = observe_stops}};
    struct prng *prng = &shrink.race.prng;
    if (!race_begin(&shrink.race))
        return;
    shrink.kind = prng_below(prng, ARRAY_LENGTH(shrinking_kinds));
    for (int i = 0; i < SHRINK_ROUNDS; i++) {
        if (!scale_up(&shrink))
            return;
        shrink.unready_count = (unsigned)prng_below(prng, 3);
        shrink.target_count =
            (unsigned)prng_between(prng, 1, SHRINK_REPLICAS - shrink.unready_count - 1);
        shrink.is_checked = true;
        shrink.flicker_ms = 0;
        shrink.race.failed = NULL;
        make_unready(&shrink);
        if (!race_round(&shrink.race))
            return;
        observe_stops(&shrink.race);
    }
    race_end(&shrink.race);
}
