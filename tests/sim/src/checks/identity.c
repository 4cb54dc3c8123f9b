/* Invariant 181: a UID is never on two nodes (docs/adr/0181).
 *
 * Two nodes that have not heard of each other's assignments may both start one Pending pod. No
 * node starts a UID that it knows to be running elsewhere, or lists a UID twice. Within MEET_MS of
 * the moment when both nodes have both assignments, one pod has another name and UID. The other one
 * keeps the name, the UID and the labels of the Pending pod. */
#include "tests/sim/src/checks/identity.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "tests/sim/src/checks/race.h"

#define IDENTITY_NAMESPACE "pending"
#define IDENTITY_PODS      "/api/v1/namespaces/" IDENTITY_NAMESPACE "/pods"
/* Allows for a slow CPU. */
#define MEET_MS         1000
#define STEP_MS         50
#define PROGRESS_MS_MAX 90000
/* Longer than the isolation guard holds back a minority. */
#define SPLIT_MS_MAX 45000

/* ---- In every run */

/* Returns true if the node knows that another one runs a pod with this UID. */
static bool knows_competitor(const struct sim_node *node, const struct wire_slot *slot,
                             const uint8_t uid[static 16])
{
    bool found = false;
    if (node->core != NULL)
        STORE_ASSIGNMENTS_FOREACH (assignment, core_store(node->core), .slot = slot) {
            found = assignment->node != node->node_id &&
                    memcmp(assignment->pod_uid, uid, 16) == 0 &&
                    assignment->separate_uid.size_bytes == 0 &&
                    assignment->state != WIRE_ASSIGNMENT_STATE_INTENT &&
                    assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING;
            if (found)
                break;
        }
    return found;
}

void identity_pod_started(struct sim *sim, const struct sim_node *node,
                          const struct wire_assignment *assignment)
{
    if (knows_competitor(node, &assignment->slot, assignment->pod_uid))
        sim_break(sim, "invariant 181: m%u starts a pod whose UID it knows to be on another node",
                  node->index);
}

/* ---- One Pending pod, for which room appears on two nodes at once */

struct identity_check {
    struct race race;
    char name[MODEL_NAME_CHARS_MAX + 1], uid_text[MODEL_UID_TEXT_BYTES];
    uint8_t uid[16];
    uint64_t met_ms; /* Since when two nodes have known that they share the UID; or 0. */
};

/* Returns the response as a new reference, or NULL if the request has failed. */
static json_t *call_api(struct sim *sim, struct sim_node *node,
                        const struct sim_http_request *request)
{
    struct sim_http http = {.sim = NULL};
    sim_http_send(sim, &http, node, request);
    sim_http_await(&http);
    json_t *json = http.response.status == 200 ? sim_http_json(&http) : NULL;
    sim_http_reset(&http);
    return json;
}

/* Lists the workload's pods, and checks that no UID is repeated. */
static json_t *list_own_pods(struct sim *sim, struct sim_node *node)
{
    json_t *list = call_api(sim, node,
                            &(struct sim_http_request){
                                .method = "GET", .target = IDENTITY_PODS "?labelSelector=app%3Dp"});
    json_t *pods = json_incref(json_object_get(list, "items"));
    for (size_t i = 0; i < json_array_size(pods); i++)
        for (size_t k = 0; k < i; k++)
            if (json_equal(field_at(json_array_get(pods, i), "metadata.uid"),
                           field_at(json_array_get(pods, k), "metadata.uid")))
                sim_break(sim, "invariant 181: m%u lists two pods with one UID", node->index);
    json_decref(list);
    return pods;
}

/* Returns the number of nodes that run a pod with the UID of the Pending pod, and checks that they
 * do not do so knowingly. */
static unsigned observe_holders(struct identity_check *check)
{
    struct sim *sim = check->race.sim;
    unsigned count = 0, aware_count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        const struct sim_pod *pod = sim_pods_find(node, check->uid);
        const struct wire_assignment *own =
            pod != NULL ? core_assignment_of_pod(node->core, check->uid) : NULL;
        if (own == NULL || own->separate_uid.size_bytes > 0)
            continue;
        count++;
        if (!bytes_equal_string(own->pod_name, check->name))
            sim_break(sim, "invariant 181: m%u has another pod with the UID of %s", i, check->name);
        aware_count += knows_competitor(node, &pod->slot, check->uid);
    }
    if (aware_count < 2)
        check->met_ms = 0;
    else if (check->met_ms == 0)
        check->met_ms = sim->now_ms;
    else if (sim->now_ms > check->met_ms + MEET_MS)
        sim_break(sim, "invariant 181: two nodes know that they run %s, and neither gives way",
                  check->name);
    return count;
}

/* Waits until the node lists exactly one pod, which is in `phase` and not terminating. Returns that
 * as a new reference, or NULL on a violation. */
static json_t *await_one_pod(struct identity_check *check, struct sim_node *node, const char *phase)
{
    struct sim *sim = check->race.sim;
    const uint64_t give_up_ms = sim->now_ms + PROGRESS_MS_MAX;
    while (sim_run_until(sim, sim->now_ms + STEP_MS)) {
        json_t *pods = list_own_pods(sim, node), *pod = json_incref(json_array_get(pods, 0));
        const bool is_done = json_array_size(pods) == 1 && observe_holders(check) <= 1 &&
                             string_equal(field_text(pod, "status.phase"), phase) &&
                             field_at(pod, "metadata.deletionTimestamp") == NULL;
        json_decref(pods);
        if (is_done)
            return pod;
        json_decref(pod);
        (void)observe_holders(check);
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 181: m%u never lists one %s pod", node->index, phase);
    }
    return NULL;
}

static bool create_pending(struct identity_check *check)
{
    static const char *const kinds[][2] = {{"Deployment", "deployments.apps"},
                                           {"ReplicaSet", "replicasets.apps"}};
    const char *const *kind = kinds[prng_below(&check->race.prng, 2)];
    struct sim *sim = check->race.sim;
    char key[64], text[640];
    TEXT_FORMAT(key, "%s/" IDENTITY_NAMESPACE "/p", kind[1]);
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: %s, metadata: {name: p, annotations: "
                "{shoal.dev/rebalance: never}}, spec: {selector: "
                "{matchLabels: {app: p}}, template: {metadata: {labels: {app: p}}, spec: "
                "{affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
                "[{topologyKey: zone, labelSelector: {matchLabels: {app: anchor}}}]}}, "
                "containers: [{name: c, image: i}]}}}}",
                kind[0]);
    json_t *pod = race_apply(&check->race, key, text)
                      ? await_one_pod(check, &sim->nodes[0], "Pending")
                      : NULL;
    TEXT_COPY(check->name, field_text(pod, "metadata.name"));
    TEXT_COPY(check->uid_text, field_text(pod, "metadata.uid"));
    json_decref(pod);
    return model_uid_parse(check->uid_text, check->uid);
}

static bool label_pending(struct identity_check *check)
{
    struct sim *sim = check->race.sim;
    char target[sizeof(IDENTITY_PODS "/") + sizeof(check->name)];
    const uint64_t give_up_ms = sim->now_ms + PROGRESS_MS_MAX;
    json_t *pod = NULL;
    TEXT_FORMAT(target, IDENTITY_PODS "/%s", check->name);
    while (pod == NULL && sim_run_until(sim, sim->now_ms + STEP_MS)) {
        pod = call_api(
            sim, &sim->nodes[0],
            &(struct sim_http_request){.method = "PATCH",
                                       .target = target,
                                       .content_type = "application/merge-patch+json",
                                       .body = "{\"metadata\":{\"labels\":{\"x\":\"y\"}}}"});
        if (pod == NULL && sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 181: a Pending pod accepts no label");
    }
    json_decref(pod);
    return sim_await_quiet(sim, "after a Pending pod was labeled");
}

/* Lets the Pending pod fit into the zone of a node that `node` can reach. */
static void create_anchor(struct sim *sim, struct sim_node *node)
{
    char key[64], manifest[256];
    TEXT_FORMAT(key, "pods/" IDENTITY_NAMESPACE "/a%u", node->index);
    TEXT_FORMAT(manifest,
                "{apiVersion: v1, kind: Pod, metadata: {name: a%u, labels: {app: anchor}}, "
                "spec: {containers: [{name: c, image: i}]}}",
                node->index);
    request_write(sim, node, CORE_APPLY, key, manifest);
}

static void start_on_both_sides(struct identity_check *check)
{
    struct sim *sim = check->race.sim;
    struct sim_node *alone =
        &sim->nodes[prng_between(&check->race.prng, 1, sim->options.nodes - 1)];
    sim->side[alone->index] = 1;
    sim_trace(sim, "m%u is partitioned", alone->index);
    create_anchor(sim, &sim->nodes[0]);
    create_anchor(sim, alone);
    const uint64_t give_up_ms = sim->now_ms + SPLIT_MS_MAX;
    while (sim->now_ms < give_up_ms && observe_holders(check) < 2 &&
           sim_run_until(sim, sim->now_ms + STEP_MS))
        continue;
    sim_trace(sim, "%u nodes run %s", observe_holders(check), check->name);
    /* The mirror may be unbound, or bound on one side or on both. */
    (void)sim_run_until(sim, sim->now_ms + prng_below(&check->race.prng, 20000) /
                                               prng_between(&check->race.prng, 1, 20));
    fault_heal(sim);
}

/* Waits until the nodes have met, and one pod is left. */
static void check_survivor(struct identity_check *check)
{
    struct sim *sim = check->race.sim;
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++) {
        json_t *pod = await_one_pod(check, &sim->nodes[i], "Running");
        if (pod != NULL && (!string_equal(field_text(pod, "metadata.uid"), check->uid_text) ||
                            !string_equal(field_text(pod, "metadata.name"), check->name) ||
                            !string_equal(field_text(pod, "metadata.labels.x"), "y")))
            sim_break(sim, "invariant 181: m%u shows %s instead of the labeled pod %s", i,
                      field_text(pod, "metadata.name"), check->name);
        json_decref(pod);
    }
}

void check_identity(struct sim *sim)
{
    struct identity_check check = {
        .race = {.sim = sim, .invariant = 181, .namespace_name = IDENTITY_NAMESPACE}};
    if (sim->options.nodes < 2 || sim->options.nodes > SIM_SMALL_NODES ||
        !race_begin(&check.race) || !create_pending(&check) || !label_pending(&check))
        return;
    start_on_both_sides(&check);
    check_survivor(&check);
    if (sim_await_quiet(sim, "after two nodes started one pod"))
        race_end(&check.race);
}
