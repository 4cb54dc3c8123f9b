/* A DaemonSet that users create, change and delete during faults. Invariant 10: after convergence,
 * each selected node runs exactly one pod of the current template, and no other node runs any. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "model/decode/workload.h"
#include "tests/sim/src/checks/eligibility.h"
#include "tests/sim/src/sim_internal.h"

#define KEY "daemonsets.apps/default/d"

bool daemons_has(const struct wire_assignment *assignment)
{
    return assignment->workload_key.size_bytes == strlen(KEY) &&
           memcmp(assignment->workload_key.data, KEY, strlen(KEY)) == 0;
}

static void apply(struct sim *sim, struct sim_node *node, bool fast)
{
    char text[1024];
    sim->daemons_count++;
    int size =
        snprintf(text, sizeof(text),
                 "{\"apiVersion\":\"apps/v1\",\"kind\":\"DaemonSet\",\"metadata\":{\"name\":\"d\"},"
                 "\"spec\":{\"updateStrategy\":{\"rollingUpdate\":{%s}},"
                 "\"selector\":{\"matchLabels\":{\"app\":\"d\"}},\"template\":{"
                 "\"metadata\":{\"labels\":{\"app\":\"d\"}},\"spec\":{%s\"containers\":[{"
                 "\"name\":\"c\",\"image\":\"i:%u\"}]}}}}",
                 sim->daemons_count % 2 > 0 ? "\"maxSurge\":1,\"maxUnavailable\":0" : "",
                 fast ? "\"nodeSelector\":{\"disk\":\"fast\"}," : "", sim->daemons_count);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    sim_trace(sim, "user applies %s at m%u, version %u%s", KEY, node->index, sim->daemons_count,
              fast ? ", on fast disks" : "");
    request_write(sim, node, CORE_APPLY, KEY, text);
}

void daemons_write(struct sim *sim, struct sim_node *node)
{
    uint64_t choice = prng_below(&sim->daemon_prng, 12);
    if (choice == 0 && core_get(node->core, KEY) != NULL) {
        sim_trace(sim, "user deletes %s at m%u", KEY, node->index);
        request_to_api(sim, node,
                       &(struct user_write){.verb = CORE_DELETE,
                                            .key = KEY,
                                            .foreground = sim->daemons_count % 3 > 0});
    } else if (choice < 4) {
        apply(sim, node, choice == 3);
    }
}

struct daemons {
    struct sim *sim;
    const struct store_object *object; /* The DaemonSet, or NULL. */
    struct model_workload spec;
    uint32_t counts[SIM_NODES_MAX];
    bool stale; /* A pod is not Ready, or has another UID or template. */
};

static void note_pod(struct daemons *daemons, const struct wire_assignment *assignment)
{
    if (!daemons_has(assignment))
        return;
    for (uint32_t i = 0; i < daemons->sim->options.nodes; i++)
        daemons->counts[i] += daemons->sim->nodes[i].node_id == assignment->node;
    daemons->stale = daemons->stale || daemons->object == NULL || !assignment->ready ||
                     assignment->template_hash != daemons->spec.template_hash ||
                     memcmp(assignment->slot.workload_uid, daemons->object->uid,
                            sizeof(daemons->object->uid)) != 0;
}

static bool is_settled(struct sim *sim, uint32_t observer, const bool *wanted, char *reason)
{
    struct daemons daemons = {.sim = sim};
    struct error error = ERROR_INIT;
    struct core *core = sim->nodes[observer].core;
    const struct store_object *object = core_get(core, KEY);
    if (object != NULL) {
        ASSERT(model_workload_decode(object->body, &daemons.spec, &error) == 0);
        daemons.object = object;
    }
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(core))
        note_pod(&daemons, assignment);
    bool settled = !daemons.stale;
    if (daemons.stale)
        snprintf(reason, SIM_REASON_BYTES, "%s has a stale pod according to m%u", KEY, observer);
    for (uint32_t i = 0; i < sim->options.nodes && settled; i++) {
        settled = daemons.counts[i] == wanted[i];
        if (!settled)
            snprintf(reason, SIM_REASON_BYTES, "%s has %u pods on m%u according to m%u", KEY,
                     daemons.counts[i], i, observer);
    }
    model_workload_fini(&daemons.spec);
    return settled;
}

bool daemons_settled(struct sim *sim, char *reason)
{
    const struct store_object *object = NULL;
    bool wanted[SIM_NODES_MAX] = {false};
    json_auto_t *template = (object = core_get(sim_any_core(sim, UINT32_MAX), KEY)) != NULL
                                ? sim_template_parse(object->body)
                                : NULL;
    for (uint32_t i = 0; i < sim->options.nodes && template != NULL; i++)
        wanted[i] =
            sim->nodes[i].core != NULL && sim_node_excludes(&sim->nodes[i], template) == NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL && !is_settled(sim, i, wanted, reason))
            return false;
    return true;
}
