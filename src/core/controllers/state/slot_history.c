/* Stores the template of each slot's last pod. Admission needs it to replace that pod while a
 * webhook is down, and a workload's first plan starts from it. Nearly all slots share one entry, so
 * they refer to it by number. This saves 1.5 MiB at 100,000 slots (proto/state.md 8). The history
 * of a slot that ran on this node stays on disk (docs/adr/0027). */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"

#define HISTORIES_MIN 1

void workload_allocate_slots(struct control_workload *workload, uint32_t count)
{
    uint32_t allocated_before = workload->slots_allocated_count;
    ASSERT(count <= SLOTS_MAX);
    if (count <= allocated_before)
        return;
    workload->slots = mem_realloc(workload->slots, count, sizeof(*workload->slots));
    for (uint32_t i = allocated_before; i < count; i++)
        workload->slots[i] = (struct control_slot){.history = 0};
    workload->slots_allocated_count = count;
}

struct slot_history slot_history(const struct control_workload *workload, uint32_t ordinal)
{
    uint32_t number = workload->slots[ordinal].history;
    return number == 0 ? (struct slot_history){.generation = 0}
                       : workload->histories.items[number - 1];
}

/* Drops unreferenced versions and resizes the list to twice the remaining count. */
static void compact(struct control_workload *workload)
{
    MEM_AUTO uint32_t *numbers = MEM_NEW_ARRAY(uint32_t, workload->histories.count + 1);
    uint32_t kept_count = 0;
    for (uint32_t i = 0; i < workload->slots_allocated_count; i++)
        numbers[workload->slots[i].history] = 1;
    numbers[0] = 0;
    for (uint32_t i = 1; i <= workload->histories.count; i++) {
        if (numbers[i] == 0)
            continue;
        workload->histories.items[kept_count] = workload->histories.items[i - 1];
        numbers[i] = ++kept_count;
    }
    for (uint32_t i = 0; i < workload->slots_allocated_count; i++)
        workload->slots[i].history = (uint16_t)numbers[workload->slots[i].history];
    workload->histories.count = kept_count;
    workload->histories.capacity = kept_count * 2 < HISTORIES_MIN ? HISTORIES_MIN : kept_count * 2;
    workload->histories.items = mem_realloc(workload->histories.items, workload->histories.capacity,
                                            sizeof(workload->histories.items[0]));
}

static bool is_same_history(struct slot_history a, struct slot_history b)
{
    return a.generation == b.generation && a.template_hash == b.template_hash &&
           a.has_record == b.has_record && a.was_available == b.was_available;
}

void slot_set_history(struct control_workload *workload, uint32_t ordinal,
                      struct slot_history history)
{
    uint32_t number = workload->histories.count;
    if (is_same_history(slot_history(workload, ordinal), history))
        return;
    while (number > 0 && !is_same_history(workload->histories.items[number - 1], history))
        number--;
    if (number == 0) {
        if (workload->histories.count == workload->histories.capacity)
            compact(workload);
        workload->histories.items[workload->histories.count++] = history;
        number = workload->histories.count;
    }
    ASSERT(number <= 2 * SLOTS_MAX); /* Guaranteed by `compact`. */
    workload->slots[ordinal].history = (uint16_t)number;
}

bool slot_uses_template(const struct control *control, const struct control_workload *workload,
                        uint32_t ordinal, uint64_t template_hash)
{
    for (struct pending_pod *pod = pending_from(control, workload->uid, ordinal);
         pod != NULL && pod->mirror.slot == ordinal; pod = pending_after(pod))
        if (pod->mirror.template_hash == template_hash && pod->started_node == 0)
            return true;
    return template_hash == workload->template_hash ||
           template_hash == slot_history(workload, ordinal).template_hash ||
           workload_plans_pod(workload, ordinal, template_hash) ||
           (workload->recorded != NULL &&
            template_hash == workload->recorded->plan.stable_template);
}

void history_note(struct control_workload *workload, const struct wire_assignment *assignment)
{
    const uint32_t ordinal = assignment->slot.ordinal;
    if (ordinal >= SLOTS_MAX)
        return;
    workload_allocate_slots(workload, ordinal + 1);
    const struct slot_history last = slot_history(workload, ordinal);
    const bool is_newer = assignment->object_generation > last.generation;
    const bool is_better = workload->controller->has_stable_names
                               ? is_newer
                               : assignment->ready && (is_newer || !last.was_available);
    if (last.template_hash == 0 || is_better)
        slot_set_history(workload, ordinal,
                         (struct slot_history){.generation = assignment->object_generation,
                                               .template_hash = assignment->template_hash,
                                               .has_record = assignment->admission != 0,
                                               .was_available = assignment->ready});
}

void history_persist(const struct reconcile_context *ctx, struct control_workload *workload,
                     const struct wire_assignment *assignment)
{
    uint32_t ordinal = assignment->slot.ordinal;
    /* The pod may have ended before a reconciliation saw it. */
    if (workload->controller->has_stable_names)
        history_note(workload, assignment);
    if (workload->deleted || ordinal >= workload->slots_allocated_count ||
        slot_history(workload, ordinal).template_hash == 0)
        return;
    const struct slot_history known = slot_history(workload, ordinal);
    struct wire_assignment history = {
        .slot = assignment->slot,
        /* An assignment must have a generation, so 1 is stored if it is unknown. */
        .object_generation = known.generation != 0 ? known.generation : 1,
        .template_hash = known.template_hash,
        /* The history notes only whether the pod had a PodAdmission record, not the record's ID. */
        .admission = known.has_record ? 1 : 0,
        .ready = known.was_available,
        .node = assignment->node,
        .node_generation = assignment->node_generation,
        .seq = assignment->seq,
        .workload_key = assignment->workload_key,
        .pod_name = assignment->pod_name,
        .state = WIRE_ASSIGNMENT_STATE_RELEASED,
    };
    ARRAY_COPY(history.pod_uid, assignment->pod_uid);
    workload->slots[ordinal].history_persisted = true;
    ctx->output->persist_history(ctx->output->context, &history.slot, &history);
}

void history_delete(const struct reconcile_context *ctx, const struct control_workload *workload)
{
    struct wire_slot slot = workload_slot(workload, 0);
    for (; slot.ordinal < workload->slots_allocated_count; slot.ordinal++)
        if (workload->slots[slot.ordinal].history_persisted)
            ctx->output->persist_history(ctx->output->context, &slot, NULL);
}
