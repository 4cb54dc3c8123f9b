/* Decides whether a local pod is Ready. Its containers must be ready, and the condition of each
 * readiness gate must be True in the status that clients wrote (model/object/status_register.h). */
#include "base/text.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

/* Returns the version of the workload that the pod runs; empty if it is not stored. */
static struct bytes body_of(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct wire_assignment *assignment)
{
    const struct store_object *object = workload_object(ctx->view->store, workload);
    if (object != NULL && object->version.hlc == assignment->object_generation)
        return object->body; /* This common case needs no decoding. */
    return control_assignment_body(ctx->control, ctx->view, assignment);
}

static bool are_gates_open(const struct reconcile_context *ctx, const struct control_pod *pod,
                           struct bytes body)
{
    const struct control_workload *workload = pod->workload;
    const struct model_kind_info *kind = model_key_kind(workload->key);
    bool is_standalone = kind != NULL && kind->standalone;
    KUBE_LOCAL(workload_parts, parts, body);
    KUBE_LOCAL(pod_parts, own, is_standalone ? body : (struct bytes){.data = NULL});
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    KUBE_FOREACH (gate, (is_standalone ? own : parts->spec->template)->spec->readiness_gates) {
        if (!model_status_key_of(workload->key, is_standalone ? workload->uid : pod->uid, key))
            return false;
        const struct kube_pod_status *status =
            KUBE_OF(pod, store_object(ctx->view->store, key))->status;
        const struct kube_pod_condition *condition =
            KUBE_FIND(status->conditions, type, gate->condition_type);
        if (condition == NULL || !string_equal(condition->status, "True"))
            return false;
    }
    return true;
}

void readiness_apply(const struct reconcile_context *ctx, struct control_pod *pod,
                     struct wire_assignment *assignment)
{
    if (pod->containers_ready && pod->gates == GATES_UNKNOWN) {
        struct bytes body = body_of(ctx, pod->workload, assignment);
        /* A pod whose version is missing keeps serving. It is checked again when the version
         * arrives. */
        if (body.size_bytes > 0)
            pod->gates = are_gates_open(ctx, pod, body) ? GATES_OPEN : GATES_CLOSED;
    }
    bool is_ready = pod->containers_ready && pod->gates != GATES_CLOSED;
    assignment->ready = is_ready && !pod_is_stopping(pod);
    if (assignment->ready && assignment->ready_wall_ms == 0)
        assignment->ready_wall_ms = ctx->view->now.wall_ms;
    /* Keep the time if the pod is unready only because it is terminating. It then still serves
     * briefly, and the time shows that it may have clients. */
    else if (!is_ready)
        assignment->ready_wall_ms = 0;
}

void readiness_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    uint8_t uid[16];
    if (!model_status_is_key(key) || !model_uid_parse(model_status_uid(key), uid))
        return;
    struct control_pod *own = pod_find(control, uid);
    struct control_workload *workload = own != NULL ? own->workload : workload_find(control, uid);
    if (workload == NULL || !workload_has_pods(workload))
        return;
    /* Clients know a standalone Pod by the UID of its workload. */
    for (struct control_pod *pod = own != NULL ? own : workload_pods_first(workload); pod != NULL;
         pod = own != NULL ? NULL : workload_pods_after(workload, pod->uid))
        pod->gates = GATES_UNKNOWN;
    workload_schedule(control, workload, now_boot_ms);
}

void readiness_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (pod->gates != GATES_UNKNOWN || !pod->containers_ready || pod_is_stopping(pod))
            continue;
        const struct wire_assignment *now = pod_assignment(ctx, pod);
        if (now == NULL)
            continue;
        struct wire_assignment assignment = *now;
        bool was_ready = now->ready;
        readiness_apply(ctx, pod, &assignment);
        if (assignment.ready != was_ready)
            pod_publish(ctx, &assignment, NULL, 0);
    }
}
