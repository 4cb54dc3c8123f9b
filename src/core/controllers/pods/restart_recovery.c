/* Recovers the pods that this node had before it or its agent restarted (proto/placement.md 7). */

#include "base/assert.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "controllers/lease_stops.h"
#include "model/pod/identity.h"
#include "src/core/controllers/leases/lease_stops_counter.h"
#include "src/core/controllers/pods/crash_records.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "src/core/controllers/workloads/workload.h"

/* Builds a minimal spec from an assignment's requests, for the allocator, when the pod's version is
 * unknown. */
static void spec_of_assignment(const struct wire_assignment *assignment, const char *namespace_name,
                               struct model_resource *extended, struct buf *names,
                               struct model_workload *ret_spec)
{
    const struct wire_resources *requests = &assignment->requests;
    size_t count = requests->devices_count < PLACE_DEVICES_MAX ? requests->devices_count : 0;
    size_t offsets[PLACE_DEVICES_MAX];
    for (size_t i = 0; i < count; i++) {
        offsets[i] = names->size_bytes;
        buf_append(names, requests->devices[i].name.data, requests->devices[i].name.size_bytes);
        buf_append_byte(names, 0);
    }
    for (size_t i = 0; i < count; i++)
        extended[i] = (struct model_resource){.name = (const char *)names->data + offsets[i],
                                              .count = requests->devices[i].count};
    *ret_spec = (struct model_workload){
        .namespace_name = namespace_name,
        .requests = {.cpu_milli = requests->cpu_milli,
                     .memory_bytes = requests->memory_bytes,
                     .ephemeral_bytes = requests->ephemeral_bytes,
                     .extended = extended,
                     .extended_count = count},
        .grace_seconds = 30, /* Kubernetes' default. */
    };
}

static struct control_workload *ensure_workload_of(const struct reconcile_context *ctx,
                                                   const struct wire_assignment *assignment)
{
    buf_auto_t key = BUF_INIT;
    buf_append(&key, assignment->workload_key.data, assignment->workload_key.size_bytes);
    struct control_workload *workload =
        workload_ensure(ctx->control, assignment->slot.workload_uid, buf_text(&key));
    workload_refresh(ctx, workload);
    workload_release_spec(ctx->control, workload);
    workload_schedule(ctx->control, workload, ctx->view->now.boot_ms);
    return workload;
}

/* Reserves resources for a pod from before the restart, using the version in its assignment.
 * Returns NULL if the pod no longer fits, unless it is still running. */
static struct control_pod *reserve_recovered(const struct reconcile_context *ctx,
                                             const struct wire_assignment *assignment,
                                             bool is_running)
{
    struct control *control = ctx->control;
    struct control_workload *workload = ensure_workload_of(ctx, assignment);
    struct model_resource extended[PLACE_DEVICES_MAX];
    buf_auto_t names = BUF_INIT;
    struct model_key key = {.namespace_name = ""};
    struct model_workload bare;
    version_auto_t version = {.spec = NULL};
    struct place_reason reason;
    (void)version_of(ctx->view, workload, assignment, &version);
    (void)model_workload_key(assignment->workload_key, &key);
    spec_of_assignment(assignment, key.namespace_name, extended, &names, &bare);
    struct model_workload sized = version.spec != NULL ? *version.spec : bare;
    if (assignment->has_resize)
        sized.requests = bare.requests;
    if (version.spec != NULL) {
        sized.requests.gpu_group = version.spec->requests.gpu_group;
        sized.requests.gpu_ids = version.spec->requests.gpu_ids;
    }
    const struct model_workload *spec = &sized;
    struct control_pod *pod = NULL;
    /* A gang's pod may have been admitted by preemption, and its victims may still be stopping. It
     * does not fit yet in that case, but must keep its reservation, so it is admitted by force
     * again. */
    const bool preempts = workload->is_gang && workload->preempts && !is_running &&
                          assignment->state == WIRE_ASSIGNMENT_STATE_INTENT &&
                          !place_allocator_fits(&control->allocator, spec, &reason) &&
                          reason.cause == CAUSE_SHORTAGE && pods_stopping_grace_ms(ctx) > 0;
    const bool keeps = assignment_keeps_resources(assignment);
    if ((state_is_finished(assignment->state) && !keeps) ||
        place_allocator_admit(&control->allocator, assignment->pod_uid, spec,
                              is_running || preempts || keeps, &reason)) {
        /* Only a running pod keeps its recorded GPUs. For any other pod, they may have failed or
         * been renumbered since. */
        if (is_running)
            place_allocator_restore_card(&control->allocator, assignment);
        control->allocator_changed = true;
        pod = pod_find(control, assignment->pod_uid);
        if (pod == NULL)
            pod = pod_new(control, workload, assignment);
        /* The state comes from the disk and the runtime. It is not a transition from an earlier
         * state, so it bypasses the checks of `pod_set_state`. */
        if (!pod_is_stopping(pod))
            pod->state = state_is_finished(assignment->state) ? POD_FINISHED
                         : is_running                         ? POD_STARTED
                                                              : POD_ASSIGNED;
        pod_note_retired(control, pod, assignment);
        /* Reconcile this workload before the others. There can be thousands of finished Jobs to
         * read, and the pod's lease must be renewed in time. */
        if (!pod_is_finished(pod))
            workload_schedule(control, workload, 1);
        pod->preempts = preempts;
        pod->finished_boot_ms = ctx->view->now.boot_ms;
        pod->grace_ms = (uint64_t)spec->grace_seconds * 1000;
        if (version.spec != NULL)
            fencing_note_claims(pod, version.spec);
        if (version.spec != NULL && is_running)
            external_claims_adopt(ctx, pod, version.spec);
    }
    return pod;
}

/* Finishes stopping a pod that was still draining when the agent restarted. */
static void stop_again(const struct reconcile_context *ctx, struct control_pod *pod,
                       const struct wire_assignment *last)
{
    buf_auto_t reason = BUF_INIT;
    ASSERT(last->state == WIRE_ASSIGNMENT_STATE_STOPPING);
    buf_append(&reason, last->message.data, last->message.size_bytes);
    if (bytes_equal_string(last->reason, REASON_DISRUPTED))
        pod_disrupt(ctx, pod, buf_text(&reason));
    else
        pod_stop(ctx, pod, buf_text(&reason));
}

void control_pod_killed(struct control *control, const struct control_view *view,
                        struct wire_assignment *assignment, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    const struct control_workload *workload = ensure_workload_of(&ctx, assignment);
    struct volume_constraints volumes = {.fails_over = false};
    struct wire_assignment stopped = *assignment;
    version_auto_t version = {.spec = NULL};
    if (version_of(view, workload, assignment, &version) && version.spec != NULL)
        volume_constraints(view, version.spec, assignment->slot.ordinal, &volumes);
    if (!state_is_active(assignment->state) ||
        !((workload->leased && !view->is_alone) || volumes.fails_over))
        return;
    lease_stops_record(&ctx, &stopped, "no agent ran to renew it");
    assignment->lease_stops = stopped.lease_stops;
}

void control_adopt(struct control *control, const struct control_view *view,
                   const struct wire_assignment *assignment, const struct wire_assignment *last,
                   const struct wire_assignment *status, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct wire_assignment adopted = *assignment;
    /* Prefer the GPUs that the runtime reports, because an agent of 0.4.0 did not record them in
     * the assignment. */
    if (status->held_gpus != 0)
        adopted.held_gpus = status->held_gpus;
    struct control_pod *pod = reserve_recovered(&ctx, &adopted, true);
    ASSERT(pod != NULL);
    lease_adopt(&ctx, pod, assignment);
    adopted.adopted = true;
    adopted.ready_wall_ms = last != NULL ? last->ready_wall_ms : 0;
    adopted.ended_attempt = (last != NULL ? last : assignment)->ended_attempt;
    adopted.ended_by_failure = (last != NULL ? last : assignment)->ended_by_failure;
    pod_apply_status(&ctx, pod, &adopted, status);
    const struct crash crash = crashes_find(last, &adopted);
    pod_publish(&ctx, &adopted, NULL, 0);
    crashes_record(&ctx, pod->workload, &crash);
    if (state_is_finished(adopted.state))
        pod_finish(&ctx, pod, &adopted);
    else if (last != NULL && last->state == WIRE_ASSIGNMENT_STATE_STOPPING &&
             adopted.state != WIRE_ASSIGNMENT_STATE_STOPPING)
        stop_again(&ctx, pod, last);
    if (adopted.state == WIRE_ASSIGNMENT_STATE_FAILED && last != NULL &&
        !state_is_finished(last->state))
        pod_keep_rank(&ctx, pod->workload, pod->ordinal, adopted.attempt,
                      (struct rank_end){.attempt = 0});
}

/* Resumes a finished pod of a Job without decoding the Job, because there can be thousands. Returns
 * false for any other pod. */
static bool resume_retired(const struct reconcile_context *ctx, struct wire_assignment *assignment)
{
    struct control_workload *workload = workload_find(ctx->control, assignment->slot.workload_uid);
    if (workload == NULL || !workload->controller->runs_to_completion ||
        !state_is_finished(assignment->state) || !phase_is_final(assignment->phase) ||
        assignment_keeps_resources(assignment) ||
        pod_find(ctx->control, assignment->pod_uid) != NULL)
        return false;
    struct control_pod *pod = pod_new(ctx->control, workload, assignment);
    pod_set_state(pod, POD_FINISHED);
    pod->finished_boot_ms = ctx->view->now.boot_ms;
    pod_note_retired(ctx->control, pod, assignment);
    history_note(workload, assignment);
    pod_publish(ctx, assignment, NULL, 0);
    return true;
}

void control_resume(struct control *control, const struct control_view *view,
                    const struct wire_assignment *assignment, uint64_t wait_ms,
                    const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct wire_assignment resumed = *assignment;
    resumed.adopted = resumed.adopted || state_is_finished(assignment->state);
    if (resume_retired(&ctx, &resumed))
        return;
    struct control_workload *workload = ensure_workload_of(&ctx, assignment);
    const bool may_have_run = assignment->state != WIRE_ASSIGNMENT_STATE_INTENT;
    if (workload->runs_once && !phase_is_final(assignment->phase) && may_have_run) {
        once_fail_lost(&resumed);
        phase_advance(&resumed, &resumed);
        assignment = &resumed;
    }
    history_note(workload, assignment);
    bool gives_up =
        !state_is_finished(assignment->state) &&
        (deaths_note_own(&ctx, workload, assignment) || assignment->files != WIRE_FILES_PRESENT ||
         assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING);
    struct control_pod *pod = gives_up ? NULL : reserve_recovered(&ctx, assignment, false);
    if (!state_is_finished(assignment->state) || workload->runs_once)
        lease_recall(&ctx, workload, state_is_finished(assignment->state) ? NULL : pod, assignment);
    /* Release the slot to other nodes, because the pod was stopping, may lack its files, no longer
     * fits or is suspected of crashing this node. */
    if (pod == NULL) {
        history_persist(&ctx, workload, assignment);
        phase_release(&ctx, workload, &resumed, may_have_run);
        return;
    }
    if (!pod_is_finished(pod)) {
        resumed.state = WIRE_ASSIGNMENT_STATE_INTENT;
        resumed.ready = false;
        resumed.ready_wall_ms = 0;
        resumed.ip = (struct bytes){.data = NULL};
        resumed.containers_count = 0;
        /* The pod leaves its gang's attempt. It may already have run in it, and must not start
         * again without the other ranks. */
        resumed.attempt = 0;
        resumed.node_deaths = deaths_known(workload, view->now.boot_ms);
        resumed.reason = bytes_of_string("Restarting");
        assignment_set_message(&resumed, CAUSE_NONE, bytes_of_string("the node restarted"));
        pod->is_new = !may_have_run && assignment->phase == WIRE_POD_PHASE_PENDING;
        pod->intent_until_boot_ms = view->now.boot_ms + wait_ms;
    }
    pod_publish(&ctx, &resumed, NULL, 0);
}

/* Returns true if the workload of a stored slot history is known to be deleted. A missing object is
 * not enough. It may be quarantined, or a damaged disk may have lost it, and a peer may still send
 * it. The store must therefore know the name, or have caught up with its peers. */
static bool is_workload_deleted(const struct control_view *view,
                                const struct wire_assignment *history)
{
    const uint64_t hidden_count = store_hidden_count(view->store);
    buf_auto_t key = BUF_INIT;
    buf_append_bytes(&key, history->workload_key);
    return store_object_by_uid(view->store, history->slot.workload_uid) == NULL &&
           store_hidden_count(view->store) == hidden_count &&
           (view->is_synced || store_name_known(view->store, buf_text(&key)));
}

void control_restore_history(struct control *control, const struct control_view *view,
                             const struct wire_assignment *history,
                             const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    if (history->slot.ordinal >= SLOTS_MAX || is_workload_deleted(view, history)) {
        output->persist_history(output->context, &history->slot, NULL);
        return;
    }
    struct control_workload *workload = ensure_workload_of(&ctx, history);
    history_note(workload, history);
    /* A pod that was released earlier in this recovery has overwritten the entry on disk. */
    if (workload->slots[history->slot.ordinal].history_persisted)
        history_persist(&ctx, workload, history);
    workload->slots[history->slot.ordinal].history_persisted = true;
}
