#include "once.h"

#include "control_internal.h"
#include "permits.h"
#include "where.h"

/* Retry delay after a rejected write, and polling interval for changes that raise no event. */
#define RETRY_MS 1000
/* How soon the holder checks whether its promise is on the disk. */
#define DISK_LOOK_MS 5
/* The last writes of a node that left arrive within this time. */
#define LEFT_MS 5000
/* A partitioned node forgets all others after a day, and then no longer knows that it is in the
 * minority. No verdict is therefore written about an absence older than this. */
#define ABSENCE_MS_MAX (UINT64_C(12) * 3600 * 1000)

/* ---- the local pod */

void once_note_status(struct control_pod *pod, const struct wire_claim *status)
{
    struct once_pod *once = &pod->once;
    once->has_waited = once->has_waited || status->state == WIRE_CLAIM_STATE_WAITING;
    once->has_run = once->has_run || status->state == WIRE_CLAIM_STATE_RUNNING ||
                    status->state == WIRE_CLAIM_STATE_SUCCEEDED ||
                    status->state == WIRE_CLAIM_STATE_FAILED;
    for (size_t i = 0; i < status->containers_count; i++)
        once->has_run = once->has_run || status->containers[i].started_wall_ms != 0 ||
                        status->containers[i].last_reason.size_bytes != 0;
}

/* Returns false only if it is certain that no container of the pod has started. */
static bool may_have_run(const struct control_pod *pod)
{
    if (pod->intent_until_boot_ms != BOOT_MS_NEVER)
        return false;
    return !pod->once.is_permitted || !pod->once.has_waited || pod->once.has_run;
}

void once_note_gone(const struct control_pod *pod)
{
    if (pod->once.is_permitted && !may_have_run(pod))
        pod->workload->once.is_returned = true;
}

static void look_again(const struct reconcile_context *scene, struct control_workload *workload,
                       uint64_t ms)
{
    workload_due(scene->control, workload, scene->view->now.boot_ms + ms);
}

static bool has_verdict(const struct store *store, const struct control_workload *workload)
{
    json_t *verdict = verdict_read(store, workload, 0);
    bool found = verdict != NULL;
    json_decref(verdict);
    return found;
}

static void explain_wait(const struct reconcile_context *scene, const struct control_pod *pod,
                         uint64_t holder)
{
    const struct wire_claim *now =
        store_claim(scene->view->store, scene->control->config.node, pod->uid);
    struct buf text = BUF_INIT;
    buf_append_text(&text, "it must not run twice, so it waits for unreachable node ");
    why_name_node(scene->view, holder, &text);
    buf_append_text(&text, " to confirm that it has not started there");
    if (now != NULL && !is_text(now->message, buf_text(&text))) {
        struct wire_claim claim = *now;
        claim.reason = text_bytes("WaitingForNode");
        claim.message = text_bytes(buf_text(&text));
        (void)pod_publish(scene, &claim, NULL, 0);
    }
    buf_fini(&text);
}

/* Records the start. The pod then waits until its assignment, which is written next, is durable. */
static void use_permit(const struct reconcile_context *scene, struct control_pod *pod,
                       struct permit *permit)
{
    permit->is_used = true;
    memcpy(permit->pod_uid, pod->uid, sizeof(permit->pod_uid));
    if (!permit_write(scene, pod->workload, permit))
        return;
    struct wire_claim claim =
        *store_claim(scene->view->store, scene->control->config.node, pod->uid);
    claim.reason = claim.message = text_bytes("");
    pod->once.is_permitted = true;
    pod_await_disk(scene->control, pod, pod_publish(scene, &claim, NULL, 0));
}

bool once_may_start(const struct reconcile_context *scene, struct control_workload *workload,
                    struct control_pod *pod)
{
    if (!workload->once.applies || pod->once.is_permitted)
        return true;
    struct permit permit = permit_read(scene->view->store, workload);
    bool is_ours = permit.holder == scene->control->config.node;
    /* The Pod may come from an older agent, which never hands a permit over. */
    bool needs_none = !permit.is_recorded && !is_ours && scene->view->has_old_members;
    if (is_ours && permit.is_recorded && permit.next == 0 && !permit.is_used)
        use_permit(scene, pod, &permit);
    else if (!needs_none && member_of(scene->view, permit.holder) == NULL)
        explain_wait(scene, pod, permit.holder);
    permit_fini(&permit);
    look_again(scene, workload, RETRY_MS);
    return needs_none;
}

/* ---- the holder of the permit */

struct claimants {
    uint64_t self;
    struct held started; /* A started pod; the local one if there are several. */
    struct held waiting; /* The best pod that has not started. */
};

static bool note_claimant(void *context, const struct store_claim_brief *claim)
{
    struct claimants *claimants = context;
    const struct held held = held_of(claim);
    if (held.state != WIRE_CLAIM_STATE_INTENT) {
        if (!claimants->started.present || held.node == claimants->self)
            claimants->started = held;
    } else if (!held.awaited && (!claimants->waiting.present ||
                                 held_better(&held, &claimants->waiting, held.template_hash))) {
        claimants->waiting = held;
    }
    return true;
}

static bool takes_permits(const struct control_member *member)
{
    return member != NULL && member->record->schema >= CONTROL_SCHEMA_PERMITS;
}

/* Returns the node that should get the unused permit, or 0 to keep it. */
static uint64_t choose_next(const struct reconcile_context *scene,
                            const struct claimants *claimants)
{
    const struct control_view *view = scene->view;
    const struct control_member *self = member_of(view, claimants->self);
    uint64_t node = claimants->waiting.node;
    if (claimants->waiting.present)
        return node != claimants->self && takes_permits(member_of(view, node)) ? node : 0;
    bool is_drained = self != NULL && place_repels(self->record);
    for (size_t i = 0; i < view->members_count && is_drained; i++)
        if (!place_repels(view->members[i].record) && takes_permits(&view->members[i]))
            return view->members[i].node;
    return 0;
}

/* Completes a handover once the promise is durable. The next holder acts as soon as it learns of
 * the handover, which may be before that is on this node's disk. The promise prevents this node
 * from giving the permit to another node after a crash. */
static void keep_promise(const struct reconcile_context *scene, struct control_workload *workload,
                         struct permit *permit)
{
    struct once_state *once = &workload->once;
    /* `disk_requested` now includes the promise. */
    bool is_counted = scene->view->now.boot_ms > once->promised_boot_ms;
    if (is_counted && once->promise_sequence == 0)
        once->promise_sequence = scene->view->disk_asked;
    if (!is_counted || scene->view->disk_reached < once->promise_sequence) {
        look_again(scene, workload, disk_is_stuck(scene) ? RETRY_MS : DISK_LOOK_MS);
        return;
    }
    permit->holder = permit->next;
    permit->next = 0;
    if (!permit_write(scene, workload, permit))
        look_again(scene, workload, RETRY_MS);
}

/* Returns the final status of the pod that used the local permit, or NULL if it has not
 * finished. */
static json_t *end_of(const struct reconcile_context *scene, const struct permit *permit)
{
    const struct control_pod *pod = pod_find(scene->control, permit->pod_uid);
    const struct wire_claim *claim =
        store_claim(scene->view->store, permit->holder, permit->pod_uid);
    if (pod == NULL || claim == NULL ||
        (claim->state == WIRE_CLAIM_STATE_INTENT && !pod->once.is_permitted))
        return once_status_failed(scene->view, permit->holder, "ContainerStatusUnknown",
                                  "the node lost the pod, which may already have run");
    bool is_stopped = claim->state == WIRE_CLAIM_STATE_STOPPING && may_have_run(pod);
    return pod->finished || is_stopped ? once_status_of_claim(scene->view, claim) : NULL;
}

/* Returns true if `permit` has changed. */
static bool advance(const struct reconcile_context *scene, struct control_workload *workload,
                    const struct claimants *claimants, struct permit *permit)
{
    if (permit->status != NULL)
        return false;
    if (permit->is_used && workload->once.is_returned) {
        permit->is_used = false;
        return true;
    }
    if (permit->is_used) {
        permit->status = end_of(scene, permit);
        return permit->status != NULL;
    }
    workload->once.is_returned = false;
    permit->next = choose_next(scene, claimants);
    workload->once.promised_boot_ms = scene->view->now.boot_ms;
    workload->once.promise_sequence = 0;
    return permit->next != 0 || !permit->is_recorded;
}

static void hold(const struct reconcile_context *scene, struct control_workload *workload,
                 const struct claimants *claimants, struct permit *permit)
{
    /* A node that lost its state first learns what it had recorded. */
    bool is_informed = permit->is_recorded || scene->view->may_heal ||
                       workload->submitted_until_boot_ms > scene->view->now.boot_ms;
    if (permit->next != 0) {
        keep_promise(scene, workload, permit);
    } else if (is_informed && (advance(scene, workload, claimants, permit) || permit->is_stale)) {
        if (!permit_write(scene, workload, permit))
            look_again(scene, workload, RETRY_MS);
        else if (!permit->is_used)
            workload->once.is_returned = false;
    }
}

/* Records a pod that started without a permit, because some agent runs an older version. */
static void adopt(const struct reconcile_context *scene, struct control_workload *workload,
                  const struct held *started, struct permit *permit)
{
    permit->holder = started->node;
    permit->next = 0;
    permit->is_used = true;
    memcpy(permit->pod_uid, started->pod_uid, sizeof(permit->pod_uid));
    if (!permit_write(scene, workload, permit))
        look_again(scene, workload, RETRY_MS);
}

/* ---- the other nodes */

/* Returns the final status of a pod whose node is gone. The pod may have finished without its node
 * recording that. */
static json_t *status_of_lost(const struct control_view *view, const struct held *started,
                              uint64_t holder, bool is_removed)
{
    const struct wire_claim *claim = started->present && held_finished(started)
                                         ? store_claim(view->store, started->node, started->pod_uid)
                                         : NULL;
    if (claim != NULL)
        return once_status_of_claim(view, claim);
    return once_status_failed(view, holder, STORE_REASON_NODE_LOST,
                              is_removed ? "the node was removed from the cluster"
                                         : "the node did not return in time");
}

/* Fails the Pod if the permit's holder is gone. Only the coordinator writes the verdict, and only
 * if it is not in a minority. */
static void watch_holder(const struct reconcile_context *scene, struct control_workload *workload,
                         const struct held *started, const struct permit *permit)
{
    const struct control_view *view = scene->view;
    /* An older agent starts a pod without the permit. */
    uint64_t holder = started->present && !permit->is_used ? started->node : permit->holder;
    if (!permit->is_recorded && view->has_old_members)
        return;
    const struct control_node node = absences_find_node(view, holder);
    const struct store_object *object = store_object_by_uid(view->store, workload->uid);
    bool is_removed = node.presence == CONTROL_NODE_REMOVED;
    if (object == NULL || (!is_removed && node.presence != CONTROL_NODE_UNREACHABLE))
        return;
    boot_ms_t end_boot_ms =
        is_removed ? node.since_boot_ms + LEFT_MS : absences_end(workload, &node);
    if (view->now.boot_ms < end_boot_ms) {
        workload_due(scene->control, workload, end_boot_ms);
        return;
    }
    if (view->now.boot_ms > end_boot_ms + ABSENCE_MS_MAX)
        return;
    look_again(scene, workload, RETRY_MS);
    if (!view->may_heal || view->is_minority ||
        task_first_node(view, object) != scene->control->config.node)
        return;
    json_t *status = status_of_lost(view, started, holder, is_removed);
    verdict_write(
        scene, workload, 0,
        json_pack("{s:O, s:o}", "result", json_object_get(status, "phase"), "status", status));
}

bool once_awaits(const struct control_view *view, const struct control_workload *workload,
                 uint64_t node)
{
    struct permit permit = permit_read(view->store, workload);
    bool awaits = (permit.holder == node || (!permit.is_recorded && !view->has_old_members)) &&
                  permit.status == NULL && !has_verdict(view->store, workload);
    permit_fini(&permit);
    return awaits;
}

/* ---- every node */

/* Stops the local pods, except the one that used the permit (`kept_uid`, or NULL). */
static void stop_others(const struct reconcile_context *scene,
                        const struct control_workload *workload, const uint8_t *kept_uid)
{
    struct control_pod *pod = workload_pods_first(workload);
    while (pod != NULL) {
        uint8_t uid[16];
        memcpy(uid, pod->uid, sizeof(uid));
        if (!pod->finished && (kept_uid == NULL || memcmp(kept_uid, uid, sizeof(uid)) != 0))
            pod_stop(scene, pod, "the Pod has already run or failed and will not run again", false);
        pod = workload_pods_after(workload, uid);
    }
}

/* Returns true if the pod with the permit may start or continue. */
static bool is_live(const struct reconcile_context *scene, const struct permit *permit)
{
    const struct control_pod *pod = pod_find(scene->control, permit->pod_uid);
    return permit->status == NULL && pod != NULL &&
           (pod->once.is_permitted || pod->intent_until_boot_ms == BOOT_MS_NEVER);
}

bool once_tend(const struct reconcile_context *scene, struct control_workload *workload)
{
    const struct store *store = scene->view->store;
    struct claimants claimants = {.self = scene->control->config.node};
    struct permit permit = permit_read(store, workload);
    bool is_given_up = permit.is_deleted || has_verdict(store, workload);
    bool is_ours = permit.holder == claimants.self;
    store_each_claim_brief_of(store, workload->uid, note_claimant, &claimants);
    const struct held *started = &claimants.started;
    bool adopts = started->present && !permit.is_used &&
                  (started->node == claimants.self || (is_ours && scene->view->has_old_members));
    if (!is_given_up && adopts)
        adopt(scene, workload, started, &permit);
    else if (!is_given_up && is_ours)
        hold(scene, workload, &claimants, &permit);
    else if (!is_given_up && permit.status == NULL)
        watch_holder(scene, workload, started, &permit);
    permit_fini(&permit);

    permit = permit_read(store, workload); /* A write may have been rejected. */
    workload->once.has_ended = is_given_up || permit.status != NULL;
    workload->once.holds_unused =
        !is_given_up && !permit.is_used && permit.holder == claimants.self;
    bool is_closed = is_given_up || permit.is_used ||
                     (!started->present && once_is_abandoned(scene->view, &permit));
    if (is_closed)
        stop_others(scene, workload,
                    !is_given_up && is_live(scene, &permit) ? permit.pod_uid : NULL);
    permit_fini(&permit);
    return is_closed;
}

void once_restrain(const struct reconcile_context *scene, const struct slot_claims *slot,
                   bool is_closed, struct slot_wish *wish)
{
    const struct control_pod *pod =
        slot->own.present ? pod_find(scene->control, slot->own.pod_uid) : NULL;
    if (!is_closed)
        return;
    wish->fill = SLOT_FILL_WAIT;
    wish->beside = false;
    /* An edit replaces only a pod that is stuck before its start, for example with a wrong
     * image. */
    wish->instead = wish->instead && pod != NULL && (slot->own.moves || !may_have_run(pod));
}

size_t once_permits_held(const struct control *control)
{
    size_t count = 0;
    for (const struct control_workload *workload = workloads_first(control); workload != NULL;
         workload = workloads_after(workload))
        count += workload->once.holds_unused && !workload->deleted;
    return count;
}
