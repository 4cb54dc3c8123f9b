/* Chooses the pods that a template keeps when it is scaled down, in the order of Kubernetes'
 * ActivePodsWithRanks (docs/adr/0184). The ordinals that remain need not be consecutive. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/compare.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/controllers/rollouts/plan_slots.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"

/* The work budget that ranking one slot uses; see RUN_BYTES_MAX. */
#define RANKING_BYTES 256

json_t *scale_down_adopted_pods(const struct reconcile_context *ctx,
                                const struct control_workload *workload)
{
    const struct store *store = ctx->view->store;
    json_t *keys = json_array();
    if (workload->adoption.has_no_children || workload->spec->terminating)
        return keys;
    OWNED_FOREACH (owned, &ctx->control->tasks, workload->key) {
        const struct store_object *pod =
            adopted_object(ctx->control, store, workload->key, workload->uid, owned->child);
        if (pod != NULL && model_key_kind(pod->key)->standalone &&
            adopted_pod_state(ctx->control, store, pod) == ADOPTED_POD_ACTIVE)
            json_array_append_new(keys, json_string(pod->key));
    }
    return keys;
}

/* The criteria, most important first. The slot with the higher value is kept. */
enum criterion {
    CRITERION_HAS_POD,
    CRITERION_PHASE,
    CRITERION_IS_READY,
    CRITERION_IS_AVAILABLE,
    CRITERION_DELETION_COST,
    CRITERION_IS_ALONE, /* No available pod of another template shares its slot. */
    CRITERION_FEW_NEIGHBORS,
    CRITERION_READY_FOR, /* This and the next two are negated, so that less is better. */
    CRITERION_FEW_RESTARTS,
    CRITERION_AGE,
    CRITERIA_COUNT,
};

struct ranked_slot {
    int64_t criteria[CRITERIA_COUNT];
    uint64_t node;
    uint32_t ordinal;
    const char *adopted_key; /* Not NULL if this is an adopted Pod instead of a slot. */
};

static int compare_criteria(const void *a_item, const void *b_item)
{
    const struct ranked_slot *a = a_item, *b = b_item;
    for (size_t i = 0; i < CRITERIA_COUNT; i++)
        if (a->criteria[i] != b->criteria[i])
            return a->criteria[i] > b->criteria[i] ? -1 : 1;
    if ((a->adopted_key == NULL) != (b->adopted_key == NULL))
        return a->adopted_key != NULL ? -1 : 1;
    return compare_u64(a->ordinal, b->ordinal);
}

static int compare_nodes_then_criteria(const void *a_item, const void *b_item)
{
    const struct ranked_slot *a = a_item, *b = b_item;
    return a->node != b->node ? compare_u64(a->node, b->node) : compare_criteria(a, b);
}

/* Returns the deletion cost of a Pod or a pod template. An invalid one counts as 0. */
static int64_t deletion_cost_of(const struct kube_object_meta *pod)
{
    const char *text =
        model_pairs_text(&pod->annotations, "controller.kubernetes.io/pod-deletion-cost");
    int64_t cost = 0;
    const bool is_valid =
        model_number_parse(text, strlen(text), &cost) && cost >= INT32_MIN && cost <= INT32_MAX;
    return is_valid ? cost : 0;
}

static int64_t template_cost_of(struct bytes workload)
{
    KUBE_LOCAL(workload_parts, parts, workload);
    return deletion_cost_of(parts->spec->template->metadata);
}

struct ranking {
    const struct reconcile_context *ctx;
    const struct control_workload *workload;
    int64_t template_cost;
};

static int64_t pod_cost_of(const struct ranking *ranking, const struct wire_assignment *pod,
                           bool is_adopted)
{
    const struct reconcile_context *ctx = ranking->ctx;
    const struct store_object *object =
        store_object_by_uid(ctx->view->store, is_adopted ? pod->slot.workload_uid : pod->pod_uid);
    if (object != NULL)
        return deletion_cost_of(KUBE_METADATA(object));
    return pod->mutation != 0
               ? template_cost_of(control_assignment_body(ctx->control, ctx->view, pod))
               : ranking->template_cost;
}

static bool is_available_pod(const struct ranking *ranking, const struct wire_assignment *pod)
{
    const struct pod_info info = {
        .ready = pod->ready, .state = pod->state, .ready_wall_ms = pod->ready_wall_ms};
    uint64_t in_ms;
    return pod_info_is_available(&info, ranking->workload->spec->min_ready_seconds,
                                 ranking->ctx->view->now.wall_ms, &in_ms);
}

/* A slot with several pods ranks as its best one. Times count in whole seconds, as in a Pod's
 * status. */
static void rank_pod(const struct ranking *ranking, const struct wire_assignment *pod,
                     struct ranked_slot *slot)
{
    if (pod->state == WIRE_ASSIGNMENT_STATE_STOPPING || pod->state == WIRE_ASSIGNMENT_STATE_FAILED)
        return;
    struct ranked_slot ranked = {
        .node = pod->node, .ordinal = slot->ordinal, .adopted_key = slot->adopted_key};
    uint64_t restarts = 0;
    for (size_t i = 0; i < pod->containers_count; i++)
        restarts = max_u64(restarts, pod->containers[i].restarts);
    ranked.criteria[CRITERION_HAS_POD] = true;
    ranked.criteria[CRITERION_PHASE] = pod->phase == WIRE_POD_PHASE_RUNNING;
    ranked.criteria[CRITERION_IS_READY] = pod->ready;
    ranked.criteria[CRITERION_IS_AVAILABLE] = is_available_pod(ranking, pod);
    ranked.criteria[CRITERION_DELETION_COST] = pod_cost_of(ranking, pod, slot->adopted_key != NULL);
    ranked.criteria[CRITERION_IS_ALONE] = true;
    ranked.criteria[CRITERION_READY_FOR] = pod->ready ? -(int64_t)(pod->ready_wall_ms / 1000) : 0;
    ranked.criteria[CRITERION_FEW_RESTARTS] = -(int64_t)restarts;
    ranked.criteria[CRITERION_AGE] = -(int64_t)(pod->created_wall_ms / 1000);
    if (compare_criteria(&ranked, slot) < 0)
        *slot = ranked;
}

static struct ranked_slot rank_slot(const struct ranking *ranking, uint32_t ordinal,
                                    uint64_t template_hash)
{
    const struct wire_slot key = workload_slot(ranking->workload, ordinal);
    struct ranked_slot slot = {.ordinal = ordinal};
    bool is_alone = true;
    STORE_ASSIGNMENTS_FOREACH (pod, ranking->ctx->view->store, .slot = &key)
        if (template_hash == PLAN_ANY_TEMPLATE || pod->template_hash == template_hash)
            rank_pod(ranking, pod, &slot);
        else
            is_alone &= !is_available_pod(ranking, pod);
    slot.criteria[CRITERION_IS_ALONE] = is_alone;
    return slot;
}

static struct ranked_slot rank_adopted(const struct ranking *ranking, const char *key,
                                       uint32_t position)
{
    const struct store *store = ranking->ctx->view->store;
    struct ranked_slot slot = {.ordinal = position, .adopted_key = key};
    STORE_ASSIGNMENTS_FOREACH (pod, store, .workload_uid = store_object(store, key)->uid)
        rank_pod(ranking, pod, &slot);
    slot.criteria[CRITERION_HAS_POD] = true;
    return slot;
}

/* Sorts the slots that should be kept first. Each pod is penalized only for the better pods on its
 * node. A large scale-down thus has the same result as many single steps, instead of emptying the
 * most crowded node. */
static void sort_slots(struct ranked_slot *slots, size_t count)
{
    ARRAY_SORT(slots, count, compare_nodes_then_criteria);
    for (size_t i = 1; i < count; i++)
        if (slots[i].node == slots[i - 1].node)
            slots[i].criteria[CRITERION_FEW_NEIGHBORS] =
                slots[i - 1].criteria[CRITERION_FEW_NEIGHBORS] - 1;
    ARRAY_SORT(slots, count, compare_criteria);
}

void scale_down(const struct reconcile_context *ctx, const struct control_workload *workload,
                struct replica_plan *plan, uint32_t index, uint32_t count, json_t *adopted)
{
    ASSERT(index < plan->templates_count);
    const struct store_object *object = workload_object(ctx->view->store, workload);
    const struct ranking ranking = {ctx, workload,
                                    object != NULL ? template_cost_of(object->body) : 0};
    json_auto_t *keys = json_copy(adopted);
    MEM_AUTO struct ranked_slot *slots =
        MEM_NEW_ARRAY(struct ranked_slot, plan_count(plan, index) + json_array_size(keys) + 1);
    size_t ranked_count = 0;
    for (uint32_t i = 0; i < plan->slots_count; i++)
        if (plan_has(plan, index, i))
            slots[ranked_count++] = rank_slot(&ranking, i, plan->templates[index]);
    for (uint32_t i = 0; i < json_array_size(keys); i++)
        slots[ranked_count++] = rank_adopted(&ranking, json_text(json_array_get(keys, i)), i);
    ctx->control->run_bytes += ranked_count * RANKING_BYTES;
    sort_slots(slots, ranked_count);
    json_array_clear(adopted);
    for (size_t i = count; i < ranked_count; i++)
        if (slots[i].adopted_key == NULL)
            plan_set(plan, index, slots[i].ordinal, false);
        else
            json_array_append_new(adopted, json_string(slots[i].adopted_key));
    ASSERT(plan_count(plan, index) <= count);
}
