/* What the agents do with the data of a volume that moves: the two copies, and the source's receipt
 * (proto/volumes.md 1). Checks that neither destroys data that is needed (invariant 174). */
#include "base/assert.h"
#include "tests/sim/src/workloads/replicas.h"

/* The last copy begins once the source agrees. It then ends without the source, because the
 * destination still has to verify and store the data. */
static void request_data(struct sim *sim, struct sim_node *node, size_t volume)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    struct sim_node *source = replica_disks_source(sim, node, volume);
    struct prng *prng = &sim->replicas->moves_prng;
    struct model_binding binding;
    if (source == NULL || !replica_disks_binding(source, volume, &binding) ||
        binding.moving_to != node->node_id || binding.revision < copies->task.revision ||
        replica_disks_is_in_use(source, volume))
        return;
    struct sim_copies *sent = replica_disks_copies(sim, source, volume);
    bool is_slow = !sim->replicas->is_calm && prng_below(prng, 3) == 0;
    sent->receipt_revision = binding.revision;
    copies->has_received = true;
    copies->received_epoch = sent->volume_epoch;
    copies->received_written_ms = sent->written_ms;
    copies->done_ms = sim->now_ms + prng_between(prng, 50, is_slow ? 25000 : 2000);
    sim_trace(sim, "m%u sends %s to m%u at revision %u", source->index, replicas_claim_keys[volume],
              node->index, binding.revision);
    if (is_slow) /* A failover can begin before the copy ends. */
        replicas_attack(sim, source);
}

void move_copies_cancel(struct sim *sim, struct sim_copies *copies, const struct replica_task *task)
{
    ASSERT(copies->task.number == task->number);
    if (copies->has_received && prng_below(&sim->replicas->moves_prng, 2) == 0)
        return; /* It is too late. */
    copies->has_received = false;
    copies->done_ms = sim->now_ms;
}

void move_copies_hurry(struct sim *sim, size_t volume)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_copies *copies = replica_disks_copies(sim, &sim->nodes[i], volume);
        if (copies->has_received && prng_below(&sim->replicas->moves_prng, 2) == 0)
            copies->done_ms = sim->now_ms + prng_below(&sim->replicas->moves_prng, 500);
    }
}

uint64_t move_copies_finish(struct sim *sim, struct sim_node *node, size_t volume,
                            struct error *error)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    if (!copies->has_received) {
        error_set(error, ERROR_UNAVAILABLE, "the source has not sent the data");
        return 0;
    }
    if (replica_disks_is_in_use(node, volume))
        sim_break(sim, "invariant 174: a copy replaces %s on m%u while a pod uses it",
                  replicas_claim_keys[volume], node->index);
    copies->has_received = copies->has_replica = false;
    copies->has_volume = true;
    copies->volume_epoch = copies->received_epoch;
    copies->written_ms = copies->received_written_ms;
    copies->receipt_revision = 0;
    copies->stale_since_ms = 0;
    return copies->written_ms + 1;
}

static bool has_successor(struct sim *sim, const struct sim_node *node, size_t volume)
{
    const struct sim_copies *own = replica_disks_copies(sim, node, volume);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct sim_copies *other = replica_disks_copies(sim, &sim->nodes[i], volume);
        if (other != own && other->has_volume &&
            (other->volume_epoch == own->volume_epoch ? other->written_ms >= own->written_ms
                                                      : other->volume_epoch > own->volume_epoch))
            return true;
    }
    return false;
}

static void delete_if_moved(struct sim *sim, struct sim_node *node, size_t volume)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    struct model_binding binding;
    if (!replica_disks_binding(node, volume, &binding) ||
        !model_binding_confirms_move(&binding, node->node_id, copies->receipt_revision,
                                     copies->written_ms + 1))
        return;
    if (!has_successor(sim, node, volume) && !durability_lost_disks(sim))
        sim_break(sim, "invariant 174: m%u deletes the only current copy of %s", node->index,
                  replicas_claim_keys[volume]);
    sim_trace(sim, "m%u deletes its old copy of %s", node->index, replicas_claim_keys[volume]);
    copies->has_volume = false;
    copies->receipt_revision = 0;
}

void move_copies_tick(struct sim *sim, struct sim_node *node, size_t volume)
{
    const struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    if (copies->task.number != 0 && copies->task.verb == REPLICA_LAST_COPY &&
        !copies->has_received && sim->now_ms < copies->done_ms)
        request_data(sim, node, volume);
    if (copies->receipt_revision != 0 && sim->now_ms % 1000 < REPLICAS_TICK_MS)
        delete_if_moved(sim, node, volume);
}
