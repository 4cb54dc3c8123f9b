#include "src/core/controllers/pods/phase.h"

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "model/encoding/json_writer.h"
#include "model/object/finalizers.h"
#include "model/object/status_register.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/jobs/run_once_permits.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* A deleted Pod that has no assignment is marked as failed, but only after this time, because an
 * assignment may still be in transit. */
#define ABSENT_MS 5000

/* ---- Phases */

static void advance_to(struct wire_assignment *assignment, enum wire_pod_phase phase)
{
    assignment->phase = phase_later(assignment->phase, phase);
}

static bool has_run(const struct wire_container_status *container)
{
    return container->state != WIRE_CONTAINER_STATE_WAITING ||
           container->last_reason.size_bytes > 0;
}

static bool has_succeeded(const struct wire_container_status *container)
{
    return container->state == WIRE_CONTAINER_STATE_TERMINATED && container->exit_code == 0;
}

/* Returns true if main containers are known, and `holds` is true for each. */
static bool all_main(const struct wire_assignment *status,
                     bool (*holds)(const struct wire_container_status *container))
{
    size_t count = 0;
    for (size_t i = 0; i < status->containers_count; i++) {
        const struct wire_container_status *container = &status->containers[i];
        if (container->init || container->ephemeral.size_bytes > 0)
            continue;
        if (!holds(container))
            return false;
        count++;
    }
    return count > 0;
}

void phase_advance(struct wire_assignment *assignment, const struct wire_assignment *status)
{
    if (status->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED)
        advance_to(assignment, WIRE_POD_PHASE_SUCCEEDED);
    else if (status->state == WIRE_ASSIGNMENT_STATE_FAILED)
        advance_to(assignment, WIRE_POD_PHASE_FAILED);
    else if (status->state == WIRE_ASSIGNMENT_STATE_RUNNING || all_main(status, has_run))
        advance_to(assignment, WIRE_POD_PHASE_RUNNING);
}

void phase_inherit(const struct store *store, struct wire_assignment *assignment)
{
    pod_record_auto_t record = pod_record_read(store, assignment->slot.workload_uid);
    if (record.state.phase == WIRE_POD_PHASE_RUNNING)
        advance_to(assignment, WIRE_POD_PHASE_RUNNING);
}

/* Deletes the mirror of a pod that ended before this node had written its name into that mirror.
 * This cannot wait for a reconciliation. A restart in between would forget the released assignment,
 * and the mirror would look like a Pending pod again. Here the deletion reaches the disk in the
 * same commit as the release. */
static void delete_unbound_mirror(const struct reconcile_context *ctx, const char *key,
                                  const uint8_t pod_uid[static 16])
{
    const struct store_object *object = store_object(ctx->view->store, key);
    struct model_mirror mirror;
    if (object != NULL && ARRAY_EQUAL(object->uid, pod_uid) &&
        model_pod_mirror_read(object->body, &mirror) && mirror.node == 0 &&
        store_assignment_of_pod(ctx->view->store, pod_uid) == NULL)
        (void)ctx->output->write_object(ctx->output->context, &(struct control_write){.key = key});
}

void phase_release(const struct reconcile_context *ctx, const struct control_workload *workload,
                   struct wire_assignment *assignment, bool may_have_run)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16], pod_uid[16];
    const bool is_standalone = workload->controller->standalone;
    ARRAY_COPY(pod_uid, assignment->pod_uid);
    ARRAY_COPY(uid, is_standalone ? workload->uid : pod_uid);
    /* A *separate* pod has lost its UID to a pod on another node. If it ends with a final phase,
     * peers conclude that it has run under the shared UID, and show that as Running
     * (`store_pod_phase`). A separate pod that has never left Pending must therefore keep that
     * phase. */
    may_have_run = (may_have_run && assignment->separate_uid.size_bytes == 0) ||
                   assignment->phase != WIRE_POD_PHASE_PENDING;
    const bool is_deleted = mirrors_is_deleted(
        ctx->view->store, model_pod_key(bytes_of_string(workload->key), assignment->pod_name, key),
        uid);
    if (!phase_is_final(assignment->phase) && (is_deleted || (may_have_run && !is_standalone))) {
        assignment->reason = bytes_of_string("");
        if (assignment->disruption.size_bytes == 0)
            assignment_set_message(assignment, CAUSE_NONE, bytes_of_string(""));
        advance_to(assignment, all_main(assignment, has_succeeded) ? WIRE_POD_PHASE_SUCCEEDED
                                                                   : WIRE_POD_PHASE_FAILED);
    } else if (!phase_is_final(assignment->phase) && may_have_run && workload->runs_once) {
        /* A run-once Pod that is stopped has not completed its work, so it fails even if its
         * containers handled the signal and exited with 0. */
        assignment->reason = bytes_of_string("Evicted");
        advance_to(assignment, WIRE_POD_PHASE_FAILED);
    }
    assignment->state = WIRE_ASSIGNMENT_STATE_RELEASED;
    assignment->ready = false;
    (void)pod_publish(ctx, assignment, NULL, 0);
    phase_record(ctx, uid, pod_uid);
    if (may_have_run && !is_standalone && !is_deleted)
        delete_unbound_mirror(ctx, key, pod_uid);
}

/* ---- Records. After a failed write, the Pod's next reconciliation tries again. */

static void write_record(const struct reconcile_context *ctx, const struct store_object *object,
                         struct wire_assignment state, const char *node_name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t encoded = BUF_INIT, text = BUF_INIT, name = BUF_INIT, body = BUF_INIT;
    /* Container statuses are recorded only with a final phase, because earlier ones would soon be
     * out of date. */
    if (!phase_is_final(state.phase))
        state.containers_count = 0;
    if (wire_assignment_validate(&state) == WIRE_OK)
        wire_assignment_encode(&state, &encoded);
    base64_encode(bytes_of_buf(&encoded), &text);
    buf_append_text(&name, node_name);
    if (name.size_bytes == 0 && state.node != 0)
        why_name_node(ctx->view, state.node, &name);
    json_auto_t *json =
        json_pack("{s:s, s:o*, s:s, s:i}", "assignment", buf_text(&text), "nodeName",
                  json_string(buf_text(&name)), "object", object->key, "phase", (int)state.phase);
    model_json_write(json, &body);
    struct control_write write = {.key = model_pod_record_key(object->uid, key),
                                  .body = bytes_of_buf(&body)};
    object_derive_uid(object->uid, key, store_last_deletion(ctx->view->store, key), write.uid);
    ctx->control->run_bytes += parse_cost_bytes(bytes_of_buf(&body));
    (void)ctx->output->write_object(ctx->output->context, &write);
}

static bool is_visible(const struct store *store, uint64_t node, const uint8_t pod_uid[static 16])
{
    const struct wire_assignment *assignment = store_assignment(store, node, pod_uid);
    return assignment != NULL &&
           !store_assignment_is_stale(store, node, assignment->node_generation);
}

/* Returns true if the Pod's record should be replaced with the assignment of the local pod, `own`.
 * A later phase replaces any phase that is not final. A Running record of another pod is replaced
 * only once that pod is gone, or two pods of one Pod would keep overwriting each other's record. */
static bool is_outdated(const struct store *store, const struct wire_assignment *recorded,
                        const struct wire_assignment *own)
{
    if (own->phase != recorded->phase)
        return !phase_is_final(recorded->phase) && own->phase > recorded->phase;
    const bool is_own = ARRAY_EQUAL(own->pod_uid, recorded->pod_uid);
    if (phase_is_final(own->phase))
        return is_own && own->state == WIRE_ASSIGNMENT_STATE_RELEASED &&
               recorded->state != WIRE_ASSIGNMENT_STATE_RELEASED;
    return own->phase == WIRE_POD_PHASE_RUNNING && own->state != WIRE_ASSIGNMENT_STATE_RELEASED &&
           !is_own && !is_visible(store, recorded->node, recorded->pod_uid);
}

void phase_record(const struct reconcile_context *ctx, const uint8_t uid[static 16],
                  const uint8_t pod_uid[static 16])
{
    const struct store *store = ctx->view->store;
    const struct store_object *object = store_object_by_uid(store, uid);
    if (object == NULL ||
        (model_pod_is_mirror(object->body) && !model_deletion_of(object->body).has_finalizers))
        return;
    pod_record_auto_t record = pod_record_read(store, uid);
    const struct wire_assignment *last =
        store_last_assignment(store, ctx->control->config.node, pod_uid);
    if (last != NULL && last->separate_uid.size_bytes == 0) {
        const struct wire_assignment own = *last;
        if (is_outdated(store, &record.state, &own))
            write_record(ctx, object, own, "");
    }
}

static bool is_assigned(const struct store *store, const struct control_workload *workload)
{
    MEM_AUTO struct pod_info *pods = slot_pods(store, workload_slot(workload, 0));
    return pods[0].present ||
           (workload->is_mirror && store_assignment_of_pod(store, workload->uid) != NULL);
}

/* Returns true if the Pod counts as failed only because its node is unknown, which may change. */
static bool is_abandoned(const struct control_view *view, const struct control_workload *workload)
{
    if (!workload->runs_once)
        return false;
    permit_auto_t permit = permit_read(view->store, workload, 0);
    return once_is_abandoned(view, &permit);
}

enum wire_pod_phase phase_reconcile(const struct reconcile_context *ctx,
                                    struct control_workload *workload)
{
    const struct control_view *view = ctx->view;
    const struct store_object *object = workload_object(view->store, workload);
    if (object == NULL ||
        (!workload->terminating && (workload->is_mirror || is_abandoned(view, workload))))
        return WIRE_POD_PHASE_PENDING;
    pod_record_auto_t recorded = pod_record_read(view->store, workload->uid);
    pod_record_auto_t shown = pod_record_resolve(ctx->control, view, workload->uid, NULL);
    const enum wire_pod_phase phase = shown.state.phase;
    if (workload->terminating && !phase_is_final(recorded.state.phase))
        workload_schedule(ctx->control, workload, view->now.boot_ms + ABSENT_MS);
    /* Like Kubernetes' PodGC, fail a deleted Pod that no reachable node runs. */
    if (workload->terminating && view->now.wall_ms >= workload->written_wall_ms + ABSENT_MS)
        advance_to(&shown.state, WIRE_POD_PHASE_FAILED);
    if (phase_is_final(shown.state.phase) && shown.state.phase != recorded.state.phase &&
        view->may_heal && !view->is_minority && !is_assigned(view->store, workload) &&
        coordinates(ctx, workload->uid))
        write_record(ctx, object, shown.state, shown.node_name);
    return phase;
}
