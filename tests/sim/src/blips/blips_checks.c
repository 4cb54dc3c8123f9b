/* Invariant 306: a disturbance stops no pod, and a minority neither preempts nor repeats a Job.
 * Invariant 307: the pods of a dead node are replaced neither early nor late. Invariant 309: a
 * pod stops as a duplicate only for a competitor that runs. */
#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "service/service.h"
#include "tests/sim/src/blips/blips.h"
#include "tests/sim/src/causes/backoff.h"

#define WAIT_MS_MIN 60000
/* The time to detect a death and start a spare, and the same for a pod that has waited. */
#define SPARE_MS   6000
#define REPLACE_MS 10000
/* A node that has just refuted accusations must fail up to three more probes, which can take two,
 * three and four periods (proto/gossip.md 4.7 and 4.8). */
#define FLAPPED_MS 4500
#define POLL_MS    250
/* Covers the longest toleration, followed by the longest backoff. */
#define BLIPS_SETTLE_MS_MAX 800000

static bool is_running_pod(const struct sim_pod *pod)
{
    return !pod->stopping && !pod->late && !pod->finished;
}

static bool are_competitors(const struct sim_pod *a, const struct sim_pod *b)
{
    return a != b && a->slot.ordinal == b->slot.ordinal &&
           memcmp(a->slot.workload_uid, b->slot.workload_uid, sizeof(a->slot.workload_uid)) == 0;
}

static bool is_cut_off(const struct sim *sim, const struct sim_node *node)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        count += sim_reaches(sim, node->index, i) && sim_reaches(sim, i, node->index);
    return sim->blips->is_cut && 2 * count < sim->options.nodes;
}

/* ---- No harm */

/* Returns the longest blip that does no harm with a setting; 0 s stands for the default. */
static uint64_t harmless_ms(uint32_t wait_s, uint64_t default_ms)
{
    return wait_s == 0 ? default_ms
                       : min_u64(wait_s * UINT64_C(750), (wait_s - 12) * UINT64_C(1000));
}

static uint64_t outlasted_ms(const struct sim *sim, const struct sim_pod *pod)
{
    const struct blip_app *app = pod->blip.app;
    const uint64_t default_ms =
        sim->now_ms - pod->blip.started_ms > BLIP_OLD_MS ? BLIP_LONG_MS : BLIP_SHORT_MS;
    if (app == NULL)
        return default_ms;
    if (app->fails_over && sim->options.nodes >= 3)
        return harmless_ms(app->failover_delay_s, BLIP_SHORT_MS);
    /* No other node can start these pods, or its spare yields to them. */
    if (app->has_volume || sim->options.nodes == 1 || app->role <= BLIP_MODEL)
        return UINT32_MAX;
    return harmless_ms(app->toleration_s, default_ms);
}

void blips_protect(struct sim *sim, uint64_t blip_ms)
{
    sim->blips->blip_ms = blip_ms;
    BLIP_PODS_FOREACH (sim, node, pod)
        pod->blip.is_protected = is_running_pod(pod) && blip_ms <= outlasted_ms(sim, pod);
}

static void note_first_start(const struct sim *sim, struct blip_app *app, const struct sim_pod *pod)
{
    const uint32_t slot = pod->slot.ordinal % BLIP_SLOTS_MAX;
    if (memcmp(app->pods[slot].uid, pod->uid, sizeof(pod->uid)) != 0)
        app->pods[slot].first_start_ms = sim->now_ms;
    memcpy(app->pods[slot].uid, pod->uid, sizeof(pod->uid));
}

void blips_check_start(struct sim *sim, const struct sim_node *node, struct sim_pod *pod)
{
    pod->blip.started_ms = sim->now_ms;
    BLIP_APPS_FOREACH (sim, app)
        if (string_equal(field_text(field_at(pod->template, "metadata.labels"), "app"),
                         app->name)) {
            pod->blip.app = app;
            note_first_start(sim, app, pod);
            sim->blips->changed_ms = sim->now_ms;
        }
    if (pod->blip.app == NULL || pod->blip.app->role < BLIP_JOB)
        return;
    BLIP_PODS_FOREACH (sim, other_node, other)
        if (are_competitors(pod, other) &&
            ((other->blip.is_protected && !blips_may_flap(sim, other_node)) ||
             is_cut_off(sim, node)))
            sim_break(sim, "invariant 306: m%u repeats slot %u of %s, which runs on m%u",
                      node->index, pod->slot.ordinal, pod->blip.app->name, other_node->index);
}

static bool has_real_competitor(struct sim *sim, const struct sim_pod *pod)
{
    /* If both halves of a cluster have restarted a gang, both of these attempts end. */
    if (pod->blip.app == &sim->blips->apps[BLIP_GANG] && sim->options.nodes % 2 == 0)
        return true;
    BLIP_PODS_FOREACH (sim, node, other)
        if (are_competitors(pod, other) && is_running_pod(other) && !other->blip.has_crashed)
            return true;
    return false;
}

static bool model_waits_on(const struct sim *sim, const struct sim_node *node)
{
    STORE_NODE_ASSIGNMENTS_FOREACH (pod, core_store(node->core), node->node_id)
        if (pod->state == WIRE_ASSIGNMENT_STATE_INTENT &&
            bytes_equal_string(pod->workload_key, sim->blips->apps[BLIP_MODEL].key))
            return true;
    return false;
}

/* A victim stops only after it has left the endpoints. By then, the model may have found another
 * node, so this notes the cause at the time of the decision. */
void blips_note_assignment(struct sim *sim, struct sim_node *node, struct bytes key)
{
    if (key.size_bytes != 16)
        return;
    struct sim_pod *pod = sim_pods_find(node, key.data);
    const struct wire_assignment *own =
        pod != NULL ? core_assignment_of_pod(node->core, pod->uid) : NULL;
    if (own == NULL || own->state != WIRE_ASSIGNMENT_STATE_STOPPING)
        return;
    sim->blips->changed_ms = sim->now_ms;
    pod->is_preempted |=
        pod->blip.app == &sim->blips->apps[BLIP_TRAINING] && model_waits_on(sim, node);
}

/* Only a competitor can displace the pods of these Deployments. Other pods also stop for a lease or
 * with their gang, so their stops are checked if the node blames a competitor. */
static bool needs_competitor(const struct sim_pod *pod, const char *reason)
{
    return (pod->blip.app != NULL && pod->blip.app->role <= BLIP_MODEL) ||
           string_has_prefix(reason, "another ");
}

/* Other pods also stop as spares, with their gang, or because they are preempted. */
static bool is_on_permanent_node(const struct sim *sim, const struct sim_node *node,
                                 const struct sim_pod *pod)
{
    const struct blip_app *app = pod->blip.app;
    return node->index + sim->options.temporary_count < sim->options.nodes && app != NULL &&
           (app->has_volume || app->role == BLIP_SET);
}

static uint32_t count_pods_on(struct sim *sim, const struct sim_node *node,
                              const struct blip_app *app)
{
    uint32_t count = 0;
    BLIP_PODS_FOREACH (sim, other_node, pod)
        count += other_node == node && pod->blip.app == app && is_running_pod(pod);
    return count;
}

/* A node that was flapping has given up its replicas, and gets its share back once the cluster has
 * been stable for a while. That can be minutes later, after another disturbance, which is not the
 * cause of the move. */
static bool returns_to_flapped_node(struct sim *sim, const struct sim_node *node,
                                    const struct sim_pod *pod)
{
    if (pod->blip.app == NULL || pod->blip.app->role != BLIP_WEB)
        return false;
    BLIP_PODS_FOREACH (sim, other_node, other)
        if (are_competitors(pod, other) && other->ready && blips_may_flap(sim, other_node) &&
            count_pods_on(sim, other_node, pod->blip.app) <=
                count_pods_on(sim, node, pod->blip.app))
            return true;
    return false;
}

void blips_check_stop(struct sim *sim, const struct sim_node *node, struct sim_pod *pod,
                      const char *reason)
{
    struct sim_blips *blips = sim->blips;
    if (pod->finished)
        return;
    const char *name = pod->blip.app != NULL ? pod->blip.app->name : "a run-once workload";
    const bool is_preempted =
        pod->is_preempted || (pod->blip.app == &blips->apps[BLIP_TRAINING] && node->core != NULL &&
                              model_waits_on(sim, node));
    const bool may_preempt =
        blips->blip_ms > harmless_ms(blips->apps[BLIP_MODEL].toleration_s, BLIP_SHORT_MS);
    if (is_preempted && is_cut_off(sim, node))
        sim_break(sim, "invariant 306: m%u preempts %s on a minority", node->index, name);
    else if (blips->spares_permanent && is_on_permanent_node(sim, node, pod))
        sim_break(sim, "invariant 328: the permanent node m%u stops slot %u of %s: %s", node->index,
                  pod->slot.ordinal, name, reason);
    else if (pod->blip.is_protected && !(is_preempted && may_preempt) &&
             !blips_may_flap(sim, node) && !returns_to_flapped_node(sim, node, pod))
        sim_break(sim, "invariant 306: a blip of %u ms stops slot %u of %s on m%u: %s",
                  (unsigned)blips->blip_ms, pod->slot.ordinal, name, node->index, reason);
    else if (needs_competitor(pod, reason) && pod->ready && !blips->is_chaotic &&
             !has_real_competitor(sim, pod))
        sim_break(sim, "invariant 309: m%u stops slot %u of %s for a competitor that does not run",
                  node->index, pod->slot.ordinal, name);
    pod->blip.is_protected = false;
    if (pod->blip.app != NULL)
        blips->changed_ms = sim->now_ms;
}

static bool forwards_to(struct sim_node *node, const struct sim_pod *pod)
{
    const struct service *service = services_find(node_services(node), "default", "all");
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++)
        if (memcmp(service->endpoints[i].pod_uid, pod->uid, sizeof(pod->uid)) == 0)
            return service->endpoints[i].ready;
    return false;
}

void blips_check_endpoints(struct sim *sim)
{
    BLIP_PODS_FOREACH (sim, node, pod)
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            if (pod->blip.is_protected && pod->blip.app != NULL && sim->nodes[i].powered &&
                !blips_may_flap(sim, node) && !forwards_to(&sim->nodes[i], pod))
                sim_break(
                    sim,
                    "invariant 306: after a blip of %u ms, m%u lacks the endpoint of %s on m%u",
                    (unsigned)sim->blips->blip_ms, i, pod->blip.app->name, node->index);
}

/* ---- Healing */

/* Returns true if each slot has a Ready pod with the current image, and optionally no other. */
static bool is_app_ready(struct sim *sim, const struct blip_app *app, bool is_exact)
{
    uint64_t slots = 0;
    uint32_t count = 0;
    char image[16];
    TEXT_FORMAT(image, "i:%u", app->version);
    BLIP_PODS_FOREACH (sim, node, pod) {
        count += pod->blip.app == app;
        if (pod->blip.app == app && pod->ready && is_running_pod(pod) &&
            field_find(field_at(pod->template, "spec.containers"), "image", image) != NULL)
            slots |= UINT64_C(1) << pod->slot.ordinal % 64;
    }
    return (uint32_t)__builtin_popcountll(slots) == app->replicas &&
           (!is_exact || count == app->replicas);
}

bool blips_settle(struct sim *sim, uint64_t calm_ms)
{
    const uint64_t give_up_ms = sim->now_ms + calm_ms + BLIPS_SETTLE_MS_MAX;
    sim->blips->changed_ms = sim->now_ms;
    while (blips_pass(sim, calm_ms / 4)) {
        const char *unsettled = sim->now_ms < sim->blips->changed_ms + calm_ms ? "a pod" : NULL;
        BLIP_APPS_FOREACH (sim, app)
            if (!is_app_ready(sim, app, true))
                unsettled = app->name;
        if (unsettled == NULL)
            return true;
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 307: %s does not settle", unsettled);
    }
    return false;
}

void blips_expect_ready(struct sim *sim, const struct blip_app *app, uint64_t within_ms,
                        const char *after)
{
    const uint64_t give_up_ms = sim->now_ms + within_ms;
    BLIP_APPS_FOREACH (sim, each)
        while ((app == NULL || each == app) && !is_app_ready(sim, each, false) &&
               blips_pass(sim, POLL_MS))
            if (sim->now_ms > give_up_ms + backoff_delay_ms(sim, NULL, give_up_ms - within_ms))
                sim_break(sim, "invariant 307: %s is not Ready %u s after %s", each->name,
                          (unsigned)(within_ms / 1000), after);
}

struct healing_time {
    uint64_t min_ms, max_ms; /* Both are 0 if nothing is expected. */
};

static struct healing_time healing_time_of(const struct sim *sim, const struct blip_app *app)
{
    const bool needs_voters = app->has_volume || app->role == BLIP_SET;
    const uint64_t set_ms =
        (app->has_volume ? app->failover_delay_s : app->toleration_s) * UINT64_C(1000);
    if (sim->options.nodes < (needs_voters ? 3 : 2) || app->has_volume != app->fails_over ||
        app->role == BLIP_TRAINING)
        return (struct healing_time){0, 0};
    if (needs_voters && sim->blips->restarts_agents) /* Each restart may lengthen a lease. */
        return (struct healing_time){0, 0};
    /* These also wait for other pods to terminate. */
    const bool lingers = sim->options.linger && (app->role == BLIP_MODEL || app->role == BLIP_GANG);
    const uint64_t flapped_ms = sim->blips->has_flapped ? FLAPPED_MS : 0;
    const uint64_t replace_ms = REPLACE_MS + flapped_ms + (lingers ? SIM_LINGER_MS_MAX : 0);
    if (set_ms > 0)
        return (struct healing_time){set_ms * 3 / 4, set_ms + replace_ms};
    if (app->role == BLIP_WEB)
        return (struct healing_time){0, SPARE_MS + flapped_ms};
    const bool is_short = app->has_volume || app->role == BLIP_MODEL;
    return (struct healing_time){BLIP_SHORT_MS,
                                 (is_short ? WAIT_MS_MIN : BLIP_OLD_MS) + replace_ms};
}

void blips_check_death(struct sim *sim, struct sim_node *victim)
{
    const uint64_t died_ms = sim->now_ms;
    struct healing_time times[BLIP_ROLES_COUNT] = {0};
    uint8_t uids[BLIP_ROLES_COUNT][16] = {{0}};
    BLIP_PODS_FOREACH (sim, node, pod)
        if (pod->blip.app != NULL)
            memcpy(uids[pod->blip.app->role], pod->slot.workload_uid, sizeof(uids[0]));
    node_power_off(sim, victim);
    BLIP_APPS_FOREACH (sim, app)
        if (!is_app_ready(sim, app, false))
            times[app->role] = healing_time_of(sim, app);
    for (bool waits = true; waits && blips_pass(sim, POLL_MS);) {
        const uint64_t passed_ms = sim->now_ms - died_ms;
        const uint64_t drift_ms = sim_has_fault(sim, SIM_FAULT_DRIFT) ? passed_ms / 100 : 0;
        if (sim->blips->restarts_agents && passed_ms > SPARE_MS)
            blips_restart_agents(sim);
        waits = false;
        BLIP_APPS_FOREACH (sim, app) {
            struct healing_time *time = &times[app->role];
            if (time->max_ms == 0)
                continue;
            const uint64_t max_ms = time->max_ms + backoff_delay_ms(sim, uids[app->role], died_ms);
            const bool is_ready = is_app_ready(sim, app, false);
            if (is_ready ? passed_ms < time->min_ms : passed_ms - drift_ms > max_ms)
                sim_break(sim, "invariant 307: %s is %s Ready %u ms after m%u died", app->name,
                          is_ready ? "already" : "not", (unsigned)passed_ms, victim->index);
            time->max_ms = is_ready ? 0 : time->max_ms;
            waits |= !is_ready;
        }
    }
}
