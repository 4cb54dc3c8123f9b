/* Finds a node for each missing pod, or *vacancy*, whether it is new, lost, updated or moving
 * (proto/placement.md 3, 4). core/placement/preference_list.c introduces the algorithm.
 *
 * Every node runs this code for every vacancy, and all of them could start the pod. Two mechanisms
 * make it likely that only one does:
 *
 * 1. If one node is the first to know of the vacancy, such as the node that accepted the write, it
 *    is the *proposer*. It chooses a node and offers the pod to it (offers.c), while the others
 *    wait.
 * 2. If there is no proposer, or its offers fill nothing, the nodes take the vacancy in the order
 *    of its preference list. Each waits SUCCESSOR_STEP_MS longer than the one before it, and does
 *    nothing if an assignment arrives first. This needs no coordinator, so it is also how the pods
 *    of a dead node are replaced.
 *
 * Neither is mutual exclusion. Nodes whose views differ can both take the slot, and the one with
 * the worse assignment then stops its pod (proto/placement.md 6).
 *
 * If no node has room, the vacancy waits in the queue (queue/queue.c), and may preempt
 * (preemption.c). Once the queue has a place for it, it gets a proposer again. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* How long the node of an old pod offers its replacement, before other nodes take it in turn. */
#define REPLACEMENT_SPAN_MS 3000

/* Sorting a long preference list on every node is expensive, and most nodes never get their turn. A
 * node that is at least this many turns away from its own only sets a timer to check again. By
 * then, about 5 s later, another node has nearly always filled the slot. */
#define TURNS_AHEAD 16
/* How many vacancies of a workload may search for victims in one call of `preempt_first`. Each
 * search compares many nodes. */
#define PREEMPTORS_MAX 16

/* Returns true if the vacancy is of the current template, and this node has never seen a pod in its
 * slot. */
static bool is_first_pod(const struct control_workload *workload, const struct vacancy *vacancy)
{
    return vacancy->template_hash == workload->template_hash &&
           !workload->slots[vacancy->ordinal].was_assigned;
}

/* Returns when the vacancy may be filled at the earliest. */
static boot_ms_t open_time(const struct control_view *view, const struct control_workload *workload,
                           const struct vacancy *vacancy)
{
    return vacancy->template_hash == workload->template_hash
               ? max_u64(vacancy->since_boot_ms, deaths_pause_end(workload, view->now.boot_ms))
               : vacancy->since_boot_ms;
}

/* Returns when a vacancy that has never waited is left to the nodes of its preference list. */
static boot_ms_t handover_time(const struct control_view *view,
                               const struct control_workload *workload,
                               const struct vacancy *vacancy)
{
    /* A blocked vacancy has no time, and the sums below would overflow. */
    ASSERT(vacancy->since_boot_ms != BOOT_MS_NEVER);
    const boot_ms_t boot_ms =
        max_u64(open_time(view, workload, vacancy), workload->heal_since_boot_ms);
    if (workload->controller->per_node)
        return boot_ms;
    if (vacancy->previous_node != 0)
        return boot_ms + stretched_ms(view, REPLACEMENT_SPAN_MS + FIRST_PLACEMENT_WAIT_MS);
    /* A node that joined while the slot was empty believes that it never had a pod, and so waits
     * for an offer. The others wait too, or they would overtake it when an edit lets the slot be
     * filled. */
    const bool is_offered =
        vacancy->template_hash == workload->template_hash &&
        (is_first_pod(workload, vacancy) ||
         workload->slots[vacancy->ordinal].is_empty_since_edit) &&
        view->now.wall_ms < workload->written_wall_ms + stretched_ms(view, OFFER_SPAN_MS);
    return boot_ms + (is_offered ? stretched_ms(view, FIRST_PLACEMENT_WAIT_MS) : 0);
}

/* Returns when the workload's writer begins to offer a vacancy that has waited for room; or 0. */
static boot_ms_t dequeue_time(const struct control_view *view,
                              const struct control_workload *workload,
                              const struct vacancy *vacancy)
{
    if (vacancy->room_boot_ms == 0 || vacancy->is_optional || workload->controller->per_node ||
        vacancy->template_hash != workload->template_hash)
        return 0;
    return max_u64(vacancy->room_boot_ms, vacancy->previous_node != 0
                                              ? handover_time(view, workload, vacancy)
                                              : open_time(view, workload, vacancy));
}

/* Returns when the first node in the preference list may take the vacancy. */
static boot_ms_t first_turn_time(const struct control_view *view,
                                 const struct control_workload *workload,
                                 const struct vacancy *vacancy)
{
    const boot_ms_t boot_ms = dequeue_time(view, workload, vacancy);
    return max_u64(handover_time(view, workload, vacancy),
                   boot_ms != 0 ? boot_ms + stretched_ms(view, FIRST_PLACEMENT_WAIT_MS) : 0);
}

/* Returns true if this node offers the workload's pods when they get a place after waiting in the
 * queue. That is the node that accepted the last write of the workload or, if that node is not
 * live, the coordinator. The writer is preferred because it may still be making the first offers
 * for the same pods, and two proposers could send one pod to two nodes. */
static bool proposes_for_queue(const struct reconcile_context *ctx,
                               const struct control_workload *workload)
{
    return ctx->view->may_heal && (member_of(ctx->view, workload->writer) != NULL
                                       ? workload->writer == ctx->control->config.node
                                       : coordinates(ctx, workload->uid));
}

/* Returns true during the REPLACEMENT_SPAN_MS after `begin_boot_ms`. Also schedules the workload
 * for the beginning or the end of that time, whichever is next. */
static bool is_in_span(const struct reconcile_context *ctx, struct control_workload *workload,
                       boot_ms_t begin_boot_ms)
{
    return workload_reached_or_schedule(ctx, workload, begin_boot_ms) &&
           !workload_reached_or_schedule(
               ctx, workload, begin_boot_ms + stretched_ms(ctx->view, REPLACEMENT_SPAN_MS));
}

/* Returns true if the slot's local pod wants to move to any other node, as when it violates an
 * inter-pod rule. A pod that is being rebalanced does not, because it has already been offered to
 * one particular node. */
static bool moves_anywhere(const struct reconcile_context *ctx, const struct slot_assignments *slot)
{
    const struct control_pod *pod =
        slot->own.moves ? pod_find(ctx->control, slot->own.pod_uid) : NULL;
    return pod != NULL && pod->offered_boot_ms == 0;
}

/* Returns true if this node should offer the vacancy now (proto/placement.md 3). A slot's first
 * pod, and a pod that has waited in the queue, are offered by the node that accepted the write. A
 * planned replacement is offered by the node of the old pod. A pod that was lost with its node has
 * no proposer unless it has to wait in the queue, and a DaemonSet's pod never has one. */
static bool is_proposer(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct slot_assignments *slot, const struct vacancy *vacancy)
{
    const boot_ms_t dequeue_boot_ms = dequeue_time(ctx->view, workload, vacancy);
    if (workload->controller->per_node || vacancy->room_boot_ms == BOOT_MS_NEVER)
        return false;
    if (dequeue_boot_ms != 0 && proposes_for_queue(ctx, workload) &&
        is_in_span(ctx, workload, dequeue_boot_ms))
        return true;
    if (vacancy->previous_node != ctx->control->config.node)
        return is_first_pod(workload, vacancy) &&
               (dequeue_boot_ms == 0 || workload->writer == ctx->control->config.node) &&
               !workload_reached_or_schedule(ctx, workload, workload->submitted_until_boot_ms);
    return vacancy->is_optional
               ? moves_anywhere(ctx, slot)
               : is_in_span(ctx, workload, open_time(ctx->view, workload, vacancy));
}

/* Assigns the vacancy to this node if its turn in the sorted list has come, and otherwise schedules
 * the workload for that time. Returns true if it has assigned the pod. */
static bool take_in_turn(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct vacancy *vacancy, const struct preferences *preferences)
{
    /* A node takes a vacancy in turn only once it has caught up with the cluster (`may_heal`), and
     * not while it is offering that vacancy itself (proto/placement.md 4). A voluntary move is left
     * to its proposer (3). */
    ASSERT(ctx->view->may_heal && !ctx->view->leaving);
    ASSERT(!vacancy->is_proposed_here && !vacancy->is_optional);
    struct control *control = ctx->control;
    uint32_t rank = 0;
    while (rank < preferences->count && preferences->nodes[rank].node != control->config.node)
        rank++;
    /* Assignments are sticky, so taking the pod too early can leave the replicas badly spread for
     * good. This node waits longer if the first node has fewer replicas, because that one may just
     * not have detected the failure yet. It also does so if the list may be about to change. */
    const bool crowded = preferences->is_provisional ||
                         (rank < preferences->count &&
                          preferences->nodes[rank].replicas > preferences->nodes[0].replicas);
    /* This node's rank can improve during the wait, as other nodes gain or lose room, and the queue
     * does not wake the workload for that. If the node slept until its late turn, it could find
     * that the turns of several nodes had passed, and they would all take the pod. It therefore
     * computes the list again at every step. */
    if (crowded && preferences->count > 0)
        workload_schedule(control, workload,
                          ctx->view->now.boot_ms + stretched_ms(ctx->view, SUCCESSOR_STEP_MS));
    if (rank == preferences->count) {
        workload_schedule(control, workload, preferences->retry_boot_ms);
        return false;
    }
    const boot_ms_t at_boot_ms = first_turn_time(ctx->view, workload, vacancy) +
                                 stretched_ms(ctx->view, (boot_ms_t)rank * SUCCESSOR_STEP_MS +
                                                             (crowded ? SUCCESSOR_CROWDED_MS : 0));
    if (!workload_reached_or_schedule(ctx, workload, at_boot_ms))
        return false;
    /* The first nodes of the list are the most likely to take the slot too, so they are sent the
     * assignment before any others. If another node could compete, the pod waits for a short
     * *assignment round* before it starts, in which a better assignment can still arrive. */
    uint64_t competitors[TOP_CANDIDATES];
    struct assign_options options = {.rank = rank, .is_queued = true, .notify_first = competitors};
    for (size_t i = 0; i < preferences->count && options.notify_first_count < TOP_CANDIDATES; i++)
        if (i != rank)
            competitors[options.notify_first_count++] = preferences->nodes[i].node;
    options.round =
        preferences->allowed_count > 1 && !workload_wakes_here(control, workload, vacancy->ordinal);
    return pod_assign(ctx, workload, vacancy->ordinal, vacancy->template_hash, &options);
}

/* Builds the vacancy's preference list once this node's turn is near, and takes the vacancy in that
 * turn. Nodes act in the order of the list, so no leader is needed to choose one. */
static void await_turn(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct candidates *candidates, const struct vacancy *vacancy)
{
    ASSERT(vacancy_is_due(vacancy) && vacancy->room_boot_ms != BOOT_MS_NEVER);
    struct control *control = ctx->control;
    const uint32_t ordinal = vacancy->ordinal;
    const boot_ms_t begin_boot_ms = first_turn_time(ctx->view, workload, vacancy);
    /* No node may fill the slot yet, so do not build the preference list. */
    if (!workload_reached_or_schedule(ctx, workload, begin_boot_ms))
        return;
    candidates = candidates_of_template(ctx, workload, candidates, vacancy->template_hash);
    if (candidates == NULL)
        return;
    const uint64_t step_ms = stretched_ms(ctx->view, SUCCESSOR_STEP_MS);
    const size_t turns = (ctx->view->now.boot_ms - begin_boot_ms) / step_ms + TURNS_AHEAD;
    const bool is_far_behind = slot_is_far_behind(ctx, workload, candidates, ordinal, turns);
    preferences_auto_t preferences = is_far_behind
                                         ? (struct preferences){.count = 0}
                                         : slot_unsorted_list(ctx, workload, candidates, ordinal);
    if (is_far_behind ||
        preference_list_is_behind(&preferences, workload, ordinal, control->config.node, turns)) {
        workload_schedule(control, workload, begin_boot_ms + turns * step_ms);
        return;
    }
    preference_list_sort(&preferences, workload, ordinal);
    if (take_in_turn(ctx, workload, vacancy, &preferences))
        candidates_add_replica(candidates, control->config.node);
}

/* Lets the vacancies of the current template, or else those of old templates, search for victims.
 * It stops at the first one that finds any or has to wait, because a preemption changes which node
 * is cheapest for the next pod. If a pod finds no victims, an identical one would not either.
 * Further pods try only if they may differ in their template, their volumes, or the changes that
 * webhooks made. */
static void preempt_first(const struct reconcile_context *ctx, struct control_workload *workload,
                          struct candidates *candidates, bool is_current)
{
    const bool slots_differ =
        (workload->controller->has_stable_names && workload->spec->persists_data) ||
        admission_is_required(workload);
    uint64_t tried_hash = 0;
    for (uint32_t i = 0, tries = 0; i < workload->vacancies_count && tries < PREEMPTORS_MAX; i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        if (!vacancy_is_due(vacancy) || !vacancy->may_preempt ||
            (vacancy->template_hash == tried_hash && !slots_differ) ||
            (vacancy->template_hash == workload->template_hash) != is_current)
            continue;
        version_auto_t version = {.spec = NULL};
        candidates_auto_t old = {.found = false};
        if (version_of_template(ctx->view, workload, vacancy->template_hash, &version) &&
            !preempt_for(ctx, workload, &version, is_current ? candidates : &old, vacancy->ordinal,
                         open_time(ctx->view, workload, vacancy)))
            return;
        tried_hash = vacancy->template_hash;
        tries++;
    }
}

/* Returns true if the workload must not place its pods yet. One event, such as freed capacity, can
 * wake several workloads, and each enters the queue only when it is reconciled. The first one to be
 * reconciled would see no competitors, and take the capacity regardless of priority and shares. It
 * therefore waits until the others have entered the queue too. */
static bool awaits_queue_order(const struct reconcile_context *ctx,
                               struct control_workload *workload)
{
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    const struct control_workload *other = workloads_due_from(ctx->control, 0);
    const bool is_contended = workload->is_contended && other != NULL && other != workload &&
                              other->due_boot_ms <= now_boot_ms;
    if (workload->vacancies_count > 0 &&
        !workload_reached_or_schedule(ctx, workload, ctx->control->requeued_boot_ms))
        return true;
    workload_set_contended(workload, deaths_pause_end(workload, now_boot_ms) > now_boot_ms);
    for (uint32_t i = 0; i < workload->vacancies_count && is_contended; i++)
        if (workload->vacancies[i].entry != 0 &&
            workload->vacancies[i].room_boot_ms != BOOT_MS_NEVER)
            return !workload_reached_or_schedule(ctx, workload, now_boot_ms + 1);
    return false;
}

void placement_run(const struct reconcile_context *ctx, struct control_workload *workload,
                   struct candidates *candidates, const struct slot_assignments *slots)
{
    if (ctx->view->leaving || awaits_queue_order(ctx, workload))
        return;
    for (uint32_t i = 0; i < workload->vacancies_count; i++) {
        struct vacancy *vacancy = &workload->vacancies[i];
        vacancy->is_proposed_here = vacancy->since_boot_ms != BOOT_MS_NEVER &&
                                    is_proposer(ctx, workload, &slots[vacancy->ordinal], vacancy);
    }
    offers_send(ctx, workload, candidates);
    if (!ctx->view->may_heal)
        return;
    const size_t run_bytes = ctx->control->run_bytes;
    /* If the work budget runs out, the next reconciliation continues at the same vacancy, so that
     * the last ones of a large workload are reached too. */
    const uint32_t first = workload->next_healed;
    workload->next_healed = 0;
    for (uint32_t n = 0; n < workload->vacancies_count; n++) {
        const uint32_t i = (first + n) % workload->vacancies_count;
        const struct vacancy *vacancy = &workload->vacancies[i];
        if (!vacancy_is_due(vacancy) || vacancy->is_proposed_here ||
            vacancy->room_boot_ms == BOOT_MS_NEVER)
            continue;
        if (workload_must_pause(ctx, workload, run_bytes)) {
            workload->next_healed = (uint16_t)i;
            break;
        }
        await_turn(ctx, workload, candidates, vacancy);
    }
    preempt_first(ctx, workload, candidates, false);
    preempt_first(ctx, workload, candidates, true);
}
