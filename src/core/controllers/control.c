/* The entry points of the controllers. A change marks the workloads that it concerns as due, and
 * `control_run` reconciles them (reconcile/reconcile.c) within a budget of work. */
#include "controllers/control.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/finished.h"
#include "model/pod/identity.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/leases/lease_stops_counter.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/template_retention.h"
#include "src/core/controllers/volumes/binding.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "src/core/controllers/workloads/workload.h"

/* Poll interval for a workload that is frozen by a quarantine. No event reports the end of the
 * quarantine. */
#define FROZEN_RETRY_MS 5000
/* After a node leaves, its running pods are replaced before its finished ones are examined. */
#define FINISHED_DELAY_MS 3000
/* A lost pod is likely to fall to this node if `place_expected_rank` is below this. The estimate
 * ignores which nodes already have a replica. Even if a quarter of them do, the node that takes the
 * pod is below this rank in all but one of 100,000 cases. */
#define LIKELY_RANK 16
/* The controllers are behind if a workload has been due for this long. */
#define BACKLOG_MS 100
/* The due time of an urgent workload, which goes before all others. */
#define DUE_FIRST 0

struct control *control_new(const struct control_config *config)
{
    ASSERT(config->node != 0 && config->generation != 0);
    struct control *control = MEM_NEW(struct control);
    control->config = *config;
    /* The capacity belongs to the allocator. Clear this copy, so that nothing relies on it. */
    control->config.capacity = (struct wire_resources){.pods = 0};
    control->allocator_changed = true;
    prng_seed(&control->prng, config->seed);
    place_allocator_init(&control->allocator, &config->capacity);
    control->allocator.forbidden = config->forbidden;
    TEXT_COPY(control->allocator.userns_problem, string_or_empty(config->userns_problem));
    control->config.userns_problem = NULL;
    control->queue = place_queue_new();
    control->queue_due_boot_ms = control->balance.due_boot_ms = BOOT_MS_NEVER;
    control->balance.members_changed = true;
    RB_INIT(&control->workloads);
    TAILQ_INIT(&control->idle);
    TAILQ_INIT(&control->with_rules);
    TAILQ_INIT(&control->reconciled);
    RB_INIT(&control->names);
    RB_INIT(&control->due);
    RB_INIT(&control->pods);
    TAILQ_INIT(&control->waiting);
    TAILQ_INIT(&control->queries);
    TAILQ_INIT(&control->leases);
    control->releases_due_boot_ms = BOOT_MS_NEVER;
    control->replication = replication_new();
    attachments_init(&control->attachments);
    return control;
}

void control_free(struct control *control)
{
    if (control == NULL)
        return;
    struct control_workload *workload = NULL;
    retention_take_displaced(control);
    changes_clear(control);
    mem_free(control->changes);
    mem_free(control->changed_nodes);
    pods_free(control);
    leases_free(control);
    while ((workload = RB_ROOT(&control->names)) != NULL)
        workload_free(control, workload);
    place_queue_free(control->queue);
    volumes_fini(control);
    replication_free(control->replication);
    attachments_fini(&control->attachments);
    tasks_fini(&control->tasks);
    autoscalers_fini(&control->autoscalers);
    hooks_fini(&control->hooks);
    reviews_fini(&control->reviews);
    mem_free(control->balance.known);
    place_allocator_fini(&control->allocator);
    mem_free(control);
}

/* ---- Change notifications */

void control_assignment_received(struct control *control, const struct wire_assignment *assignment,
                                 boot_ms_t now_boot_ms)
{
    const bool has_ended =
        assignment->state == WIRE_ASSIGNMENT_STATE_RELEASED || state_is_finished(assignment->state);
    struct model_key key;
    /* A pod's assignment can arrive before its workload. The controllers rely on every entry to
     * have the key of a workload. */
    if (!has_ended && workload_find(control, assignment->slot.workload_uid) == NULL &&
        model_workload_key(assignment->workload_key, &key))
        (void)workload_ensure(control, assignment->slot.workload_uid, MODEL_KEY_TEXT(&key));
    lease_stops_observe(control, assignment);
    turns_observe(control, assignment);
    /* The pod's stored Pod object, its mirror, is tracked as a workload under the pod's UID. */
    if (has_ended)
        control_assignments_changed(control, assignment->pod_uid, now_boot_ms);
    control_assignments_changed(control, assignment->slot.workload_uid, now_boot_ms);
}

struct node_change {
    struct control *control;
    boot_ms_t now_boot_ms;
};

/* After a mass failure, reconciling every affected workload takes seconds. Those whose lost pods
 * are likely to fall to this node go first. */
static void schedule_workload(void *context, const uint8_t workload_uid[static 16],
                              uint32_t ordinal)
{
    const struct node_change *node_change = context;
    struct control *control = node_change->control;
    struct control_workload *workload = workload_find(control, workload_uid);
    if (workload == NULL || workload->is_finished)
        return;
    const bool goes_first = control->members_count > 2 * LIKELY_RANK &&
                            place_expected_rank(workload_uid, ordinal, control->config.node,
                                                control->members_count) < LIKELY_RANK;
    workload_schedule(control, workload, goes_first ? DUE_FIRST : node_change->now_boot_ms);
}

void control_node_changed(struct control *control, const struct store *store, uint64_t node,
                          boot_ms_t now_boot_ms)
{
    struct node_change node_change = {.control = control, .now_boot_ms = now_boot_ms};
    store_each_workload_of_node(store, node, schedule_workload, &node_change);
    bool is_needed = control->finished_count > 0;
    for (size_t i = 0; i < control->changed_nodes_count; i++)
        is_needed &= control->changed_nodes[i] != node;
    if (is_needed) {
        MEM_GROW(control->changed_nodes, control->changed_nodes_count,
                 control->changed_nodes_capacity);
        control->changed_nodes[control->changed_nodes_count++] = node;
    }
}

void control_wake_finished(struct control *control, const struct store *store, uint64_t node,
                           boot_ms_t now_boot_ms)
{
    if (control->finished_count > 0)
        STORE_NODE_ASSIGNMENTS_FOREACH (assignment, store, node) {
            struct control_workload *mirror = workload_find(control, assignment->pod_uid);
            if (mirror != NULL && mirror->is_finished)
                workload_schedule(control, mirror, now_boot_ms + FINISHED_DELAY_MS);
        }
}

/* Examines the finished pods of nodes that have changed. Nothing has to be done about them while
 * their node is merely unreachable, so such a node stays in the list until it returns or is gone
 * for good. */
static void review_changed_nodes(struct control *control, const struct control_view *view)
{
    size_t count = 0;
    for (size_t i = 0; i < control->changed_nodes_count; i++) {
        const uint64_t node = control->changed_nodes[i];
        const enum control_presence presence = node_find(view, node).presence;
        if (presence == CONTROL_NODE_UNREACHABLE)
            control->changed_nodes[count++] = node;
        else if (presence != CONTROL_NODE_PRESENT)
            control_wake_finished(control, view->store, node, view->now.boot_ms);
    }
    control->changed_nodes_count = count;
}

/* ---- Requests from peers */

static bool offer_is_taken(const struct control_view *view, const struct control_workload *workload,
                           const struct wire_offer *offer)
{
    const struct vacancy *vacancy =
        vacancy_find(workload, offer->slot.ordinal, workload->template_hash);
    STORE_BRIEFS_FOREACH (assignment, view->store, .slot = &offer->slot) {
        if (slot_is_released(workload, assignment->state) ||
            (vacancy != NULL && vacancy->overlaps &&
             assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING))
            continue;
        bool moves =
            assignment->wants_move || pod_must_leave_node(view, workload, workload->spec,
                                                          assignment->node, assignment->pod_uid);
        if (!workload_may_overlap(workload) ||
            (assignment->template_hash == workload->template_hash && !moves))
            return true;
    }
    return false;
}

/* Accepts, declines or ignores an offer. If it is ignored, the peer continues after
 * OFFER_RETRY_MS. */
static void handle_offer(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct wire_offer *offer)
{
    const struct control_view *view = ctx->view;
    const struct control_member *self = member_of(view, ctx->control->config.node);
    if (workload->deleted || !workload->spec_valid ||
        workload->generation != offer->object_generation ||
        !workload_has_slot(workload, offer->slot.ordinal) || self == NULL ||
        (offer->needs_admission && !admission_is_required(workload)))
        return;
    /* The slot may still have an old pod, whose node sent this offer because the new pod does not
     * fit there. */
    if (offer_is_taken(view, workload, offer) || workload_awaits_predecessor(ctx, workload) ||
        (offer->rebalance && !balance_accepts(ctx, workload, &offer->slot)))
        return;
    (void)pod_assign(ctx, workload, offer->slot.ordinal, workload->template_hash,
                     &(struct assign_options){.is_queued = true, .is_offered = true});
}

void control_offered(struct control *control, const struct control_view *view,
                     const struct wire_offer *offer, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_workload *workload = workload_find(control, offer->slot.workload_uid);
    if (workload == NULL || view->leaving || control->run_bytes > RUN_BYTES_MAX)
        return;
    size_t run_bytes = control->run_bytes;
    store_enter(view->store, workload->key);
    workload_refresh(&ctx, workload);
    /* Decoding the spec does not count against the budget for offers. */
    control->run_bytes = run_bytes;
    handle_offer(&ctx, workload, offer);
    workload_release_spec(control, workload);
    store_leave(view->store);
}

/* ---- Main loop */

/* An entry that an assignment has created has the key that the assignment named. If that was wrong,
 * the entry hides the workload that really has the UID, so this replaces it. Returns true if it
 * did. */
static bool replace_if_misnamed(const struct reconcile_context *ctx,
                                struct control_workload *workload)
{
    if (workload->hlc != 0 || workload->frozen || workload_has_pods(workload))
        return false;
    const struct store_object *object = store_object_by_uid(ctx->view->store, workload->uid);
    const struct model_kind_info *kind = object != NULL ? model_key_kind(object->key) : NULL;
    if (kind == NULL || !model_kind_is_workload(kind) || string_equal(object->key, workload->key))
        return false;
    MEM_AUTO char *wrong_key = mem_strdup(workload->key);
    workload_free(ctx->control, workload);
    workloads_schedule_by_key(ctx->control, wrong_key, ctx->view->now.boot_ms + 1);
    if (!model_is_revision(object->key, object->body))
        control_object_changed(ctx->control, object->uid, object->key, ctx->view->now.boot_ms + 1);
    return true;
}

/* Frees a deleted workload once none of its pods runs on any node. A newer workload of the same
 * name may then start. */
static void free_if_gone(const struct reconcile_context *ctx, struct control_workload *workload)
{
    bool known = workload->hlc != 0 || workload->frozen ||
                 (!workload->deleted && workload->slots_allocated_count > 0);
    if (known || workload_has_pods(workload) || workload_holder(ctx->view, workload) != 0)
        return;
    MEM_AUTO char *key = mem_strdup(workload->key);
    affinity_notify_dependents(ctx, workload);
    if (workload->deleted)
        history_delete(ctx, workload);
    workload_free(ctx->control, workload);
    workloads_schedule_by_key(ctx->control, key, ctx->view->now.boot_ms + 1);
}

/* If many workloads are overdue, moves to the front those that have a local pod to start or stop,
 * or a lease to renew. These must not wait behind the backlog. */
static void expedite_local_pods(struct control *control, const struct control_view *view)
{
    const boot_ms_t now_boot_ms = view->now.boot_ms;
    const struct control_workload *first = workloads_due_from(control, DUE_FIRST + 1);
    if (first == NULL || first->due_boot_ms + (view->has_backlog ? 0 : BACKLOG_MS) > now_boot_ms)
        return;
    PODS_FOREACH (pod, control)
        if ((pod->state == POD_ASSIGNED || pod_is_stopping(pod) || pod->lease != NULL) &&
            pod->workload->due_boot_ms <= now_boot_ms)
            workload_schedule(control, pod->workload, DUE_FIRST);
}

static void run_workload(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct control *control = ctx->control;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    workload_unschedule(control, workload);
    store_enter(ctx->view->store, workload->key);
    changes_hold(ctx);
    workload_reconcile(ctx, workload);
    store_leave(ctx->view->store);
    changes_release(ctx);
    if (workload->frozen)
        workload_schedule(control, workload, now_boot_ms + FROZEN_RETRY_MS);
    /* Defer work that is due now by a millisecond, so that the caller's loop terminates. */
    if (workload->due_boot_ms <= now_boot_ms) {
        workload_unschedule(control, workload);
        workload_schedule(control, workload, now_boot_ms + 1);
    }
    if (!replace_if_misnamed(ctx, workload))
        free_if_gone(ctx, workload);
}

/* Reconciles the workloads that are due, within the budget (docs/adr/0303). Urgent ones go first,
 * but cannot keep all others from running. */
static void run_workloads(const struct reconcile_context *ctx)
{
    struct control *control = ctx->control;
    const boot_ms_t until_boot_ms = ctx->view->has_backlog ? DUE_FIRST : ctx->view->now.boot_ms;
    expedite_local_pods(control, ctx->view);
    for (boot_ms_t from_boot_ms = DUE_FIRST;;) {
        struct control_workload *workload = workloads_due_from(control, from_boot_ms);
        if (workload == NULL || workload->due_boot_ms > until_boot_ms)
            return;
        const bool is_urgent = workload->due_boot_ms == DUE_FIRST;
        run_workload(ctx, workload);
        if (control->run_bytes <= RUN_BYTES_MAX)
            continue;
        if (!is_urgent)
            return;
        from_boot_ms = DUE_FIRST + 1;
    }
}

void control_run(struct control *control, const struct control_view *view,
                 const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    if (control->capacity_freed) {
        control->capacity_freed = false;
        control->capacity_freed_boot_ms = view->now.boot_ms;
        workloads_capacity_freed(control, view->now.boot_ms + ASSIGNMENTS_COALESCE_MS - 1);
        if (control->has_declined)
            control->requeued_boot_ms = view->now.boot_ms + ASSIGNMENTS_COALESCE_MS;
        control->has_declined = false;
    }
    control->run_bytes = 0;
    control->congestion = view->congestion;
    changes_hold(&ctx);
    replication_run(&ctx);
    changes_release(&ctx);
    changes_hold(&ctx);
    attachments_run(&ctx);
    changes_release(&ctx);
    tasks_run(&ctx);
    run_workloads(&ctx);
    queue_run(ctx);
    if (control->balance.members_changed)
        review_changed_nodes(control, view);
    balance_run(&ctx);
    if (control->releases_due_boot_ms <= view->now.boot_ms)
        leases_release_orphaned(&ctx);
    pods_status_flush(&ctx);
    control->run_bytes = 0;
}

bool control_has_work(const struct control *control, boot_ms_t now_boot_ms)
{
    return control->run_bytes > 0 || control->capacity_freed || control->allocator_changed ||
           control->balance.members_changed || control_deadline(control) <= now_boot_ms;
}

boot_ms_t control_deadline(const struct control *control)
{
    const struct control_workload *workload = workloads_due_from(control, 0);
    boot_ms_t boot_ms = workload != NULL ? workload->due_boot_ms : BOOT_MS_NEVER;
    boot_ms = min_u64(boot_ms, tasks_deadline(&control->tasks));
    boot_ms = min_u64(boot_ms, control->releases_due_boot_ms);
    boot_ms = min_u64(boot_ms, control->queue_due_boot_ms);
    boot_ms = min_u64(boot_ms, control->balance.due_boot_ms);
    boot_ms = min_u64(boot_ms, replication_deadline(control->replication));
    return min_u64(boot_ms, control->attachments.due_boot_ms);
}

void control_set_devices(struct control *control, const struct wire_resources *capacity)
{
    place_allocator_set_devices(&control->allocator, capacity);
    control->allocator_changed = control->capacity_freed = true;
}

struct bytes control_reserved_for(const struct control *control)
{
    return (struct bytes){control->reserved_for,
                          control->is_reserved ? sizeof(control->reserved_for) : 0};
}

const struct place_allocator *control_allocator(const struct control *control)
{
    return &control->allocator;
}

void control_measure_limits(const struct control *control, struct limits *limits)
{
    const size_t *counts = control->autoscalers.counts;
    uint64_t slots_count = 0;
    UNFINISHED_FOREACH (workload, control, "")
        if (workload->slots_count > slots_count && !workload->controller->runs_to_completion)
            slots_count = workload->slots_count;
    limits->of[LIMIT_REPLICAS] = (struct limit_usage){slots_count, SLOTS_MAX};
    limits->of[LIMIT_AUTOSCALER_SAMPLES] = (struct limit_usage){
        max_u64(counts[READING_USAGE], max_u64(counts[READING_RATE], counts[READING_GAUGE])),
        USAGES_MAX};
}

uint64_t control_reconciles_count(const struct control *control)
{
    return control->reconciles_count;
}

void control_validate(const struct control *control, const struct control_view *view)
{
    ASSERT(control->changes_count == 0 && control->displaced == NULL);
    place_allocator_validate(&control->allocator);
    workloads_validate(control);
    pods_validate(control, view);
    control_validate_steady(control, view);
}
