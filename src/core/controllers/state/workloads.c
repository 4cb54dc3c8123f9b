/* Indexes the workloads of this node's controllers, and keeps track of when each is due. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json_skip.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "controllers/control.h"
#include "controllers/statuses.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/workloads.h"

/* Delay per unit of the UID's first byte, which staggers the workloads with affinity rules over one
 * second. */
#define WITH_RULES_SPREAD_MS 4

/* Delay after a membership change, so that a restarted node can resume its own pods first. */
#define BALANCE_BEGIN_MS 3000

/* The least cost of one JSON value; see RUN_BYTES_MAX. Typical manifests have more bytes per value.
 */
#define VALUE_BYTES 12

static int compare_uids(const struct control_workload *a, const struct control_workload *b)
{
    return memcmp(a->uid, b->uid, sizeof(a->uid));
}

static int compare_names(const struct control_workload *a, const struct control_workload *b)
{
    int order = strcmp(a->key, b->key);
    return order != 0 ? order : compare_uids(a, b);
}

static int compare_due(const struct control_workload *a, const struct control_workload *b)
{
    if (a->due_boot_ms != b->due_boot_ms)
        return a->due_boot_ms < b->due_boot_ms ? -1 : 1;
    return compare_uids(a, b);
}

TREE_GENERATE(control_workloads, control_workload, by_uid, compare_uids)
TREE_GENERATE(control_names, control_workload, by_key, compare_names)
TREE_GENERATE(control_unfinished, control_workload, unfinished_by_key, compare_names)
TREE_GENERATE(control_placed, control_workload, placed_by_uid, compare_uids)
TREE_GENERATE(control_due, control_workload, by_due, compare_due)

struct control_workload *workload_find(const struct control *control, const uint8_t uid[static 16])
{
    struct control_workload key;
    struct control_workloads workloads =
        control->workloads; /* Copy the head to drop const; RB_FIND only reads. */
    ARRAY_COPY(key.uid, uid);
    return RB_FIND(control_workloads, &workloads, &key);
}

struct wire_slot workload_slot(const struct control_workload *workload, uint32_t ordinal)
{
    struct wire_slot slot = {.ordinal = ordinal};
    ARRAY_COPY(slot.workload_uid, workload->uid);
    return slot;
}

void workload_schedule(struct control *control, struct control_workload *workload,
                       boot_ms_t boot_ms)
{
    workload->is_steady = false;
    if (boot_ms >= workload->due_boot_ms)
        return;
    workload_unschedule(control, workload);
    workload->due_boot_ms = boot_ms;
    RB_INSERT(control_due, &control->due, workload);
}

size_t parse_cost_bytes(struct bytes body)
{
    size_t commas_count = 0;
    for (size_t at = 0; at < body.size_bytes;) {
        commas_count += body.data[at] == ',';
        at = body.data[at] == '"' ? json_skip_string(body, at) : at + 1;
    }
    return (size_t)max_u64(body.size_bytes, commas_count * VALUE_BYTES);
}

bool workload_must_pause(const struct reconcile_context *ctx, struct control_workload *workload,
                         size_t run_bytes_before)
{
    if (ctx->control->run_bytes - run_bytes_before <= RUN_BYTES_MAX)
        return false;
    workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + SLOTS_PAUSE_MS);
    return true;
}

void workload_unschedule(struct control *control, struct control_workload *workload)
{
    workload->is_steady = false;
    if (workload->due_boot_ms != BOOT_MS_NEVER)
        RB_REMOVE(control_due, &control->due, workload);
    workload->due_boot_ms = BOOT_MS_NEVER;
}

void workload_note_reconciled(struct control *control, struct control_workload *workload)
{
    if (workload->reconciled_position != 0)
        TAILQ_REMOVE(&control->reconciled, workload, reconciled);
    TAILQ_INSERT_TAIL(&control->reconciled, workload, reconciled);
    workload->reconciled_position = ++control->reconciles_count;
}

void control_each_reconciled(const struct control *control, uint64_t *position,
                             control_workload_visit visit, void *context)
{
    const struct control_workload *first = NULL, *workload = NULL;
    TAILQ_FOREACH_REVERSE(workload, &control->reconciled, control_reconciled, reconciled)
    {
        if (workload->reconciled_position <= *position)
            break;
        first = workload;
    }
    *position = control->reconciles_count;
    for (workload = first; workload != NULL; workload = TAILQ_NEXT(workload, reconciled))
        visit(context, workload->key, workload->uid);
}

void workload_insert(struct control *control, struct control_workload *workload,
                     const uint8_t uid[static 16], const char *key)
{
    ARRAY_COPY(workload->uid, uid);
    workload->key = mem_strdup(key);
    workload->due_boot_ms = BOOT_MS_NEVER;
    RB_INIT(&workload->pods);
    ASSERT(RB_INSERT(control_workloads, &control->workloads, workload) == NULL);
    ASSERT(RB_INSERT(control_names, &control->names, workload) == NULL);
    RB_INSERT(control_unfinished, &control->unfinished, workload);
}

void workload_set_finished(struct control *control, struct control_workload *workload,
                           bool is_finished)
{
    const bool is_placed =
        !is_finished && workload->slots_count > 0 &&
        (workload->is_placed || workload->occupancy != 0 || workload->controller->keeps_templates);
    if (is_placed && !workload->is_placed)
        RB_INSERT(control_placed, &control->placed, workload);
    else if (!is_placed && workload->is_placed)
        RB_REMOVE(control_placed, &control->placed, workload);
    workload->is_placed = is_placed;
    if (workload->is_finished == is_finished)
        return;
    workload->is_finished = is_finished;
    control->finished_count += is_finished ? 1 : (size_t)-1;
    if (is_finished)
        RB_REMOVE(control_unfinished, &control->unfinished, workload);
    else
        RB_INSERT(control_unfinished, &control->unfinished, workload);
}

void workload_remove(struct control *control, struct control_workload *workload)
{
    workload_set_finished(control, workload, true);
    control->finished_count--;
    RB_REMOVE(control_workloads, &control->workloads, workload);
    RB_REMOVE(control_names, &control->names, workload);
    if (workload->is_awaiting)
        LIST_REMOVE(workload, awaiting);
    if (workload->reconciled_position != 0)
        TAILQ_REMOVE(&control->reconciled, workload, reconciled);
    place_account_close(&workload->account);
    workload_unschedule(control, workload);
}

struct control_workload *workloads_due_from(const struct control *control, boot_ms_t boot_ms)
{
    struct control_due due = control->due;
    struct control_workload first;
    first.due_boot_ms = boot_ms;
    memset(first.uid, 0, sizeof(first.uid));
    return RB_NFIND(control_due, &due, &first);
}

void workloads_schedule_unsettled(struct control *control, boot_ms_t boot_ms)
{
    UNFINISHED_FOREACH (workload, control, "") {
        workload->is_contended = !workload->settled;
        if (!workload->settled)
            workload_schedule(control, workload, boot_ms);
        else if (workload->has_rules) /* Not urgent, so stagger these reconciliations. */
            workload_schedule(control, workload,
                              boot_ms + (boot_ms_t)WITH_RULES_SPREAD_MS * workload->uid[0]);
    }
}

struct control_workload *workloads_from(const struct control *control, const char *key)
{
    struct control_workload first = {.uid = {0}};
    struct control_names names = control->names;
    memcpy(&first.key, &key, sizeof(first.key)); /* Drops const; the search does not write. */
    return RB_NFIND(control_names, &names, &first);
}

void workloads_schedule_by_key(struct control *control, const char *key, boot_ms_t boot_ms)
{
    NAMESAKES_FOREACH (workload, control, key)
        workload_schedule(control, workload, boot_ms);
}

bool namespace_has_workloads(const struct control *control, const struct model_kind_info *kind,
                             const char *key)
{
    struct model_key parsed;
    if (model_key_parse(key, &parsed))
        WORKLOADS_FOREACH (workload, control, MODEL_KEY_PREFIX(kind, parsed.namespace_name))
            return true;
    return false;
}

struct control_workload *workloads_after(const struct control_workload *workload)
{
    struct control_workload *next = NULL;
    memcpy(&next, &workload, sizeof(next)); /* Drops const; RB_NEXT does not write. */
    return RB_NEXT(control_names, NULL, next);
}

struct control_workload *unfinished_from(const struct control *control, const char *key)
{
    struct control_workload first = {.uid = {0}};
    struct control_unfinished unfinished = control->unfinished;
    memcpy(&first.key, &key, sizeof(first.key));
    return RB_NFIND(control_unfinished, &unfinished, &first);
}

struct control_workload *unfinished_after(const struct control_workload *workload)
{
    struct control_workload *next = NULL;
    memcpy(&next, &workload, sizeof(next));
    return RB_NEXT(control_unfinished, NULL, next);
}

struct control_workload *placed_from(const struct control *control, const uint8_t uid[static 16])
{
    struct control_workload key;
    struct control_placed placed = control->placed;
    ARRAY_COPY(key.uid, uid);
    return RB_NFIND(control_placed, &placed, &key);
}

struct control_workload *placed_after(const struct control_workload *workload)
{
    struct control_workload *next = NULL;
    memcpy(&next, &workload, sizeof(next));
    return RB_NEXT(control_placed, NULL, next);
}

uint64_t workload_holder(const struct control_view *view, const struct control_workload *workload)
{
    return unfinished_pod_node(view->store, workload->uid);
}

uint64_t workload_predecessor_holder(const struct control *control, const struct control_view *view,
                                     const struct control_workload *workload)
{
    uint64_t node = 0;
    NAMESAKES_FOREACH (other, control, workload->key)
        if (node == 0 && other != workload && other->deleted)
            node = workload_holder(view, other);
    return node;
}

bool workload_has_pods(const struct control_workload *workload)
{
    return !RB_EMPTY(&workload->pods);
}

void workload_note_awaiting(struct control *control, struct control_workload *workload)
{
    if (workload->is_awaiting)
        LIST_REMOVE(workload, awaiting);
    workload->is_awaiting = workload->awaits_capacity;
    if (workload->is_awaiting)
        LIST_INSERT_HEAD(&control->awaiting, workload, awaiting);
}

void workloads_capacity_freed(struct control *control, boot_ms_t boot_ms)
{
    struct control_workload *workload = NULL;
    LIST_FOREACH (workload, &control->awaiting, awaiting)
        workload_schedule(control, workload, boot_ms);
}

/* Delay that batches the changes for one plan, whose cost grows with the number of members. */
#define QUEUE_COALESCE_MS    1
#define QUEUE_MEMBERS_PER_MS 20

void queue_schedule(struct control *control, boot_ms_t now_boot_ms)
{
    if (!place_queue_is_empty(control->queue) || control->is_reserved)
        control->queue_due_boot_ms =
            min_u64(control->queue_due_boot_ms, now_boot_ms + QUEUE_COALESCE_MS +
                                                    control->members_count / QUEUE_MEMBERS_PER_MS);
}

void control_status_changed(struct control *control, uint64_t node, boot_ms_t now_boot_ms)
{
    place_queue_node_changed(control->queue, node);
    queue_schedule(control, now_boot_ms);
}

void workload_set_settled(struct control_workload *workload, bool settled)
{
    workload->settled = settled;
}

void workload_set_contended(struct control_workload *workload, bool is_contended)
{
    workload->is_contended = is_contended;
}

void workload_set_steady(struct control_workload *workload, uint32_t ready_count)
{
    ASSERT(workload->settled && workload->complete);
    workload->is_steady = true;
    workload->ready_count = ready_count;
}

bool slot_is_released(const struct control_workload *workload, enum wire_assignment_state state)
{
    if (state == WIRE_ASSIGNMENT_STATE_SUCCEEDED) /* The next attempt runs the rank again. */
        return workload->is_gang;
    return state == WIRE_ASSIGNMENT_STATE_FAILED && !workload->controller->failed_keeps_slot;
}

#define ASSIGNMENTS_COALESCE_MS_MAX 250

/* Delay that batches membership changes. It grows with the number of pending slots, so that
 * reconciling (a microsecond per slot) takes at most 2% of the time. */
#define MEMBERS_COALESCE_MS     50
#define MEMBERS_COALESCE_MS_MAX 5000
#define MEMBERS_SLOTS_PER_MS    20

/* Returns how long to batch assignment changes. Larger workloads wait longer, to keep CPU usage
 * below 0.5%: reconciling costs about 1 us per slot, and each starting pod changes three times. An
 * overloaded node waits longer, as it does for the offers of its peers. */
static uint64_t coalesce_ms(const struct control *control, const struct control_workload *workload)
{
    uint64_t ms = ASSIGNMENTS_COALESCE_MS + (workload->slots_count + workload->nodes_count) / 5;
    return min_u64(ms, ASSIGNMENTS_COALESCE_MS_MAX) * (1 + control->congestion);
}

void control_assignments_changed(struct control *control, const uint8_t workload_uid[static 16],
                                 boot_ms_t now_boot_ms)
{
    struct control_workload *workload = workload_find(control, workload_uid);
    if (workload != NULL)
        workload_schedule(control, workload, now_boot_ms + coalesce_ms(control, workload));
}

void control_members_changed(struct control *control, boot_ms_t now_boot_ms)
{
    control_status_changed(control, 0, now_boot_ms);
    control->balance.members_changed = true;
    if (control->balance.due_boot_ms > now_boot_ms + BALANCE_BEGIN_MS)
        control->balance.due_boot_ms = now_boot_ms + BALANCE_BEGIN_MS;
    uint64_t slots_count = 0;
    UNFINISHED_FOREACH (workload, control, "")
        slots_count += workload->settled ? 0 : workload->slots_count;
    const uint64_t ms = min_u64(max_u64(slots_count / MEMBERS_SLOTS_PER_MS, MEMBERS_COALESCE_MS),
                                MEMBERS_COALESCE_MS_MAX);
    workloads_schedule_unsettled(control, now_boot_ms + ms * (1 + control->congestion));
}

bool workload_reached_or_schedule(const struct reconcile_context *ctx,
                                  struct control_workload *workload, boot_ms_t boot_ms)
{
    if (ctx->view->now.boot_ms < boot_ms)
        workload_schedule(ctx->control, workload, boot_ms);
    return ctx->view->now.boot_ms >= boot_ms;
}

void workload_set_offer(struct control_workload *workload, uint32_t ordinal,
                        struct control_offer offer)
{
    ASSERT(ordinal < workload->slots_count);
    if (workload->offers == NULL)
        workload->offers = MEM_NEW_ARRAY(struct control_offer, workload->slots_count);
    workload->offers[ordinal] = offer;
}

void offers_forget(struct control_workload *workload)
{
    mem_free(workload->offers);
    workload->offers = NULL;
}
