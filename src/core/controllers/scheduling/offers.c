/* Offers vacancies to other nodes (proto/placement.md 3).
 *
 * When many pods are created at once, nodes that each decided alone would not know of each other's
 * choices, and could not spread the pods evenly. One node, the *proposer* (vacancy_state.c),
 * therefore chooses for all of them. It counts each unanswered offer as a replica and as load on
 * its node, so every choice takes the earlier ones into account.
 *
 * The proposer offers a vacancy to the least loaded of the first TOP_CANDIDATES nodes of its
 * preference list, among those that differ only in their hash score. The receiver admits the pod or
 * declines it. After a decline or repeated timeouts, the proposer chooses another node. Offers are
 * not stored: if the proposer fails, the nodes of the list take the vacancy in turn. */
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/scheduling/vacancy_state.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"

/* The offers of one reconciliation. */
struct offer_batch {
    uint64_t *tentative; /* Number of this workload's pods planned for each member. */
    uint64_t *chosen;    /* Per slot: the node to send an offer to, or 0. */
    struct candidates *candidates;
    boot_ms_t retry_boot_ms; /* When to choose again if the last choice found no node. */
};

static size_t index_of(const struct control_view *view, uint64_t node)
{
    return (size_t)(member_of(view, node) - view->members);
}

/* Returns true if only the hash score and the node ID order these two candidates. */
static bool equally_suited(const struct place_candidate *a, const struct place_candidate *b)
{
    return a->points == b->points && a->replicas == b->replicas &&
           a->zone_replicas == b->zone_replicas && a->sources_count == b->sources_count &&
           a->free_devices == b->free_devices && a->planned_count == b->planned_count;
}

/* A node that an offer should not go to, unless it is the only candidate. If `always` is false, it
 * is passed over only for a node that is equally suited. */
struct avoided {
    uint64_t node; /* 0 if none. */
    bool always;
};

/* Returns true if the replacement of a local pod should run on this node, which already has the
 * image and the data. It does unless the pod prefers another node, or cannot run here now. */
static bool stays_here(const struct reconcile_context *ctx, const struct control_workload *workload,
                       struct candidates *candidates, uint32_t ordinal)
{
    struct place_reason reason;
    preferences_auto_t list = slot_unsorted_list(ctx, workload, candidates, ordinal);
    const size_t count = list.preferred_count > 0 ? list.preferred_count : list.count;
    const struct place_candidate *here = NULL, *best = list.nodes;
    for (size_t i = 0; i < count; i++) {
        here = list.nodes[i].node == ctx->control->config.node ? &list.nodes[i] : here;
        best = list.nodes[i].points > best->points ? &list.nodes[i] : best;
    }
    return here != NULL && candidate_is_as_liked(candidates, here, best) &&
           place_allocator_fits(&ctx->control->allocator, workload->spec, &reason);
}

/* Returns the node that should get the slot's offer, or 0 if there is none. It skips the nodes that
 * have declined, and those whose room is taken by the other offers of the batch. A workload that is
 * bin-packed takes the first of the others instead of the least loaded. */
static uint64_t choose(const struct reconcile_context *ctx, const struct control_workload *workload,
                       uint32_t ordinal, struct offer_batch *batch, struct avoided avoided)
{
    preferences_auto_t preferences =
        slot_preference_list(ctx, workload, batch->candidates, ordinal);
    const struct place_candidate *first = NULL;
    uint64_t best_node = 0, best_ppm = 0;
    for (size_t i = 0, seen = 0; i < preferences.count && seen < TOP_CANDIDATES; i++) {
        const struct place_candidate *candidate = &preferences.nodes[i];
        size_t index = index_of(ctx->view, candidate->node);
        bool avoid = candidate->node == avoided.node && preferences.count > 1;
        if ((avoid && avoided.always) || batch->tentative[index] >= candidate->places_count ||
            slot_declined(ctx, workload, ordinal, candidate->node))
            continue;
        uint64_t ppm = member_load_ppm(&ctx->view->members[index], &workload->spec->requests,
                                       batch->tentative[index] + 1);
        first = first == NULL ? candidate : first;
        if (!equally_suited(first, candidate))
            break;
        if (avoid)
            continue;
        seen++;
        if (best_node == 0 || (ppm < best_ppm && !batch->candidates->packs)) {
            best_node = candidate->node;
            best_ppm = ppm;
        }
    }
    /* If nodes have room but were all skipped, the reason is short-lived, such as a refusal or an
     * unanswered offer. Otherwise the list knows when it may grow. */
    batch->retry_boot_ms = preferences.count > 1 || (preferences.count == 1 && !avoided.always)
                               ? ctx->view->now.boot_ms + REFUSAL_HOLD_MS
                               : preferences.retry_boot_ms;
    return best_node == 0 && first != NULL ? first->node : best_node;
}

static struct control_offer offer_of(const struct control_workload *workload, uint32_t ordinal)
{
    return workload->offers != NULL ? workload->offers[ordinal] : (struct control_offer){.node = 0};
}

static boot_ms_t offer_end(const struct reconcile_context *ctx, struct control_offer offer)
{
    return offer.offered_boot_ms + stretched_ms(ctx->view, OFFER_RETRY_MS);
}

/* Counts an offer as a replica and as load on its node, for the choices that follow. */
static void count_offer(const struct reconcile_context *ctx, struct offer_batch *batch,
                        uint64_t node)
{
    ASSERT(member_of(ctx->view, node) != NULL); /* proto/placement.md 1: candidates are live. */
    batch->tentative[index_of(ctx->view, node)]++;
    candidates_add_replica(batch->candidates, node);
}

/* Counts each outstanding offer as load on its node until it is answered or expires. */
static void count_outstanding(const struct reconcile_context *ctx,
                              const struct control_workload *workload, struct offer_batch *batch)
{
    candidates_find(ctx, workload, workload->spec, batch->candidates);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct control_offer offer = offer_of(workload, i);
        if (ctx->view->now.boot_ms < offer_end(ctx, offer) &&
            member_of(ctx->view, offer.node) != NULL)
            count_offer(ctx, batch, offer.node);
    }
}

/* Returns true if the slot has an offer that has not timed out, and then schedules the workload for
 * the timeout. */
static bool offer_is_outstanding(const struct reconcile_context *ctx,
                                 struct control_workload *workload, uint32_t ordinal)
{
    const struct control_offer offer = offer_of(workload, ordinal);
    return offer.node != 0 && !workload_reached_or_schedule(ctx, workload, offer_end(ctx, offer));
}

/* Sends all of the batch's offers for one node together, and records them. If one of them repeats
 * an offer to the same node, they are sent over a stream, because the first may have been lost. */
static void send_to(const struct reconcile_context *ctx, struct control_workload *workload,
                    const struct offer_batch *batch, uint64_t node)
{
    /* A node sends no offer to itself. It assigns the pod directly. */
    ASSERT(node != ctx->control->config.node);
    MEM_AUTO struct wire_offer *offers = MEM_NEW_ARRAY(struct wire_offer, workload->slots_count);
    size_t offers_count = 0;
    bool again = false;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        if (batch->chosen[i] != node)
            continue;
        struct wire_offer *offer = &offers[offers_count++];
        offer->slot = workload_slot(workload, i);
        offer->workload_key = bytes_of_string(workload->key);
        offer->object_generation = workload->generation;
        offer->needs_admission = admission_is_required(workload);
        const struct control_offer before = offer_of(workload, i);
        again = again || before.node == node;
        workload_set_offer(workload, i,
                           (struct control_offer){.offered_boot_ms = ctx->view->now.boot_ms,
                                                  .node = node,
                                                  .again = before.node == node});
    }
    if (offers_count > 0) {
        ctx->output->send_offers(ctx->output->context, node, workload->key, offers, offers_count,
                                 again);
        workload_schedule(ctx->control, workload,
                          ctx->view->now.boot_ms + stretched_ms(ctx->view, OFFER_RETRY_MS));
    }
}

/* Forgets the offers that were accepted or declined. It also forgets one that has timed out if its
 * pod is waiting in the queue again. */
static void forget_answered(const struct reconcile_context *ctx, struct control_workload *workload)
{
    bool has_offers = false;
    for (uint32_t i = 0; i < workload->slots_count && workload->offers != NULL; i++) {
        if (workload->offers[i].node == 0)
            continue;
        const struct vacancy *vacancy = vacancy_find(workload, i, workload->template_hash);
        if (vacancy == NULL || slot_declined(ctx, workload, i, workload->offers[i].node) ||
            (vacancy->room == ROOM_LACKING && !offer_is_outstanding(ctx, workload, i)))
            workload_set_offer(workload, i, (struct control_offer){.node = 0});
        has_offers |= workload->offers[i].node != 0;
    }
    if (!has_offers)
        offers_forget(workload);
}

/* Chooses the node for one vacancy, and records it in the batch. */
static void prepare_offer(const struct reconcile_context *ctx, struct control_workload *workload,
                          const struct vacancy *vacancy, struct offer_batch *batch)
{
    /* proto/placement.md 3: only a pod of the current template is offered, and only if it has a
     * place (20). */
    ASSERT(!vacancy->is_blocked && vacancy->room != ROOM_LACKING);
    ASSERT(vacancy->template_hash == workload->template_hash && !workload->controller->per_node);
    const uint64_t self = ctx->control->config.node;
    const uint32_t ordinal = vacancy->ordinal;
    if (batch->chosen == NULL) {
        batch->tentative = MEM_NEW_ARRAY(uint64_t, ctx->view->members_count);
        batch->chosen = MEM_NEW_ARRAY(uint64_t, workload->slots_count);
        count_outstanding(ctx, workload, batch);
    }
    /* An optional vacancy moves a pod away from this node, so this node is excluded. For other
     * vacancies, a node that has ignored two offers is excluded. One that has ignored a single
     * offer is only avoided, because that offer may have been lost. */
    const struct control_offer offer = offer_of(workload, ordinal);
    const struct avoided avoided = vacancy->is_optional ? (struct avoided){self, true}
                                                        : (struct avoided){offer.node, offer.again};
    const bool stays = vacancy->previous_node == self && !vacancy->is_optional &&
                       stays_here(ctx, workload, batch->candidates, ordinal);
    /* A node that has not answered may have started the pod anyway. Offering a batch pod to another
     * node could run its work twice, so the offer is first repeated to the same node. */
    const bool repeats =
        place_is_batch(workload->spec) && !offer.again && member_of(ctx->view, offer.node) != NULL;
    const uint64_t node = stays     ? self
                          : repeats ? offer.node
                                    : choose(ctx, workload, ordinal, batch, avoided);
    if (node == 0 || (node == self && vacancy->is_optional)) {
        workload_schedule(ctx->control, workload, batch->retry_boot_ms);
        return;
    }
    /* A replacement on the node of its old pod does not change that node's number of replicas. */
    if (!stays)
        count_offer(ctx, batch, node);
    batch->chosen[ordinal] = node;
}

void offers_send(const struct reconcile_context *ctx, struct control_workload *workload,
                 struct candidates *candidates, const struct vacancy_status *statuses)
{
    struct offer_batch batch = {.candidates = candidates};
    const uint64_t self = ctx->control->config.node;
    size_t run_bytes = ctx->control->run_bytes;
    const uint32_t first = workload->next_offered;
    workload->next_offered = 0;
    forget_answered(ctx, workload);
    for (uint32_t n = 0; n < workload->vacancies_count; n++) {
        const uint32_t i = (first + n) % workload->vacancies_count;
        const struct vacancy *vacancy = &workload->vacancies[i];
        if (statuses[i].state != VACANCY_OFFERING ||
            offer_is_outstanding(ctx, workload, vacancy->ordinal))
            continue;
        if (workload_must_pause(ctx, workload, run_bytes)) {
            workload->next_offered = (uint16_t)i;
            break;
        }
        prepare_offer(ctx, workload, vacancy, &batch);
    }
    if (batch.chosen == NULL)
        return;
    for (size_t i = 0; i < ctx->view->members_count; i++)
        if (batch.tentative[i] > 0 && ctx->view->members[i].node != self)
            send_to(ctx, workload, &batch, ctx->view->members[i].node);
    run_bytes = ctx->control->run_bytes;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        if (batch.chosen[i] == self && !workload_must_pause(ctx, workload, run_bytes))
            (void)pod_assign(ctx, workload, i, workload->template_hash,
                             &(struct assign_options){.is_queued = true});
    mem_free(batch.tentative);
    mem_free(batch.chosen);
}

void offer_to(const struct reconcile_context *ctx, struct control_workload *workload,
              uint32_t ordinal, uint64_t node)
{
    ASSERT(node != ctx->control->config.node && member_of(ctx->view, node) != NULL);
    struct wire_offer offer = {.slot = workload_slot(workload, ordinal),
                               .workload_key = bytes_of_string(workload->key),
                               .object_generation = workload->generation,
                               .rebalance = true};
    workload_set_offer(
        workload, ordinal,
        (struct control_offer){.offered_boot_ms = ctx->view->now.boot_ms, .node = node});
    ctx->output->send_offers(ctx->output->context, node, workload->key, &offer, 1, false);
}

void offers_predict(const struct reconcile_context *ctx, struct control_workload *workload,
                    struct candidates *candidates, const bool *vacant, uint64_t *ret_nodes)
{
    struct offer_batch batch = {.candidates = candidates,
                                .tentative = MEM_NEW_ARRAY(uint64_t, ctx->view->members_count)};
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        ret_nodes[i] =
            vacant[i] ? choose(ctx, workload, i, &batch, (struct avoided){.node = 0}) : 0;
        if (ret_nodes[i] != 0)
            count_offer(ctx, &batch, ret_nodes[i]);
    }
    mem_free(batch.tentative);
}
