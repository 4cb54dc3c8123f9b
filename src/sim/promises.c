/* Invariant 5: acknowledged writes survive the failures that their acknowledgment level covers.
 * With the lost-disk fault, a minority of disks is erased, and users request majority or all.
 * Otherwise every level must be durable. */
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "sim_internal.h"

/* A requested deletion, acknowledged or not. */
struct sim_doom {
    uint8_t uid[16];
    uint64_t hlc; /* An upper bound on the deletion's version. */
};

struct sim_promise {
    struct wire_version version; /* The newest acknowledged version; `hlc` is 0 if none. */
    uint8_t uid[16];
    struct sim_doom *dooms;
    size_t dooms_count, dooms_capacity;
};

struct sim_promises {
    bool loses_disks;
    uint32_t lost_disks;
    struct sim_promise of[SIM_WORKLOADS_MAX];
};

void promises_init(struct sim *sim)
{
    sim->promises = MEM_NEW(struct sim_promises);
    sim->promises->loses_disks = sim->options.nodes >= 3 && sim_has_fault(sim, SIM_FAULT_LOST_DISK);
}

void promises_free(struct sim *sim)
{
    for (size_t i = 0; i < SIM_WORKLOADS_MAX; i++)
        mem_free(sim->promises->of[i].dooms);
    mem_free(sim->promises);
}

enum brain_ack promises_level(struct sim *sim)
{
    if (sim->promises->loses_disks)
        return prng_below(&sim->write_prng, 4) == 0 ? BRAIN_ACK_ALL : BRAIN_ACK_MAJORITY;
    return (enum brain_ack)prng_below(&sim->write_prng, 3);
}

/* The node returns with a new ID, because its key was on the disk. Node 0 is exempt, because it has
 * no seed to rejoin through. */
void promises_lose_disk(struct sim *sim, struct sim_machine *machine)
{
    struct sim_promises *promises = sim->promises;
    ASSERT(machine->brain == NULL);
    if (!promises->loses_disks || machine->index == 0 ||
        promises->lost_disks >= (sim->options.nodes - 1) / 2)
        return;
    promises->lost_disks++;
    sim_trace(sim, "m%u loses its disk", machine->index);
    machine_lose_disk(sim, machine);
    machine->node = hash64_pair(machine->node, promises->lost_disks) | 1;
}

bool promises_broke_disks(const struct sim *sim)
{
    return sim->promises->lost_disks > 0;
}

void promises_deleting(struct sim *sim, uint32_t workload, const uint8_t uid[static 16])
{
    struct sim_promise *promise = &sim->promises->of[workload];
    MEM_GROW(promise->dooms, promise->dooms_count, promise->dooms_capacity);
    struct sim_doom *doom = &promise->dooms[promise->dooms_count++];
    memcpy(doom->uid, uid, sizeof(doom->uid));
    doom->hlc = UINT64_MAX;
}

void promises_deletion_sent(struct sim *sim, uint32_t workload, uint64_t hlc)
{
    struct sim_promise *promise = &sim->promises->of[workload];
    ASSERT(promise->dooms_count > 0);
    promise->dooms[promise->dooms_count - 1].hlc = hlc;
}

bool promises_is_doomed(const struct sim *sim, uint32_t workload, const uint8_t uid[static 16])
{
    const struct sim_promise *promise = &sim->promises->of[workload];
    for (size_t i = 0; i < promise->dooms_count; i++)
        if (memcmp(promise->dooms[i].uid, uid, sizeof(promise->dooms[i].uid)) == 0)
            return true;
    return false;
}

void promises_acknowledged(struct sim *sim, uint32_t workload, const struct wire_object *object)
{
    struct sim_promise *promise = &sim->promises->of[workload];
    if (object->version.hlc < promise->version.hlc ||
        (object->version.hlc == promise->version.hlc &&
         object->version.node <= promise->version.node))
        return;
    promise->version =
        (struct wire_version){.hlc = object->version.hlc, .node = object->version.node};
    memcpy(promise->uid, object->uid, sizeof(promise->uid));
}

/* Checks that the acknowledged version or a newer one exists, unless a user deleted it. */
void promises_check(struct sim *sim, const struct sim_machine *machine, uint32_t workload)
{
    const struct sim_promise *promise = &sim->promises->of[workload];
    struct brain_object object;
    bool kept = promise->version.hlc == 0 ||
                (brain_object(machine->brain, sim->workloads[workload].key, &object) &&
                 object.version.hlc >= promise->version.hlc);
    for (size_t i = 0; i < promise->dooms_count; i++)
        kept = kept || promise->dooms[i].hlc >= promise->version.hlc ||
               memcmp(promise->dooms[i].uid, promise->uid, sizeof(promise->uid)) == 0;
    if (!kept)
        sim_break(sim, "invariant 5: m%u lost an acknowledged write of %s", machine->index,
                  sim->workloads[workload].key);
}
