/* Decides what the silence of a node permits, and when. A silent node may be alive and still
 * running its pods, so each action waits according to what a mistake would cost. An extra pod for a
 * Deployment is harmless and starts at once. Restarting a Job loses its work, so that waits
 * longer. */
#include "src/core/controllers/state/silence.h"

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
    case SILENCE_RESTART: /* Waiting then costs at most as much as the work that it may save. */
        return min_u64(max_u64(cost.age_ms, SILENCE_SHORT_MS), SILENCE_LONG_MS);
    case SILENCE_FAIL:
        return SILENCE_LONG_MS;
    }
    UNREACHABLE();
}

struct control_node silence_of_others(const struct control_view *view, boot_ms_t since_boot_ms)
{
    return (struct control_node){.presence = CONTROL_NODE_UNREACHABLE,
                                 .since_boot_ms = since_boot_ms,
                                 .waited_ms = view->now.boot_ms - since_boot_ms};
}

boot_ms_t silence_deadline(const struct control_view *view, const struct control_node *node,
                           struct silence_cost cost)
{
    const uint64_t wait_ms = silence_wait_ms(cost);
    if (node->presence == CONTROL_NODE_REMOVED || node->presence == CONTROL_NODE_FORGOTTEN)
        return 0;
    if (wait_ms == UINT64_MAX)
        return BOOT_MS_NEVER;
    /* The last survivor must serve, but a node that has lost most peers is more likely cut off. */
    if (cost.action == SILENCE_START_SPARE) {
        const bool is_delayed = view->is_minority && cost.toleration_s == TOLERATION_UNSET;
        return max_u64(node->since_boot_ms + (is_delayed ? SILENCE_SHORT_MS : wait_ms), 1);
    }
    /* The node may be running on the other side, so time in a minority pauses the wait. */
    if (view->is_minority)
        return BOOT_MS_NEVER;
    /* An end in the past stays where it is, because nodes take turns from then on. */
    const boot_ms_t total_ms = view->now.boot_ms + wait_ms;
    return total_ms > node->waited_ms ? total_ms - node->waited_ms : 1;
}
