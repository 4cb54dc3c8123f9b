#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "control_internal.h"
#include "model/object/owner.h"
#include "model/pod/admitted.h"
#include "model/pod/identity.h"
#include "scheduling/scheduling.h"

static int compare_pods(const struct control_pod *a, const struct control_pod *b)
{
    return memcmp(a->uid, b->uid, sizeof(a->uid));
}

TREE_GENERATE(control_pods, control_pod, by_uid, compare_pods)
TREE_GENERATE(control_workload_pods, control_pod, of_workload, compare_pods)

struct control_pod *pod_find(const struct control *control, const uint8_t uid[static 16])
{
    struct control_pod key;
    struct control_pods pods = control->pods; /* Copy the head to drop const; RB_FIND only reads. */
    memcpy(key.uid, uid, sizeof(key.uid));
    return RB_FIND(control_pods, &pods, &key);
}

struct control_pod *pods_first(const struct control *control)
{
    struct control_pods pods = control->pods;
    return RB_MIN(control_pods, &pods);
}

/* Computes the next higher UID. Returns false on overflow. */
static bool uid_after(const uint8_t uid[static 16], uint8_t ret_uid[static 16])
{
    memcpy(ret_uid, uid, 16);
    for (int i = 15; i >= 0; i--)
        if (++ret_uid[i] != 0)
            return true;
    return false;
}

struct control_pod *pods_after(const struct control *control, const uint8_t uid[static 16])
{
    struct control_pods pods = control->pods;
    struct control_pod key;
    return uid_after(uid, key.uid) ? RB_NFIND(control_pods, &pods, &key) : NULL;
}

struct control_pod *workload_pods_first(const struct control_workload *workload)
{
    struct control_workload_pods pods = workload->pods;
    return RB_MIN(control_workload_pods, &pods);
}

struct control_pod *workload_pods_after(const struct control_workload *workload,
                                        const uint8_t uid[static 16])
{
    struct control_workload_pods pods = workload->pods;
    struct control_pod key;
    return uid_after(uid, key.uid) ? RB_NFIND(control_workload_pods, &pods, &key) : NULL;
}

bool workload_has_pods(const struct control_workload *workload)
{
    return !RB_EMPTY(&workload->pods);
}

/* ---- Creating pods */

/* Generates a unique UID from the node ID, the node's generation, a counter and random bits. */
void pod_generate_uid(struct control *control, uint8_t ret_uid[static 16])
{
    const uint64_t words[] = {control->config.node, control->config.generation,
                              control->pods_created_count++, prng_next(&control->prng)};
    model_uid_generate(words, 1, ret_uid);
}

struct control_pod *pod_new(struct control *control, struct control_workload *workload,
                            const struct wire_assignment *assignment)
{
    struct control_pod *pod = MEM_NEW(struct control_pod);
    memcpy(pod->uid, assignment->pod_uid, sizeof(pod->uid));
    pod->workload = workload;
    pod->ordinal = assignment->slot.ordinal;
    pod->intent_until_boot_ms = pod->drained_boot_ms = BOOT_MS_NEVER;
    RB_INSERT(control_pods, &control->pods, pod);
    RB_INSERT(control_workload_pods, &workload->pods, pod);
    control->pods_count++;
    return pod;
}

static void pod_free(struct control *control, struct control_pod *pod)
{
    pod_forget_disk(control, pod);
    lease_detach(control, pod);
    RB_REMOVE(control_pods, &control->pods, pod);
    RB_REMOVE(control_workload_pods, &pod->workload->pods, pod);
    ASSERT(control->pods_count > 0);
    control->pods_count--;
    buf_fini(&pod->claim_keys);
    mem_free(pod);
}

static void release_resources(struct control *control, const uint8_t pod_uid[static 16])
{
    if (!place_allocator_holds(&control->allocator, pod_uid))
        return;
    place_allocator_release(&control->allocator, pod_uid);
    control->allocator_changed = true;
    control->capacity_freed = true;
}

uint64_t pod_publish(const struct reconcile_context *ctx, struct wire_assignment *assignment,
                     const uint64_t *notify_first, size_t notify_first_count)
{
    return ctx->output->publish_assignment(ctx->output->context, assignment, notify_first,
                                           notify_first_count);
}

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

/* Reserves resources for a pod. Returns false, with a reason, if this node cannot accept it. */
static bool reserve(const struct reconcile_context *ctx, const struct model_workload *spec,
                    const uint8_t pod_uid[static 16], bool force,
                    char ret_reason[static PLACE_REASON_BYTES])
{
    struct control *control = ctx->control;
    if (disk_is_stuck(ctx)) {
        (void)snprintf(ret_reason, PLACE_REASON_BYTES, "%s", DISK_STUCK_REASON);
        return false;
    }
    if (ctx->view->pressure != NULL) {
        (void)snprintf(ret_reason, PLACE_REASON_BYTES, "%s", ctx->view->pressure);
        return false;
    }
    if (!place_allocator_admit(&control->allocator, pod_uid, spec, force, ret_reason))
        return false;
    control->allocator_changed = true;
    return true;
}

/* Returns false if the data of the pod's PVCs is on another node. */
static bool has_volumes(const struct reconcile_context *ctx, const struct model_workload *spec,
                        uint32_t ordinal, char ret_reason[static PLACE_REASON_BYTES])
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    struct volume_constraints place;
    if (spec->claims_count == 0 || self == NULL)
        return true;
    volume_constraints(ctx->view, spec, ordinal, &place);
    ctx->control->run_bytes += place.read_bytes;
    return volumes_allow(&place, self->record, ret_reason);
}

/* Returns false if webhooks have made the pod unsuitable for this node. */
static bool is_eligible(const struct control_member *self, const struct model_workload *spec,
                        const struct admission_record *record,
                        char ret_reason[static PLACE_REASON_BYTES])
{
    return record->name.id == 0 || self == NULL ||
           place_explain(spec, self->record, ret_reason) == PLACE_ELIGIBLE;
}

/* `record` is zeroed if the pod needs no admission. */
static bool assign(const struct reconcile_context *ctx, struct control_workload *workload,
                   const struct version *version, const struct admission_record *record,
                   uint32_t ordinal, const struct assign_options *options)
{
    struct control *control = ctx->control;
    const struct model_workload *spec = version->spec;
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    const struct control_member *self = member_of(ctx->view, control->config.node);
    struct wire_assignment assignment = {
        .slot.ordinal = ordinal,
        .object_generation = version->generation,
        .template_hash = spec->template_hash,
        .admission = record->name.id,
        .mutation = record->mutation,
        .created_wall_ms = ctx->view->now.wall_ms,
        .workload_key = bytes_of_string(workload->key),
        .rank = options->rank,
        .replaces_stopped = options->stop_first,
        .node_deaths = deaths_known(workload, ctx->view->now.boot_ms),
        .labels_hash = self != NULL ? node_labels_hash(self->record) : 0,
        .state = WIRE_ASSIGNMENT_STATE_INTENT,
        .message =
            bytes_of_string(options->preempts ? "waiting for lower-priority pods to be preempted"
                            : spec->run.gang  ? "waiting for all pods of the gang to be scheduled"
                                              : ""),
        .has_requests = true,
        .requests = requests_of(spec, devices),
    };
    char reason[PLACE_REASON_BYTES];
    memcpy(assignment.slot.workload_uid, workload->uid, sizeof(assignment.slot.workload_uid));
    pod_generate_uid(control, assignment.pod_uid);
    if (record->has_pod)
        memcpy(assignment.pod_uid, record->pod_uid, sizeof(assignment.pod_uid));
    control->run_bytes += workload->attempt_bytes;
    if (mirrors_block_slot(ctx, workload, spec, ordinal))
        return false;
    if (!is_eligible(self, spec, record, reason) || !has_volumes(ctx, spec, ordinal, reason) ||
        !reserve(ctx, spec, assignment.pod_uid, options->preempts, reason)) {
        if (options->decline_if_full)
            decline_slot(ctx, workload, ordinal, reason, DECLINE_HOLD_MS);
        return false;
    }
    struct buf name = BUF_INIT;
    workload->controller->name_pod(spec, ordinal, assignment.pod_uid, &name);
    assignment.pod_name = bytes_of_string(buf_text(&name));
    struct control_pod *pod = pod_new(control, workload, &assignment);
    pod->grace_ms = (uint64_t)spec->grace_seconds * 1000;
    pod->preempts = options->preempts;
    pod->intent_until_boot_ms = ctx->view->now.boot_ms + (options->round ? INTENT_ROUND_MS : 0);
    pod_await_disk(
        control, pod,
        pod_publish(ctx, &assignment, options->notify_first, options->notify_first_count));
    buf_fini(&name);
    workload_schedule(control, workload, pod->intent_until_boot_ms);
    return true;
}

bool pod_assign(const struct reconcile_context *ctx, struct control_workload *workload,
                const struct version *version, uint32_t ordinal,
                const struct assign_options *options)
{
    struct admission_record record;
    struct version admitted;
    bool assigned = admission_allows_pod(ctx, workload, version, ordinal, &record, &admitted) &&
                    assign(ctx, workload, admitted.spec != NULL ? &admitted : version, &record,
                           ordinal, options);
    version_fini(&admitted);
    return assigned;
}

bool pod_assign_current(const struct reconcile_context *ctx, struct control_workload *workload,
                        uint32_t ordinal, const struct assign_options *options)
{
    struct version version;
    return version_current(ctx->view, workload, &version) &&
           pod_assign(ctx, workload, &version, ordinal, options);
}

/* ---- Pod lifecycle */

/* The work budget that publishing and starting one pod uses; see RUN_BYTES_MAX. */
#define START_BYTES 8192

void pod_start(const struct reconcile_context *ctx, struct control_workload *workload,
               struct control_pod *pod)
{
    const struct wire_assignment *now =
        store_assignment(ctx->view->store, ctx->control->config.node, pod->uid);
    struct version version;
    if (now == NULL || store_object_by_uid(ctx->view->store, workload->uid) == NULL)
        return; /* Retried when the workload object arrives. */
    if (!version_of(ctx->view, workload, now, &version) ||
        !admission_allows_start(ctx->view->store, workload, now, version.body)) {
        version_fini(&version);
        pod_stop(ctx, pod, "the pod's template is no longer in the history", true);
        return;
    }
    if (!volumes_ready(ctx, workload, pod, version.spec)) {
        version_fini(&version);
        return;
    }
    /* The PVCs are now bound, so check again whether a lease is needed. It is not if a volume pins
     * the pod to this node. */
    workload->leased =
        workload->leased ||
        (workload->controller->leased && !volumes_pin_pod(ctx->view, version.spec, pod->ordinal));
    if (!lease_allows(ctx, pod) || !once_may_start(ctx, workload, pod)) {
        version_fini(&version);
        return;
    }
    now = store_assignment(ctx->view->store, ctx->control->config.node, pod->uid);
    struct wire_assignment assignment = *now;
    assignment.state = WIRE_ASSIGNMENT_STATE_STARTING;
    pod->intent_until_boot_ms = BOOT_MS_NEVER;
    pod->needs_object = assignment.mutation != 0 && model_admitted_has_finalizers(version.body);
    admission_note_start(workload, &assignment);
    struct buf tag = BUF_INIT;
    struct buf key = BUF_INIT;
    buf_printf(&key, "%s/%.*s", version.spec->namespace_name, (int)assignment.pod_name.size_bytes,
               (const char *)assignment.pod_name.data);
    wire_assignment_encode(&assignment, &tag);
    struct buf name = BUF_INIT, own = BUF_INIT;
    buf_append(&name, assignment.pod_name.data, assignment.pod_name.size_bytes);
    const struct model_pod_identity place = {.name = buf_text(&name), .ordinal = pod->ordinal};
    ctx->control->run_bytes += START_BYTES + version.body.size_bytes;
    const struct model_pod_origin origin = {workload->uid, assignment.template_hash};
    bool individual = model_pod_individualize(version.body, &origin, &place, &own);
    effects_pod_start(ctx->output->effects, pod->uid, buf_text(&key),
                      (struct bytes){.data = tag.data, .size_bytes = tag.size_bytes},
                      individual ? (struct bytes){own.data, own.size_bytes} : version.body);
    pod->limit_boot_ms = BOOT_MS_NEVER;
    lease_limit_pod(ctx, pod);
    buf_fini(&name);
    buf_fini(&own);
    version_fini(&version);
    pod_publish(ctx, &assignment, NULL, 0);
    buf_fini(&tag);
    buf_fini(&key);
}

void pod_rebind(const struct reconcile_context *ctx, struct control_pod *pod,
                struct control_workload *workload)
{
    struct wire_assignment assignment =
        *store_assignment(ctx->view->store, ctx->control->config.node, pod->uid);
    bool had_lease = pod->lease != NULL;
    lease_detach(ctx->control, pod);
    if (had_lease)
        lease_limit_pod(ctx, pod);
    workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms);
    RB_REMOVE(control_workload_pods, &pod->workload->pods, pod);
    RB_INSERT(control_workload_pods, &workload->pods, pod);
    pod->workload = workload;
    pod->ordinal = assignment.slot.ordinal = 0;
    pod->offered_boot_ms = pod->moves_after_boot_ms = 0;
    memcpy(assignment.slot.workload_uid, workload->uid, sizeof(workload->uid));
    assignment.workload_key = bytes_of_string(workload->key);
    assignment.template_hash = workload->template_hash;
    assignment.object_generation = workload->generation;
    assignment.wants_move = false;
    assignment.admission = assignment.mutation = 0;
    pod_publish(ctx, &assignment, NULL, 0);
}

/* Releases the slot and resources of a pod that has been removed. */
static void pod_gone(const struct reconcile_context *ctx, struct control_pod *pod)
{
    struct control *control = ctx->control;
    const struct wire_assignment *now =
        store_assignment(ctx->view->store, control->config.node, pod->uid);
    struct control_workload *workload = pod->workload;
    release_resources(control, pod->uid);
    once_note_gone(pod);
    fencing_note_stop(control, pod);
    if (now != NULL) {
        struct wire_assignment assignment = *now;
        history_persist(ctx, workload, now);
        assignment.state = WIRE_ASSIGNMENT_STATE_RELEASED;
        assignment.ready = false;
        assignment.containers = NULL;
        assignment.containers_count = 0;
        pod_publish(ctx, &assignment, NULL, 0);
    }
    bool again = pod->replace && !workload->deleted && workload->spec_valid &&
                 pod->ordinal < workload->slots_count && !ctx->view->leaving;
    uint32_t ordinal = pod->ordinal;
    control_assignments_changed(control, pod->uid, ctx->view->now.boot_ms); /* For its mirror. */
    pod_free(control, pod);
    if (again)
        (void)pod_assign_current(
            ctx, workload, ordinal,
            &(struct assign_options){.decline_if_full = true, .stop_first = true});
}

void pod_stop(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason,
              bool replace)
{
    if (pod->stopping)
        return;
    pod->stopping = true;
    pod->replace = replace;
    const struct wire_assignment *now =
        store_assignment(ctx->view->store, ctx->control->config.node, pod->uid);
    if (pod->intent_until_boot_ms != BOOT_MS_NEVER || now == NULL) {
        pod_gone(ctx, pod);
        return;
    }
    struct wire_assignment assignment = *now;
    assignment.state = WIRE_ASSIGNMENT_STATE_STOPPING;
    assignment.ready = false;
    assignment.stopping_wall_ms = ctx->view->now.wall_ms;
    assignment.grace_s = (uint32_t)(pod->grace_ms / 1000);
    assignment.reason = bytes_of_string(pod->disrupted ? REASON_DISRUPTED : "Stopping");
    assignment.message = bytes_of_string(reason);
    pod_drain(ctx, pod, &assignment);
}

void pod_disrupt(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason)
{
    pod->disrupted = !pod->finished;
    pod_stop(ctx, pod, reason, false);
}

void pod_expel(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason)
{
    const struct control_workload *workload = pod->workload;
    const struct store_object *object = store_object(ctx->view->store, workload->key);
    bool deletes = object != NULL && memcmp(object->uid, workload->uid, sizeof(object->uid)) == 0 &&
                   model_key_kind(workload->key)->standalone && !workload->once.applies;
    /* If the deletion cannot be written, the Pod is scheduled again. */
    if (deletes)
        (void)ctx->output->write_object(ctx->output->context,
                                        &(struct control_write){.key = workload->key});
    pod_disrupt(ctx, pod, reason);
}

void pod_apply_status(const struct reconcile_context *ctx, struct control_pod *pod,
                      struct wire_assignment *assignment, const struct wire_assignment *status)
{
    pod->containers_ready = status->ready;
    readiness_apply(ctx, pod, assignment);
    if (!pod->stopping)
        assignment->state = status->state;
    assignment->ip = status->ip;
    if (!pod->stopping) {
        assignment->reason = status->reason;
        assignment->message = status->message;
    }
    assignment->containers = status->containers;
    assignment->containers_count = status->containers_count;
}

void pod_finish(const struct reconcile_context *ctx, struct control_pod *pod)
{
    if (pod->finished)
        return;
    pod->finished = true;
    fencing_note_stop(ctx->control, pod);
    pod->finished_boot_ms = ctx->view->now.boot_ms;
    release_resources(ctx->control, pod->uid);
    lease_detach(ctx->control, pod);
}

static bool has_images(const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].image_id.size_bytes == 0)
            return false;
    return assignment->containers_count > 0;
}

/* Lets the revision history record the pod's image IDs (kinds/revisions.c). */
static void record_images(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct store_object *object = store_object_by_uid(ctx->view->store, pod->workload->uid);
    if (object != NULL)
        control_object_written(ctx->control, ctx->view->store, object->key, false, ctx->view->now);
}

/* Returns true if the failed pod was evicted. Always true for long-running pods, which cannot fail
 * in any other way. */
static bool was_evicted(const struct control_pod *pod, const struct wire_assignment *status)
{
    return !pod->workload->controller->runs_to_completion || assignment_is_evicted(status);
}

void control_pod_status(struct control *control, const struct control_view *view,
                        const struct wire_assignment *status, bool rejected,
                        const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pod_find(control, status->pod_uid);
    if (pod == NULL) {
        if (status->state != WIRE_ASSIGNMENT_STATE_RELEASED)
            effects_pod_stop(output->effects, status->pod_uid, 0,
                             "the pod is not assigned to this node");
        return;
    }
    once_note_status(pod, status);
    if (!pod->stopping)
        rejection_note(&ctx, pod, status, rejected);
    if (status->state == WIRE_ASSIGNMENT_STATE_RELEASED) {
        pod_gone(&ctx, pod);
        return;
    }
    const struct wire_assignment *now =
        store_assignment(view->store, control->config.node, pod->uid);
    if (now == NULL)
        return;
    struct wire_assignment assignment = *now;
    pod_apply_status(&ctx, pod, &assignment, status);
    if (assignment.state == WIRE_ASSIGNMENT_STATE_FAILED && !pod->finished &&
        slot_is_released(pod->workload, assignment.state) && was_evicted(pod, status))
        decline_with_message(&ctx, pod->workload, pod->ordinal, status->message, FAILED_HOLD_MS);
    if (assignment.state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
        assignment.state == WIRE_ASSIGNMENT_STATE_FAILED)
        pod_finish(&ctx, pod);
    if (wire_assignment_equal(&assignment, now))
        return;
    bool has_new_images = has_images(&assignment) && !has_images(now);
    pod_publish(&ctx, &assignment, NULL, 0);
    if (has_new_images)
        record_images(&ctx, pod);
}

void pods_status_flush(const struct reconcile_context *ctx)
{
    if (!ctx->control->allocator_changed)
        return;
    ctx->control->allocator_changed = false;
    struct wire_resources allocated;
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    place_allocator_allocated(&ctx->control->allocator, &allocated, devices);
    ctx->output->publish_status(ctx->output->context, &allocated);
}

size_t control_pods_count(const struct control *control)
{
    return control->pods_count;
}

size_t control_running(const struct control *control)
{
    size_t count = 0;
    for (struct control_pod *pod = pods_first(control); pod != NULL;
         pod = RB_NEXT(control_pods, NULL, pod))
        count += !pod->finished;
    return count + once_permits_held(control);
}

void control_stop_all(struct control *control, const struct control_view *view,
                      const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pods_first(control);
    while (pod != NULL) {
        uint8_t uid[16];
        memcpy(uid, pod->uid, sizeof(uid));
        pod_disrupt(&ctx, pod, "the node is leaving the cluster");
        pod = pods_after(control, uid);
    }
}

struct control_stopping control_stop_unfinished(struct control *control,
                                                const struct control_view *view,
                                                const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_stopping stopping = {.pods_count = 0};
    struct control_pod *pod = pods_first(control);
    while (pod != NULL) {
        uint8_t uid[16];
        memcpy(uid, pod->uid, sizeof(uid));
        if (!pod->finished && !pod->stopping)
            pod_disrupt(&ctx, pod, "the node is shutting down");
        pod = pod_find(control, uid); /* A pod that had not started is already gone. */
        if (pod != NULL && pod->stopping) {
            stopping.pods_count++;
            if (pod->grace_ms > stopping.grace_ms_max)
                stopping.grace_ms_max = pod->grace_ms;
        }
        pod = pods_after(control, uid);
    }
    return stopping;
}

void pods_validate(const struct control *control, const struct control_view *view)
{
    size_t count = 0;
    for (struct control_pod *pod = pods_first(control); pod != NULL;
         pod = RB_NEXT(control_pods, NULL, pod)) {
        count++;
        ASSERT(pod->finished || place_allocator_holds(&control->allocator, pod->uid));
        ASSERT(store_assignment(view->store, control->config.node, pod->uid) != NULL);
        ASSERT(workload_find(control, pod->workload->uid) == pod->workload);
        struct control_workload_pods pods = pod->workload->pods;
        ASSERT(RB_FIND(control_workload_pods, &pods, pod) == pod);
    }
    ASSERT(count == control->pods_count);
}

void pods_free(struct control *control)
{
    struct control_pod *pod = NULL;
    while ((pod = RB_ROOT(&control->pods)) != NULL)
        pod_free(control, pod);
}
