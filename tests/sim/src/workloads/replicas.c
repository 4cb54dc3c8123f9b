/* The `--replicas` mode. Besides the usual faults, the nodes with the volumes fail for long enough
 * to be replaced, disks fill up, users switch automatic failover on and off, and an administrator
 * fails volumes over by hand, while others move them (moves.c). Afterward the newest replica must
 * take over within REPLICAS_FAILOVER_MS_MAX, several times in a row (invariant 53), but not if it
 * is too old or if it lacks writes from before a drain (144). Deleting the PVCs must remove the
 * replicas (54).
 */
#include "tests/sim/src/workloads/replicas.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"

#define SETTLE_MS_MAX   240000
#define FAILOVERS_COUNT 4
/* An administrator's request, and its last write to a register, have ended after this time. */
#define REQUEST_MS_MAX 20000

const char *const replicas_claim_keys[REPLICAS_VOLUMES_COUNT] = {
    "persistentvolumeclaims/default/data", "persistentvolumeclaims/default/log",
    "persistentvolumeclaims/default/v-set-0", "persistentvolumeclaims/default/plain"};

bool replicas_run_for(struct sim *sim, uint64_t duration_ms)
{
    uint64_t end_ms = sim->now_ms + duration_ms;
    while (sim->now_ms < end_ms && sim_run_until(sim, sim->now_ms + REPLICAS_TICK_MS)) {
        replica_disks_tick(sim);
        moves_tick(sim);
    }
    return !sim->result->broken;
}

bool replicas_await(struct sim *sim, bool (*holds)(struct sim *sim), uint64_t wait_ms_max,
                    const char *failure)
{
    uint64_t give_up_ms = sim->now_ms + wait_ms_max;
    while (replicas_run_for(sim, 250) && !holds(sim))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "%s within %u s", failure, (unsigned)(wait_ms_max / 1000));
    return !sim->result->broken;
}

void replicas_boot_later(struct sim *sim, const struct sim_node *node, uint64_t in_ms)
{
    sim_schedule(sim, &(struct sim_event){.kind = SIM_BOOT,
                                          .to = node->index,
                                          .from = node->index,
                                          .incarnation = node->incarnation,
                                          .at_ms = sim->now_ms + in_ms});
}

/* ---- Users */

/* Volume 1 has no settings, and follows volume 0. Volume 3 has none either. */
void replicas_apply_claim(struct sim *sim, struct sim_node *node, size_t volume, uint32_t replicas,
                          bool automatic)
{
    char settings[256] = "", text[512];
    if (volume % 2 == 0)
        TEXT_FORMAT(settings,
                    "\"shoal.dev/replicas\":\"%u\",\"shoal.dev/failover\":\"%s\","
                    "\"shoal.dev/replication-interval\":\"20s\","
                    "\"shoal.dev/failover-seconds\":\"%u\","
                    "\"shoal.dev/failover-outage-delay\":\"%ds\"",
                    replicas, automatic ? "automatic" : "manual",
                    REPLICAS_DELAY_S + sim->replicas->extra_delay_s,
                    REPLICAS_OUTAGE_DELAY_MS / 1000);
    TEXT_FORMAT(text,
                "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{"
                "\"name\":\"%s\",\"annotations\":{%s}},\"spec\":{\"accessModes\":["
                "\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}",
                strrchr(replicas_claim_keys[volume], '/') + 1, settings);
    sim_trace(sim, "user applies %s at m%u: %s", replicas_claim_keys[volume], node->index,
              settings);
    request_write(sim, node, CORE_APPLY, replicas_claim_keys[volume], text);
}

static void create_all(struct sim *sim, struct sim_node *node)
{
    const struct store_object *claim = NULL;
    for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++) {
        replicas_apply_claim(sim, node, volume, 1, true);
        if (requests_await(sim) &&
            (claim = core_get(node->core, replicas_claim_keys[volume])) != NULL)
            memcpy(sim->replicas->uids[volume], claim->uid, sizeof(claim->uid));
    }
    (void)replicas_run_for(sim,
                           3000); /* Otherwise the StatefulSet might create a PVC of its own. */
    request_write(
        sim, node, CORE_APPLY, REPLICAS_DEPLOYMENT,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"db\"},"
        "\"spec\":{\"selector\":{\"matchLabels\":{\"app\":\"db\"}},\"template\":{\"metadata\":{"
        "\"labels\":{\"app\":\"db\"}},\"spec\":{\"volumes\":[{\"name\":\"a\","
        "\"persistentVolumeClaim\":{\"claimName\":\"data\"}},{\"name\":\"b\","
        "\"persistentVolumeClaim\":{\"claimName\":\"log\"}}],\"containers\":[{\"name\":\"c\","
        "\"image\":\"i\"}]}}}}");
    request_write(
        sim, node, CORE_APPLY, REPLICAS_PLAIN,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"plain\"},"
        "\"spec\":{\"selector\":{\"matchLabels\":{\"app\":\"plain\"}},\"template\":{\"metadata\":{"
        "\"labels\":{\"app\":\"plain\"}},\"spec\":{\"volumes\":[{\"name\":\"a\","
        "\"persistentVolumeClaim\":{\"claimName\":\"plain\"}}],\"containers\":[{\"name\":\"c\","
        "\"image\":\"i\"}]}}}}");
    request_write(
        sim, node, CORE_APPLY, REPLICAS_STATEFULSET,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"set\"},"
        "\"spec\":{\"selector\":{\"matchLabels\":{\"app\":\"set\"}},\"template\":{\"metadata\":{"
        "\"labels\":{\"app\":\"set\"}},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":"
        "\"i\"}]}},\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"v\"},\"spec\":{"
        "\"accessModes\":[\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":"
        "\"1Gi\"}}}}]}}");
}

static struct sim_node *node_with_id(struct sim *sim, uint64_t node_id)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].node_id == node_id)
            return &sim->nodes[i];
    return NULL;
}

/* Returns true if the node that `observer` shows for the volume stays off while a request lasts. */
static bool is_off(struct sim *sim, const struct sim_node *observer, size_t volume)
{
    struct model_binding binding;
    if (!replica_disks_binding(observer, volume, &binding))
        return false;
    const struct sim_node *node = node_with_id(sim, binding.node);
    return node == NULL || (!node->powered && sim->replicas->nodes[node->index].off_until_ms >=
                                                  sim->now_ms + REQUEST_MS_MAX);
}

bool replicas_fail_over(struct sim *sim, struct sim_node *node, size_t volume, uint64_t to)
{
    struct error error = ERROR_INIT;
    uint64_t id = 0;
    json_t *plan = core_failover_plan(node->core, replicas_claim_keys[volume], to, &error);
    (void)model_node_id_parse(field_text(plan, "node"), SIZE_MAX, &id);
    struct sim_node *target = node_with_id(sim, id);
    if (target != NULL && target->core != NULL && !target->stalled) {
        bool node_is_off = is_off(sim, node, volume) && is_off(sim, node, volume == 0 ? 1 : volume);
        sim->replicas->nodes[target->index].copies[volume].requested_ms = sim->now_ms;
        const struct volume_event request = {.kind = VOLUME_FAILOVER_REQUESTED,
                                             .claim_key = replicas_claim_keys[volume],
                                             .plan = plan,
                                             .node_is_off = node_is_off};
        json_decref(core_failover_progress(target->core, &request, &error));
        sim_trace(sim, "administrator fails %s over to m%u%s: %s", replicas_claim_keys[volume],
                  target->index, node_is_off ? " (node is off)" : "", error.message);
        node_step(sim, target, &(struct event){.kind = EVENT_VOLUME, .volume = &request});
        if (error.code == ERROR_NONE)
            move_copies_hurry(sim, volume);
    }
    json_decref(plan);
    return error.code == ERROR_NONE;
}

/* Stops the StatefulSet's pod until the node is uncordoned or restarts. */
static void drain_statefulset(struct sim *sim, struct sim_node *node)
{
    request_cordon(sim, node, true);
    request_delete(sim, node, "pods/default/set-0");
}

static void uncordon_all(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL && !sim->nodes[i].stalled)
            request_cordon(sim, &sim->nodes[i], false);
}

/* ---- Faults */

void replicas_attack(struct sim *sim, struct sim_node *node)
{
    struct prng *prng = &sim->replicas->prng;
    uint64_t for_ms = prng_between(prng, 5000, 90000), choice = prng_below(prng, 5);
    sim->result->faults++;
    if (choice == 0) {
        fault_stall(sim, node, for_ms);
    } else if (choice == 1) {
        fault_crash(sim, node, for_ms);
    } else if (choice == 2) {
        sim_trace(sim, "m%u is isolated", node->index);
        fault_heal(sim);
        sim->side[node->index] = 1;
    } else {
        node_power_off(sim, node);
        replicas_boot_later(sim, node, for_ms);
        sim->replicas->nodes[node->index].off_until_ms = sim->now_ms + for_ms;
        sim->replicas->nodes[node->index].returns_isolated = choice == 3;
    }
}

static void act(struct sim *sim, bool administers)
{
    struct prng *prng = &sim->replicas->prng;
    struct sim_node *node = &sim->nodes[prng_below(prng, sim->options.nodes)];
    size_t volume = 2 * prng_below(prng, 2);
    struct sim_node *writer = replica_disks_writer(sim, volume);
    struct model_binding binding;
    uint64_t choice = prng_below(prng, 100);
    bool responds = !node->stalled && replica_disks_binding(node, volume, &binding);
    if (choice < 3 && writer != NULL) {
        replicas_attack(sim, writer);
    } else if (choice >= 3 && choice < 6) {
        fault_heal(sim);
    } else if (choice == 6) {
        sim_trace(sim, "m%u has no space for replicas", node->index);
        sim->replicas->nodes[node->index].full_until_ms = sim->now_ms + prng_below(prng, 120000);
    } else if (choice >= 7 && choice < 12 && responds) {
        uint32_t replicas = prng_below(prng, 4) == 0 ? 2 : 1;
        sim->replicas->extra_delay_s = choice < 10 ? 0 : REPLICAS_DELAY_S_MAX - REPLICAS_DELAY_S;
        replicas_apply_claim(sim, node, volume, replicas, prng_below(prng, 3) > 0);
    } else if (choice == 12 && prng_below(prng, 2) == 0) {
        sim_trace(sim, "volumes cannot be captured");
        sim->replicas->captures_fail_until_ms = sim->now_ms + prng_below(prng, 120000);
    } else if (choice == 13 && volume == 2 && writer != NULL && writer->core != NULL &&
               !writer->stalled) {
        drain_statefulset(sim, writer);
    } else if (choice >= 14 && choice < 19) {
        uncordon_all(sim);
    } else if (choice == 19 && writer != NULL && writer->core != NULL && !writer->stalled) {
        (void)outage_stop_agent(sim, writer);
        replicas_boot_later(sim, writer, prng_between(prng, 100, 60000));
    } else if (choice >= 70 && responds && administers) {
        (void)replicas_fail_over(sim, node, volume, 0);
    }
}

static void run_faults(struct sim *sim)
{
    uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    sim->replicas->is_calm = false;
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms});
    while (replicas_run_for(sim, 1000) && sim->now_ms < end_ms) {
        act(sim, sim->now_ms + REQUEST_MS_MAX < end_ms);
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            if (!sim->nodes[i].powered && sim->replicas->nodes[i].returns_isolated)
                sim->side[i] = 1;
    }
    faults_end(sim);
    sim->replicas->extra_delay_s = 0;
    sim->replicas->is_calm = true;
    sim->replicas->captures_fail_until_ms = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        sim->replicas->nodes[i].full_until_ms = 0;
}

/* ---- After the faults */

static bool all_run(struct sim *sim)
{
    return replica_disks_writer(sim, 0) != NULL && replica_disks_writer(sim, 2) != NULL;
}

/* Returns true if the pods run, and each volume has a lease and `count` current replicas. */
static bool has_replicas(struct sim *sim, uint32_t count)
{
    for (size_t volume = 0; volume < REPLICAS_REPLICATED_COUNT; volume++) {
        const struct sim_node *writer = replica_disks_writer(sim, volume);
        struct model_binding binding;
        uint32_t found = 0;
        if (writer == NULL || !replica_disks_binding(writer, volume, &binding) ||
            binding.leased != (sim->options.nodes >= 3))
            return false;
        for (uint32_t i = 0; i < sim->options.nodes; i++) {
            const struct sim_copies *copies = &sim->replicas->nodes[i].copies[volume];
            found += sim->nodes[i].core != NULL && copies->has_replica &&
                     copies->replica_epoch == binding.epoch &&
                     replica_disks_shown(sim, writer, &sim->nodes[i], volume) != 0;
        }
        if (found < count && found + 1 < sim->options.nodes)
            return false;
    }
    return true;
}

static bool has_one_replica(struct sim *sim)
{
    return has_replicas(sim, 1);
}

static bool has_two_replicas(struct sim *sim)
{
    return has_replicas(sim, 2);
}

bool replicas_await_protection(struct sim *sim)
{
    return replicas_await(sim, has_two_replicas, SETTLE_MS_MAX,
                          "invariant 54: replicas are not replaced");
}

static bool check_failover(struct sim *sim)
{
    const size_t volume = 2;
    struct sim_node *writer = replica_disks_writer(sim, volume);
    wall_ms_t newest_wall_ms = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        wall_ms_t shown_wall_ms = replica_disks_shown(sim, writer, &sim->nodes[i], volume);
        newest_wall_ms = shown_wall_ms > newest_wall_ms ? shown_wall_ms : newest_wall_ms;
    }
    node_power_off(sim, writer);
    if (!replicas_await(sim, all_run, REPLICAS_FAILOVER_MS_MAX,
                        "invariant 53: the pods do not run again"))
        return false;
    const struct sim_node *successor = replica_disks_writer(sim, volume);
    if (sim->replicas->nodes[successor->index].copies[volume].instant_wall_ms < newest_wall_ms)
        sim_break(sim, "invariant 53: m%u did not have the newest replica", successor->index);
    replicas_boot_later(sim, writer, 1000);
    return replicas_run_for(sim, 10000) && replicas_await_protection(sim);
}

static bool set_delay(struct sim *sim, uint32_t delay_s)
{
    sim->replicas->extra_delay_s = delay_s - REPLICAS_DELAY_S;
    for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++)
        replicas_apply_claim(sim, &sim->nodes[0], volume, 2, true);
    return replicas_run_for(sim, 20000);
}

/* A longer delay outlasts a partition of 45 s, and an edit during the next one does not end it. */
static bool check_delay(struct sim *sim)
{
    if (!set_delay(sim, REPLICAS_DELAY_S_MAX))
        return false;
    const struct sim_node *writer = replica_disks_writer(sim, 2);
    for (int round = 0; round < 2; round++) {
        fault_heal(sim);
        (void)replicas_run_for(sim, 30000);
        sim->side[writer->index] = 1;
        sim->replicas->extra_delay_s = 0;
        if (round == 1)
            replicas_apply_claim(sim, &sim->nodes[writer->index == 0], 2, 2, true);
        if (replicas_run_for(sim, 45000) && replica_disks_writer(sim, 2) != writer)
            sim_break(sim, "invariant 53: a pod stops long before its volume may fail over");
    }
    if (replicas_run_for(sim, REPLICAS_FAILOVER_MS_MAX) &&
        (!all_run(sim) || replica_disks_writer(sim, 2) == writer))
        sim_break(sim, "invariant 53: the volume does not fail over after its delay");
    fault_heal(sim);
    return replicas_run_for(sim, 15000) && set_delay(sim, REPLICAS_DELAY_S) &&
           replicas_await_protection(sim);
}

static bool has_stopped(struct sim *sim)
{
    return replica_disks_writer(sim, 2) == NULL;
}

/* Powers the node off, expects no failover, and brings it back. */
static bool check_withheld(struct sim *sim, struct sim_node *writer, const char *replica)
{
    uint32_t epoch = sim->replicas->used_epochs[2];
    sim->replicas->withheld_count = 0;
    node_power_off(sim, writer);
    if (replicas_run_for(sim, REPLICAS_FAILOVER_MS_MAX + 5000) &&
        sim->replicas->used_epochs[2] != epoch)
        sim_break(sim, "invariant 144: a replica that %s was promoted", replica);
    else if (!sim->result->broken && sim->replicas->withheld_count == 0)
        sim_break(sim, "invariant 144: no Event says that a replica %s", replica);
    sim->replicas->captures_fail_until_ms = 0;
    replicas_boot_later(sim, writer, 1000);
    return replicas_run_for(sim, 30000) &&
           replicas_await(sim, has_two_replicas, SETTLE_MS_MAX,
                          "invariant 54: the pods do not run again");
}

static bool check_old_replica(struct sim *sim)
{
    sim->replicas->captures_fail_until_ms = UINT64_MAX;
    return replicas_run_for(sim, REPLICAS_AGE_MS_MAX + 20000) &&
           check_withheld(sim, replica_disks_writer(sim, 2), "is too old");
}

static bool check_unfinished_drain(struct sim *sim)
{
    struct sim_node *writer = replica_disks_writer(sim, 2);
    sim->replicas->captures_fail_until_ms = UINT64_MAX;
    drain_statefulset(sim, writer);
    return replicas_await(sim, has_stopped, 60000,
                          "invariant 144: the drained pod does not stop") &&
           replicas_run_for(sim, 500) &&
           check_withheld(sim, writer, "lacks writes from before a drain");
}

static bool runs_statefulset(struct sim *sim)
{
    return !has_stopped(sim);
}

/* The refresh after a drain takes less than the interval, and its result never gets too old. */
static bool check_drain(struct sim *sim)
{
    struct sim_node *writer = replica_disks_writer(sim, 2);
    drain_statefulset(sim, writer);
    if (!replicas_await(sim, has_stopped, 60000, "invariant 144: the drained pod does not stop"))
        return false;
    const wall_ms_t stopped_wall_ms = SIM_EPOCH_WALL_MS + sim->replicas->written_ms[2];
    (void)replicas_run_for(sim, 8000);
    sim->replicas->captures_fail_until_ms = UINT64_MAX;
    (void)replicas_run_for(sim, REPLICAS_AGE_MS_MAX + 5000);
    node_power_off(sim, writer);
    if (!replicas_await(sim, runs_statefulset, REPLICAS_FAILOVER_MS_MAX,
                        "invariant 144: no complete replica takes over after a drain"))
        return false;
    const struct sim_node *successor = replica_disks_writer(sim, 2);
    if (sim->replicas->nodes[successor->index].copies[2].instant_wall_ms < stopped_wall_ms)
        sim_break(sim, "invariant 144: m%u lacks writes from before the drain", successor->index);
    sim->replicas->captures_fail_until_ms = 0;
    replicas_boot_later(sim, writer, 1000);
    return replicas_run_for(sim, 10000);
}

static bool has_no_replicas(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++)
            if (sim->replicas->nodes[i].copies[volume].has_replica ||
                replica_disks_shown(sim, &sim->nodes[0], &sim->nodes[i], volume) != 0)
                return false;
    return true;
}

static void settle(struct sim *sim)
{
    struct sim_node *node = &sim->nodes[0];
    bool has_run = replicas_run_for(sim, 30000);
    uncordon_all(sim);
    if (!has_run || !replicas_run_for(sim, 60000) || durability_lost_disks(sim))
        return;
    for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++)
        replicas_apply_claim(sim, node, volume, 2, true);
    bool checks =
        moves_check(sim) && replicas_run_for(sim, 20000) &&
        replicas_await(sim, has_two_replicas, SETTLE_MS_MAX,
                       "invariant 54: the volumes do not get their pods and replicas back");
    checks = checks && (sim->options.nodes < 3 || check_delay(sim));
    for (int i = 0; i < FAILOVERS_COUNT && checks && sim->options.nodes >= 3; i++)
        checks = check_failover(sim);
    if (checks && sim->options.nodes >= 3 && check_old_replica(sim) && check_unfinished_drain(sim))
        (void)check_drain(sim);
    if (checks && sim->options.nodes >= 3 && !sim->result->broken && outage_check(sim) &&
        replicas_await_protection(sim))
        moves_check_overtaken_failover(sim);
    if (sim->result->broken)
        return;
    request_delete(sim, node, REPLICAS_DEPLOYMENT);
    request_delete(sim, node, REPLICAS_STATEFULSET);
    request_delete(sim, node, REPLICAS_PLAIN);
    (void)replicas_run_for(sim, 10000);
    for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++)
        request_delete(sim, node, replicas_claim_keys[volume]);
    (void)replicas_await(sim, has_no_replicas, SETTLE_MS_MAX,
                         "invariant 54: replicas are not reclaimed");
}

void replicas_run(struct sim *sim)
{
    struct sim_replicas replicas = {.nodes =
                                        MEM_NEW_ARRAY(struct sim_replica_node, sim->options.nodes),
                                    .delay_s_max = REPLICAS_DELAY_S_MAX,
                                    .is_calm = true};
    prng_seed(&replicas.prng, hash64_pair(sim->options.seed, 51));
    prng_seed(&replicas.moves_prng, hash64_pair(sim->options.seed, 174));
    /* Some seeds leave the volumes alone for long enough to fail over undisturbed. */
    replicas.moves_pause_ms = prng_below(&replicas.moves_prng, 4) == 0 ? 200000 : 8000;
    sim->replicas = &replicas;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        replicas_boot_later(sim, &sim->nodes[i], i == 0 ? 0 : 1000);
    if (replicas_run_for(sim, 30000))
        create_all(sim, &sim->nodes[0]);
    if (sim->options.slow) {
        slowness_run(sim);
    } else if (replicas_await(sim, has_one_replica, SETTLE_MS_MAX,
                              "invariant 54: volumes get no replicas")) {
        run_faults(sim);
        settle(sim);
    }
    mem_free(replicas.nodes);
    sim->replicas = NULL;
}
