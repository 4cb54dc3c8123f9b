/* Moves after the faults of the `--replicas` mode (invariant 174), including races that random
 * faults would rarely produce. */
#include "base/assert.h"
#include "shoal/volume_moves.h"
#include "tests/sim/src/workloads/replicas.h"

#define MOVE_MS_MAX       60000
#define LATE_WRITES_COUNT 4
#define LATE_MS           4800

static bool runs_everything(struct sim *sim)
{
    return replica_disks_writer(sim, 0) != NULL && replica_disks_writer(sim, 2) != NULL &&
           replica_disks_writer(sim, 3) != NULL;
}

/* Interrupted moves must have ended by now, and a move without faults must succeed. That also
 * reunites the Deployment's volumes, which a fault during a move or a failover can split. */
static bool check_calm_moves(struct sim *sim)
{
    struct sim_move *move = &sim->replicas->moves[0];
    if (!moves_have_ended(sim))
        sim_break(sim, "invariant 174: an interrupted move has not ended");
    for (size_t volume = 1; volume < REPLICAS_VOLUMES_COUNT && !sim->result->broken; volume++) {
        moves_begin(sim, move, volume,
                    &sim->nodes[prng_below(&sim->replicas->moves_prng, sim->options.nodes)]);
        if (replicas_await(sim, moves_have_ended, MOVE_MS_MAX,
                           "invariant 174: a move does not end") &&
            !move->has_succeeded)
            sim_break(sim, "invariant 174: a move of %s fails without any fault",
                      replicas_claim_keys[volume]);
    }
    return replicas_await(sim, runs_everything, MOVE_MS_MAX,
                          "invariant 174: the pods do not follow their volumes");
}

static struct sim_node *node_after(struct sim *sim, const struct sim_node *node, uint32_t count)
{
    return &sim->nodes[(node->index + count) % sim->options.nodes];
}

static void send_step(struct sim *sim, struct sim_node *node, size_t volume,
                      struct volume_request wanted)
{
    request_send(sim, node,
                 (struct core_request){
                     .verb = CORE_VOLUME, .key = replicas_claim_keys[volume], .volume = &wanted});
}

/* A node cancels a move, and stalls before it has published that. It resumes after another move has
 * completed. The volume has no replicas, so no node reads its register by itself. */
static bool check_late_writer(struct sim *sim)
{
    const size_t volume = 3;
    struct sim_move *move = &sim->replicas->moves[0];
    struct sim_node *source = replica_disks_writer(sim, volume);
    struct sim_node *to = node_after(sim, source, 1), *late = node_after(sim, source, 2);
    send_step(sim, late, volume,
              (struct volume_request){.verb = VOLUME_MOVE_BEGIN, .node = to->node_id});
    if (!replicas_run_for(sim, 1000))
        return false;
    send_step(sim, late, volume, (struct volume_request){.verb = VOLUME_MOVE_CANCEL});
    (void)sim_run_until(sim, sim->now_ms + prng_below(&sim->replicas->moves_prng, 16));
    late->resumes_with_input = true;
    fault_stall(sim, late, LATE_MS);
    (void)replicas_run_for(sim, 100);
    send_step(sim, to, volume,
              (struct volume_request){.verb = VOLUME_MOVE_BEGIN, .node = to->node_id});
    moves_begin(sim, move, volume, to);
    move->step = MOVE_EVICTING;
    if (!replicas_run_for(sim, 20000))
        return false;
    /* The agent stops a pod whose volume is bound elsewhere, so the next one must find the data. */
    struct sim_node *writer = replica_disks_writer(sim, volume);
    struct model_binding binding;
    if (writer == NULL || !replica_disks_binding(writer, volume, &binding) ||
        binding.node != writer->node_id)
        sim_break(sim, "invariant 174: m%u has undone a move of %s by publishing late", late->index,
                  replicas_claim_keys[volume]);
    return !sim->result->broken;
}

bool moves_check(struct sim *sim)
{
    bool holds = check_calm_moves(sim);
    for (int i = 0; i < LATE_WRITES_COUNT && holds && sim->options.nodes >= 3; i++)
        holds = check_late_writer(sim);
    return holds;
}

static struct sim_node *find_replica(struct sim *sim, const struct sim_node *other)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (&sim->nodes[i] != other && replica_disks_copies(sim, &sim->nodes[i], 2)->has_replica)
            return &sim->nodes[i];
    UNREACHABLE();
}

static bool has_no_lease(struct sim *sim)
{
    struct model_binding binding;
    return replica_disks_binding(&sim->nodes[0], 2, &binding) && !binding.leased;
}

static bool runs_volume_2(struct sim *sim)
{
    return replica_disks_writer(sim, 2) != NULL;
}

/* The source of a move loses power after it has sent the data. An administrator, who rightly says
 * that it is off, asks for a failover to a third node. If the move completes first, the volume is
 * on a node that is up and has no lease, and must stay there. */
void moves_check_overtaken_failover(struct sim *sim)
{
    const size_t volume = 2;
    struct sim_move *move = &sim->replicas->moves[0];
    struct sim_node *source = replica_disks_writer(sim, volume);
    struct sim_node *to = find_replica(sim, NULL), *third = find_replica(sim, to);
    struct sim_copies *copies = replica_disks_copies(sim, to, volume);
    const uint64_t give_up_ms = sim->now_ms + 2 * MOVE_MS_MAX;
    replicas_apply_claim(sim, source, volume, 2, false);
    if (!replicas_await(sim, has_no_lease, MOVE_MS_MAX, "invariant 174: the lease does not end"))
        return;
    moves_begin(sim, move, volume, to);
    while (!copies->has_received && move->step != MOVE_IDLE &&
           replicas_run_for(sim, REPLICAS_TICK_MS))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 174: a move copies no data");
    if (sim->result->broken)
        return;
    copies->done_ms = sim->now_ms + 30000;
    node_power_off(sim, source);
    sim->replicas->nodes[source->index].off_until_ms = give_up_ms;
    while (replicas_run_for(sim, 500) && sim->now_ms < give_up_ms &&
           !replicas_fail_over(sim, third, volume, third->node_id))
        continue;
    if (replicas_run_for(sim, 35000) &&
        replicas_await(sim, runs_volume_2, MOVE_MS_MAX, "invariant 174: no node runs the pod") &&
        move->has_succeeded && replica_disks_writer(sim, volume) != to)
        sim_break(sim, "invariant 174: a failover from m%u takes the volume from m%u, which is up",
                  source->index, to->index);
    replicas_boot_later(sim, source, 1000);
    (void)replicas_run_for(sim, 10000);
}
