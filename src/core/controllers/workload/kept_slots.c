#include "src/core/controllers/workload/kept_slots.h"

#include <stdlib.h>

#include "base/compare.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/object/scale_decision.h"
#include "src/core/controllers/state/index_ranges.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"

/* If no node has recorded a choice after this time, for example because the store is full, every
 * node gives up the highest slots. */
#define UNRECORDED_MS 60000

/* ---- Sets of slots */

static void slot_set_add(void *context, uint32_t ordinal)
{
    struct slot_set *set = context;
    set->count += !set->has[ordinal];
    set->has[ordinal] = true;
    if (ordinal >= set->end)
        set->end = ordinal + 1;
}

/* Adds the lowest missing ordinals until the set has `count`. */
static void slot_set_fill(struct slot_set *set, uint32_t count)
{
    for (uint32_t i = 0; set->count < count; i++)
        slot_set_add(set, i);
}

struct slot_set *slot_set_first(uint32_t count)
{
    struct slot_set *set = MEM_NEW(struct slot_set);
    slot_set_fill(set, count);
    return set;
}

/* Removes the highest ordinals until the set has at most `count`. */
static void slot_set_trim(struct slot_set *set, uint32_t count)
{
    while (set->end > 0 && (set->count > count || !set->has[set->end - 1])) {
        set->count -= set->has[--set->end];
        set->has[set->end] = false;
    }
}

static bool slot_set_has(const void *context, uint32_t ordinal)
{
    const struct slot_set *set = context;
    return ordinal < set->end && set->has[ordinal];
}

/* A slot that is given up and added again forgets its base. */
void workload_take_slots(struct control_workload *workload, const struct slot_set *set)
{
    if (set->end != workload->slots_count)
        offers_forget(workload);
    workload_allocate_slots(workload, set->end);
    for (uint32_t i = 0; i < set->end; i++) {
        const bool is_added = set->has[i] && !workload_has_slot(workload, i);
        if (!set->has[i] && workload_has_slot(workload, i))
            offers_forget(workload);
        workload->slots[i].given_up = !set->has[i];
        if (!is_added)
            continue;
        workload->slots[i].was_assigned = false;
        slot_set_history(workload, i, (struct slot_history){.generation = 0});
    }
    workload->slots_count = set->end;
    workload->scaling.kept_count = set->count;
}

/* ---- The record */

json_t *kept_slots_record(const struct control_workload *workload, const struct slot_set *set)
{
    return json_pack("{s:I, s:o}", "version", (json_int_t)workload->scaling.hlc, "kept",
                     ranges_write(set->end, slot_set_has, set));
}

/* Adds the recorded slots to `set`. Returns the version for which they were chosen, or 0. */
static uint64_t read_kept(const struct store *store, const struct control_workload *workload,
                          struct slot_set *set)
{
    const struct kube_kept_slots *record =
        KUBE_OF(kept_slots, progress_read(store, workload, PROGRESS_OF_WORKLOAD));
    ranges_read(record->kept, SLOTS_MAX, slot_set_add, set);
    return record->version;
}

/* Returns the write that the replica count comes from: the workload's or its autoscaler's. */
static struct wire_version count_version(const struct store *store,
                                         const struct control_workload *workload)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *decision =
        model_decision_key(workload->key, key) ? store_object(store, key) : NULL;
    if (decision != NULL && decision->version.hlc > workload->hlc)
        return decision->version;
    return (struct wire_version){.hlc = workload->hlc, .node = workload->writer};
}

static bool is_active(enum wire_assignment_state state)
{
    return state != WIRE_ASSIGNMENT_STATE_STOPPING && state != WIRE_ASSIGNMENT_STATE_FAILED;
}

/* Returns a new array with the keys of the adopted Pods that count as replicas. */
static json_t *adopted_pods_of(const struct reconcile_context *ctx,
                               const struct control_workload *workload)
{
    const struct store *store = ctx->view->store;
    json_t *keys = json_array();
    if (workload->adopts_none || workload->spec->terminating)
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

struct slot_set *kept_slots_update(const struct reconcile_context *ctx,
                                   struct control_workload *workload, uint32_t count)
{
    const struct control_view *view = ctx->view;
    struct scaling *scaling = &workload->scaling;
    json_auto_t *adopted = adopted_pods_of(ctx, workload);
    const size_t adopted_count = json_array_size(adopted);
    const bool keeps_any = count > 0 || (adopted_count > 0 && workload->spec->replicas > 0);
    struct slot_set *set = MEM_NEW(struct slot_set);
    bool has_surplus = false;
    const struct wire_version version = count_version(view->store, workload);
    const uint64_t recorded_hlc = read_kept(view->store, workload, set);
    const bool count_differs = recorded_hlc != 0 && set->count != count;
    slot_set_trim(set, count);
    slot_set_fill(set, count);
    if (keeps_any && recorded_hlc != version.hlc)
        STORE_BRIEFS_FOREACH (assignment, view->store, .workload_uid = workload->uid)
            has_surplus |= is_active(assignment->state) && !slot_set_has(set, assignment->ordinal);
    if (!scaling->needs_choice || scaling->hlc != version.hlc || !view->may_heal)
        scaling->since_boot_ms = view->now.boot_ms;
    scaling->count = count;
    scaling->hlc = version.hlc;
    /* A newer record means that this node has yet to learn of a write. */
    scaling->chooser = recorded_hlc <= version.hlc ? version.node : 0;
    scaling->needs_choice =
        !workload->spec->terminating &&
        (count_differs || has_surplus || adopted_count > workload->spec->replicas);
    scaling->waits = scaling->needs_choice && keeps_any &&
                     view->now.boot_ms < scaling->since_boot_ms + UNRECORDED_MS;
    if (!scaling->waits || count > scaling->kept_count)
        return set;
    mem_free(set);
    return NULL;
}

/* ---- The order of Kubernetes' ActivePodsWithRanks */

/* The criteria, most important first. The slot with the higher value is kept. */
enum merit {
    MERIT_HAS_POD,
    /* An earlier scale-down has not given the slot up. Its pod may be stopping already. */
    MERIT_IS_KEPT,
    MERIT_PHASE,
    MERIT_IS_READY,
    MERIT_IS_CURRENT, /* A rollout would have to replace the pod otherwise. */
    MERIT_DELETION_COST,
    MERIT_FEW_NEIGHBORS,
    MERIT_READY_FOR,
    MERIT_FEW_RESTARTS,
    MERIT_AGE,
    MERITS_COUNT,
};

struct ranked_slot {
    int64_t merits[MERITS_COUNT];
    uint64_t node;
    uint32_t ordinal;
    const char *adopted_key; /* Not NULL if this is an adopted Pod instead of a slot. */
};

static int compare_merits(const void *a_item, const void *b_item)
{
    const struct ranked_slot *a = a_item, *b = b_item;
    for (size_t i = 0; i < MERITS_COUNT; i++)
        if (a->merits[i] != b->merits[i])
            return a->merits[i] > b->merits[i] ? -1 : 1;
    if ((a->adopted_key == NULL) != (b->adopted_key == NULL))
        return a->adopted_key != NULL ? -1 : 1;
    return compare_u64(a->ordinal, b->ordinal);
}

static int compare_nodes_then_merits(const void *a_item, const void *b_item)
{
    const struct ranked_slot *a = a_item, *b = b_item;
    return a->node != b->node ? compare_u64(a->node, b->node) : compare_merits(a, b);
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
    struct ranked_slot *slots; /* By ordinal, until they are sorted. */
    uint32_t count;
    struct ranked_slot *adopted; /* The Pod whose assignments are visited; NULL for slots. */
};

static int64_t pod_cost_of(const struct ranking *ranking, const struct wire_assignment *pod)
{
    const struct reconcile_context *ctx = ranking->ctx;
    const struct store_object *object = store_object_by_uid(
        ctx->view->store, ranking->adopted != NULL ? pod->slot.workload_uid : pod->pod_uid);
    if (object != NULL)
        return deletion_cost_of(KUBE_METADATA(object));
    return pod->mutation != 0
               ? template_cost_of(control_assignment_body(ctx->control, ctx->view, pod))
               : ranking->template_cost;
}

/* A slot with several pods, as during a rollout, ranks as its best one. Times count in whole
 * seconds, as in a Pod's status. */
static void rank_pod(const struct ranking *ranking, const struct wire_assignment *pod)
{
    const struct control_workload *workload = ranking->workload;
    if (!is_active(pod->state) || (ranking->adopted == NULL && pod->slot.ordinal >= ranking->count))
        return;
    struct ranked_slot *slot =
        ranking->adopted != NULL ? ranking->adopted : &ranking->slots[pod->slot.ordinal];
    struct ranked_slot ranked = {
        .node = pod->node, .ordinal = slot->ordinal, .adopted_key = slot->adopted_key};
    uint64_t restarts = 0;
    for (size_t i = 0; i < pod->containers_count; i++)
        restarts = max_u64(restarts, pod->containers[i].restarts);
    ranked.merits[MERIT_HAS_POD] = true;
    ranked.merits[MERIT_IS_KEPT] = slot->merits[MERIT_IS_KEPT];
    ranked.merits[MERIT_PHASE] = pod->phase == WIRE_POD_PHASE_RUNNING;
    ranked.merits[MERIT_IS_READY] = pod->ready;
    ranked.merits[MERIT_IS_CURRENT] = model_kind_info(workload->controller->kind)->has_rollouts &&
                                      pod->template_hash == workload->template_hash;
    ranked.merits[MERIT_DELETION_COST] = pod_cost_of(ranking, pod);
    ranked.merits[MERIT_READY_FOR] = pod->ready ? -(int64_t)(pod->ready_wall_ms / 1000) : 0;
    ranked.merits[MERIT_FEW_RESTARTS] = -(int64_t)restarts;
    ranked.merits[MERIT_AGE] = -(int64_t)(pod->created_wall_ms / 1000);
    if (compare_merits(&ranked, slot) < 0)
        *slot = ranked;
}

void note_slots_end(void *context, const struct store_assignment_brief *assignment)
{
    uint32_t *end = context;
    if (assignment->ordinal >= *end && assignment->ordinal < SLOTS_MAX)
        *end = assignment->ordinal + 1;
}

/* Only better pods count as neighbors. A large decrement then has the result of as many single
 * ones, instead of emptying the most crowded node. */
static void sort_slots(struct ranked_slot *slots, size_t count)
{
    qsort(slots, count, sizeof(slots[0]), compare_nodes_then_merits);
    for (size_t i = 1; i < count; i++)
        if (slots[i].node == slots[i - 1].node)
            slots[i].merits[MERIT_FEW_NEIGHBORS] = slots[i - 1].merits[MERIT_FEW_NEIGHBORS] - 1;
    qsort(slots, count, sizeof(slots[0]), compare_merits);
}

static void rank_adopted(struct ranking *ranking, const json_t *keys, bool is_kept)
{
    const struct store *store = ranking->ctx->view->store;
    for (uint32_t i = 0; i < json_array_size(keys); i++) {
        const char *key = json_text(json_array_get(keys, i));
        ranking->adopted = &ranking->slots[ranking->count + i];
        *ranking->adopted = (struct ranked_slot){
            .ordinal = i, .adopted_key = key, .merits[MERIT_IS_KEPT] = is_kept};
        STORE_ASSIGNMENTS_FOREACH (pod, store, .workload_uid = store_object(store, key)->uid)
            rank_pod(ranking, pod);
        ranking->adopted->merits[MERIT_HAS_POD] = true;
    }
}

struct slot_set *kept_slots_choose(const struct reconcile_context *ctx,
                                   const struct control_workload *workload, uint32_t count,
                                   json_t *ret_deleted)
{
    const struct store *store = ctx->view->store;
    const struct store_object *object = store_object_by_uid(store, workload->uid);
    json_auto_t *adopted = ret_deleted != NULL ? adopted_pods_of(ctx, workload) : NULL;
    struct slot_set *set = MEM_NEW(struct slot_set);
    const bool is_recorded = read_kept(store, workload, set) != 0;
    struct ranking ranking = {
        .ctx = ctx,
        .workload = workload,
        .template_cost = object != NULL ? template_cost_of(object->body) : 0,
        .count = count > set->end ? count : set->end,
    };
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = workload->uid)
        note_slots_end(&ranking.count, assignment);
    const size_t ranked_count = ranking.count + json_array_size(adopted);
    const size_t kept_count = min_u64(count + json_array_size(adopted), workload->spec->replicas);
    struct ranked_slot *slots = ranking.slots = MEM_NEW_ARRAY(struct ranked_slot, ranked_count + 1);
    for (uint32_t i = 0; i < ranking.count; i++)
        slots[i] = (struct ranked_slot){.ordinal = i, .merits[MERIT_IS_KEPT] = set->has[i]};
    STORE_ASSIGNMENTS_FOREACH (pod, store, .workload_uid = workload->uid)
        rank_pod(&ranking, pod);
    rank_adopted(&ranking, adopted, is_recorded);
    sort_slots(slots, ranked_count);
    slot_set_trim(set, 0);
    for (size_t i = 0; i < ranked_count; i++)
        if (i < kept_count && slots[i].adopted_key == NULL)
            slot_set_add(set, slots[i].ordinal);
        else if (i >= kept_count && slots[i].adopted_key != NULL)
            json_array_append_new(ret_deleted, json_string(slots[i].adopted_key));
    mem_free(slots);
    return set;
}
