/* Lets a pod that fits on no node displace pods of lower priority, and models that yield
 * (proto/placement.md 10, proto/queue.md 6).
 *
 * There is no scheduler that could pick a node and evict pods from it, and if every node preempted
 * for the same pod, far too many would be stopped. Preemption therefore takes these steps:
 *
 * 1. Every node computes, from the replicated assignments, on which node preemption costs the least
 *    (`rank_nodes`). preemption_victims.c chooses the victims on each. A node is passed over if its
 *    devices are kept for a pod that is earlier in the queue (`is_next_node`).
 * 2. Only the node that finds itself cheapest acts. It assigns the slot to itself, and reserves the
 *    pod's resources even though they do not fit yet, so that no other pod can take what the
 *    victims free (`preempt_for`). If it rejects the pod for a reason that only it knows, it
 *    publishes a decline, because the other nodes would keep waiting for it.
 * 3. It waits for the assignment round, in which it learns whether another node has taken the slot
 *    too. It then chooses the victims again, from its current pods, and stops them
 *    (preemption_stop_victims.c).
 * 4. The pod starts once they have terminated. Their workloads replace them like any lost pod. */
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "controllers/priority.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/preemption_victims.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pending_reason.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* Delay before preempting, so that nodes with free capacity get the first chance. */
#define PREEMPT_DELAY_MS 1000
/* The interval between searches for victims, when no event would trigger the next one. */
#define RETRY_MS 2000
/* Only this many nodes of the preference list are compared, at about 30 microseconds each. */
#define NODES_MAX 64
/* A search passes over no further node once it has examined this many earlier pods in vain. Each
 * costs as much as comparing a node, and a long queue would otherwise be examined for every node.
 */
#define MISSES_MAX (4 * NODES_MAX)

/* ---- Priorities */

void priorities_changed(struct control *control, boot_ms_t boot_ms)
{
    UNFINISHED_FOREACH (workload, control, "")
        workload_decode_again(control, workload, boot_ms);
}

/* ---- Choosing the node */

/* Returns true if the node has declined the pod for a reason that no preemption removes.
 *
 * A node of 0.4.0 sends no cause. Ruling it out wrongly would have both it and this node preempt
 * for the same pod, whereas counting on it wrongly only delays the pod. It therefore stays a
 * candidate, unless it has already failed to start the pod. */
static bool is_ruled_out(const struct wire_decline *decline)
{
    return decline->cause == CAUSE_NONE ? decline_is_rejection(decline)
                                        : !place_is_resolvable(decline->cause);
}

/* Returns true if the pod would take free capacity that the queue has set aside for another
 * namespace. A preempting pod uses the node's free capacity as well as that of its victims. Without
 * this check, a tenant could skip the queue with a large pod, by having it displace a small pod of
 * its own. */
static bool takes_out_of_turn(struct preemptor *preemptor, uint32_t ordinal, uint64_t node,
                              const struct place_cost *price)
{
    const struct place_need *need = &preemptor->need;
    uint64_t amounts[PLACE_AMOUNTS_MAX];
    struct model_resource extended[PLACE_AMOUNTS_MAX];
    place_taken_from_free(need, preemptor->unused, preemptor->occupants, preemptor->count, price,
                          amounts);
    struct model_requests taken = {amounts[0], amounts[1], amounts[2], .extended = extended};
    for (size_t i = PLACE_EXTENDED_AT; i < need->count; i++) {
        extended[taken.extended_count] = need->requests->extended[i - PLACE_EXTENDED_AT];
        extended[taken.extended_count].count = amounts[i];
        taken.extended_count += amounts[i] > 0;
    }
    const bool is_allowed = room_allows_preemption(preemptor->ctx, preemptor->workload,
                                                   preemptor->spec, ordinal, node, &taken);
    /* The pod for which the capacity is set aside may leave the queue without waking this workload,
     * so the search must be repeated. */
    preemptor->is_provisional |= !is_allowed;
    return !is_allowed;
}

struct priced_node {
    uint64_t node;
    struct place_cost price;
};

/* Lists the nodes on which the pod could preempt, the cheapest first, and returns their number.
 * Returns 0 if preemption cannot help or is not needed. */
static size_t rank_nodes(struct preemptor *preemptor, struct candidates *candidates,
                         uint32_t ordinal, struct priced_node ret_nodes[static NODES_MAX])
{
    /* Nodes are compared only for a pod that has none yet, and only by a node that has caught up.
     */
    ASSERT(preemptor->pod_uid == NULL && preemptor->ctx->view->may_heal);
    const struct reconcile_context *ctx = preemptor->ctx;
    const struct control_workload *workload = preemptor->workload;
    const struct wire_slot slot =
        vacancy_decline_key(workload, ordinal, preemptor->spec->template_hash);
    struct place_cost price;
    size_t count = 0;
    candidates_find(ctx, workload, preemptor->spec, candidates);
    preferences_auto_t preferences =
        slot_full_preference_list(ctx, workload, preemptor->spec, candidates, ordinal);
    for (size_t i = 0; i < preferences.count; i++) {
        const uint64_t node = preferences.nodes[i].node;
        const bool is_compared =
            workload->controller->per_node ? node == ctx->control->config.node : i < NODES_MAX;
        if (!is_compared)
            continue;
        const struct wire_decline decline = why_declined(ctx->view, workload, &slot, node);
        const bool has_declined = is_ruled_out(&decline);
        preemptor->is_provisional |= has_declined && node == ctx->control->config.node;
        const struct place_room room =
            room_on_node(ctx->control, ctx->view, workload, preemptor->spec, ordinal, node);
        if (has_declined || is_off_limits(preemptor, node) || room.is_reserved ||
            room.is_fetching ||
            !preemptor_choose_victims(preemptor, member_of(ctx->view, node), &price))
            continue;
        price.downloads_count =
            2 * (uint32_t)preemptor->spec->sources_count - preferences.nodes[i].sources_count;
        /* The pod fits on this node without victims, at the latest once its terminating pods are
         * gone. No node should preempt for it. */
        preemptor->is_provisional |= price.count == 0;
        if (price.count == 0)
            return 0;
        if (takes_out_of_turn(preemptor, ordinal, node, &price))
            continue;
        size_t at = count++;
        for (; at > 0 && place_cost_is_less(&price, &ret_nodes[at - 1].price); at--)
            ret_nodes[at] = ret_nodes[at - 1];
        ret_nodes[at] = (struct priced_node){node, price};
    }
    return count;
}

/* Returns true if the slot has a pod of this template that is to stay. Reads the store, to see
 * assignments made during this reconciliation. */
static bool is_assigned(const struct reconcile_context *ctx,
                        const struct control_workload *workload, const struct model_workload *spec,
                        uint32_t ordinal)
{
    MEM_AUTO struct pod_info *pods = slot_pods(ctx->view->store, workload_slot(workload, ordinal));
    for (const struct pod_info *pod = pods; pod->present; pod++)
        if (pod->template_hash == spec->template_hash && !slot_is_released(workload, pod->state) &&
            (!workload->controller->per_node || pod->node == ctx->control->config.node) &&
            pod->state != WIRE_ASSIGNMENT_STATE_STOPPING && !pod->moves &&
            !pod_must_leave_node(ctx->view, workload, spec, pod->node, pod->pod_uid))
            return true;
    return false;
}

/* Returns true if the pod cannot run on this node now, and stopping other pods can change that. It
 * asks the allocator, which knows of obstacles that other nodes cannot see. */
static bool victims_help_here(struct preemptor *preemptor)
{
    struct control *control = preemptor->ctx->control;
    struct place_reason reason;
    return place_allocator_fits(&control->allocator, preemptor->spec, &reason)
               ? mark_obstacles(preemptor, member_of(preemptor->ctx->view, control->config.node)) ==
                     OBSTACLE_ON_NODE
               : place_is_resolvable(reason.cause);
}

struct earlier_search {
    const struct reconcile_context *ctx;
    uint64_t node;
    size_t misses_count; /* The pods that were examined and could not use the node. */
};

/* Returns true if the given pod, which is earlier in the queue, needs devices and could get onto
 * the node by preemption once the current turns are over.
 *
 * Only the node itself knows whether it would reject that pod. It may then preempt although the
 * others pass it over, and the assignment round decides between the two nodes. */
static bool is_earlier_preemptor(void *context, const uint8_t *uid, uint32_t ordinal)
{
    struct earlier_search *search = context;
    const struct reconcile_context *ctx = search->ctx;
    const struct control_workload *workload = workload_find(ctx->control, uid);
    const struct vacancy *vacancy = workload != NULL && workload->spec != NULL
                                        ? vacancy_find(workload, ordinal, workload->template_hash)
                                        : NULL;
    if (vacancy == NULL || !vacancy->may_preempt || !workload->has_devices)
        return false;
    preemptor_auto_t earlier = preemptor_of(ctx, workload, workload->spec, ordinal, NULL);
    struct place_cost price;
    earlier.patience = YIELD_AFTER_TURN;
    const bool matches =
        (earlier.takes_only_idle ||
         ctx->view->now.boot_ms >= wait_end_of_preemption(ctx->view, workload, ordinal)) &&
        preemptor_choose_victims(&earlier, member_of(ctx->view, search->node), &price) &&
        (search->node != ctx->control->config.node || victims_help_here(&earlier));
    search->misses_count += !matches;
    return matches;
}

/* Returns true if the vacancy must leave the node's devices to a pod that is earlier in the queue.
 * Otherwise, whichever workload was reconciled first would get them. */
static bool has_earlier_preemptor(struct earlier_search *search,
                                  const struct control_workload *workload,
                                  const struct vacancy *vacancy, uint64_t node)
{
    if (!workload->has_devices || vacancy == NULL || vacancy->entry == 0)
        return false;
    (void)room_plan(search->ctx->control, search->ctx->view);
    search->node = node;
    return place_account_has_earlier_preemptor(workload->account, vacancy->entry, node,
                                               is_earlier_preemptor, search);
}

/* Returns true if this node is among the ranked ones, and all before it are kept for earlier pods.
 * Nodes that are not ranked examine no earlier pod. */
static bool is_next_node(struct earlier_search *search, const struct control_workload *workload,
                         const struct vacancy *vacancy, const struct priced_node *nodes,
                         size_t count)
{
    size_t rank = 0;
    while (rank < count && nodes[rank].node != search->ctx->control->config.node)
        rank++;
    if (rank == count)
        return false;
    for (size_t i = 0; i < rank; i++)
        if (search->misses_count >= MISSES_MAX ||
            !has_earlier_preemptor(search, workload, vacancy, nodes[i].node))
            return false;
    return true;
}

/* Publishes a decline if this node rejects the pod for a local reason that no preemption removes.
 * Without it, other nodes would keep expecting the pod to preempt here. */
static void decline_if_unresolvable(const struct preemptor *preemptor,
                                    struct control_workload *workload, uint32_t ordinal)
{
    struct place_reason reason;
    if (!place_allocator_fits(&preemptor->ctx->control->allocator, preemptor->spec, &reason) &&
        !place_is_resolvable(reason.cause))
        decline_slot(preemptor->ctx, workload, ordinal, preemptor->spec->template_hash, &reason,
                     DECLINE_HOLD_MS);
}

/* Returns true once the pod has waited long enough to preempt, and otherwise schedules the
 * workload. It first waits PREEMPT_DELAY_MS for a node with free capacity to take it. If it
 * replaces a pod on a silent node, it also waits for that node to return (proto/placement.md 13). A
 * model with waiting requests skips the first wait. Unless this node is in a minority, it skips the
 * second too, but takes only idle devices during it (`takes_only_idle`). */
static bool is_time_to_preempt(const struct reconcile_context *ctx,
                               struct control_workload *workload, uint32_t ordinal,
                               boot_ms_t since_boot_ms)
{
    ASSERT(since_boot_ms != BOOT_MS_NEVER);
    const bool is_requested = workload->yielding.requested_wall_ms != 0;
    return workload_reached_or_schedule(ctx, workload,
                                        since_boot_ms + (is_requested ? 0 : PREEMPT_DELAY_MS)) &&
           (workload_reached_or_schedule(ctx, workload,
                                         wait_end_of_preemption(ctx->view, workload, ordinal)) ||
            (is_requested && !ctx->view->is_minority));
}

/* Schedules the next search for victims. The queue wakes the pods that are in it when a node
 * changes, so a timer is needed only for other pods, for provisional results, and for the end of a
 * model's turn. */
static void schedule_search(const struct preemptor *preemptor, struct control_workload *workload,
                            bool needs_retry)
{
    const struct reconcile_context *ctx = preemptor->ctx;
    const struct instant now = ctx->view->now;
    const struct yield_obstacle *obstacle = &preemptor->obstacle;
    if (needs_retry || preemptor->is_provisional)
        workload_schedule(ctx->control, workload, now.boot_ms + RETRY_MS);
    if (obstacle->time == YIELD_AFTER_TURN && obstacle->turn_end_wall_ms != UINT64_MAX)
        workload_schedule(ctx->control, workload,
                          now.boot_ms + (obstacle->turn_end_wall_ms - now.wall_ms));
}

bool preempt_for(const struct reconcile_context *ctx, struct control_workload *workload,
                 const struct version *version, struct candidates *candidates, uint32_t ordinal,
                 boot_ms_t since_boot_ms)
{
    struct control *control = ctx->control;
    struct admission_record record;
    version_auto_t admitted = {.spec = NULL};
    candidates_auto_t own = {.found = false};
    const bool benefits = yielding_benefits(control, workload);
    const bool may_outrank = benefits || workload->priority > control->lowest_priority ||
                             version->spec != workload->spec || admission_is_required(workload);
    if (!may_outrank || yielding_is_unused(&workload->yielding) || !ctx->view->may_heal ||
        ctx->view->leaving || ctx->view->pressure != NULL ||
        is_assigned(ctx, workload, version->spec, ordinal) ||
        !is_time_to_preempt(ctx, workload, ordinal, since_boot_ms))
        return false;
    if (!admission_allows_pod(ctx, workload, version, ordinal, &record, &admitted))
        return false;
    const bool is_own = admitted.spec != NULL;
    const struct model_workload *spec = is_own ? admitted.spec : version->spec;
    const struct model_priority priority = control_priority(ctx->view->store, spec->priority_class);
    if (!benefits && (!priority.preempts || priority.value <= control->lowest_priority))
        return false;
    preemptor_auto_t preemptor = preemptor_of(ctx, workload, spec, ordinal, NULL);
    struct priced_node nodes[NODES_MAX];
    const size_t count = rank_nodes(&preemptor, is_own ? &own : candidates, ordinal, nodes);
    const struct vacancy *vacancy = vacancy_find(workload, ordinal, version->spec->template_hash);
    if (count == 0)
        workload->yielding.obstacle = preemptor.obstacle;
    schedule_search(&preemptor, workload,
                    count > 0 || (candidates->count + own.count > 0 &&
                                  (vacancy == NULL || vacancy->entry == 0)));
    struct earlier_search search = {.ctx = ctx};
    const bool is_next = is_next_node(&search, workload, vacancy, nodes, count);
    if (is_next)
        decline_if_unresolvable(&preemptor, workload, ordinal);
    if (is_next && victims_help_here(&preemptor) &&
        !has_earlier_preemptor(&search, workload, vacancy, control->config.node) &&
        pod_assign(ctx, workload, ordinal, version->spec->template_hash,
                   &(struct assign_options){.round = true, .preempts = true}))
        candidates_add_replica(candidates, control->config.node);
    return count == 0;
}
