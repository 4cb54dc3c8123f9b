/* Checks every pod start. Invariant 1: the pods' requests fit the node's allocatable resources.
 * Invariant 8: the assignment is on disk, and its template is not obsolete. Invariant 12: the pod
 * is eligible for the node, in that node's view. */
#include "tests/sim/src/checks/eligibility.h"
#include "tests/sim/src/checks/identity.h"

void check_starts_free(struct sim_node *node)
{
    json_decref(node->started);
    node->started = NULL;
}

/* As with a kubelet, a pod that has already run on the node may resume there. */
static void check_eligible(struct sim *sim, struct sim_node *node,
                           const struct wire_assignment *pod, const json_t *template)
{
    const char *uid = (const char *)pod->pod_uid, *obstacle = sim_node_excludes(node, template);
    if (node->started == NULL)
        node->started = json_object();
    if (obstacle != NULL && json_object_getn(node->started, uid, sizeof(pod->pod_uid)) == NULL)
        sim_break(sim, "invariant 12: m%u starts %.*s in slot %u despite %s", node->index,
                  (int)pod->pod_name.size_bytes, (const char *)pod->pod_name.data,
                  pod->slot.ordinal, obstacle);
    json_object_setn_new_nocheck(node->started, uid, sizeof(pod->pod_uid), json_true());
}

void check_pod_started(struct sim *sim, struct sim_node *node,
                       const struct wire_assignment *assignment, const json_t *template)
{
    const struct wire_resources *capacity = &sim_node_record(node)->capacity;
    if (node->used_cpu_milli > capacity->cpu_milli ||
        node->used_memory_bytes > capacity->memory_bytes)
        sim_break(sim, "invariant 1: the pods on m%u request more CPU or memory than it has",
                  node->index);
    if (jobs_has(assignment))
        jobs_pod_started(sim, node, assignment);
    if (volumes_has(assignment))
        volumes_pod_started(sim, node, assignment);
    if (statefulset_has(assignment))
        statefulset_pod_started(sim, node, assignment);
    if (sim->replicas != NULL)
        replicas_check_pods(sim);
    identity_pod_started(sim, node, assignment);
    check_eligible(sim, node, assignment, template);
    if (!sim_disk_has(sim, node, EFFECT_TABLE_ASSIGNMENT,
                      (struct bytes){assignment->pod_uid, sizeof(assignment->pod_uid)}))
        sim_break(sim, "invariant 8: m%u starts a pod whose assignment is not on its disk",
                  node->index);
    finished_rollouts_check(sim, node, assignment);
}
