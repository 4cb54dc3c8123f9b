/* Invariants 10 and 18: after the faults, all nodes soon agree, with exactly one assignment per
 * slot. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/decode/workload.h"
#include "tests/sim/src/scenario/apps.h"
#include "tests/sim/src/sim_internal.h"

bool workload_settled(struct core *core, const char *key, char *reason)
{
    struct error error = ERROR_INIT;
    struct model_workload spec = {0};
    uint32_t count = 0;
    uint32_t last_ordinal = 0;
    bool all_ready = true;
    bool all_current = true;
    bool has_shared_slot = false;
    const struct store_object *object = core_get(core, key);
    if (object == NULL)
        return true;
    if (model_workload_decode(object->body, &spec, &error) < 0)
        return false;
    /* Assignments are visited in the order of their slots. A scale-down can leave gaps. */
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(core), .workload_uid = object->uid) {
        has_shared_slot = count++ > 0 && assignment->slot.ordinal == last_ordinal;
        last_ordinal = assignment->slot.ordinal;
        all_ready = all_ready && assignment->ready;
        all_current = all_current && assignment->template_hash == spec.template_hash;
        if (has_shared_slot)
            break;
    }
    const uint32_t replicas = spec.replicas;
    model_workload_fini(&spec);
    if (has_shared_slot)
        snprintf(reason, SIM_REASON_BYTES, "%s slot %u has several assignments", key, last_ordinal);
    else if (count != replicas)
        snprintf(reason, SIM_REASON_BYTES, "%s has %u assignments for %u replicas", key, count,
                 replicas);
    else if (!all_ready || !all_current)
        snprintf(reason, SIM_REASON_BYTES, "%s has pods that are %s", key,
                 !all_ready ? "not Ready" : "outdated");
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

static void count_assignment(struct assignment_count *count,
                             const struct wire_assignment *assignment)
{
    if (assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
        assignment->state == WIRE_ASSIGNMENT_STATE_FAILED)
        return;
    if (count->voters_lost && volumes_has(assignment) &&
        assignment->state == WIRE_ASSIGNMENT_STATE_INTENT)
        return;
    count->count++;
    if (assignment->state != WIRE_ASSIGNMENT_STATE_RUNNING && count->unsettled++ == 0)
        TEXT_FORMAT(count->example, "%.*s on %016llx, %s", (int)assignment->pod_name.size_bytes,
                    (const char *)assignment->pod_name.data, (unsigned long long)assignment->node,
                    wire_assignment_state_name(assignment->state));
}

/* State of a search that matches pods with assignments. */
struct counterpart {
    struct sim *sim;
    const uint8_t *pod_uid; /* The pod whose assignment is wanted. */
    bool found;
    char *reason;
};

static bool find_assignment_without_pod(struct counterpart *search,
                                        const struct wire_assignment *assignment)
{
    bool has_pod = assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                   assignment->state == WIRE_ASSIGNMENT_STATE_FAILED;
    for (uint32_t i = 0; i < search->sim->options.nodes && !has_pod; i++)
        has_pod = search->sim->nodes[i].node_id == assignment->node &&
                  sim_pods_find(&search->sim->nodes[i], assignment->pod_uid) != NULL;
    if (!has_pod)
        snprintf(search->reason, SIM_REASON_BYTES, "the assignment of %.*s on %016llx has no pod",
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
            STORE_ASSIGNMENTS_FOREACH (assignment, core_store(core)) {
                search.found =
                    memcmp(assignment->pod_uid, search.pod_uid, sizeof(assignment->pod_uid)) == 0;
                if (search.found)
                    break;
            }
            if (!search.found)
                snprintf(reason, SIM_REASON_BYTES, "pod %02x%02x on m%u has no assignment",
                         pod->uid[0], pod->uid[1], i);
        }
    }
    STORE_ASSIGNMENTS_FOREACH (each, core_store(core))
        if (!find_assignment_without_pod(&search, each))
            break;
}

struct undecided {
    uint64_t node;
};

/* Finds a member that is not known to be alive but is not yet evictable. Its assignments still
 * count, even if it will never return, such as the old ID of a node that lost its disk. */
static bool find_undecided(struct undecided *undecided, const struct core_member *member)
{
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
        CORE_MEMBERS_FOREACH (member, core)
            if (!find_undecided(&undecided, member))
                break;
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
            CORE_MEMBERS_FOREACH (member, sim->nodes[i].core)
                if (!find_undecided(&undecided, member))
                    break;
        if (undecided.node != 0) {
            snprintf(reason, SIM_REASON_BYTES, "m%u does not know the status of %016llx yet", i,
                     (unsigned long long)undecided.node);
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
            snprintf(reason, SIM_REASON_BYTES,
                     "the state of m%u differs from that of the preceding nodes", i);
            return false;
        }
        if (any && stats.members_alive != first.members_alive) {
            snprintf(reason, SIM_REASON_BYTES,
                     "m%u sees %u members alive, but another node sees %u", i, stats.members_alive,
                     first.members_alive);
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
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(core))
        count_assignment(&assignments, assignment);
    if (assignments.unsettled > 0) {
        snprintf(reason, SIM_REASON_BYTES, "%zu pods are starting or stopping: %s",
                 assignments.unsettled, assignments.example);
        return false;
    }
    if (assignments.count != pods_count) {
        snprintf(reason, SIM_REASON_BYTES, "there are %zu assignments for %zu pods",
                 assignments.count, pods_count);
        explain_mismatch(sim, core, reason);
        return false;
    }
    return true;
}
