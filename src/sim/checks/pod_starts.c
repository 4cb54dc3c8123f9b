/* Checks two invariants at every pod start. Invariant 1: admitted requests fit the node's
 * allocatable resources. Invariant 8: the assignment is on disk, and its template is not obsolete.
 */
#include "identity.h"
#include "sim_internal.h"

void check_pod_started(struct sim *sim, struct sim_node *node,
                       const struct wire_assignment *assignment)
{
    if (node->used_cpu_milli > SIM_CPU_MILLI ||
        node->used_memory_bytes > node_memory_bytes(node->index))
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
    check_constraints(sim, node, assignment);
    if (!sim_disk_has(sim, node, EFFECT_TABLE_ASSIGNMENT,
                      (struct bytes){assignment->pod_uid, sizeof(assignment->pod_uid)}))
        sim_break(sim, "invariant 8: m%u starts a pod whose assignment is not on its disk",
                  node->index);
    finished_rollouts_check(sim, node, assignment);
}
