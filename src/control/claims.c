/* Summarizes the assignments of a workload's slots for its controller. */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "control_internal.h"
#include "where.h"

struct collection {
    const struct control_view *world;
    struct workload_view *view;
    const struct control_workload *workload;
    uint64_t self;
};

static void note_own(struct slot_claims *slot, const struct held *held, uint64_t template_hash)
{
    if (!slot->own.present || held_better(held, &slot->own, template_hash)) {
        slot->own_other = slot->own;
        slot->own = *held;
    } else {
        slot->own_other = *held;
    }
}

static void note_node(uint64_t *node, uint64_t other)
{
    *node = *node == 0 || *node == other ? other : NODES_DIFFER;
}

static void note_idle(struct slot_claims *slot, uint64_t generation)
{
    if (slot->idle_count == 0 || generation < slot->idle_first)
        slot->idle_first = generation;
    if (generation > slot->idle_last)
        slot->idle_last = generation;
    slot->idle_count++;
}

static void note_templates(struct slot_claims *slot, const struct held *held, bool current,
                           bool serves)
{
    bool stopping = held->state == WIRE_CLAIM_STATE_STOPPING;
    slot->old = slot->old || !current;
    if (serves && !current)
        note_node(&slot->old_node, held->node);
    else if (!current && !stopping)
        note_idle(slot, held->object_generation);
    if (!current || stopping)
        return;
    note_node(&slot->current_node, held->node);
    slot->current = true;
    slot->instead = slot->instead || held->instead;
}

static void note_claim(const struct collection *collection, struct slot_claims *slot,
                       const struct held *held)
{
    uint64_t template_hash = collection->view->spec->template_hash;
    bool stopping = held->state == WIRE_CLAIM_STATE_STOPPING;
    bool current = held->template_hash == template_hash && !held->moves;
    bool serves = held->available || held_finished(held);
    slot->count++;
    slot->running += !stopping;
    if (!slot->newest.present || held->object_generation > slot->newest.object_generation)
        slot->newest = *held;
    if (!slot->best.present || held_better(held, &slot->best, template_hash))
        slot->best = *held;
    note_templates(slot, held, current, serves);
    slot->started = slot->started || (!stopping && held->state != WIRE_CLAIM_STATE_INTENT);
    slot->serves = slot->serves || serves;
    slot->done = slot->done || (current && serves);
    if (held->node != collection->self)
        return;
    if (held->object_generation > slot->own_newest)
        slot->own_newest = held->object_generation;
    if (!stopping)
        note_own(slot, held, template_hash);
}

static void count_pod(const struct collection *collection, const struct held *held)
{
    struct pod_counts *pods = &collection->view->pods;
    pods->succeeded += held->state == WIRE_CLAIM_STATE_SUCCEEDED;
    if (held_finished(held) || held->state == WIRE_CLAIM_STATE_STOPPING)
        return;
    pods->active++;
    pods->ready += held->ready;
    pods->available += held->available;
    pods->updated += held->template_hash == collection->view->spec->template_hash;
}

bool claim_moves(const struct control_view *view, const struct spec_workload *spec, uint64_t node)
{
    const struct control_member *holder = view->repelled ? member_of(view, node) : NULL;
    return holder != NULL && place_evicts(spec, holder->record);
}

#define NO_SLOT UINT32_MAX

static uint32_t slot_of(const struct collection *collection, const struct store_claim_brief *claim)
{
    const struct workload_view *view = collection->view;
    if (view->nodes == NULL)
        return claim->ordinal < view->slots_count ? claim->ordinal : NO_SLOT;
    uint32_t slot = everywhere_slot(view, claim->node);
    if (slot < view->slots_count)
        return slot;
    return claim->node == collection->self ? view->first : NO_SLOT;
}

static bool collect(void *context, const struct store_claim_brief *claim)
{
    const struct collection *collection = context;
    struct workload_view *view = collection->view;
    struct held held = held_of(claim);
    held.moves = held.moves || claim_moves(collection->world, view->spec, claim->node);
    uint64_t in_ms;
    held.available =
        held_available(&held, view->spec->min_ready_seconds, view->now.wall_ms, &in_ms);
    if (in_ms != UINT64_MAX && view->now.boot_ms + in_ms < view->changes_boot_ms)
        view->changes_boot_ms = view->now.boot_ms + in_ms;
    count_pod(collection, &held);
    view->occupancy += hash64_pair(
        claim->node, (uint64_t)claim->ordinal << 1 |
                         (held.state == WIRE_CLAIM_STATE_STOPPING || held_finished(&held)));
    uint32_t slot = slot_of(collection, claim);
    view->misplaced_count += view->nodes != NULL && slot >= view->slots_count &&
                             claim->state == WIRE_CLAIM_STATE_RUNNING;
    if (slot != NO_SLOT && !slot_outlives(collection->workload, claim->state))
        note_claim(collection, &view->slots[slot], &held);
    return true;
}

/* Stops counting an old pod as serving if it was stopped for the new one. The new pod's update may
 * arrive first. */
static void forget_stopped(struct slot_claims *slot)
{
    if (slot->instead && slot->current && slot->current_node != NODES_DIFFER &&
        slot->current_node == slot->old_node)
        slot->serves = slot->done;
}

void workload_view_init(const struct control *control, const struct control_view *view,
                        const struct control_workload *workload, const struct spec_workload *spec,
                        struct workload_view *ret_view)
{
    const struct store_object *object = store_object_by_uid(view->store, workload->uid);
    *ret_view = (struct workload_view){
        .spec = spec,
        .generation = object != NULL ? object->generation : 0,
        .slots_count = workload->slots_count,
        .now = view->now,
        .changes_boot_ms = BOOT_MS_NEVER,
    };
    if (workload->controller->everywhere)
        everywhere_init(view, control->config.node, ret_view);
    ret_view->slots = MEM_NEW_ARRAY(struct slot_claims, ret_view->slots_count + 1);
    struct collection collection = {
        .world = view, .view = ret_view, .workload = workload, .self = control->config.node};
    store_each_claim_brief_of(view->store, workload->uid, collect, &collection);
    for (uint32_t i = 0; i < ret_view->slots_count; i++)
        forget_stopped(&ret_view->slots[i]);
    for (uint32_t i = 0; i < workload->slots_count; i++)
        ret_view->slots[ret_view->first + i].past_template = slot_past(workload, i).template_hash;
    run_show(workload, ret_view);
}

void workload_view_fini(struct workload_view *view)
{
    mem_free(view->slots);
    mem_free(view->nodes);
    *view = (struct workload_view){.slots = NULL};
}
