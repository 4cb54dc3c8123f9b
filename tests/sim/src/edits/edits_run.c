/* The phases of the `--edits` mode: a healthy start, edits during faults, the checks of whatever
 * state they have left, and a last rollout that must finish. */
#include <stdio.h>

#include "base/hash.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "tests/sim/src/causes/backoff.h"
#include "tests/sim/src/edits/edits.h"
#include "tests/sim/src/scenario/stats.h"

/* The pods have settled if none starts or stops for this long. It exceeds the 30 s after which a
 * node tries again to spread replicas. */
#define STILL_MS        35000
#define SETTLE_MS_MAX   (120000 + STILL_MS)
#define APPLY_TRIES_MAX 30

/* Returns true if the user's template is stored, and notes the workload's UID. */
static bool is_applied(const struct sim *sim, struct edited *workload)
{
    const struct store_object *stored = core_get(sim->nodes[0].core, workload->key);
    if (stored == NULL)
        return false;
    json_auto_t *object = model_body_parse(stored->body);
    memcpy(workload->uid, stored->uid, sizeof(workload->uid));
    return edits_version_of(field_at(object, "spec.template")) == workload->version;
}

/* Applies all manifests, and waits until their rollouts have finished. */
static bool roll_out(struct sim *sim, const char *when)
{
    for (size_t i = 0; i < EDITED_COUNT; i++) {
        struct edited *workload = &sim->edits->workloads[i];
        if (workload->kind == EDITED_STATEFULSET && durability_lost_disks(sim))
            continue; /* See `statefulset_faults_end`. */
        for (int tries = 0; !sim->result->broken && !is_applied(sim, workload); tries++) {
            edits_apply(sim, workload);
            if (requests_await(sim) && sim_run_until(sim, sim->now_ms + 500) &&
                tries == APPLY_TRIES_MAX)
                sim_break(sim, "a write is never stored: %s %s", workload->key, when);
        }
    }
    return sim_await_quiet(sim, when);
}

static bool start_cluster(struct sim *sim)
{
    edits_choose(sim);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    if (!sim_run_until(sim, sim->now_ms + 5000))
        return false;
    request_write(sim, &sim->nodes[0], CORE_APPLY, "services/default/all",
                  "{apiVersion: v1, kind: Service, metadata: {name: all}, spec: {selector: {mode: "
                  "edits}, ports: [{port: 80}]}}");
    return roll_out(sim, "after the first template");
}

static bool edit_during_faults(struct sim *sim)
{
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms + 1000});
    while (sim->now_ms < end_ms &&
           sim_run_until(sim, sim->now_ms + prng_between(&sim->edits->prng, 1, 2000))) {
        check_reasons(sim);
        if (sim->writes_left > 0) {
            sim->writes_left--;
            edits_act(sim);
        }
    }
    if (sim->result->broken)
        return false;
    edits_log(sim, "the edits and faults end");
    faults_end(sim);
    statefulset_faults_end(sim);
    return requests_await(sim);
}

static bool all_hold(struct sim *sim, char *reason)
{
    reason[0] = '\0';
    for (size_t i = 0; i < EDITED_COUNT; i++)
        if (!edits_hold(sim, &sim->edits->workloads[i], reason))
            return false;
    for (uint32_t i = 0; i < sim->options.nodes && reason[0] == '\0'; i++)
        edits_check_labels(sim, &sim->nodes[i], reason);
    return reason[0] == '\0';
}

static bool await_settled(struct sim *sim)
{
    const uint64_t begin_ms = sim->now_ms;
    uint64_t changed_ms = begin_ms, changes_count = 0;
    while (sim_run_until(sim, sim->now_ms + 5000)) {
        char reason[SIM_REASON_BYTES] = "invariant 64: pods keep starting or stopping";
        if (changes_count != sim->stats->pods_started + sim->stats->pods_stopped)
            changed_ms = sim->now_ms;
        changes_count = sim->stats->pods_started + sim->stats->pods_stopped;
        if (sim->now_ms >= changed_ms + STILL_MS && all_hold(sim, reason))
            break;
        if (sim->now_ms > begin_ms + backoff_delay_ms(sim, NULL, begin_ms) + SETTLE_MS_MAX)
            sim_break(sim, "%s", reason);
    }
    sim->result->settled_ms = changed_ms - begin_ms;
    return !sim->result->broken;
}

void edits_run(struct sim *sim)
{
    /* The default mode has the same keys, so its invariants apply too. */
    struct sim_edits edits = {
        .workloads = {{.kind = EDITED_DEPLOYMENT, .name = "w0", .key = sim->workloads[0].key},
                      {.kind = EDITED_DEPLOYMENT, .name = "w1", .key = sim->workloads[1].key},
                      {.kind = EDITED_STATEFULSET,
                       .name = "s",
                       .key = "statefulsets.apps/default/s"},
                      {.kind = EDITED_DAEMONSET, .name = "d", .key = "daemonsets.apps/default/d"}},
        .nodes = MEM_NEW_ARRAY(struct edited_node, sim->options.nodes)};
    prng_seed(&edits.prng, hash64_pair(sim->options.seed, 60));
    sim->edits = &edits;
    if (start_cluster(sim) && edit_during_faults(sim) && await_settled(sim)) {
        edits_repair(sim);
        if (roll_out(sim, "after the last template"))
            check_settled(sim);
    }
    if (sim->result->broken)
        edits_report(sim);
    for (size_t i = 0; i < EDITED_COUNT; i++)
        for (size_t k = 0; k < EDIT_TEMPLATES_MAX; k++)
            json_decref(edits.workloads[i].histories[k].template);
    mem_free(edits.nodes);
    buf_fini(&edits.log);
    sim->edits = NULL;
}
