/* Starts local pods, and moves a running pod to another workload. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "model/object/finalizers.h"
#include "model/pod/admitted.h"
#include "model/pod/identity.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/leases/lease_stops_counter.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/pods/resize.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* The work budget that publishing and starting one pod uses; see RUN_BYTES_MAX. */
#define START_BYTES 8192

/* Returns `body` with the images that a client has written to the pod's mirror. `edited` holds the
 * result if there are any. */
static struct bytes apply_images(const struct store *store, struct wire_assignment *assignment,
                                 struct bytes body, struct buf *edited)
{
    const struct store_object *object = store_object_by_uid(store, assignment->pod_uid);
    struct model_mirror mirror;
    if (object == NULL || !model_pod_mirror_read(object->body, &mirror) || mirror.images_hash == 0)
        return body;
    model_pod_mirror_images(object->body, body, edited);
    assignment->images_hash = mirror.images_hash;
    return bytes_of_buf(edited);
}

void pod_start(const struct reconcile_context *ctx, struct control_pod *pod,
               const struct version *stored)
{
    /* proto/placement.md 2: a pod starts only with a reservation. */
    ASSERT(pod->state == POD_ASSIGNED && stored->spec != NULL);
    ASSERT(place_allocator_holds(&ctx->control->allocator, pod->uid) && !pod->files.is_nominated);
    struct control_workload *workload = pod->workload;
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    assignment.state = WIRE_ASSIGNMENT_STATE_STARTING;
    assignment.lease_stops = lease_stops_inherit(ctx->control, &assignment);
    assignment.files = WIRE_FILES_PRESENT;
    /* A pod that has preempted had no GPU when it was assigned, so record its GPUs now. The
     * assignment is also stored with the containers as their tag, from which a restarted agent
     * learns them. */
    place_allocator_save_card(&ctx->control->allocator, &assignment);
    turn_begin(ctx, pod, &assignment);
    if (workload->controller->standalone)
        phase_inherit(ctx->view->store, &assignment);
    buf_auto_t edited = BUF_INIT, resized = BUF_INIT;
    struct bytes body = apply_images(ctx->view->store, &assignment, stored->body, &edited);
    body = resize_apply(&assignment, body, &resized);
    pod_set_state(pod, POD_STARTED);
    pod->is_new = false;
    pod->needs_object =
        assignment.mutation != 0 && model_deletion_of(model_admitted_template(body)).has_finalizers;
    admission_note_start(workload, &assignment);
    buf_auto_t tag = BUF_INIT;
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s/%.*s", stored->spec->namespace_name, BYTES_ARGS(assignment.pod_name));
    wire_assignment_encode(&assignment, &tag);
    buf_auto_t name = BUF_INIT, own = BUF_INIT;
    buf_append(&name, assignment.pod_name.data, assignment.pod_name.size_bytes);
    const struct model_pod_identity place = {.name = buf_text(&name), .ordinal = pod->ordinal};
    ctx->control->run_bytes += START_BYTES + parse_cost_bytes(body);
    const struct model_pod_origin origin = {workload->uid, assignment.template_hash};
    bool individual = model_pod_individualize(body, &origin, &place, &own);
    effects_pod_start(ctx->output->effects, pod->uid, buf_text(&key), bytes_of_buf(&tag),
                      individual ? bytes_of_buf(&own) : body);
    pod->limit_boot_ms = BOOT_MS_NEVER;
    lease_limit_pod(ctx, pod);
    pod_publish(ctx, &assignment, NULL, 0);
}

void pod_rebind(const struct reconcile_context *ctx, struct control_pod *pod,
                struct control_workload *workload)
{
    pod_release_kept(ctx, pod);
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    if (pod->lease != NULL && !workload->has_leased_name) {
        lease_detach(ctx->control, pod);
        lease_limit_pod(ctx, pod);
    }
    workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms);
    workload_schedule(ctx->control, workload, ctx->view->now.boot_ms);
    pod_set_workload(pod, workload);
    pod->ordinal = assignment.slot.ordinal = 0;
    pod->offered_boot_ms = pod->moves_after_boot_ms = 0;
    memcpy(assignment.slot.workload_uid, workload->uid, sizeof(workload->uid));
    assignment.workload_key = bytes_of_string(workload->key);
    assignment.template_hash = workload->template_hash;
    assignment.object_generation = workload->generation;
    assignment.wants_move = false;
    assignment.attempt = assignment.ended_attempt = 0;
    assignment.admission = assignment.mutation = assignment.images_hash = 0;
    pod_publish(ctx, &assignment, NULL, 0);
}

void pod_apply_status(const struct reconcile_context *ctx, struct control_pod *pod,
                      struct wire_assignment *assignment, const struct wire_assignment *status)
{
    if (place_allocator_confirm_gpus(&ctx->control->allocator, pod->uid, status->held_gpus))
        ctx->control->allocator_changed = ctx->control->capacity_freed = true;
    place_allocator_save_card(&ctx->control->allocator, assignment);
    pod->containers_ready = status->ready;
    readiness_apply(ctx, pod, assignment);
    phase_advance(assignment, status);
    assignment->ip = status->ip;
    if (!pod_is_stopping(pod)) {
        assignment->state = status->state;
        assignment->reason = status->reason;
        assignment_set_message(assignment, status->cause, status->message);
    }
    assignment->containers = status->containers;
    assignment->containers_count = status->containers_count;
}
