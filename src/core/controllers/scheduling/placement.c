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
 * If no node has room, the vacancy waits in the queue (queue/enqueue_and_wake.c), and may preempt
 * (preemption.c). Once the queue has a place for it, it gets a proposer again.
 *
 * vacancy_state.c decides which of these applies to a vacancy, and until when. This file collects
 * the facts for that decision, and acts on it. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/scheduling/vacancy_state.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* Sorting a long preference list on every node is expensive, and most nodes never get their turn. A
 * node that is at least this many turns away from its own only sets a timer to check again. By
 * then, about 5 s later, another node has nearly always filled the slot. */
#define TURNS_AHEAD 16
/* How many vacancies of a workload may search for victims in one call of `preempt_first`. Each
 * search compares many nodes. */
#define PREEMPTORS_MAX 16

/* ---- The state of a vacancy */

/* Returns when the vacancy may be filled at the earliest. A template whose pods appear to crash
 * their nodes must back off first (failover/node_death_backoff.c). */
static boot_ms_t open_time(const struct control_view *view, const struct control_workload *workload,
                           const struct vacancy *vacancy)
{
    return vacancy->template_hash == workload->template_hash
               ? max_u64(vacancy->since_boot_ms, deaths_pause_end(workload, view->now.boot_ms))
               : vacancy->since_boot_ms;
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

/* Returns true if the slot's local pod wants to move to any other node, as when it violates an
 * inter-pod rule. A pod that is being rebalanced does not, because it has already been offered to
 * one particular node. */
static bool moves_anywhere(const struct reconcile_context *ctx, const struct slot_assignments *slot)
{
    const struct control_pod *pod =
        slot->own.moves ? pod_find(ctx->control, slot->own.pod_uid) : NULL;
    return pod != NULL && pod->offered_boot_ms == 0;
}

static struct vacancy_facts facts_of(const struct reconcile_context *ctx,
                                     const struct control_workload *workload,
                                     const struct slot_assignments *slot,
                                     const struct vacancy *vacancy)
{
    const struct control_view *view = ctx->view;
    const uint64_t self = ctx->control->config.node;
    const struct control_slot *known = &workload->slots[vacancy->ordinal];
    return (struct vacancy_facts){
        .open_boot_ms = open_time(view, workload, vacancy),
        .heal_since_boot_ms = workload->heal_since_boot_ms,
        .can_be_offered =
            !workload->controller->per_node && vacancy->template_hash == workload->template_hash,
        .is_first_pod = !known->was_assigned,
        .is_empty_since_edit = known->is_empty_since_edit,
        .is_write_recent =
            view->now.wall_ms < workload->written_wall_ms + stretched_ms(view, OFFER_SPAN_MS),
        .submitted_until_boot_ms = workload->submitted_until_boot_ms,
        .is_writer = workload->writer == self,
        .has_old_pod = vacancy->previous_node == self,
        .moves_anywhere = moves_anywhere(ctx, slot),
        /* Finding the coordinator takes a pass over all nodes, so it is done only when needed. */
        .proposes_for_queue = vacancy->room == ROOM_GAINED && proposes_for_queue(ctx, workload),
    };
}

/* ---- Turns */

/* Assigns the vacancy to this node if its turn in the sorted list has come, and otherwise schedules
 * the workload for that time. The first turn was at `begin_boot_ms`. Returns true if it has
 * assigned the pod. */
static bool take_in_turn(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct vacancy *vacancy, boot_ms_t begin_boot_ms,
                         const struct preferences *preferences)
{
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
    const boot_ms_t at_boot_ms =
        begin_boot_ms + stretched_ms(ctx->view, (boot_ms_t)rank * SUCCESSOR_STEP_MS +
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
                       struct candidates *candidates, const struct vacancy *vacancy,
                       boot_ms_t begin_boot_ms)
{
    /* A node takes a vacancy in turn only once it has caught up with the cluster
     * (proto/placement.md 4). A voluntary move is left to its proposer (3). */
    ASSERT(ctx->view->may_heal && !ctx->view->leaving && begin_boot_ms <= ctx->view->now.boot_ms);
    ASSERT(vacancy_is_due(vacancy) && vacancy->room != ROOM_LACKING);
    struct control *control = ctx->control;
    const uint32_t ordinal = vacancy->ordinal;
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
    if (take_in_turn(ctx, workload, vacancy, begin_boot_ms, &preferences))
        candidates_add_replica(candidates, control->config.node);
}

/* Waits for this node's turn for each vacancy that goes to its preference list unless an offer
 * fills it first. If the work budget runs out, the next reconciliation continues at the same
 * vacancy, so that the last ones of a large workload are reached too. */
static void await_turns(const struct reconcile_context *ctx, struct control_workload *workload,
                        struct candidates *candidates, const struct vacancy_status *statuses)
{
    const size_t run_bytes = ctx->control->run_bytes;
    const uint32_t first = workload->next_healed;
    workload->next_healed = 0;
    for (uint32_t n = 0; n < workload->vacancies_count; n++) {
        const uint32_t i = (first + n) % workload->vacancies_count;
        const struct vacancy_status status = statuses[i];
        if (status.state != VACANCY_WILL_OFFER && status.state != VACANCY_DEFERRED &&
            status.state != VACANCY_OPEN)
            continue;
        if (workload_must_pause(ctx, workload, run_bytes)) {
            workload->next_healed = (uint16_t)i;
            return;
        }
        if (status.state == VACANCY_OPEN)
            await_turn(ctx, workload, candidates, &workload->vacancies[i], status.deadline_boot_ms);
        else
            workload_schedule(ctx->control, workload, status.deadline_boot_ms);
    }
}

/* ---- One pass over a workload's vacancies */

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
        if (workload->vacancies[i].entry != 0 && workload->vacancies[i].room != ROOM_LACKING)
            return !workload_reached_or_schedule(ctx, workload, now_boot_ms + 1);
    return false;
}

void placement_run(const struct reconcile_context *ctx, struct control_workload *workload,
                   struct candidates *candidates, const struct slot_assignments *slots)
{
    if (ctx->view->leaving || awaits_queue_order(ctx, workload))
        return;
    MEM_AUTO struct vacancy_status *statuses =
        MEM_NEW_ARRAY(struct vacancy_status, workload->vacancies_count);
    for (uint32_t i = 0; i < workload->vacancies_count; i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        const struct vacancy_facts facts =
            facts_of(ctx, workload, &slots[vacancy->ordinal], vacancy);
        statuses[i] = vacancy_status_of(ctx->view, vacancy, &facts);
        /* The other deadlines concern the turns, and `await_turns` schedules them. */
        if (statuses[i].state == VACANCY_WILL_OFFER || statuses[i].state == VACANCY_OFFERING)
            workload_schedule(ctx->control, workload, statuses[i].deadline_boot_ms);
    }
    offers_send(ctx, workload, candidates, statuses);
    if (!ctx->view->may_heal)
        return;
    await_turns(ctx, workload, candidates, statuses);
    preempt_first(ctx, workload, candidates, false);
    preempt_first(ctx, workload, candidates, true);
}
