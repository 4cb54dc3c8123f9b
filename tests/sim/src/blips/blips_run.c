/* Runs the `--blips` mode: one episode after another, each in a cluster that has settled. */
#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "tests/sim/src/blips/blips.h"
#include "tests/sim/src/workloads/replicas.h"

#define SERVE_AGAIN_MS 3000
/* After a node has started, rebalancing is over once no pod has changed for this long. By then, no
 * pod is blamed for the death of its node either. */
#define CALM_MS        64000
#define AFTERMATH_MS   20000
#define REBOOT_HEAL_MS 30000
#define SURVIVOR_MS    75000

enum blip_kind { PAUSE, FREEZE, ISOLATION, DEAFNESS, MUTENESS, SWITCH_OUTAGE, SPLIT };

static struct sim_node *any_node(struct sim *sim)
{
    return &sim->nodes[blips_draw(sim, 0, sim->options.nodes - 1)];
}

static void begin_blip(struct sim *sim, enum blip_kind kind, struct sim_node *node, uint64_t for_ms)
{
    static const char *const names[] = {"pause",    "freeze",        "isolation", "deafness",
                                        "muteness", "switch outage", "split"};
    sim_trace(sim, "episode: %s of %u ms at m%u", names[kind], (unsigned)for_ms, node->index);
    sim->result->faults++;
    if (kind <= FREEZE) {
        fault_stall(sim, node, for_ms);
        node->resumes_with_input = blips_draw(sim, 0, 1) == 0;
    }
    for (uint32_t i = 0; i < sim->options.nodes && kind != PAUSE; i++)
        sim->side[i] = kind == SWITCH_OUTAGE ? i
                       : kind == SPLIT       ? i < node->index
                                             : (i == node->index) != (kind == DEAFNESS);
    sim->one_way = kind == DEAFNESS || kind == MUTENESS;
}

/* The containers of a node crash while it cannot report that. */
static void crash_containers(struct sim *sim, struct sim_node *victim)
{
    BLIP_PODS_FOREACH (sim, node, pod)
        if (node == victim && pod->ready && pod->blip.app != NULL &&
            pod->blip.app->role < BLIP_JOB) {
            sim_trace(sim, "slot %u of %s crashes", pod->slot.ordinal, pod->blip.app->name);
            pod->blip.has_crashed = true;
            pod->blip.is_protected = false;
            sim_pods_probe(sim, node, pod, false);
        }
}

static void restart_containers(struct sim *sim)
{
    BLIP_PODS_FOREACH (sim, node, pod)
        if (pod->blip.has_crashed) {
            pod->blip.has_crashed = false;
            sim_pods_probe(sim, node, pod, !pod->late && !pod->stopping);
        }
}

/* A third of the disturbances last as long as they may, and a quarter flap. */
static void disturb(struct sim *sim, uint32_t ms_max)
{
    const uint32_t for_ms = (uint32_t)min_u64(blips_draw(sim, 1000, ms_max * 3 / 2), ms_max);
    const enum blip_kind kind = blips_draw(sim, PAUSE, SPLIT);
    const uint64_t end_ms = sim->now_ms + for_ms;
    struct sim_node *node = any_node(sim);
    blips_protect(sim, for_ms);
    begin_blip(sim, kind, node, for_ms);
    sim->blips->is_cut = blips_draw(sim, 0, 3) > 0;
    while (sim->now_ms < end_ms &&
           blips_pass(sim, min_u64(blips_draw(sim, 100, 12000), end_ms - sim->now_ms)))
        if (!sim->blips->is_cut) {
            sim->partitioned = !sim->partitioned;
            sim_trace(sim, "the links are %s", sim->partitioned ? "down" : "up");
        }
    sim_trace(sim, "episode ends");
    fault_heal(sim);
    sim->blips->is_cut = false;
    if (blips_pass(sim, SERVE_AGAIN_MS))
        blips_check_endpoints(sim);
}

static void boot_all(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core == NULL)
            replicas_boot_later(sim, &sim->nodes[i], i);
}

/* ---- Episodes */

static void play_death(struct sim *sim)
{
    sim_trace(sim, "episode: death");
    blips_check_death(sim, any_node(sim));
    /* The survivor of two nodes may have lost the only voter. */
    if (sim->options.nodes >= 3 && blips_draw(sim, 0, 1) == 0 && blips_pass(sim, CALM_MS)) {
        disturb(sim, BLIP_SHORT_MS);
        (void)blips_pass(sim, AFTERMATH_MS);
        blips_protect(sim, UINT64_MAX);
    }
    boot_all(sim);
}

static void play_death_and_restarts(struct sim *sim)
{
    sim_trace(sim, "episode: death, and restarts of the other agents");
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        sim->blips->histories[i].endpoints_hash = 0;
    sim->blips->restarts_agents = true;
    blips_check_death(sim, any_node(sim));
    sim->blips->restarts_agents = false;
    if (blips_pass(sim, SERVE_AGAIN_MS))
        boot_all(sim);
}

static void play_short_blips(struct sim *sim)
{
    if (blips_draw(sim, 0, 2) == 0) { /* The new agent has only just adopted its pods. */
        fault_crash(sim, any_node(sim), 100);
        (void)blips_pass(sim, blips_draw(sim, 1000, 5000));
    }
    do
        disturb(sim, blips_draw(sim, 0, 2) == 0 ? 8000 : BLIP_SHORT_MS);
    while (blips_draw(sim, 0, 2) > 0 && blips_settle(sim, blips_draw(sim, 100, 8000)));
    if (blips_draw(sim, 0, 2) == 0 && blips_settle(sim, AFTERMATH_MS)) {
        blips_protect(sim, UINT64_MAX);
        sim->blips->has_flapped = true;
        play_death(sim);
        sim->blips->has_flapped = false;
    }
}

static void play_long_blip(struct sim *sim)
{
    if (blips_pass(sim, BLIP_OLD_MS - CALM_MS))
        disturb(sim, BLIP_LONG_MS);
}

/* A node returns without the pods that the others remember. */
static void play_vanished_pods(struct sim *sim)
{
    const uint32_t for_ms = blips_draw(sim, 5000, blips_draw(sim, 0, 1) == 0 ? 30000 : 330000);
    struct sim_node *node = any_node(sim);
    begin_blip(sim, ISOLATION, node, for_ms);
    sim->blips->is_cut = true;
    if (!blips_pass(sim, for_ms / 2))
        return;
    crash_containers(sim, node);
    (void)blips_pass(sim, for_ms / 2);
    fault_heal(sim);
    sim->blips->is_cut = false;
    if (blips_pass(sim, AFTERMATH_MS))
        restart_containers(sim);
}

static void play_reboot(struct sim *sim)
{
    sim_trace(sim, "episode: reboot");
    node_power_off(sim, any_node(sim));
    (void)blips_pass(sim, blips_draw(sim, 500, 40000));
    boot_all(sim);
    blips_expect_ready(sim, NULL, REBOOT_HEAL_MS, "a reboot");
}

static void play_last_survivor(struct sim *sim)
{
    const struct blip_app *web = &sim->blips->apps[BLIP_WEB];
    const struct sim_node *survivor = any_node(sim);
    sim_trace(sim, "episode: only m%u survives", survivor->index);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (i != survivor->index)
            node_power_off(sim, &sim->nodes[i]);
    blips_expect_ready(sim, web, SURVIVOR_MS + web->toleration_s * UINT64_C(1000),
                       "all other nodes died");
    boot_all(sim);
}

/* Users shorten and lengthen waits while nodes are silent. Leases must still exclude each other. */
static void play_edits(struct sim *sim)
{
    const uint64_t end_ms = sim->now_ms + blips_draw(sim, 20000, 150000);
    sim_trace(sim, "episode: edits");
    sim->blips->is_chaotic = true;
    sim->quiet = blips_draw(sim, 0, 2) > 0;
    faults_next(sim);
    for (uint32_t choice = 0; sim->now_ms < end_ms && blips_pass(sim, blips_draw(sim, 1, 5000));
         choice = blips_draw(sim, 0, 15)) {
        struct sim_node *node = any_node(sim);
        const uint32_t for_ms = blips_draw(sim, 1000, 90000);
        if (choice == 0)
            begin_blip(sim, blips_draw(sim, PAUSE, SPLIT), node, for_ms);
        else if (choice == 1)
            replicas_attack(sim, node);
        else if (choice == 2)
            fault_heal(sim);
        else
            blips_edit(sim);
    }
    faults_end(sim);
    if (blips_pass(sim, AFTERMATH_MS) && requests_await(sim))
        blips_apply_all(sim);
}

static void trace_pending(const struct sim *sim, const struct sim_node *node)
{
    char text[512];
    BLIP_APPS_FOREACH (sim, app) {
        const struct store_object *object = core_get(node->core, app->key);
        for (uint32_t slot = 0; object != NULL && slot < app->replicas; slot++)
            if (core_why_pending(node->core, object->uid, slot, text, sizeof(text))[0] != '\0')
                sim_trace(sim, "m%u on slot %u of %s: %s", node->index, slot, app->name, text);
    }
}

void blips_run(struct sim *sim)
{
    static void (*const episodes[])(struct sim *sim) = {play_short_blips,
                                                        play_short_blips,
                                                        play_long_blip,
                                                        play_vanished_pods,
                                                        play_death,
                                                        play_death,
                                                        play_reboot,
                                                        play_last_survivor,
                                                        play_edits,
                                                        play_edits,
                                                        play_death_and_restarts,
                                                        blips_play_flapping};
    MEM_AUTO struct blip_history *histories =
        MEM_NEW_ARRAY(struct blip_history, sim->options.nodes);
    struct sim_blips blips = {.histories = histories, .blip_ms = UINT64_MAX};
    struct sim_replicas replicas = {.nodes =
                                        MEM_NEW_ARRAY(struct sim_replica_node, sim->options.nodes),
                                    .delay_s_max = BLIP_DELAY_S_MAX,
                                    .is_calm = true};
    prng_seed(&blips.prng, hash64_pair(sim->options.seed, 306));
    prng_seed(&replicas.prng, hash64_pair(sim->options.seed, 51));
    sim->blips = &blips;
    sim->on_pod_start = blips_check_start;
    sim->on_pod_stop = blips_check_stop;
    sim->on_assignment = blips_note_assignment;
    sim->replicas = &replicas;
    sim->options.faults &= ~(1U << SIM_FAULT_LOST_DISK); /* Later episodes need the volumes. */
    boot_all(sim);
    if (blips_pass(sim, CALM_MS / 2))
        blips_create(sim);
    const bool has_temporary = sim->options.temporary_count > 0;
    if (blips_settle(sim, AFTERMATH_MS) && has_temporary) {
        blips_play_temporary(sim);
        (void)blips_settle(sim, CALM_MS);
    } else if (!sim->result->broken) {
        disturb(sim, BLIP_SHORT_MS);
    }
    const uint64_t end_ms = sim->now_ms + CALM_MS + sim->options.duration_ms;
    while (!has_temporary && blips_settle(sim, CALM_MS) && sim->now_ms < end_ms) {
        blips.is_chaotic = false;
        blips_protect(sim, UINT64_MAX);
        episodes[blips_draw(sim, 0, ARRAY_LENGTH(episodes) - 1)](sim);
    }
    for (uint32_t i = 0; i < sim->options.nodes && sim->result->broken; i++)
        if (sim->nodes[i].core != NULL)
            trace_pending(sim, &sim->nodes[i]);
    mem_free(replicas.nodes);
    sim->replicas = NULL;
    sim->blips = NULL;
    sim->on_pod_start = NULL;
    sim->on_pod_stop = NULL;
    sim->on_assignment = NULL;
}
