/* Moves after the faults of the `--replicas` mode (invariant 174), including races that random
 * faults would rarely produce. */
#include "replicas.h"
#include "shoal/volume_moves.h"

#define MOVE_MS_MAX       60000
#define LATE_WRITES_COUNT 4
/* Just less than the timeout of a request to a register. */
#define LATE_MS 4800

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
    (void)sim_run_until(sim, sim->now_ms + prng_below(&sim->replicas->moves_prng, 40));
    fault_stall(sim, late, LATE_MS);
    (void)replicas_run_for(sim, 100);
    send_step(sim, to, volume,
              (struct volume_request){.verb = VOLUME_MOVE_BEGIN, .node = to->node_id});
    moves_begin(sim, move, volume, to);
    move->step = MOVE_EVICTING;
    return replicas_run_for(sim, 20000) &&
           replicas_await(sim, runs_everything, MOVE_MS_MAX,
                          "invariant 174: the pods do not run after a stalled node has resumed");
}

bool moves_check(struct sim *sim)
{
    bool holds = check_calm_moves(sim);
    for (int i = 0; i < LATE_WRITES_COUNT && holds && sim->options.nodes >= 3; i++)
        holds = check_late_writer(sim);
    return holds;
}
