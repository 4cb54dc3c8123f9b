/* Invariants 10 and 18: after the faults, all nodes soon agree, with exactly one assignment per
 * slot. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "sim_internal.h"
#include "spec/workload.h"

struct holders {
    struct sim *sim;
    const struct brain_object *object;
    struct spec_workload spec;
    uint32_t *counts; /* Indexed by ordinal. */
    uint64_t *nodes;
    bool all_ready, all_current, extra;
    uint32_t extra_ordinal;
    uint64_t extra_node;
};

static bool note_holder(void *context, const struct wire_claim *claim)
{
    struct holders *holders = context;
    if (claim->slot.ordinal >= holders->spec.replicas) {
        holders->extra = true;
        holders->extra_ordinal = claim->slot.ordinal;
        holders->extra_node = claim->node;
        return true;
    }
    holders->counts[claim->slot.ordinal]++;
    holders->nodes[claim->slot.ordinal] = claim->node;
    holders->all_ready = holders->all_ready && claim->ready;
    holders->all_current =
        holders->all_current && claim->template_hash == holders->spec.template_hash;
    return true;
}

static bool collect(struct sim *sim, struct brain *brain, const struct brain_object *object,
                    struct holders *holders)
{
    struct error error = ERROR_INIT;
    *holders =
        (struct holders){.sim = sim, .object = object, .all_ready = true, .all_current = true};
    if (spec_workload_decode(object->body, &holders->spec, &error) < 0)
        return false;
    holders->counts = MEM_NEW_ARRAY(uint32_t, holders->spec.replicas + 1);
    holders->nodes = MEM_NEW_ARRAY(uint64_t, holders->spec.replicas + 1);
    brain_each_claim_of(brain, object->uid, note_holder, holders);
    return true;
}

static void holders_fini(struct holders *holders)
{
    spec_workload_fini(&holders->spec);
    mem_free(holders->counts);
    mem_free(holders->nodes);
}

/* Returns true if this node sees exactly one Ready, current assignment per slot (invariant 10). */
static bool workload_settled(struct sim *sim, struct brain *brain, const char *key, char *reason)
{
    struct brain_object object;
    struct holders holders;
    bool settled = true;
    if (!brain_object(brain, key, &object))
        return true;
    if (!collect(sim, brain, &object, &holders))
        return false;
    for (uint32_t i = 0; i < holders.spec.replicas && settled; i++)
        if (holders.counts[i] != 1) {
            (void)snprintf(reason, SIM_REASON_BYTES, "%s slot %u has %u assignments", key, i,
                           holders.counts[i]);
            settled = false;
        }
    if (settled && (!holders.all_ready || !holders.all_current || holders.extra)) {
        if (holders.extra)
            (void)snprintf(reason, SIM_REASON_BYTES, "%s has an extra pod in slot %u on %016llx",
                           key, holders.extra_ordinal, (unsigned long long)holders.extra_node);
        else
            (void)snprintf(reason, SIM_REASON_BYTES, "%s has pods that are %s", key,
                           !holders.all_ready ? "not Ready" : "outdated");
        settled = false;
    }
    holders_fini(&holders);
    return settled;
}

static size_t pods_of(struct sim_machine *machine)
{
    size_t count = 0;
    for (struct sim_pod *pod = sim_pods_first(machine); pod != NULL; pod = sim_pods_next(pod))
        count += !pod->finished;
    return count;
}

struct claim_count {
    bool voters_lost; /* The voter majority may be lost, so volumes may never bind. */
    size_t count, unsettled;
    char example[128]; /* Describes one unsettled pod. */
};

static bool count_claim(void *context, const struct wire_claim *claim)
{
    struct claim_count *count = context;
    if (claim->state == WIRE_CLAIM_STATE_SUCCEEDED || claim->state == WIRE_CLAIM_STATE_FAILED)
        return true;
    if (count->voters_lost && claims_has(claim) && claim->state == WIRE_CLAIM_STATE_INTENT)
        return true;
    count->count++;
    if (claim->state != WIRE_CLAIM_STATE_RUNNING && count->unsettled++ == 0)
        (void)snprintf(count->example, sizeof(count->example), "%.*s on %016llx, %s",
                       (int)claim->pod_name.size_bytes, (const char *)claim->pod_name.data,
                       (unsigned long long)claim->node, wire_claim_state_name(claim->state));
    return true;
}

/* A search for a pod's assignment, or an assignment's pod. */
struct counterpart {
    struct sim *sim;
    const uint8_t *pod_uid; /* The pod whose assignment is wanted. */
    bool found;
    char *reason;
};

static bool find_claim_of_pod(void *context, const struct wire_claim *claim)
{
    struct counterpart *search = context;
    search->found = memcmp(claim->pod_uid, search->pod_uid, sizeof(claim->pod_uid)) == 0;
    return !search->found;
}

static bool find_claim_without_pod(void *context, const struct wire_claim *claim)
{
    struct counterpart *search = context;
    bool has_pod =
        claim->state == WIRE_CLAIM_STATE_SUCCEEDED || claim->state == WIRE_CLAIM_STATE_FAILED;
    for (uint32_t i = 0; i < search->sim->options.nodes && !has_pod; i++)
        has_pod = search->sim->machines[i].node == claim->node &&
                  sim_pods_find(&search->sim->machines[i], claim->pod_uid) != NULL;
    if (!has_pod)
        (void)snprintf(search->reason, SIM_REASON_BYTES,
                       "the assignment of %.*s on %016llx has no pod",
                       (int)claim->pod_name.size_bytes, (const char *)claim->pod_name.data,
                       (unsigned long long)claim->node);
    return has_pod;
}

/* Names an assignment that has no pod, or a pod that has no assignment. */
static void explain_mismatch(struct sim *sim, struct brain *brain, char *reason)
{
    struct counterpart search = {.sim = sim, .reason = reason};
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_pod *pod = sim_pods_first(&sim->machines[i]);
        for (; pod != NULL; pod = sim_pods_next(pod)) {
            search.pod_uid = pod->uid;
            search.found = false;
            brain_each_claim(brain, find_claim_of_pod, &search);
            if (!search.found)
                (void)snprintf(reason, SIM_REASON_BYTES, "pod %02x%02x on m%u has no assignment",
                               pod->uid[0], pod->uid[1], i);
        }
    }
    brain_each_claim(brain, find_claim_without_pod, &search);
}

struct undecided {
    uint64_t node;
};

/* Finds a member that is neither alive nor evictable. Its assignments still count, even if it is
 * gone for good, like the old identity of a node that lost its disk. */
static bool find_undecided(void *context, const struct brain_member *member)
{
    struct undecided *undecided = context;
    if (member->status == BRAIN_MEMBER_UNKNOWN || member->status == BRAIN_MEMBER_SUSPECT ||
        (member->status == BRAIN_MEMBER_DEAD && !member->evictable))
        undecided->node = member->node;
    return undecided->node == 0;
}

struct brain *sim_any_brain(const struct sim *sim, uint32_t but)
{
    struct brain *brain = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct undecided undecided = {.node = 0};
        if (i == but || sim->machines[i].brain == NULL)
            continue;
        brain = sim->machines[i].brain;
        brain_each_member(brain, find_undecided, &undecided);
        if (undecided.node == 0)
            break; /* Prefer it to a new node that does not know who is dead. */
    }
    return brain;
}

bool check_quiet(struct sim *sim, char *reason)
{
    struct brain_stats first = {.objects = 0};
    struct brain_stats stats;
    size_t pods_count = 0;
    bool any = false;
    struct brain *brain = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_machine *machine = &sim->machines[i];
        if (machine->brain == NULL)
            continue;
        brain = machine->brain;
        brain_stats(machine->brain, &stats);
        pods_count += pods_of(machine);
        if (any && stats.digest_root != first.digest_root) {
            (void)snprintf(reason, SIM_REASON_BYTES,
                           "the state of m%u differs from that of the preceding nodes", i);
            return false;
        }
        struct undecided undecided = {.node = 0};
        brain_each_member(machine->brain, find_undecided, &undecided);
        if (undecided.node != 0) {
            (void)snprintf(reason, SIM_REASON_BYTES, "m%u does not know the status of %016llx yet",
                           i, (unsigned long long)undecided.node);
            return false;
        }
        if (any && stats.members_alive != first.members_alive) {
            (void)snprintf(reason, SIM_REASON_BYTES,
                           "m%u sees %u members alive, but another node sees %u", i,
                           stats.members_alive, first.members_alive);
            return false;
        }
        first = stats;
        any = true;
    }
    if (brain == NULL)
        return true;
    for (uint32_t i = 0; i < sim->workloads_count; i++)
        if (!workload_settled(sim, brain, sim->workloads[i].key, reason) ||
            !workload_settled(sim, sim_any_brain(sim, UINT32_MAX), sim->workloads[i].key, reason))
            return false;
    if (!jobs_settled(sim, reason) || !daemons_settled(sim, reason) ||
        !rules_settled(sim, reason) || !claims_settled(sim, reason) ||
        !members_settled(sim, reason))
        return false;
    struct claim_count claims = {.voters_lost = promises_broke_disks(sim)};
    brain_each_claim(brain, count_claim, &claims);
    if (claims.unsettled > 0) {
        (void)snprintf(reason, SIM_REASON_BYTES, "%zu pods are starting or stopping: %s",
                       claims.unsettled, claims.example);
        return false;
    }
    if (claims.count != pods_count) {
        (void)snprintf(reason, SIM_REASON_BYTES, "there are %zu assignments for %zu pods",
                       claims.count, pods_count);
        explain_mismatch(sim, brain, reason);
        return false;
    }
    return true;
}
