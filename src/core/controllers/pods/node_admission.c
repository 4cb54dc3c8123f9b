/* Admits a pod to this node (proto/placement.md 2): checks that it may run here, reserves its
 * resources, and publishes its assignment as an intent. Whatever chose the node may have had a late
 * view, so this check is what keeps a node from being overcommitted. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/quotas/quota_meter.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/state/disk_wait.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/csi/attach_limits.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/workloads/workload.h"
#include "store/limits.h"

/* Time for a new assignment to reach competing nodes: a LAN round trip plus 20 ms of gossip
 * delay. */
#define INTENT_ROUND_MS 100

/* Retry interval while a pod of another workload has the name or the node of a slot. */
#define NAME_RETRY_MS 1000
/* A pod with a nodeName that does not fit on its node is published as failed (`may_fail`). Such
 * pods hold no resources, so only these limits bound the number of their assignments. */
#define FAILING_SLOTS_MAX         16  /* Per workload. */
#define FAILED_PODS_MAX           128 /* Per node. */
#define FAILING_STORE_PERCENT_MAX 25

/* Returns the resources that the allocator reserves for a pod. `devices` holds PLACE_DEVICES_MAX
 * entries. */
static struct wire_resources requests_of(const struct model_workload *spec,
                                         struct wire_device_count *devices)
{
    struct wire_resources requests = {
        .cpu_milli = spec->requests.cpu_milli,
        .memory_bytes = spec->requests.memory_bytes,
        .ephemeral_bytes = spec->requests.ephemeral_bytes,
        .pods = 1,
        .devices = devices,
    };
    for (size_t i = 0; i < spec->requests.extended_count && i < PLACE_DEVICES_MAX; i++) {
        const struct model_resource *extended = &spec->requests.extended[i];
        uint32_t count = extended->count < UINT32_MAX ? (uint32_t)extended->count : UINT32_MAX;
        devices[requests.devices_count++] =
            (struct wire_device_count){.name = bytes_of_string(extended->name), .count = count};
    }
    return requests;
}

/* Returns true if the pod is admitted even though this node is under pressure. A pod whose data is
 * on this node can run nowhere else, and users may need it to delete files from a full disk. That
 * does not apply if the node has only been selected for a PVC, which has no data yet. */
static bool is_exempt_from_pressure(const struct reconcile_context *ctx,
                                    const struct model_workload *spec, uint32_t ordinal)
{
    struct volume_constraints place;
    struct model_binding binding;
    volume_constraints(ctx->view, spec, ordinal, &place);
    return place.node == ctx->control->config.node &&
           volumes_binding(ctx->view, place.pvc, &binding);
}

const char *assign_obstacle(const struct reconcile_context *ctx, const struct model_workload *spec,
                            uint32_t ordinal)
{
    if (node_health(ctx->view, ctx->control->config.node).fault != NODE_HEALTHY)
        return "the node is not ready";
    if (disk_is_stuck(ctx))
        return DISK_STUCK_REASON;
    return ctx->view->pressure == NULL || is_exempt_from_pressure(ctx, spec, ordinal)
               ? NULL
               : ctx->view->pressure;
}

/* Reserves resources for a pod. Returns false, with a reason, if this node cannot accept it. */
static bool reserve(const struct reconcile_context *ctx, const struct model_workload *spec,
                    uint32_t ordinal, const uint8_t pod_uid[static 16], bool force,
                    struct place_reason *ret_reason)
{
    struct control *control = ctx->control;
    const char *obstacle = assign_obstacle(ctx, spec, ordinal);
    if (obstacle != NULL) {
        place_reason_set(ret_reason, CAUSE_OTHER, "%s", obstacle);
        return false;
    }
    if (!place_allocator_admit(&control->allocator, pod_uid, spec, force, ret_reason))
        return false;
    control->allocator_changed = true;
    return true;
}

/* Returns true if the namespace's quotas allow the pod. The queue applies the same rule, but an
 * offer can arrive before this node's queue has the pod, and some pods never enter the queue. */
static bool fits_quotas(const struct reconcile_context *ctx,
                        const struct control_workload *workload, const struct version *version,
                        uint32_t ordinal, struct place_reason *ret_reason)
{
    quota_meter_auto_t meter = quota_meter_of(ctx, workload);
    if (!quota_meter_want_slot(&meter, version->spec, version->body, ordinal))
        return true;
    quota_meter_add_namespace(&meter, NULL, NULL);
    *ret_reason = (struct place_reason){.cause = CAUSE_QUOTA_EXCEEDED};
    return quota_meter_allows(&meter, ret_reason->text, sizeof(ret_reason->text));
}

/* Checks the pod against replicated state, before `reserve` checks this node's health and
 * allocator. Returns 0 if the pod may run here. Otherwise it writes the reason, and returns for how
 * long to decline the slot. Of the inter-pod rules, it checks only required podAntiAffinity. The
 * others depend on where the pod's siblings are going, which the proposer knows better because of
 * its own offers. */
static uint32_t objection_ms(const struct reconcile_context *ctx, struct control_workload *workload,
                             const struct version *version, uint32_t ordinal,
                             const struct assign_options *options, struct place_reason *ret_reason)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    const struct model_workload *spec = version->spec;
    struct volume_constraints place;
    size_t count = 0;
    if (self == NULL)
        return 0;
    if (place_explain(spec, self->record, ret_reason) != PLACE_ELIGIBLE)
        return SHORT_HOLD_MS;
    /* The assignment of a Job's pod stays after it has finished, so Jobs can fill the store. They
     * get no new slots once it is full, which leaves its reserve to the replacements of lost
     * pods. */
    if (workload->controller->runs_to_completion && store_is_full(ctx->view->store) &&
        !workload->slots[ordinal].was_assigned) {
        place_reason_set(ret_reason, CAUSE_OTHER,
                         "the cluster's state is full; delete finished Jobs");
        return DECLINE_HOLD_MS;
    }
    volume_constraints(ctx->view, spec, ordinal, &place);
    ctx->control->run_bytes += place.read_bytes;
    if (!volumes_allow(&place, self->record, ret_reason) ||
        (!options->preempts &&
         affinity_forbids(ctx->control, ctx->view, workload, spec, ordinal, ret_reason)))
        return SHORT_HOLD_MS;
    if (options->is_queued && !room_is_here(ctx, workload, spec, ordinal)) {
        place_reason_set(ret_reason, CAUSE_OTHER, "the node has no room");
        return REFUSAL_HOLD_MS;
    }
    /* A gang's pod that keeps its node between two attempts is neither queued nor preempting. It
     * keeps its quota too, and is not checked again. */
    if ((options->is_queued || options->preempts) &&
        !fits_quotas(ctx, workload, version, ordinal, ret_reason))
        return SHORT_HOLD_MS;
    MEM_AUTO struct external_claim *claims =
        place.drivers_count > 0 ? externals_list(ctx->view, spec, ordinal, &count) : NULL;
    return count == 0 || externals_fit(ctx, claims, count, ret_reason) ? 0 : DECLINE_HOLD_MS;
}

/* Gives a new pod the UID of the slot's Pending pod, and with it the name, if there is one. */
static void choose_uid(const struct reconcile_context *ctx, const struct control_workload *workload,
                       const struct admission_record *record, struct wire_assignment *assignment)
{
    const uint64_t slot =
        records_slot(workload, assignment->slot.ordinal, ctx->control->config.node);
    const uint8_t *uid = record->has_pod ? record->pod_uid : NULL;
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, slot);
         uid == NULL && pod != NULL && pod->mirror.slot == slot; pod = pending_after(pod))
        if (pod->started_node == 0 && pod->mirror.template_hash == assignment->template_hash &&
            pod->mirror.mutation == assignment->mutation &&
            store_object_by_uid(ctx->view->store, pod->mirror.pod_uid) != NULL &&
            pod_find(ctx->control, pod->mirror.pod_uid) == NULL &&
            store_assignment_of_pod(ctx->view->store, pod->mirror.pod_uid) == NULL)
            uid = pod->mirror.pod_uid;
    pod_generate_uid(ctx->control, assignment->pod_uid);
    if (uid != NULL)
        ARRAY_COPY(assignment->pod_uid, uid);
}

/* Returns true if a pod that skips the queue and does not fit may be published as failed, as a
 * kubelet would do. Its workload replaces each failed pod, so their number is limited, and beyond
 * that the slot stays Pending. A StatefulSet's failed pod is released at once and is not counted
 * among the local pods, so the store's usage is checked too. */
static bool may_fail(const struct reconcile_context *ctx, const struct model_workload *spec,
                     uint32_t ordinal)
{
    struct limits limits;
    size_t failed_count = 0;
    if (ordinal - spec->first_ordinal >= FAILING_SLOTS_MAX || disk_is_stuck(ctx))
        return false;
    for (const struct control_pod *pod = pods_first(ctx->control);
         pod != NULL && failed_count < FAILED_PODS_MAX; pod = pods_after(ctx->control, pod->uid))
        failed_count += pod_is_finished(pod) && !pod->workload->controller->standalone &&
                        !pod->workload->controller->runs_to_completion;
    store_measure_limits(ctx->view->store, &limits);
    return failed_count < FAILED_PODS_MAX &&
           limit_percent(limits.of[LIMIT_ASSIGNMENTS]) < FAILING_STORE_PERCENT_MAX;
}

/* Publishes a new pod as failed, with a kubelet's reason for what the allocator reported. */
static void reject(const struct reconcile_context *ctx, struct control_pod *pod,
                   struct wire_assignment *assignment, const struct place_reason *obstacle)
{
    char reason[WIRE_ASSIGNMENT_REASON_BYTES_MAX + 1] = "UnexpectedAdmissionError";
    if (obstacle->cause == CAUSE_SHORTAGE) {
        ASSERT(obstacle->resource != NULL);
        TEXT_FORMAT(reason, "OutOf%s", obstacle->resource);
    } else if (obstacle->cause == CAUSE_HOST_PORT) {
        TEXT_FORMAT(reason, "NodePorts");
    }
    assignment->state = WIRE_ASSIGNMENT_STATE_FAILED;
    assignment->reason = bytes_of_string(reason);
    assignment_set_message(assignment, CAUSE_NONE, bytes_of_string(obstacle->text));
    phase_advance(assignment, assignment);
    pod_set_state(pod, POD_FINISHED);
    pod->finished_boot_ms = ctx->view->now.boot_ms;
    (void)pod_publish(ctx, assignment, NULL, 0);
}

/* Admits one pod, and publishes its assignment. Returns false if the pod was not admitted, in which
 * case it may have published a decline or a failed pod. `record` is the pod's admission by
 * webhooks, and is zeroed if it needs none. */
static bool assign(const struct reconcile_context *ctx, struct control_workload *workload,
                   const struct version *version, const struct admission_record *record,
                   uint32_t ordinal, const struct assign_options *options)
{
    struct control *control = ctx->control;
    const struct model_workload *spec = version->spec;
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    const struct control_member *self = member_of(ctx->view, control->config.node);
    struct wire_assignment assignment = {
        .slot = workload_slot(workload, ordinal),
        .object_generation = version->generation,
        .template_hash = spec->template_hash,
        .admission = record->name.id,
        .mutation = record->mutation,
        .created_wall_ms = ctx->view->now.wall_ms,
        .workload_key = bytes_of_string(workload->key),
        .rank = options->rank,
        .ended_attempt = options->ended.attempt,
        .ended_by_failure = options->ended.is_failure,
        .node_deaths = deaths_known(workload, ctx->view->now.boot_ms),
        .labels_hash = self != NULL ? node_labels_hash(self->record) : 0,
        .state = WIRE_ASSIGNMENT_STATE_INTENT,
        .message =
            bytes_of_string(options->preempts ? "waiting for lower-priority pods to be preempted"
                            : spec->run.gang  ? "waiting for all pods of the Job to be scheduled"
                                              : ""),
        .files =
            place_requests_devices(&spec->requests) ? WIRE_FILES_UNCHECKED : WIRE_FILES_PRESENT,
        .has_requests = true,
        .requests = requests_of(spec, devices),
    };
    struct place_reason reason;
    choose_uid(ctx, workload, record, &assignment);
    control->run_bytes += workload->attempt_bytes;
    if (mirrors_block_slot(ctx, workload, ordinal))
        return false;
    if (adopted_blocks_slot(ctx, workload, ordinal)) {
        workload_schedule(control, workload, ctx->view->now.boot_ms + NAME_RETRY_MS);
        return false;
    }
    const uint32_t hold_ms = objection_ms(ctx, workload, version, ordinal, options, &reason);
    const bool may_run = hold_ms == 0;
    if (may_run)
        room_spare_gpus(ctx, workload, spec);
    const bool fits =
        may_run && reserve(ctx, spec, ordinal, assignment.pod_uid, options->preempts, &reason);
    /* Other nodes know from the queue that this one has no room, so that needs a decline only as
     * the answer to an offer. They cannot see the other reasons, and would keep expecting this node
     * to take a queued pod, or to preempt for one. */
    if (!fits && (hold_ms == REFUSAL_HOLD_MS ? options->is_offered
                                             : options->is_queued || options->preempts))
        decline_slot(ctx, workload, ordinal, spec->template_hash, &reason,
                     may_run ? DECLINE_HOLD_MS : hold_ms);
    if (!fits && !(may_run && options->is_queued && room_is_ignored(ctx->view, workload, spec) &&
                   may_fail(ctx, spec, ordinal)))
        return false;
    buf_auto_t name = BUF_INIT;
    workload->controller->name_pod(spec, ordinal, assignment.pod_uid, &name);
    assignment.pod_name = bytes_of_string(buf_text(&name));
    struct control_pod *pod = pod_new(control, workload, &assignment);
    pod->grace_ms = (uint64_t)spec->grace_seconds * 1000;
    room_take(workload, ordinal, spec->template_hash);
    pod->is_new = true;
    pod->preempts = options->preempts;
    pod->files.is_fetching = fits && assignment.files == WIRE_FILES_UNCHECKED;
    if (pod->files.is_fetching)
        effects_pod_fetch(ctx->output->effects, pod->uid, version->body);
    pod->intent_until_boot_ms = ctx->view->now.boot_ms + (options->round ? INTENT_ROUND_MS : 0);
    /* proto/placement.md 2: a pod begins as an intent, and its reservation comes first. */
    ASSERT(pod->state == POD_ASSIGNED && assignment.state == WIRE_ASSIGNMENT_STATE_INTENT);
    ASSERT(!fits || place_allocator_holds(&control->allocator, pod->uid));
    if (fits)
        pod_await_disk(
            control, pod,
            pod_publish(ctx, &assignment, options->notify_first, options->notify_first_count));
    else
        reject(ctx, pod, &assignment, &reason);
    workload_schedule(control, workload, pod->intent_until_boot_ms);
    return fits;
}

bool pod_assign(const struct reconcile_context *ctx, struct control_workload *workload,
                uint32_t ordinal, uint64_t template_hash, const struct assign_options *options)
{
    struct admission_record record;
    version_auto_t version = {.spec = NULL}, admitted = {.spec = NULL};
    return version_of_template(ctx->view, workload, template_hash, &version) &&
           admission_allows_pod(ctx, workload, &version, ordinal, &record, &admitted) &&
           assign(ctx, workload, admitted.spec != NULL ? &admitted : &version, &record, ordinal,
                  options);
}

bool pod_reserve_again(const struct reconcile_context *ctx, const struct control_pod *pod,
                       const struct model_workload *spec)
{
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    struct place_reason reason;
    place_allocator_release(&ctx->control->allocator, pod->uid);
    ctx->control->allocator_changed = true;
    if (!reserve(ctx, spec, pod->ordinal, pod->uid, false, &reason))
        return false;
    assignment.requests = requests_of(spec, devices);
    (void)pod_publish(ctx, &assignment, NULL, 0);
    return true;
}

void pod_keep_rank(const struct reconcile_context *ctx, struct control_workload *workload,
                   uint32_t ordinal, uint32_t attempt, struct rank_end ended)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    version_auto_t version = {.spec = NULL};
    if (!run_is_latest_attempt(workload, attempt) || self == NULL || ctx->view->leaving ||
        workload->deleted || workload->terminating || !workload_has_slot(workload, ordinal) ||
        slot_declined(ctx, workload, ordinal, self->node))
        return;
    WORKLOAD_PODS_FOREACH (pod, workload)
        if (pod->ordinal == ordinal && pod_is_active(pod))
            return;
    if (version_current(ctx->view, workload, &version) && !version.spec->run.suspended)
        (void)pod_assign(ctx, workload, ordinal, workload->template_hash,
                         &(struct assign_options){.ended = ended});
}
