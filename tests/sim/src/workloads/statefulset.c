/* A StatefulSet that users create, scale, change and delete during faults. Invariant 3: two pods
 * with the same name never run at once. Invariant 10: after convergence, each ordinal has one Ready
 * pod of the current template. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "tests/sim/src/sim_internal.h"

#define KEY         "statefulsets.apps/default/s"
#define MEMBERS_MAX 4
/* Time after the faults for agents to start, compare clocks and receive all writes. */
#define SPREAD_MS 5000

bool statefulset_has(const struct wire_assignment *assignment)
{
    return assignment->workload_key.size_bytes == strlen(KEY) &&
           memcmp(assignment->workload_key.data, KEY, strlen(KEY)) == 0;
}

void statefulset_apply(struct sim *sim, struct sim_node *node)
{
    char text[1024];
    uint32_t replicas = (uint32_t)prng_between(&sim->statefulset_prng, 1, MEMBERS_MAX);
    sim->sets_count += prng_below(&sim->statefulset_prng, 2) == 0;
    /* The default wait outlasts most faults, so that no pod would move. */
    const char *toleration =
        sim->options.seed % 3 == 0
            ? ""
            : "{\"key\":\"node.kubernetes.io/unreachable\",\"operator\":\"Exists\","
              "\"effect\":\"NoExecute\",\"tolerationSeconds\":0}";
    int size = snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"s\"},"
        "\"spec\":{\"replicas\":%u,\"podManagementPolicy\":\"%s\",\"selector\":{\"matchLabels\":{"
        "\"app\":\"s\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"s\"}},\"spec\":{"
        "\"tolerations\":[%s],\"containers\":[{\"name\":\"c\",\"image\":\"i:%u\"}]}}}}",
        replicas, sim->options.seed % 2 == 0 ? "Parallel" : "OrderedReady", toleration,
        sim->sets_count);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    sim_trace(sim, "user applies %s at m%u: %u replicas of i:%u", KEY, node->index, replicas,
              sim->sets_count);
    request_write(sim, node, CORE_APPLY, KEY, text);
}

void statefulset_write(struct sim *sim, struct sim_node *node)
{
    uint64_t choice = prng_below(&sim->statefulset_prng, 16);
    if (choice == 0) {
        sim_trace(sim, "user deletes %s at m%u", KEY, node->index);
        request_delete(sim, node, KEY);
    } else if (choice < 6) {
        statefulset_apply(sim, node);
    }
}

/* Deletes the StatefulSet if disks were lost, because without a voter majority its pods cannot
 * start. First waits for all nodes to learn its newest version. */
void statefulset_faults_end(struct sim *sim)
{
    struct sim_node *node = durability_lost_disks(sim) && requests_await(sim) &&
                                    sim_run_until(sim, sim->now_ms + SPREAD_MS)
                                ? users_pick(sim)
                                : NULL;
    if (node != NULL)
        request_delete(sim, node, KEY);
}

void statefulset_pod_started(struct sim *sim, const struct sim_node *node,
                             const struct wire_assignment *assignment)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (pod->in_statefulset && !pod->late &&
                pod->slot.ordinal == assignment->slot.ordinal &&
                memcmp(pod->uid, assignment->pod_uid, sizeof(pod->uid)) != 0)
                sim_break(sim, "invariant 3: m%u starts %.*s, which still runs on m%u", node->index,
                          (int)assignment->pod_name.size_bytes,
                          (const char *)assignment->pod_name.data, i);
}

static bool is_settled(struct sim *sim, uint32_t observer, char *reason)
{
    struct model_workload spec = {0};
    uint32_t counts[MEMBERS_MAX] = {0};
    char stale[SIM_REASON_BYTES / 2] = {0};
    struct error error = ERROR_INIT;
    struct core *core = sim->nodes[observer].core;
    const struct store_object *object = core_get(core, KEY);
    if (object != NULL)
        ASSERT(model_workload_decode(object->body, &spec, &error) == 0);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(core)) {
        if (!statefulset_has(assignment))
            continue;
        bool wanted = object != NULL && assignment->slot.ordinal < spec.replicas &&
                      memcmp(assignment->slot.workload_uid, object->uid, sizeof(object->uid)) == 0;
        if (wanted)
            counts[assignment->slot.ordinal]++;
        if (wanted && assignment->ready && assignment->template_hash == spec.template_hash)
            continue;
        TEXT_FORMAT(stale, "%.*s on %016llx is %s, %s: %.*s", (int)assignment->pod_name.size_bytes,
                    (const char *)assignment->pod_name.data, (unsigned long long)assignment->node,
                    wire_assignment_state_name(assignment->state),
                    !wanted             ? "unwanted"
                    : assignment->ready ? "old"
                                        : "not Ready",
                    (int)assignment->message.size_bytes, (const char *)assignment->message.data);
    }
    bool settled = stale[0] == '\0';
    if (!settled)
        snprintf(reason, SIM_REASON_BYTES, "according to m%u, %s", observer, stale);
    for (uint32_t i = 0; i < spec.replicas && settled; i++) {
        settled = counts[i] == 1;
        if (!settled)
            snprintf(reason, SIM_REASON_BYTES, "s-%u has %u pods according to m%u", i, counts[i],
                     observer);
    }
    model_workload_fini(&spec);
    return settled;
}

bool statefulset_settled(struct sim *sim, char *reason)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL && !is_settled(sim, i, reason))
            return false;
    return true;
}
