/* Invariant 75: concurrent creations through different nodes use up a ResourceQuota exactly, unless
 * the node that enforces it fails or changes. In each round the quota grows by a few pods, and each
 * client creates Pods and Deployments until it is refused. */
#include <stdio.h>
#include <string.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "model/pod/mirror.h"
#include "shoal/coordinator.h"
#include "tests/sim/src/checks/race.h"

#define QUOTA_NAMESPACE     "limited"
#define QUOTA_NAMESPACE_KEY "namespaces//" QUOTA_NAMESPACE
#define QUOTA_ROUNDS        3
#define GROWTH_MAX          3

struct quota_race {
    struct race race; /* Must be first. */
    uint64_t coordinator;
    bool coordinator_changed; /* On any node, in this round. */
    bool disagreed;           /* In this round, some node did not consider another alive. */
    unsigned names_count;
};

static void create_pod(struct quota_race *quota, struct race_client *client)
{
    const unsigned number = ++quota->names_count;
    char target[160], manifest[320];
    struct sim_http_request request = {.target = target, .body = manifest};
    if (prng_below(&quota->race.prng, 2) == 0) {
        request.method = "POST";
        request.content_type = SIM_YAML;
        TEXT_FORMAT(target, "/api/v1/namespaces/" QUOTA_NAMESPACE "/pods");
        TEXT_FORMAT(manifest,
                    "{apiVersion: v1, kind: Pod, metadata: {name: q%u}, spec: {containers: "
                    "[{name: c, image: i}]}}",
                    number);
    } else {
        request.method = "PATCH";
        request.content_type = SIM_APPLY;
        TEXT_FORMAT(target,
                    "/apis/apps/v1/namespaces/" QUOTA_NAMESPACE "/deployments/q%u" SIM_APPLY_QUERY,
                    number);
        TEXT_FORMAT(manifest,
                    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: q%u}, spec: "
                    "{selector: {matchLabels: {app: q%u}}, template: {metadata: {labels: {app: "
                    "q%u}}, spec: {containers: [{name: c, image: i}]}}}}",
                    number, number, number);
    }
    sim_trace(quota->race.sim, "user creates q%u at m%u by %s", number, client->node->index,
              request.method);
    sim_http_send(quota->race.sim, &client->http, client->node, &request);
}

static bool create_until_refused(struct race *race, struct race_client *client)
{
    const int status = client->http.response.status;
    const char *body = buf_text(&client->http.response.body);
    if (status != 0)
        sim_trace(race->sim, "m%u has responded %d", client->node->index, status);
    if (status == 403 && cause_parse(http1_response_header(&client->http.response, CAUSE_HEADER,
                                                           0)) == CAUSE_QUOTA_EXCEEDED)
        return true;
    /* A request that is checked again after a lost response can find its own object. */
    if (status != 0 && status != 200 && status != 201 && status != 409 && status < 502)
        sim_break(race->sim, "invariant 75: a valid creation gets %d: %s", status, body);
    create_pod((struct quota_race *)race, client);
    return false;
}

static void observe_coordinator(struct race *race)
{
    struct quota_race *quota = (struct quota_race *)race;
    quota->disagreed = quota->disagreed || !race_nodes_agree(race);
    for (uint32_t i = 0; i < race->sim->options.nodes; i++) {
        const struct core *core = race->sim->nodes[i].core;
        if (core != NULL && core_coordinator(core, QUOTA_NAMESPACE_KEY) != quota->coordinator)
            quota->coordinator_changed = true;
    }
    if (race->failed != NULL && race->failed->node_id == quota->coordinator)
        quota->coordinator_changed = true;
}

/* A Deployment's pod is stored too if it had to wait, but counts only as part of its Deployment. */
static unsigned count_used(const struct sim *sim)
{
    unsigned count = 0;
    CORE_OBJECTS_FOREACH (object, sim->nodes[0].core, "pods/" QUOTA_NAMESPACE "/")
        count += !model_pod_is_mirror(object->body);
    CORE_OBJECTS_FOREACH (object, sim->nodes[0].core, "deployments.apps/" QUOTA_NAMESPACE "/")
        ++count;
    return count;
}

static bool run_quota_round(struct quota_race *quota)
{
    struct race *race = &quota->race;
    struct sim *sim = race->sim;
    const unsigned hard = count_used(sim) + (unsigned)prng_between(&race->prng, 1, GROWTH_MAX);
    char manifest[128];
    TEXT_FORMAT(
        manifest,
        "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {pods: %u}}}",
        hard);
    if (!race_apply(race, "resourcequotas/" QUOTA_NAMESPACE "/q", manifest))
        return false;
    quota->coordinator = core_coordinator(sim->nodes[0].core, QUOTA_NAMESPACE_KEY);
    quota->coordinator_changed = quota->disagreed = false;
    if (!race_round(race))
        return false;
    const unsigned used = count_used(sim);
    sim_trace(sim, "%u of %u pods are used%s", used, hard,
              quota->coordinator_changed ? ", and the coordinator changed" : "");
    if (used > hard && !(quota->coordinator_changed && quota->disagreed))
        sim_break(sim, "invariant 75: %u pods were admitted under a quota of %u", used, hard);
    if (used < hard && race->failed == NULL)
        sim_break(sim, "invariant 75: clients were refused at %u pods of %u", used, hard);
    return !sim->result->broken;
}

void check_quotas(struct sim *sim)
{
    struct quota_race quota = {.race = {.sim = sim,
                                        .invariant = 75,
                                        .namespace_name = QUOTA_NAMESPACE,
                                        .act = create_until_refused,
                                        .observe = observe_coordinator}};
    if (!race_begin(&quota.race))
        return;
    for (int i = 0; i < QUOTA_ROUNDS; i++)
        if (!run_quota_round(&quota))
            return;
    race_end(&quota.race);
}
