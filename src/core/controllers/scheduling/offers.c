/* Initial placement. The node that received the workload offers each new slot to the least loaded
 * of the top four candidates, skipping those with more replicas than the first. Outstanding offers
 * count as load. After a decline or timeout, it continues down the preference list. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory_auto.h"
#include "control_internal.h"
#include "scheduling.h"

struct plan {
    uint64_t *tentative; /* Number of this workload's pods planned for each member. */
    uint64_t *chosen;    /* Per slot: the node to send an offer to, or 0. */
    struct candidates *candidates;
};

static size_t index_of(const struct control_view *view, uint64_t node)
{
    const struct control_member *member = member_of(view, node);
    return member == NULL ? SIZE_MAX : (size_t)(member - view->members);
}

static bool equally_suited(const struct place_candidate *a, const struct place_candidate *b)
{
    return a->points == b->points && a->replicas == b->replicas &&
           a->zone_replicas == b->zone_replicas && a->sources_count == b->sources_count;
}

/* A node to avoid. Unless `always` is set, it is skipped only if an alternative has equally few
 * replicas. */
struct avoided {
    uint64_t node; /* 0 if none. */
    bool always;
};

/* Chooses the node for an offer. Nodes that last reported being full come last but are still tried,
 * because the report may be stale. A bin-packing workload takes the first node with capacity. */
static uint64_t choose(const struct reconcile_context *ctx, const struct control_workload *workload,
                       uint32_t ordinal, struct plan *plan, struct avoided avoided, bool *ret_fits)
{
    preferences_auto_t preferences = slot_preference_list(ctx, workload, plan->candidates, ordinal);
    const struct place_candidate *first = NULL;
    uint64_t best_node = 0, best_ppm = 0, full_node = 0;
    for (size_t i = 0, seen = 0; i < preferences.count && seen < TOP_CANDIDATES; i++) {
        const struct place_candidate *candidate = &preferences.nodes[i];
        size_t index = index_of(ctx->view, candidate->node);
        bool avoid = candidate->node == avoided.node && preferences.count > 1;
        if (avoid && avoided.always)
            continue;
        uint64_t ppm = member_load_ppm(&ctx->view->members[index], &workload->spec->requests,
                                       plan->tentative[index] + 1);
        if (ppm > LOAD_FULL_PPM) {
            full_node = full_node == 0 && !avoid ? candidate->node : full_node;
            continue;
        }
        first = first == NULL ? candidate : first;
        if (!equally_suited(first, candidate))
            break;
        if (avoid)
            continue;
        seen++;
        if (best_node == 0 || (ppm < best_ppm && !plan->candidates->packs)) {
            best_node = candidate->node;
            best_ppm = ppm;
        }
    }
    *ret_fits = first != NULL;
    if (best_node == 0)
        best_node = first != NULL ? first->node : full_node;
    return best_node;
}

static struct control_offer offer_of(const struct control_workload *workload, uint32_t ordinal)
{
    return workload->offers != NULL ? workload->offers[ordinal]
                                    : (struct control_offer){.offered_boot_ms = BOOT_MS_NEVER};
}

static void note_offer(struct control_workload *workload, uint32_t ordinal,
                       const struct control_offer *offer)
{
    if (workload->offers == NULL) {
        workload->offers = MEM_NEW_ARRAY(struct control_offer, workload->slots_count);
        for (uint32_t i = 0; i < workload->slots_count; i++)
            workload->offers[i].offered_boot_ms = BOOT_MS_NEVER;
    }
    workload->offers[ordinal] = *offer;
}

static void plan_pod(const struct reconcile_context *ctx, struct plan *plan, uint64_t node)
{
    plan->tentative[index_of(ctx->view, node)]++;
    candidates_add_replica(plan->candidates, node);
}

/* Counts each outstanding offer as load on its node until it is answered or expires. */
static void count_outstanding(const struct reconcile_context *ctx,
                              const struct control_workload *workload,
                              const struct slot_assignments *assignments, struct plan *plan)
{
    candidates_find(ctx, workload, workload->spec, plan->candidates);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct control_offer offer = offer_of(workload, i);
        size_t index =
            offer.offered_boot_ms == BOOT_MS_NEVER ? SIZE_MAX : index_of(ctx->view, offer.node);
        if (assignments[i].count == 0 && index != SIZE_MAX &&
            ctx->view->now.boot_ms <
                offer.offered_boot_ms + stretched_ms(ctx->view, OFFER_RETRY_MS))
            plan_pod(ctx, plan, offer.node);
    }
}

bool offer_is_outstanding(const struct reconcile_context *ctx, struct control_workload *workload,
                          uint32_t ordinal)
{
    const struct control_offer offer = offer_of(workload, ordinal);
    if (offer.offered_boot_ms == BOOT_MS_NEVER)
        return false;
    if (slot_declined(ctx, workload, ordinal, offer.node))
        return false;
    boot_ms_t until_boot_ms = offer.offered_boot_ms + stretched_ms(ctx->view, OFFER_RETRY_MS);
    if (ctx->view->now.boot_ms >= until_boot_ms)
        return false;
    workload_schedule(ctx->control, workload, until_boot_ms);
    return true;
}

static void send_to(const struct reconcile_context *ctx, struct control_workload *workload,
                    const struct plan *plan, uint64_t node)
{
    MEM_AUTO struct wire_offer *offers = MEM_NEW_ARRAY(struct wire_offer, workload->slots_count);
    size_t offers_count = 0;
    bool again = false;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        if (plan->chosen[i] != node)
            continue;
        struct wire_offer *offer = &offers[offers_count++];
        memcpy(offer->slot.workload_uid, workload->uid, sizeof(offer->slot.workload_uid));
        offer->slot.ordinal = i;
        offer->workload_key = bytes_of_string(workload->key);
        offer->object_generation = workload->generation;
        offer->needs_admission = admission_is_required(workload);
        const struct control_offer before = offer_of(workload, i);
        again = again || before.node == node;
        note_offer(workload, i,
                   &(struct control_offer){.offered_boot_ms = ctx->view->now.boot_ms,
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

void offers_send(const struct reconcile_context *ctx, struct control_workload *workload,
                 struct candidates *candidates, const struct slot_assignments *assignments,
                 const struct slot_action *actions)
{
    struct plan plan = {
        .candidates = candidates,
        .tentative = MEM_NEW_ARRAY(uint64_t, ctx->view->members_count),
        .chosen = MEM_NEW_ARRAY(uint64_t, workload->slots_count),
    };
    uint64_t self = ctx->control->config.node;
    bool counted = false; /* Count outstanding offers lazily, because usually no slot needs one. */
    size_t run_bytes = ctx->control->run_bytes;
    uint32_t first = workload->next_offered;
    workload->next_offered = 0;
    for (uint32_t n = 0; n < workload->slots_count; n++) {
        uint32_t i = (first + n) % workload->slots_count;
        if (assignments[i].count > 0 || actions[i].fill == SLOT_FILL_WAIT ||
            workload->slots[i].was_assigned || offer_is_outstanding(ctx, workload, i))
            continue;
        if (workload_must_pause(ctx, workload, run_bytes)) {
            workload->next_offered = (uint16_t)i;
            break;
        }
        if (!counted)
            count_outstanding(ctx, workload, assignments, &plan);
        counted = true;
        /* Skip a node that has ignored two offers. A single offer may just have been lost. */
        const struct control_offer offer = offer_of(workload, i);
        bool fits = false;
        uint64_t node = choose(ctx, workload, i, &plan,
                               (struct avoided){.node = offer.node, .always = offer.again}, &fits);
        if (node == 0)
            continue;
        plan_pod(ctx, &plan, node);
        plan.chosen[i] = node;
    }
    for (size_t i = 0; i < ctx->view->members_count; i++)
        if (plan.tentative[i] > 0 && ctx->view->members[i].node != self)
            send_to(ctx, workload, &plan, ctx->view->members[i].node);
    run_bytes = ctx->control->run_bytes;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        if (plan.chosen[i] == self && !workload_must_pause(ctx, workload, run_bytes))
            (void)pod_assign_current(ctx, workload, i,
                                     &(struct assign_options){.decline_if_full = true});
    workload_schedule(ctx->control, workload, workload->submitted_until_boot_ms);
    mem_free(plan.tentative);
    mem_free(plan.chosen);
}

void offer_elsewhere(const struct reconcile_context *ctx, struct control_workload *workload,
                     struct candidates *candidates, uint32_t ordinal)
{
    uint64_t self = ctx->control->config.node;
    if (offer_is_outstanding(ctx, workload, ordinal))
        return;
    struct plan plan = {
        .candidates = candidates,
        .tentative = MEM_NEW_ARRAY(uint64_t, ctx->view->members_count),
        .chosen = MEM_NEW_ARRAY(uint64_t, workload->slots_count),
    };
    bool fits = false;
    uint64_t node = choose(ctx, workload, ordinal, &plan,
                           (struct avoided){.node = self, .always = true}, &fits);
    if (node != 0 && node != self) {
        plan.chosen[ordinal] = node;
        send_to(ctx, workload, &plan, node);
    } else {
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + DECLINE_HOLD_MS);
    }
    mem_free(plan.tentative);
    mem_free(plan.chosen);
}

void offer_to(const struct reconcile_context *ctx, struct control_workload *workload,
              uint32_t ordinal, uint64_t node)
{
    struct wire_offer offer = {.slot.ordinal = ordinal,
                               .workload_key = bytes_of_string(workload->key),
                               .object_generation = workload->generation,
                               .rebalance = true};
    memcpy(offer.slot.workload_uid, workload->uid, sizeof(offer.slot.workload_uid));
    note_offer(workload, ordinal,
               &(struct control_offer){.offered_boot_ms = ctx->view->now.boot_ms, .node = node});
    ctx->output->send_offers(ctx->output->context, node, workload->key, &offer, 1, false);
}

void offers_predict(const struct reconcile_context *ctx, struct control_workload *workload,
                    struct candidates *candidates, const bool *vacant, uint64_t *ret_nodes)
{
    struct plan plan = {.candidates = candidates,
                        .tentative = MEM_NEW_ARRAY(uint64_t, ctx->view->members_count)};
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        bool fits = false;
        uint64_t node =
            vacant[i] ? choose(ctx, workload, i, &plan, (struct avoided){.node = 0}, &fits) : 0;
        ret_nodes[i] = fits ? node : 0;
        if (ret_nodes[i] != 0)
            plan_pod(ctx, &plan, node);
    }
    mem_free(plan.tentative);
}
