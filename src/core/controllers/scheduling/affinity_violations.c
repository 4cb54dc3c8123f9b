/* Moves pods that violate inter-pod rules, after a partition or because two nodes accepted
 * conflicting pods at the same time. Each node checks only its own pods, and the younger of two
 * conflicting pods leaves. A serving pod gets `moves` set in its assignment and then counts as
 * outdated, so another node takes its slot before it stops (scheduling/placement.c). If no node
 * can, a pod that violates anti-affinity stops anyway, and any other pod stays.
 *
 * Later changes, such as to the labels of nodes or pods, move nothing ("IgnoredDuringExecution").
 * An assignment records a hash of its node's labels, and a violation counts only while those are
 * unchanged. */
#include <string.h>

#include "base/assert.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

/* Delays before moving a pod, because a violation may resolve itself: surplus pods stop after a
 * partition, and an affinity target may only be restarting. */
#define REQUIRED_MOVE_DELAY_MS 2000
#define OPTIONAL_MOVE_DELAY_MS 10000
/* Retry delay if no node accepted the pod. */
#define RETRY_MS 60000

enum violation {
    VIOLATION_NONE,
    VIOLATION_ANTI_AFFINITY, /* Violates its own or another pod's podAntiAffinity. */
    VIOLATION_AFFINITY,      /* Violates podAffinity. */
    VIOLATION_SPREAD,        /* Violates topologySpreadConstraints. */
};

/* ---- Detecting violations */

struct check {
    const struct reconcile_context *ctx;
    struct affinity_rule *rule;
    const struct pod_info *own;
    size_t member; /* This node's index in the view. */
};

/* Returns true if `a` counts as older than `b`. A started pod precedes one that has not started.
 * All nodes agree on this order, because a pod never returns to not started. */
static bool is_older(const struct pod_info *a, const struct pod_info *b)
{
    bool a_started = a->state != WIRE_ASSIGNMENT_STATE_INTENT;
    bool b_started = b->state != WIRE_ASSIGNMENT_STATE_INTENT;
    if (a_started != b_started)
        return a_started;
    if (a->created_wall_ms != b->created_wall_ms)
        return a->created_wall_ms < b->created_wall_ms;
    return memcmp(a->pod_uid, b->pod_uid, sizeof(a->pod_uid)) < 0;
}

/* Returns true if the assignment is the same replica as the local pod, on its way to another node.
 */
static bool is_same_replica(const struct check *check, const struct wire_assignment *assignment)
{
    const struct wire_assignment *own =
        store_assignment(check->ctx->view->store, check->own->node, check->own->pod_uid);
    return own == NULL || (own->slot.ordinal == assignment->slot.ordinal &&
                           own->template_hash == assignment->template_hash &&
                           memcmp(own->slot.workload_uid, assignment->slot.workload_uid, 16) == 0);
}

/* Returns true if the matching pod is a reason for the local pod to move. For podAntiAffinity, it
 * must be an older pod in the same domain. For podAffinity, it must be in another domain, and
 * either be older or have other matching pods with it. Of two pods, only one thus moves. */
static bool takes_precedence(const struct check *check, const struct affinity_match *match)
{
    const struct control_view *view = check->ctx->view;
    const struct place_topology *topology = &check->rule->topology;
    const struct pod_info *other = &match->pod;
    bool together = topology->domains[match->member] == topology->domains[check->member];
    bool has_peers =
        check->rule->counts_itself && place_topology_count(topology, match->member) > 1;
    bool clashes = check->rule->rule->kind == MODEL_RULE_ANTI_AFFINITY;
    if (!match->is_original || together != clashes ||
        topology->domains[match->member] == PLACE_NO_DOMAIN ||
        (!is_older(other, check->own) && (clashes || !has_peers)))
        return false;
    /* The local pod is preempting pods on this node. It does not move because of one of them, but
     * waits until that pod is gone. */
    if (other->node == check->own->node &&
        pod_find(check->ctx->control, check->own->pod_uid)->preempts)
        return false;
    const struct wire_assignment *assignment =
        store_assignment(view->store, other->node, other->pod_uid);
    if (assignment == NULL || assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
        is_same_replica(check, assignment) ||
        assignment->labels_hash != node_labels_hash(view->members[match->member].record))
        return false;
    /* For podAffinity, the local pod would move in order to join the other pod. That is pointless
     * if the other pod has an old template, because a rollout is about to replace it. */
    const struct control_workload *workload =
        workload_find(check->ctx->control, assignment->slot.workload_uid);
    return clashes || (workload != NULL && other->template_hash == workload->template_hash);
}

/* Returns true if any pod that the rule counts takes precedence over the local pod. */
static bool has_older(const struct check *check)
{
    for (size_t i = 0; i < check->rule->matches_count; i++)
        if (takes_precedence(check, &check->rule->matches[i]))
            return true;
    return false;
}

/* Returns true if the local pod is the workload's youngest in its topology domain. Only that pod
 * moves, so that pods move one at a time. */
static bool is_youngest(const struct check *check, const struct workload_view *view)
{
    const struct place_topology *topology = &check->rule->topology;
    for (uint32_t i = 0; i < view->slots_count; i++) {
        const struct pod_info *other = &view->slots[i].best;
        const struct control_member *member = member_of(check->ctx->view, other->node);
        if (member != NULL &&
            topology->domains[member - check->ctx->view->members] ==
                topology->domains[check->member] &&
            is_older(check->own, other))
            return false;
    }
    return true;
}

/* Checks one rule for the local pod. podAffinity and spread constraints are checked only if the
 * workload `is_stable`, because its counts are misleading while pods start and stop. */
static enum violation check_rule(struct check *check, const struct workload_view *view,
                                 bool is_stable)
{
    struct affinity_rule *rule = check->rule;
    uint32_t pods_count = place_topology_count(&rule->topology, check->member);
    uint32_t itself = rule->counts_itself && pods_count > 0;
    if (!rule->rule->required)
        return VIOLATION_NONE;
    switch (rule->rule->kind) {
    case MODEL_RULE_ANTI_AFFINITY:
        return pods_count > itself && has_older(check) ? VIOLATION_ANTI_AFFINITY : VIOLATION_NONE;
    case MODEL_RULE_AFFINITY:
        return is_stable && pods_count == itself && rule->topology.pods_count > itself &&
                       has_older(check)
                   ? VIOLATION_AFFINITY
                   : VIOLATION_NONE;
    case MODEL_RULE_SPREAD:
        break;
    }
    return is_stable && place_rule_is_broken(rule->rule, &rule->topology, check->member) &&
                   is_youngest(check, view)
               ? VIOLATION_SPREAD
               : VIOLATION_NONE;
}

/* Makes `affinity` that of the local pod. It is reused if the previous pod was alike. Returns false
 * if the pod's version is unknown. */
static bool find_rules_of(const struct reconcile_context *ctx,
                          const struct control_workload *workload,
                          const struct wire_assignment *assignment, struct affinity *affinity)
{
    const struct pod_traits pod = pod_traits_of_assignment(ctx->control, workload, assignment);
    if (pod.profile == NULL)
        return false;
    if (pod.profile != affinity->pod.profile || affinity->reads_slot ||
        workload->profiles.relabeled != 0) {
        affinity_fini(affinity);
        affinity_find_pod(ctx->control, ctx->view, &pod, false, affinity);
        ctx->control->run_bytes += affinity->cost_bytes;
    }
    return true;
}

static enum violation check_pod(const struct reconcile_context *ctx,
                                const struct control_workload *workload, struct affinity *affinity,
                                const struct workload_view *view, const struct pod_info *own,
                                bool is_stable)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    const struct wire_assignment *assignment =
        store_assignment(ctx->view->store, own->node, own->pod_uid);
    enum violation worst = VIOLATION_NONE;
    if (self == NULL || assignment == NULL ||
        assignment->labels_hash != node_labels_hash(self->record) ||
        !find_rules_of(ctx, workload, assignment, affinity))
        return VIOLATION_NONE;
    /* A pod with a nodeName may have been bound by another scheduler, which could send its
     * replacement to the same node. It therefore moves only for podAntiAffinity. */
    const bool is_bound = affinity->pod.spec != NULL && affinity->pod.spec->node_name[0] != '\0';
    struct check check = {.ctx = ctx, .own = own, .member = (size_t)(self - ctx->view->members)};
    for (size_t i = 0; i < affinity->count && worst != VIOLATION_ANTI_AFFINITY; i++) {
        check.rule = &affinity->rules[i];
        enum violation violation = check_rule(&check, view, is_stable && !is_bound);
        worst = violation != VIOLATION_NONE ? violation : worst;
    }
    return worst;
}

/* ---- Moving pods */

/* Cancels a pod's move. Also updates `own`, so that the rest of this reconciliation does not offer
 * the slot to other nodes (scheduling/placement.c). */
static void keep_pod(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct control_pod *pod, struct pod_info *own)
{
    pod_mark_moves(ctx, pod, false, 0);
    own->moves = pod_must_leave_node(ctx->view, workload, workload->spec, own->node, own->pod_uid);
}

static bool fits_on_other_node(const struct reconcile_context *ctx,
                               const struct control_workload *workload,
                               struct candidates *candidates, uint32_t ordinal)
{
    preferences_auto_t list = slot_unsorted_list(ctx, workload, candidates, ordinal);
    return list.count > 1 || (list.count == 1 && list.nodes[0].node != ctx->control->config.node);
}

static void resolve_violation(const struct reconcile_context *ctx,
                              struct control_workload *workload, struct candidates *candidates,
                              struct control_pod *pod, struct pod_info *own,
                              enum violation violation)
{
    static const char reason[] = "podAntiAffinity: conflicts with an older pod";
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    ASSERT(violation != VIOLATION_NONE && !pod_is_stopping(pod));
    bool must = violation == VIOLATION_ANTI_AFFINITY;
    bool start_first = own->available && workload_may_overlap(workload);
    bool runs_to_end =
        workload->controller->runs_to_completion && own->state != WIRE_ASSIGNMENT_STATE_INTENT;
    if (pod->moves_after_boot_ms == 0)
        pod->moves_after_boot_ms = now_boot_ms + (!must            ? OPTIONAL_MOVE_DELAY_MS
                                                  : own->available ? REQUIRED_MOVE_DELAY_MS
                                                                   : 0);
    if (!workload_reached_or_schedule(ctx, workload, pod->moves_after_boot_ms) || runs_to_end ||
        (!must && !start_first))
        return;
    if (start_first && fits_on_other_node(ctx, workload, candidates, pod->ordinal)) {
        pod_mark_moves(ctx, pod, true, 0);
    } else if (must) {
        pod_stop(ctx, pod, reason);
    } else {
        keep_pod(ctx, workload, pod, own);
        pod->moves_after_boot_ms = now_boot_ms + RETRY_MS;
        workload_schedule(ctx->control, workload, pod->moves_after_boot_ms);
    }
}

/* Returns true if every slot that the workload wants has exactly one pod, and that pod is
 * available. */
static bool is_stable(const struct workload_view *view)
{
    for (uint32_t i = 0; i < view->slots_count; i++)
        if (!view->slots[i].scaled_down && (view->slots[i].count != 1 || !view->slots[i].available))
            return false;
    return true;
}

/* Cancels two kinds of moves: rebalancing moves that timed out, and moves of outdated pods, which
 * the rollout replaces anyway. */
static void settle_moves(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct workload_view *view)
{
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct slot_assignments *slot = &view->slots[view->first + i];
        struct control_pod *pod =
            slot->own.present ? pod_find(ctx->control, slot->own.pod_uid) : NULL;
        if (pod == NULL || pod_is_stopping(pod))
            continue;
        bool stays = pod->offered_boot_ms != 0
                         ? balance_timed_out(ctx, workload, pod, slot->running > 1)
                         : slot->own.template_hash != workload->template_hash;
        if (!stays)
            continue;
        pod->offered_boot_ms = 0;
        keep_pod(ctx, workload, pod, &slot->own);
    }
}

void pods_check_affinity(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct workload_view *view, struct candidates *candidates)
{
    bool has_own = false;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        has_own = has_own || view->slots[view->first + i].own.present;
    if (!has_own || ctx->view->leaving || !ctx->view->may_heal)
        return;
    settle_moves(ctx, workload, view);
    if (!affinity_applies(ctx->control, ctx->view, workload))
        return;
    bool stable = is_stable(view);
    struct affinity affinity = {.rules = NULL};
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct slot_assignments *slot = &view->slots[view->first + i];
        struct pod_info *own = &slot->own;
        struct control_pod *pod = own->present ? pod_find(ctx->control, own->pod_uid) : NULL;
        bool has_replacement = own->moves && slot->running > 1; /* A replacement has started. */
        /* A started pod of an old template is left to the rollout. */
        bool is_old = own->template_hash != workload->template_hash &&
                      own->state != WIRE_ASSIGNMENT_STATE_INTENT;
        if (pod == NULL || pod_is_stopping(pod) || state_is_finished(own->state) ||
            has_replacement || pod->offered_boot_ms != 0 || is_old ||
            pod_must_leave_node(ctx->view, workload, workload->spec, own->node, own->pod_uid))
            continue;
        enum violation violation =
            check_pod(ctx, workload, &affinity, view, own, stable || own->moves);
        if (violation != VIOLATION_NONE) {
            resolve_violation(ctx, workload, candidates, pod, own, violation);
        } else {
            pod->moves_after_boot_ms = 0;
            keep_pod(ctx, workload, pod, own);
        }
    }
    affinity_fini(&affinity);
}
