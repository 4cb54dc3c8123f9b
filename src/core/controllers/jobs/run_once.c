#include "src/core/controllers/jobs/run_once.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "src/core/controllers/jobs/run_once_permits.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/disk_wait.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

/* Retry delay after a rejected write, and polling interval for changes that raise no event. */
#define RETRY_MS 1000
/* Least poll interval while waiting for a permit handover to reach the disk. */
#define DISK_POLL_MS 5
/* How long to wait for the final writes of a node that has left. */
#define LEFT_MS 5000
/* The nodes write the verdict on a lost pod in turn. Each waits this much longer than the one
 * before it. */
#define VERDICT_TURN_MS 30000
/* A Pod is not failed once its node has been absent longer than this. After a day, a partitioned
 * node forgets its peers, and could mistake itself for the majority. */
#define ABSENCE_MS_MAX (UINT64_C(12) * 3600 * 1000)
/* The work budget that examining one slot uses; see RUN_BYTES_MAX. */
#define PERMIT_BYTES 1024

/* ---- The local pod */

void once_note_status(struct control_pod *pod, const struct wire_assignment *status)
{
    struct once_pod *once = &pod->once;
    once->has_waited = once->has_waited || status->state == WIRE_ASSIGNMENT_STATE_WAITING;
    once->has_run = once->has_run || status->state == WIRE_ASSIGNMENT_STATE_RUNNING ||
                    state_is_finished(status->state);
    for (size_t i = 0; i < status->containers_count; i++)
        once->has_run = once->has_run || status->containers[i].started_wall_ms != 0 ||
                        status->containers[i].last_reason.size_bytes != 0;
}

static void requeue_after(const struct reconcile_context *ctx, struct control_workload *workload,
                          uint64_t ms)
{
    workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + ms);
}

static bool has_verdict(const struct store *store, const struct control_workload *workload,
                        uint32_t ordinal)
{
    return verdict_read(store, workload, ordinal)->is_set;
}

static void explain_wait(const struct reconcile_context *ctx, const struct control_pod *pod,
                         uint64_t holder)
{
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, "it must not run twice, so it waits for unreachable node ");
    why_name_node(ctx->view, holder, &text);
    buf_append_text(&text, " to confirm that it has not started there");
    if (now != NULL && !bytes_equal_string(now->message, buf_text(&text))) {
        struct wire_assignment assignment = *now;
        assignment.reason = bytes_of_string("WaitingForNode");
        assignment_set_message(&assignment, CAUSE_NONE, bytes_of_string(buf_text(&text)));
        (void)pod_publish(ctx, &assignment, NULL, 0);
    }
}

/* Marks the permit as used by `pod`. The pod starts once its assignment, which is written next, is
 * durable. */
static void use_permit(const struct reconcile_context *ctx, struct control_pod *pod,
                       struct permit *permit)
{
    permit->is_used = true;
    ARRAY_COPY(permit->pod_uid, pod->uid);
    if (!permit_write(ctx, pod->workload, permit))
        return;
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    assignment.reason = bytes_of_string("");
    assignment_set_message(&assignment, CAUSE_NONE, bytes_of_string(""));
    pod->once.is_permitted = true;
    pod->workload->once.slots[pod->ordinal].is_returned = false;
    pod_await_disk(ctx->control, pod, pod_publish(ctx, &assignment, NULL, 0));
}

void once_prepare_start(const struct reconcile_context *ctx, struct control_pod *pod)
{
    struct control_workload *workload = pod->workload;
    if (!workload->runs_once || pod->once.is_permitted)
        return;
    permit_auto_t permit = permit_read(ctx->view->store, workload, pod->ordinal);
    bool is_ours = permit.holder == ctx->control->config.node;
    if (is_ours && permit.is_recorded && permit.next == 0 && !permit.is_used)
        use_permit(ctx, pod, &permit);
    else if (member_of(ctx->view, permit.holder) == NULL)
        explain_wait(ctx, pod, permit.holder);
    requeue_after(ctx, workload, RETRY_MS);
}

bool once_allows_start(const struct control_pod *pod)
{
    return !pod->workload->runs_once || (pod->once.is_permitted && pod->sequence == 0);
}

/* ---- The holder of the permit */

struct contenders {
    uint64_t self;
    struct pod_info started; /* A started pod; the local one if there are several. */
    struct pod_info waiting; /* The best pod that has not started. */
};

static bool is_drained(const struct reconcile_context *ctx)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    return self != NULL && place_has_no_execute_taint(self->record);
}

/* Returns the node that should get the unused permit, or 0 to keep it. */
static uint64_t choose_next(const struct reconcile_context *ctx,
                            const struct contenders *contenders)
{
    const struct control_view *view = ctx->view;
    uint64_t node = contenders->waiting.node;
    if (contenders->waiting.present)
        return node != contenders->self && member_of(view, node) != NULL ? node : 0;
    for (size_t i = 0; i < view->members_count && is_drained(ctx); i++)
        if (!place_has_no_execute_taint(view->members[i].record))
            return view->members[i].node;
    return 0;
}

/* Hands the permit to the promised node, once the promise is on disk. That node may act at once, so
 * after a crash this node must remember not to give the permit to another. */
static void complete_handover(const struct reconcile_context *ctx,
                              struct control_workload *workload, struct permit *permit)
{
    struct once_slot *once = &workload->once.slots[permit->ordinal];
    /* `disk_requested` lacks the writes of the current reconciliation. The disk sequence number
     * that covers the promise can therefore be read only in a later one. */
    bool is_counted = ctx->view->now.boot_ms > once->promised_boot_ms;
    if (is_counted && once->promise_sequence == 0)
        once->promise_sequence = ctx->view->disk_requested;
    if (!is_counted || ctx->view->disk_reached < once->promise_sequence) {
        uint64_t poll_ms = DISK_POLL_MS + (ctx->view->now.boot_ms - once->promised_boot_ms) / 8;
        requeue_after(ctx, workload, disk_is_stuck(ctx) || poll_ms > RETRY_MS ? RETRY_MS : poll_ms);
        return;
    }
    permit->holder = permit->next;
    permit->next = 0;
    if (!permit_write(ctx, workload, permit))
        requeue_after(ctx, workload, RETRY_MS);
}

/* Returns the final status of the pod that used the local permit, or NULL if it has not
 * finished. */
static json_t *final_status(const struct reconcile_context *ctx,
                            const struct control_workload *workload, const struct permit *permit)
{
    const struct control_pod *pod = pod_find(ctx->control, permit->pod_uid);
    const struct wire_assignment *assignment =
        store_assignment(ctx->view->store, permit->holder, permit->pod_uid);
    if (pod == NULL || pod->workload != workload || assignment == NULL ||
        (assignment->state == WIRE_ASSIGNMENT_STATE_INTENT && !pod->once.is_permitted))
        return once_status_failed(ctx->view, permit->holder, "ContainerStatusUnknown",
                                  "the node lost the pod, which may already have run");
    return pod_is_finished(pod) && !pod->once.is_suspended
               ? once_status_of_assignment(ctx->view, assignment)
               : NULL;
}

/* Updates `permit` to match the state of the pods. Returns true if it changed. */
static bool advance(const struct reconcile_context *ctx, struct control_workload *workload,
                    const struct contenders *contenders, struct permit *permit)
{
    struct once_slot *once = &workload->once.slots[permit->ordinal];
    if (permit->status != NULL)
        return false;
    if (permit->is_used &&
        (once->is_returned ||
         run_ignores_failure(
             workload, store_assignment(ctx->view->store, permit->holder, permit->pod_uid)))) {
        permit->is_used = false;
        permit->step |= PERMIT_ROUND_STEPS - 1;
        return true;
    }
    if (permit->is_used) {
        permit->status = once_status_recorded(ctx->view, workload->uid);
        if (permit->status == NULL)
            permit->status = final_status(ctx, workload, permit);
        return permit->status != NULL;
    }
    once->is_returned = false;
    permit->next = choose_next(ctx, contenders);
    once->promised_boot_ms = ctx->view->now.boot_ms;
    once->promise_sequence = 0;
    return permit->next != 0 || !permit->is_recorded;
}

static void reconcile_as_holder(const struct reconcile_context *ctx,
                                struct control_workload *workload,
                                const struct contenders *contenders, struct permit *permit)
{
    /* A missing permit object normally means that the creator still holds the permit. But this node
     * may have lost its disk after handing it over, so it first catches up with its peers. That is
     * unnecessary if a client has just written the workload through this node. */
    bool is_informed = permit->is_recorded || ctx->view->may_heal ||
                       workload->submitted_until_boot_ms > ctx->view->now.boot_ms;
    if (permit->next != 0) {
        complete_handover(ctx, workload, permit);
    } else if (is_informed && (advance(ctx, workload, contenders, permit) || permit->is_stale)) {
        if (!permit_write(ctx, workload, permit))
            requeue_after(ctx, workload, RETRY_MS);
        else if (!permit->is_used)
            workload->once.slots[permit->ordinal].is_returned = false;
    }
}

/* Writes a step again after an older one has overwritten it: this node's handover, or the use of
 * the permit by a node that is gone. Some peers may never have received it, because nodes exchange
 * only current versions. The step stays the same, so that whatever the holder has written since
 * still wins. */
static void repeat_step(const struct reconcile_context *ctx, struct control_workload *workload,
                        struct permit *permit)
{
    permit->step--;
    (void)permit_write(ctx, workload, permit);
    requeue_after(ctx, workload, RETRY_MS);
}

/* Writes this node's handover again, although it knows a later step. The writer of that step may
 * have lost it and the handover in a crash, and would then wait for this node forever. Only the
 * handover is repeated, because that node may since have written a different step. */
static void repeat_handover(const struct reconcile_context *ctx, struct control_workload *workload,
                            const struct permit *permit)
{
    struct permit handover = {.ordinal = permit->ordinal,
                              .creator = permit->creator,
                              .step = permit->hidden.step,
                              .holder = permit->hidden.to};
    repeat_step(ctx, workload, &handover);
}

/* Records a local pod that runs although the permit does not show it as used. */
static void adopt(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct pod_info *started, struct permit *permit)
{
    permit->holder = started->node;
    permit->next = 0;
    permit->is_used = true;
    ARRAY_COPY(permit->pod_uid, started->pod_uid);
    if (!permit_write(ctx, workload, permit))
        requeue_after(ctx, workload, RETRY_MS);
}

/* ---- The other nodes */

/* Returns the final status of a pod whose node is gone: the result in its assignment if it had
 * finished, otherwise a failure. */
static json_t *status_of_lost(const struct control_view *view, const struct pod_info *started,
                              uint64_t holder, bool is_removed)
{
    const struct wire_assignment *assignment =
        started->present && state_is_finished(started->state)
            ? store_assignment(view->store, started->node, started->pod_uid)
            : NULL;
    if (assignment != NULL)
        return once_status_of_assignment(view, assignment);
    return once_status_failed(view, holder, STORE_REASON_NODE_LOST,
                              is_removed ? "the node was removed from the cluster"
                                         : "the node did not return in time");
}

/* Fails the slot, by writing a verdict, if the node that holds its permit was removed or stays
 * unreachable. Only a node that can reach at least half of the nodes does so. The workload's
 * coordinator goes first. Its successors follow in turn, because the coordinator may have joined
 * too late to know the holder. */
static void watch_holder(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct pod_info *started, const struct permit *permit)
{
    const struct control_view *view = ctx->view;
    /* Find the node on which the slot depends. If a pod has started although the permit does not
     * show it, that is the pod's node. If a delayed write has overwritten the latest step, it is
     * the writer of that step, which has to repeat it. */
    uint64_t holder = started->present && !permit->is_used ? started->node
                      : permit->is_stale                   ? permit->writer
                                                           : permit->holder;
    const struct control_node node = node_find(view, holder);
    const struct store_object *object = workload_object(view->store, workload);
    bool is_removed = node.presence == CONTROL_NODE_REMOVED;
    if (object == NULL || (workload->spec->run.suspended && !permit->is_used) ||
        (!is_removed && node.presence != CONTROL_NODE_UNREACHABLE))
        return;
    const struct silence_cost cost = {.action = SILENCE_FAIL,
                                      .toleration_s = workload->toleration_s};
    boot_ms_t end_boot_ms =
        is_removed ? node.since_boot_ms + LEFT_MS : silence_deadline(view, &node, cost);
    if (!workload_reached_or_schedule(ctx, workload, end_boot_ms))
        return;
    if (view->now.boot_ms - node.since_boot_ms >
        ABSENCE_MS_MAX + (is_removed ? 0 : silence_wait_ms(cost)))
        return;
    requeue_after(ctx, workload, RETRY_MS);
    if (!view->may_heal || view->is_minority ||
        view->now.boot_ms < end_boot_ms + (boot_ms_t)object_rank(ctx, object) * VERDICT_TURN_MS)
        return;
    json_t *status = once_status_recorded(view, workload->uid);
    if (status == NULL)
        status = status_of_lost(view, started, holder, is_removed);
    KUBE_LOCAL_TREE(pod_status, final, status);
    verdict_write(ctx, workload, permit->ordinal,
                  json_pack("{s:s, s:o}", "result", final->phase, "status", status));
}

bool once_awaits(const struct control_view *view, const struct control_workload *workload,
                 uint32_t ordinal, uint64_t node)
{
    if (run_is_finished(workload))
        return false;
    permit_auto_t permit = permit_read(view->store, workload, ordinal);
    return (permit.holder == node || !permit.is_recorded) && permit.status == NULL &&
           !has_verdict(view->store, workload, ordinal);
}

/* ---- Every node */

/* Stops the slot's local pods, except the one that used the permit (`kept_uid`, or NULL). */
static void stop_others(const struct reconcile_context *ctx,
                        const struct control_workload *workload, uint32_t ordinal,
                        const uint8_t *kept_uid)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (pod->ordinal == ordinal && !pod_is_finished(pod) &&
            (kept_uid == NULL || !ARRAY_EQUAL(pod->uid, kept_uid)))
            pod_stop(ctx, pod, "the Pod has already run or failed and will not run again");
    }
}

/* Returns true if the local pod that uses the permit is running or may start. */
static bool is_live(const struct reconcile_context *ctx, const struct permit *permit)
{
    const struct control_pod *pod = pod_find(ctx->control, permit->pod_uid);
    return permit->status == NULL && pod != NULL &&
           (pod->once.is_permitted || pod->state != POD_ASSIGNED);
}

static void advance_permit(const struct reconcile_context *ctx, struct control_workload *workload,
                           const struct contenders *contenders, struct permit *permit)
{
    const struct pod_info *started = &contenders->started;
    if (started->present && !permit->is_used && started->node == contenders->self)
        adopt(ctx, workload, started, permit);
    else if (permit->holder == contenders->self)
        reconcile_as_holder(ctx, workload, contenders, permit);
    else if ((permit->is_stale && permit->writer == contenders->self) ||
             (permit->is_forked && permit->is_used && member_of(ctx->view, permit->holder) == NULL))
        repeat_step(ctx, workload, permit);
    else if (permit->hidden.from == contenders->self)
        repeat_handover(ctx, workload, permit);
    else if (permit->status == NULL)
        watch_holder(ctx, workload, started, permit);
}

/* Returns true if the slot has ended. */
static bool reconcile_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                           const struct contenders *contenders, uint32_t ordinal)
{
    const struct store *store = ctx->view->store;
    struct once_slot *once = &workload->once.slots[ordinal];
    struct permit permit = permit_read(store, workload, ordinal);
    const bool is_judged = has_verdict(store, workload, ordinal);
    const bool is_revoked = permit.is_deleted || is_judged;
    ctx->control->run_bytes += PERMIT_BYTES;
    if (!is_revoked)
        advance_permit(ctx, workload, contenders, &permit);
    permit_fini(&permit);

    permit = permit_read(store, workload, ordinal); /* The store may have rejected a write. */
    const bool has_ended = is_revoked || permit.status != NULL;
    if (workload->once.holder != permit.holder)
        workload->once.holder_boot_ms = ctx->view->now.boot_ms;
    workload->once.holder = permit.holder;
    once->is_examined = true;
    once->holds_unused = !is_revoked && !permit.is_used && permit.holder == contenders->self;
    once->is_closed = is_revoked || permit.is_used ||
                      (!contenders->started.present && once_is_abandoned(ctx->view, &permit));
    if (once->is_closed)
        stop_others(ctx, workload, ordinal,
                    !is_revoked && is_live(ctx, &permit) ? permit.pod_uid : NULL);
    /* Count the pod as lost if it has a verdict, or if it has ended and its assignment is gone.
     * While the assignment exists, `run_refresh` takes the pod's result from there. */
    if (is_judged || (permit.status != NULL && ctx->view->may_heal &&
                      store_assignment(store, permit.holder, permit.pod_uid) == NULL))
        run_note_lost(workload, ordinal, ctx->view->now);
    permit_fini(&permit);
    return has_ended;
}

static struct contenders contenders_of(const struct reconcile_context *ctx,
                                       const struct control_workload *workload, uint32_t ordinal)
{
    MEM_AUTO struct pod_info *pods = slot_pods(ctx->view->store, workload_slot(workload, ordinal));
    struct contenders contenders = {.self = ctx->control->config.node};
    for (const struct pod_info *pod = pods; pod->present; pod++) {
        if (slot_is_released(workload, pod->state))
            continue;
        if (pod->state != WIRE_ASSIGNMENT_STATE_INTENT) {
            if (!contenders.started.present || pod->node == contenders.self)
                contenders.started = *pod;
        } else if (!pod->awaited &&
                   (!contenders.waiting.present ||
                    pod_info_is_better(pod, &contenders.waiting, pod->template_hash))) {
            contenders.waiting = *pod;
        }
    }
    return contenders;
}

/* ---- The slots of a Job */

/* Returns true if the permit's newest version, which is the one that peers receive, does not show
 * that the local pod has used it. */
static bool is_overwritten(const struct reconcile_context *ctx,
                           const struct control_workload *workload, uint32_t ordinal)
{
    permit_auto_t permit = permit_read(ctx->view->store, workload, ordinal);
    ctx->control->run_bytes += PERMIT_BYTES;
    return !permit.is_used || (permit.is_stale && permit.holder == ctx->control->config.node);
}

/* Reconciles the permit of one slot of a Job. Reading a permit is expensive, so this is skipped
 * while the slot's pod is simply running. Only the pod's own node then keeps checking that the
 * permit has not been overwritten. */
static void examine_job_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                             uint32_t ordinal)
{
    const struct contenders contenders = contenders_of(ctx, workload, ordinal);
    const struct pod_info *started = &contenders.started;
    if (!workload->once.slots[ordinal].is_closed || !started->present || started->awaited ||
        contenders.waiting.present || has_verdict(ctx->view->store, workload, ordinal) ||
        (started->node == contenders.self && is_overwritten(ctx, workload, ordinal)))
        (void)reconcile_slot(ctx, workload, &contenders, ordinal);
}

/* Examines the slots that are due or have begun. A drained node hands over all of its permits. */
static void reconcile_job(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct once_state *once = &workload->once;
    const struct model_job *job = &workload->spec->run;
    const size_t run_bytes = ctx->control->run_bytes;
    const uint32_t first = once->next_ordinal;
    uint32_t due_count = is_drained(ctx) ? UINT32_MAX : job->suspended ? 0 : job->parallelism;
    once->next_ordinal = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_outcome outcome = run_outcome(workload, i);
        const bool is_due = due_count > 0;
        due_count -= is_due && !outcome.succeeded && outcome.failures == 0;
        if (i < first || outcome.succeeded ||
            !(is_due || i == 0 || once->slots[i].is_closed || once->slots[i].is_returned))
            continue;
        if (workload_must_pause(ctx, workload, run_bytes)) {
            once->next_ordinal = i;
            return;
        }
        examine_job_slot(ctx, workload, i);
    }
    for (uint32_t i = workload->slots_count; i < once->slots_count && job->indexed; i++)
        if (once->slots[i].is_returned) /* A resize has removed the index. */
            examine_job_slot(ctx, workload, i);
    if (first > 0) /* Earlier slots may have changed during the pause. */
        requeue_after(ctx, workload, RETRY_MS);
}

/* As in Kubernetes, the pods of a suspended Job do not fail, and run again when it resumes. The
 * same holds for the slots that a resize removes. */
static void note_suspension(struct control_workload *workload)
{
    const struct model_job *job = &workload->spec->run;
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const bool is_suspended = job->suspended || (!workload->controller->standalone &&
                                                     pod->ordinal >= workload->spec->replicas);
        if (pod_is_stopping(pod))
            pod->once.is_suspended |= is_suspended && !pod->disrupted && !pod_is_finished(pod);
        else
            pod->once.is_suspended = is_suspended && pod_is_active(pod);
    }
}

void once_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct once_state *once = &workload->once;
    const uint32_t count = workload->slots_count > 0 ? workload->slots_count : 1;
    if (once->slots_count < count)
        once->slots = mem_realloc(once->slots, count, sizeof(once->slots[0]));
    while (once->slots_count < count)
        once->slots[once->slots_count++] = (struct once_slot){.is_examined = false};
    if (workload->controller->standalone) {
        const struct contenders contenders = contenders_of(ctx, workload, 0);
        once->has_ended = reconcile_slot(ctx, workload, &contenders, 0);
        return;
    }
    /* The Job has just finished. Reconcile once more, so that its slots stop waiting for
     * unreachable nodes. */
    if (!once->has_ended && run_is_finished(workload))
        requeue_after(ctx, workload, RETRY_MS);
    once->has_ended = run_is_finished(workload);
    if (once->has_ended)
        return;
    if (workload->slots_count > 1) {
        permit_auto_t permit = permit_read(ctx->view->store, workload, 0);
        once->creator = permit.is_recorded ? permit.creator : 0;
    }
    note_suspension(workload);
    reconcile_job(ctx, workload);
}

void once_restrict_actions(const struct reconcile_context *ctx,
                           const struct control_workload *workload,
                           const struct slot_assignments *slots, struct slot_action *actions)
{
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct pod_info *own = &slots[i].own;
        if (!workload->once.slots[i].is_closed)
            continue;
        const struct control_pod *pod = own->present ? pod_find(ctx->control, own->pod_uid) : NULL;
        actions[i].waits = true;
        /* Editing the Pod replaces it only if it has never started, for example because of a wrong
         * image. */
        actions[i].keeps_pods = pod == NULL || once_may_have_run(pod);
    }
}

size_t once_permits_held(const struct control *control)
{
    size_t count = 0;
    UNFINISHED_FOREACH (workload, control, "") {
        const struct once_state *once = &workload->once;
        const bool is_open = workload->runs_once && !once->has_ended && !workload->deleted;
        for (uint32_t i = 0; i < once->slots_count && is_open; i++)
            count += (once->slots[i].holds_unused || !once->slots[i].is_examined) &&
                     !run_outcome(workload, i).succeeded;
    }
    return count;
}
