/* Computes how long a workload waits for a silent node before its pods are replaced, or preempt
 * others. It supplies the facts, such as a pod's age and tolerations, and
 * failover/silent_node_wait_rules.c has the rule. */
#include "src/core/controllers/failover/silent_node_pod_facts.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* Returns how old something was when the node fell silent, or 0 if it did not exist yet. */
static uint64_t age_at(struct instant now, const struct control_node *node,
                       wall_ms_t created_wall_ms)
{
    const uint64_t age_ms = now.wall_ms - min_u64(now.wall_ms, created_wall_ms);
    return age_ms - min_u64(age_ms, now.boot_ms - node->since_boot_ms);
}

boot_ms_t wait_end_of_pod(const struct control_view *view, const struct control_workload *workload,
                          const struct store_assignment_brief *pod, enum silence_action action)
{
    const struct control_node node = node_find(view, pod->node);
    const struct silence_cost cost = {
        .action = action,
        .toleration_s = pod_toleration_s(workload, pod->template_hash, pod->mutation),
        .age_ms = age_at(view->now, &node, pod->created_wall_ms)};
    return silence_deadline(view, &node, cost);
}

/* Returns when the action may be taken although unreachable nodes may run pods whose assignments
 * this node has never seen. That is possible while it is in a minority, or has heard from no peer
 * since its start. Otherwise the result is 0. All those nodes are treated as one silent node, with
 * a pod as old as the workload's last write. If that write came after they fell silent, they cannot
 * have a pod of this version, and there is no wait. */
static boot_ms_t wait_end_of_other_side(const struct control_view *view,
                                        const struct control_workload *workload,
                                        enum silence_action action)
{
    /* A spare replica never waits for pods that this node has not seen. */
    ASSERT(action == SILENCE_RESTART || action == SILENCE_PREEMPT);
    const struct control_node others = silence_of_others(view, view->side_since_boot_ms);
    const struct silence_cost cost = {.action = action,
                                      .toleration_s = workload->toleration_s,
                                      .age_ms =
                                          age_at(view->now, &others, workload->written_wall_ms)};
    return (view->is_minority || view->lacks_assignments) && cost.age_ms > 0
               ? silence_deadline(view, &others, cost)
               : 0;
}

boot_ms_t wait_end_of_unseen(const struct control_view *view,
                             const struct control_workload *workload)
{
    /* Only work that would be restarted needs this wait. A spare replica may safely run twice, and
     * a lease on the pod's name or a run-once permit already prevents a second pod. */
    return workload->on_silence == SILENCE_RESTART && !workload->has_leased_name
               ? wait_end_of_other_side(view, workload, SILENCE_RESTART)
               : 0;
}

boot_ms_t wait_end_of_preemption(const struct control_view *view,
                                 const struct control_workload *workload, uint32_t ordinal)
{
    if (view->is_minority)
        return BOOT_MS_NEVER;
    if (workload->controller->per_node)
        return 0;
    const struct wire_slot slot = workload_slot(workload, ordinal);
    boot_ms_t end_boot_ms = wait_end_of_other_side(view, workload, SILENCE_PREEMPT);
    /* By default, a spare replica may start as soon as the old pod's node is silent, so preempting
     * for it needs a wait of its own. In every other case, the old pod has kept its slot until its
     * wait was over, and the slot would not be vacant yet otherwise. */
    if (workload->on_silence == SILENCE_START_SPARE && workload->toleration_s == TOLERATION_UNSET)
        STORE_BRIEFS_FOREACH (pod, view->store, .slot = &slot, .is_stale = true)
            end_boot_ms =
                max_u64(end_boot_ms, wait_end_of_pod(view, workload, pod, SILENCE_PREEMPT));
    return end_boot_ms;
}
