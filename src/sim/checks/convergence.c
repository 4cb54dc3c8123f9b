/* Invariants 10 and 18: after the faults, all nodes soon agree, with exactly one assignment per
 * slot. */
#include <stdio.h>
#include <string.h>

#include "model/decode/workload.h"
#include "scenario/apps.h"
#include "sim_internal.h"

struct holders {
    struct model_workload spec;
    uint32_t count, last_ordinal;
    bool all_ready, all_current, has_shared_slot;
};

/* Assignments are visited in the order of their slots. A scale-down can leave gaps. */
static bool note_holder(void *context, const struct wire_assignment *assignment)
{
    struct holders *holders = context;
    holders->has_shared_slot =
        holders->count++ > 0 && assignment->slot.ordinal == holders->last_ordinal;
    holders->last_ordinal = assignment->slot.ordinal;
    holders->all_ready = holders->all_ready && assignment->ready;
    holders->all_current =
        holders->all_current && assignment->template_hash == holders->spec.template_hash;
    return !holders->has_shared_slot;
}

bool workload_settled(struct core *core, const char *key, char *reason)
{
    struct store_object object;
    struct error error = ERROR_INIT;
    struct holders holders = {.all_ready = true, .all_current = true};
    if (!core_object(core, key, &object))
        return true;
    if (model_workload_decode(object.body, &holders.spec, &error) < 0)
        return false;
    core_each_assignment_of(core, object.uid, note_holder, &holders);
    const uint32_t replicas = holders.spec.replicas;
    model_workload_fini(&holders.spec);
    if (holders.has_shared_slot)
        (void)snprintf(reason, SIM_REASON_BYTES, "%s slot %u has several assignments", key,
                       holders.last_ordinal);
    else if (holders.count != replicas)
        (void)snprintf(reason, SIM_REASON_BYTES, "%s has %u assignments for %u replicas", key,
                       holders.count, replicas);
    else if (!holders.all_ready || !holders.all_current)
        (void)snprintf(reason, SIM_REASON_BYTES, "%s has pods that are %s", key,
                       !holders.all_ready ? "not Ready" : "outdated");
    else
        return true;
    return false;
}

static size_t pods_of(struct sim_node *node)
{
    size_t count = 0;
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))
        count += !pod->finished;
    return count;
}

struct assignment_count {
    bool voters_lost; /* The voters may lack a majority, so PVCs may never be bound. */
    size_t count, unsettled;
    char example[128]; /* Describes one unsettled pod. */
};

static bool count_assignment(void *context, const struct wire_assignment *assignment)
{
    struct assignment_count *count = context;
    if (assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
        assignment->state == WIRE_ASSIGNMENT_STATE_FAILED)
        return true;
    if (count->voters_lost && volumes_has(assignment) &&
        assignment->state == WIRE_ASSIGNMENT_STATE_INTENT)
        return true;
    count->count++;
    if (assignment->state != WIRE_ASSIGNMENT_STATE_RUNNING && count->unsettled++ == 0)
        (void)snprintf(
            count->example, sizeof(count->example), "%.*s on %016llx, %s",
            (int)assignment->pod_name.size_bytes, (const char *)assignment->pod_name.data,
            (unsigned long long)assignment->node, wire_assignment_state_name(assignment->state));
    return true;
}

/* State of a search that matches pods with assignments. */
struct counterpart {
    struct sim *sim;
    const uint8_t *pod_uid; /* The pod whose assignment is wanted. */
    bool found;
    char *reason;
};

static bool find_assignment_of_pod(void *context, const struct wire_assignment *assignment)
{
    struct counterpart *search = context;
    search->found = memcmp(assignment->pod_uid, search->pod_uid, sizeof(assignment->pod_uid)) == 0;
    return !search->found;
}

static bool find_assignment_without_pod(void *context, const struct wire_assignment *assignment)
{
    struct counterpart *search = context;
    bool has_pod = assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                   assignment->state == WIRE_ASSIGNMENT_STATE_FAILED;
    for (uint32_t i = 0; i < search->sim->options.nodes && !has_pod; i++)
        has_pod = search->sim->nodes[i].node_id == assignment->node &&
                  sim_pods_find(&search->sim->nodes[i], assignment->pod_uid) != NULL;
    if (!has_pod)
        (void)snprintf(
            search->reason, SIM_REASON_BYTES, "the assignment of %.*s on %016llx has no pod",
            (int)assignment->pod_name.size_bytes, (const char *)assignment->pod_name.data,
            (unsigned long long)assignment->node);
    return has_pod;
}

/* Names an assignment that has no pod, or a pod that has no assignment. */
static void explain_mismatch(struct sim *sim, struct core *core, char *reason)
{
    struct counterpart search = {.sim = sim, .reason = reason};
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_pod *pod = sim_pods_first(&sim->nodes[i]);
        for (; pod != NULL; pod = sim_pods_next(pod)) {
            search.pod_uid = pod->uid;
            search.found = false;
            core_each_assignment(core, find_assignment_of_pod, &search);
            if (!search.found)
                (void)snprintf(reason, SIM_REASON_BYTES, "pod %02x%02x on m%u has no assignment",
                               pod->uid[0], pod->uid[1], i);
        }
    }
    core_each_assignment(core, find_assignment_without_pod, &search);
}

struct undecided {
    uint64_t node;
};

/* Finds a member that is not known to be alive but is not yet evictable. Its assignments still
 * count, even if it will never return, such as the old ID of a node that lost its disk. */
static bool find_undecided(void *context, const struct core_member *member)
{
    struct undecided *undecided = context;
    if (member->status == CORE_MEMBER_UNKNOWN || member->status == CORE_MEMBER_SUSPECT ||
        (member->status == CORE_MEMBER_DEAD && !member->evictable))
        undecided->node = member->node;
    return undecided->node == 0;
}

struct core *sim_any_core(const struct sim *sim, uint32_t but)
{
    struct core *core = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct undecided undecided = {.node = 0};
        if (i == but || sim->nodes[i].core == NULL)
            continue;
        core = sim->nodes[i].core;
        core_each_member(core, find_undecided, &undecided);
        if (undecided.node == 0)
            break; /* This node knows which members are dead, unlike a new node. */
    }
    return core;
}

/* Returns true if every node knows the status of every member. O(nodes squared). */
static bool members_decided(const struct sim *sim, char *reason)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct undecided undecided = {.node = 0};
        if (sim->nodes[i].core != NULL)
            core_each_member(sim->nodes[i].core, find_undecided, &undecided);
        if (undecided.node != 0) {
            (void)snprintf(reason, SIM_REASON_BYTES, "m%u does not know the status of %016llx yet",
                           i, (unsigned long long)undecided.node);
            return false;
        }
    }
    return true;
}

bool check_quiet(struct sim *sim, char *reason)
{
    struct core_stats first = {.objects = 0};
    struct core_stats stats;
    size_t pods_count = 0;
    bool any = false;
    struct core *core = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->core == NULL)
            continue;
        core = node->core;
        core_stats(node->core, &stats);
        pods_count += pods_of(node);
        if (any && stats.digest_root != first.digest_root) {
            (void)snprintf(reason, SIM_REASON_BYTES,
                           "the state of m%u differs from that of the preceding nodes", i);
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
    if (core == NULL)
        return true;
    if (!apps_settled(sim, core, reason) || !members_decided(sim, reason))
        return false;
    for (uint32_t i = 0; i < sim->workloads_count; i++)
        if (!workload_settled(core, sim->workloads[i].key, reason) ||
            !workload_settled(sim_any_core(sim, UINT32_MAX), sim->workloads[i].key, reason))
            return false;
    if (!jobs_settled(sim, reason) || !daemons_settled(sim, reason) ||
        !affinity_settled(sim, reason) || !volumes_settled(sim, reason) ||
        !statefulset_settled(sim, reason))
        return false;
    struct assignment_count assignments = {.voters_lost = durability_lost_disks(sim)};
    core_each_assignment(core, count_assignment, &assignments);
    if (assignments.unsettled > 0) {
        (void)snprintf(reason, SIM_REASON_BYTES, "%zu pods are starting or stopping: %s",
                       assignments.unsettled, assignments.example);
        return false;
    }
    if (assignments.count != pods_count) {
        (void)snprintf(reason, SIM_REASON_BYTES, "there are %zu assignments for %zu pods",
                       assignments.count, pods_count);
        explain_mismatch(sim, core, reason);
        return false;
    }
    return true;
}
