/* Episodes of the `--blips` mode with nodes that come and go. Invariant 327: quick restarts of
 * agents change no endpoint, and no deadline other than a lease's. Invariant 328: the absence of
 * temporary nodes stops no pod or write on the others. Invariant 329: a node that is absent for 80%
 * of the time loses its movable work within three waits. */
#include "base/hash.h"
#include "base/minmax.h"
#include "base/text.h"
#include "service/service.h"
#include "tests/sim/src/blips/blips.h"
#include "tests/sim/src/workloads/replicas.h"

#define WAIT_MS_MIN 60000
#define WRITE_MS    3000
#define SETTLED_MS  10000

/* ---- Invariant 327 */

static uint64_t hash_endpoints(struct sim_node *node)
{
    const struct service *service = services_find(node_services(node), "default", "all");
    uint64_t hash = 0;
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++)
        if (service->endpoints[i].ready && !service->endpoints[i].is_silent)
            hash += hash64(service->endpoints[i].pod_uid, 16, 0);
    return hash;
}

void blips_restart_agents(struct sim *sim)
{
    struct sim_blips *blips = sim->blips;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL && !core_synced(sim->nodes[i].core))
            return;
    const bool are_pods_unchanged = blips->changed_ms + SETTLED_MS < blips->restarted_ms;
    const bool is_due = sim->now_ms >= blips->restarted_ms + SETTLED_MS;
    const bool is_for_all = is_due && blips_draw(sim, 0, 2) == 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct blip_history *history = &blips->histories[i];
        if (node->core == NULL)
            continue;
        /* After a restart of all agents, their assignments arrive within a few seconds. */
        if (are_pods_unchanged && sim->now_ms > blips->restarted_ms + SETTLED_MS / 2 &&
            history->endpoints_hash != 0 && history->endpoints_hash != hash_endpoints(node))
            sim_break(sim, "invariant 327: a restart has changed the endpoints on m%u", i);
        if (is_due)
            history->endpoints_hash = hash_endpoints(node);
    }
    for (uint32_t i = 0; i < sim->options.nodes && is_due; i++)
        if (sim->nodes[i].core != NULL && (is_for_all || blips_draw(sim, 0, 2) == 0))
            fault_crash(sim, &sim->nodes[i], blips_draw(sim, 50, 700));
    blips->restarted_ms = is_due ? sim->now_ms : blips->restarted_ms;
}

/* ---- Invariant 329 */

/* Returns 0 if no other node has room for the pod, or its data. */
static uint64_t wait_ms_of(const struct sim *sim, const struct sim_pod *pod)
{
    const struct blip_app *app = pod->blip.app;
    if (app == NULL || app->role == BLIP_MODEL || app->role == BLIP_TRAINING ||
        app->has_volume != app->fails_over)
        return 0;
    const uint64_t set_ms =
        (app->has_volume ? app->failover_delay_s : app->toleration_s) * UINT64_C(1000);
    const bool grows = set_ms == 0 && !app->has_volume && app->role != BLIP_WEB;
    const uint64_t age_ms =
        sim->now_ms -
        min_u64(pod->blip.started_ms, app->pods[pod->slot.ordinal % BLIP_SLOTS_MAX].first_start_ms);
    return max_u64(grows ? min_u64(age_ms, BLIP_OLD_MS) : set_ms, WAIT_MS_MIN);
}

static bool has_movable_work(struct sim *sim, const struct sim_node *victim)
{
    bool has_work = false;
    BLIP_PODS_FOREACH (sim, node, pod) {
        if (node != victim || pod->blip.leaves_by_ms == 0 || pod->stopping)
            continue;
        has_work = true;
        if (sim->now_ms > pod->blip.leaves_by_ms)
            sim_break(sim, "invariant 329: m%u is mostly absent, but keeps slot %u of %s",
                      node->index, pod->slot.ordinal, pod->blip.app->name);
    }
    return has_work;
}

void blips_play_flapping(struct sim *sim)
{
    struct sim_node *victim = &sim->nodes[blips_draw(sim, 0, sim->options.nodes - 1)];
    const uint32_t period_ms = blips_draw(sim, 20000, 50000);
    if (sim->options.nodes < 3)
        return;
    sim_trace(sim, "episode: m%u flaps every %u ms", victim->index, period_ms);
    BLIP_PODS_FOREACH (sim, node, pod) {
        const uint64_t wait_ms = node == victim ? wait_ms_of(sim, pod) : 0;
        pod->blip.leaves_by_ms = wait_ms != 0 ? sim->now_ms + 3 * wait_ms : 0;
    }
    do {
        sim->result->faults++;
        sim->side[victim->index] = 1;
        (void)blips_pass(sim, period_ms * 4 / 5);
        fault_heal(sim);
    } while (blips_pass(sim, period_ms / 5) && has_movable_work(sim, victim));
}

/* ---- Invariant 328 */

static void expect_write(struct sim *sim, struct sim_node *node, uint32_t number)
{
    char key[64], text[128];
    TEXT_FORMAT(key, "configmaps/default/w%u", number);
    TEXT_FORMAT(text, "{apiVersion: v1, kind: ConfigMap, metadata: {name: w%u}}", number);
    request_write(sim, node, CORE_CREATE, key, text);
    if (blips_pass(sim, WRITE_MS) && core_get(node->core, key) == NULL)
        sim_break(sim, "invariant 328: m%u does not accept a write", node->index);
}

static void change_temporary_node(struct sim *sim, struct sim_node *node)
{
    const uint32_t choice = blips_draw(sim, 0, 3);
    sim->result->faults++;
    if (node->core == NULL || node->stalled)
        return;
    if (choice == 0) {
        fault_stall(sim, node, blips_draw(sim, 1000, 120000));
    } else if (choice == 1) {
        node_power_off(sim, node);
        replicas_boot_later(sim, node, blips_draw(sim, 1000, 120000));
    } else {
        sim->side[node->index] = sim->side[node->index] == 0 ? blips_draw(sim, 1, 2) : 0;
    }
}

void blips_play_temporary(struct sim *sim)
{
    const uint32_t permanent_count = sim->options.nodes - sim->options.temporary_count;
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    sim_trace(sim, "episode: the temporary nodes come and go");
    sim->blips->is_chaotic = sim->blips->spares_permanent = true;
    for (uint32_t number = 0; sim->now_ms < end_ms && !sim->result->broken; number++) {
        if (blips_draw(sim, 0, 1) == 0)
            change_temporary_node(
                sim, &sim->nodes[blips_draw(sim, permanent_count, sim->options.nodes - 1)]);
        expect_write(sim, &sim->nodes[blips_draw(sim, 0, permanent_count - 1)], number);
    }
    fault_heal(sim);
}
