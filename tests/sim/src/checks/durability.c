/* Invariant 5: an acknowledged write survives the failures that its acknowledgment level covers.
 * When the lost-disk fault erases a minority of disks, users request only the levels "majority" and
 * "all". Without that fault, writes at every level must survive. */
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "shoal/volume_moves.h"
#include "tests/sim/src/sim_internal.h"

/* A requested deletion, acknowledged or not. */
struct sim_deletion {
    uint8_t uid[16];
    uint64_t hlc; /* An upper bound on the deletion's version. */
};

struct sim_acked_write {
    struct wire_version version; /* The newest acknowledged version; `hlc` is 0 if none. */
    uint8_t uid[16];
    struct sim_deletion *deletions;
    size_t deletions_count, deletions_capacity;
};

struct sim_durability {
    bool loses_disks;
    uint32_t lost_disks;
    struct sim_acked_write of[SIM_WORKLOADS_MAX];
};

void durability_init(struct sim *sim)
{
    sim->durability = MEM_NEW(struct sim_durability);
    sim->durability->loses_disks =
        sim->options.nodes >= 3 && sim_has_fault(sim, SIM_FAULT_LOST_DISK);
}

void durability_free(struct sim *sim)
{
    for (size_t i = 0; i < SIM_WORKLOADS_MAX; i++)
        mem_free(sim->durability->of[i].deletions);
    mem_free(sim->durability);
}

enum core_ack durability_level(struct sim *sim)
{
    if (sim->durability->loses_disks)
        return prng_below(&sim->write_prng, 4) == 0 ? CORE_ACK_ALL : CORE_ACK_MAJORITY;
    return (enum core_ack)prng_below(&sim->write_prng, 3);
}

/* After the first lost disk, the voters may not have grown with the cluster yet. The loss of most
 * of them needs an operator. */
static bool voters_survive_another_loss(const struct sim *sim)
{
    const uint32_t lost_count = sim->durability->lost_disks;
    uint32_t voters_count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        voters_count += sim->nodes[i].core != NULL && core_is_voter(sim->nodes[i].core);
    return lost_count == 0 || voters_count > lost_count + 1;
}

/* Occasionally erases a node's disk, including its key, so that it returns with a new ID. Node 0 is
 * exempt, because it has no seed to rejoin through. */
void durability_lose_disk(struct sim *sim, struct sim_node *node)
{
    struct sim_durability *durability = sim->durability;
    ASSERT(node->core == NULL);
    if (!durability->loses_disks || node->index == 0 ||
        durability->lost_disks >= (sim->options.nodes - 1) / 2 || !voters_survive_another_loss(sim))
        return;
    durability->lost_disks++;
    sim_trace(sim, "m%u loses its disk", node->index);
    node_lose_disk(sim, node);
    node->node_id = hash64_pair(node->node_id, durability->lost_disks) | 1;
}

bool durability_lost_disks(const struct sim *sim)
{
    return sim->durability->lost_disks > 0;
}

void durability_deleting(struct sim *sim, uint32_t workload, const uint8_t uid[static 16])
{
    struct sim_acked_write *acked = &sim->durability->of[workload];
    MEM_GROW(acked->deletions, acked->deletions_count, acked->deletions_capacity);
    struct sim_deletion *deletion = &acked->deletions[acked->deletions_count++];
    memcpy(deletion->uid, uid, sizeof(deletion->uid));
    deletion->hlc = UINT64_MAX;
}

void durability_deletion_sent(struct sim *sim, uint32_t workload, uint64_t hlc)
{
    struct sim_acked_write *acked = &sim->durability->of[workload];
    for (size_t i = 0; i < acked->deletions_count; i++)
        if (acked->deletions[i].hlc == UINT64_MAX)
            acked->deletions[i].hlc = hlc;
}

bool durability_is_deleting(const struct sim *sim, uint32_t workload, const uint8_t uid[static 16])
{
    const struct sim_acked_write *acked = &sim->durability->of[workload];
    for (size_t i = 0; i < acked->deletions_count; i++)
        if (memcmp(acked->deletions[i].uid, uid, sizeof(acked->deletions[i].uid)) == 0)
            return true;
    return false;
}

void durability_acknowledged(struct sim *sim, uint32_t workload, const struct wire_object *object)
{
    struct sim_acked_write *acked = &sim->durability->of[workload];
    if (object->version.hlc < acked->version.hlc ||
        (object->version.hlc == acked->version.hlc && object->version.node <= acked->version.node))
        return;
    acked->version =
        (struct wire_version){.hlc = object->version.hlc, .node = object->version.node};
    memcpy(acked->uid, object->uid, sizeof(acked->uid));
}

/* Checks that the acknowledged version or a newer one exists, unless a user deleted it. */
void durability_check(struct sim *sim, const struct sim_node *node, uint32_t workload)
{
    const struct sim_acked_write *acked = &sim->durability->of[workload];
    const struct store_object *object = NULL;
    bool kept = acked->version.hlc == 0 ||
                ((object = core_get(node->core, sim->workloads[workload].key)) != NULL &&
                 object->version.hlc >= acked->version.hlc);
    for (size_t i = 0; i < acked->deletions_count; i++)
        kept = kept || acked->deletions[i].hlc >= acked->version.hlc ||
               memcmp(acked->deletions[i].uid, acked->uid, sizeof(acked->uid)) == 0;
    if (!kept)
        sim_break(sim, "invariant 5: m%u lost an acknowledged write of %s", node->index,
                  sim->workloads[workload].key);
}
