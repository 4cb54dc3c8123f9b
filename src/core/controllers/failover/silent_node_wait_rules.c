/* Decides what the silence of a node permits, and when (docs/adr/0306). A silent node may be alive
 * and still running its pods, so each action waits according to what a mistake would cost. An extra
 * pod for a Deployment is harmless and starts at once. Restarting a Job loses its work, so that
 * waits longer.
 *
 *   Action                          Cost if the node is alive     Default wait
 *   Start a spare replica           Some unused capacity          None
 *   Preempt pods for that replica   Their work                    1 minute
 *   Fail over a volume              Its latest writes             1 minute
 *   Restart a pod that has state    Its work so far               Its age, from 1 to 5 minutes
 *   Fail a pod that runs only once  The whole run                 5 minutes
 *
 * Kubernetes has one wait for all pods: the toleration of the taint node.kubernetes.io/unreachable,
 * which is 5 minutes by default. Here a toleration that the user has written overrides the default
 * in the same way. Kubernetes also slows or stops evictions when most nodes are unreachable,
 * because the control plane may be the one that is cut off. Here each node applies that reasoning
 * to itself.
 *
 * INVARIANTS
 *
 * - A wait only limits the cost of a mistake. It never proves that a pod has stopped. Where two
 *   copies must not run, a lease provides that proof (leases/renewal_and_expiry.c,
 * volume_fencing.c), and no result of this file shortens one.
 * - Time counts only while this node could have heard the silent one. On a node in a minority,
 *   silence therefore permits nothing but a spare replica.
 * - A node that was removed or forgotten is not waited for.
 *
 * failover/silent_node_pod_facts.c applies these rules to pods, and failover/unreachable_nodes.c
 * keeps their slots occupied in the meantime. */
#include "src/core/controllers/failover/silence.h"

#include "base/assert.h"
#include "base/minmax.h"

/* Returns the first toleration that matches the taint, as in Kubernetes, or NULL. */
static const struct kube_toleration *find_toleration(const struct model_workload *spec,
                                                     const char *taint)
{
    KUBE_FOREACH (toleration, spec->tolerations)
        if (model_toleration_matches(toleration, taint, "", KUBE_TAINT_EFFECT_NO_EXECUTE))
            return toleration;
    return NULL;
}

uint32_t silence_toleration_s(const struct model_workload *spec)
{
    const struct kube_toleration *toleration =
        find_toleration(spec, "node.kubernetes.io/unreachable");
    if (toleration == NULL)
        toleration = find_toleration(spec, "node.kubernetes.io/not-ready");
    if (toleration == NULL)
        return TOLERATION_UNSET;
    if (!toleration->has_toleration_seconds || toleration->toleration_seconds >= TOLERATION_UNSET)
        return TOLERATION_FOREVER;
    return toleration->toleration_seconds > 0 ? (uint32_t)toleration->toleration_seconds : 0;
}

uint64_t silence_wait_ms(struct silence_cost cost)
{
    if (cost.toleration_s == TOLERATION_FOREVER)
        return UINT64_MAX;
    if (cost.toleration_s != TOLERATION_UNSET)
        return (uint64_t)cost.toleration_s * 1000;
    switch (cost.action) {
    case SILENCE_START_SPARE:
        return 0;
    case SILENCE_PREEMPT:
    case SILENCE_FAIL_OVER:
        return SILENCE_SHORT_MS;
    /* A restart discards the work that the pod has done. Waiting for as long as the pod had run
     * costs at most as much time as it may save. */
    case SILENCE_RESTART:
        return min_u64(max_u64(cost.age_ms, SILENCE_SHORT_MS), SILENCE_LONG_MS);
    case SILENCE_FAIL:
        return SILENCE_LONG_MS;
    }
    UNREACHABLE();
}

struct control_node silence_of_others(const struct control_view *view, boot_ms_t since_boot_ms)
{
    ASSERT(since_boot_ms <= view->now.boot_ms);
    return (struct control_node){.presence = CONTROL_NODE_UNREACHABLE,
                                 .since_boot_ms = since_boot_ms,
                                 .waited_ms = view->now.boot_ms - since_boot_ms};
}

/* Returns the deadline for a node that may still be alive. */
static boot_ms_t end_of_wait(const struct control_view *view, const struct control_node *node,
                             struct silence_cost cost)
{
    const uint64_t wait_ms = silence_wait_ms(cost);
    if (wait_ms == UINT64_MAX)
        return BOOT_MS_NEVER;
    /* A node that has lost most of its peers is more likely cut off than the last survivor, so it
     * does not start all their replicas at once. But it may be the survivor, and then the service
     * depends on it. It therefore starts them after a short wait. */
    if (cost.action == SILENCE_START_SPARE) {
        const bool is_delayed = view->is_minority && cost.toleration_s == TOLERATION_UNSET;
        return max_u64(node->since_boot_ms + (is_delayed ? SILENCE_SHORT_MS : wait_ms), 1);
    }
    /* This node is in a minority, so the silent node may be running normally with the majority. The
     * wait is paused, and `waited_ms` does not include this time. */
    if (view->is_minority)
        return BOOT_MS_NEVER;
    /* A deadline that has passed is returned as it is, not as the current time. The candidates for
     * a slot count their turns from it, and a deadline that kept moving would keep postponing them.
     * The result is at least 1, because 0 means that the node is known to be gone. */
    const boot_ms_t total_ms = view->now.boot_ms + wait_ms;
    return total_ms > node->waited_ms ? total_ms - node->waited_ms : 1;
}

boot_ms_t silence_deadline(const struct control_view *view, const struct control_node *node,
                           struct silence_cost cost)
{
    if (node->presence == CONTROL_NODE_REMOVED || node->presence == CONTROL_NODE_FORGOTTEN)
        return 0;
    const boot_ms_t boot_ms = end_of_wait(view, node, cost);
    /* A wait never proves that the node is gone, and in a minority it permits only a spare. */
    ASSERT(boot_ms != 0);
    ASSERT(!view->is_minority || cost.action == SILENCE_START_SPARE || boot_ms == BOOT_MS_NEVER);
    return boot_ms;
}
