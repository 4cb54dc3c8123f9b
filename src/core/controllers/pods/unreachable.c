#include "src/core/controllers/pods/unreachable.h"

#include "base/memory.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "src/core/controllers/lifecycle/lifecycle.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/permits.h"

/* ---- Toleration time */

bool control_may_await(const struct control *control)
{
    return control->may_await;
}

/* ---- Pods that were deleted while their node was unreachable */

bool unreachable_was_deleted(const struct store *store, const struct control_workload *workload,
                             uint32_t ordinal, const uint8_t pod_uid[static 16])
{
    char uid[MODEL_UID_TEXT_BYTES];
    return string_equal(verdict_read(store, workload, ordinal)->pod,
                        model_uid_format(pod_uid, uid));
}

bool control_evict_awaited(struct control *control, const struct control_view *view, uint64_t node,
                           const uint8_t pod_uid[static 16], const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    const struct wire_assignment *assignment = store_assignment(view->store, node, pod_uid);
    struct control_workload *workload =
        assignment != NULL ? workload_find(control, assignment->slot.workload_uid) : NULL;
    char uid[MODEL_UID_TEXT_BYTES];
    if (workload == NULL)
        return false;
    uint32_t ordinal = assignment->slot.ordinal;
    verdict_write(
        &ctx, workload, ordinal,
        json_pack("{s:s, s:s}", "result", "Deleted", "pod", model_uid_format(pod_uid, uid)));
    unreachable_reconcile(&ctx, workload);
    return unreachable_was_deleted(view->store, workload, ordinal, pod_uid);
}

static void stop_deleted(const struct reconcile_context *ctx,
                         const struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (!pod_is_stopping(pod) &&
            unreachable_was_deleted(ctx->view->store, workload, pod->ordinal, pod->uid))
            pod_disrupt(ctx, pod, "the pod was deleted");
    }
}

/* ---- Pods that still tolerate their unreachable node */

struct unreachable_pod {
    struct pod_info pod_info;
    uint32_t ordinal;
    uint64_t mutation;
};

/* Returns true if the pod would keep running if its node were reachable. */
static bool is_wanted(const struct reconcile_context *ctx, const struct control_workload *workload,
                      const struct unreachable_pod *unreachable_pod)
{
    const struct controller *controller = workload->controller;
    const struct model_workload *spec = workload->spec;
    struct wire_slot slot = workload_slot(workload, unreachable_pod->ordinal);
    STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .slot = &slot)
        if (!assignment->awaited && assignment->state != WIRE_ASSIGNMENT_STATE_INTENT &&
            assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING &&
            assignment->state != WIRE_ASSIGNMENT_STATE_FAILED)
            return false; /* It has been replaced. */
    if (unreachable_pod->pod_info.state == WIRE_ASSIGNMENT_STATE_STOPPING ||
        unreachable_was_deleted(ctx->view->store, workload, unreachable_pod->ordinal,
                                unreachable_pod->pod_info.pod_uid))
        return false;
    if (spec == NULL) /* Assume that the pod is wanted until the spec is decoded. */
        return true;
    bool is_rolled = unreachable_pod->pod_info.template_hash != workload->template_hash &&
                     !controller->has_stable_names && !spec->strategy.recreate && !spec->paused;
    return !is_rolled && workload_has_slot(workload, unreachable_pod->ordinal) &&
           controller_wants(controller, spec, unreachable_pod->ordinal);
}

static bool is_awaited(const struct reconcile_context *ctx, struct control_workload *workload,
                       const struct unreachable_pod *unreachable_pod)
{
    const struct control_node node = node_find(ctx->view, unreachable_pod->pod_info.node);
    const uint32_t toleration_s = pod_toleration_s(
        workload, unreachable_pod->pod_info.template_hash, unreachable_pod->mutation);
    boot_ms_t end_boot_ms = unreachable_deadline(toleration_s, &node);
    if (workload->deleted || toleration_s == 0 || end_boot_ms == 0 ||
        !is_wanted(ctx, workload, unreachable_pod))
        return false;
    if (workload->once.applies)
        return (workload->controller->standalone ||
                !pod_info_is_finished(&unreachable_pod->pod_info)) &&
               once_awaits(ctx->view, workload, unreachable_pod->ordinal,
                           unreachable_pod->pod_info.node);
    if (end_boot_ms <= ctx->view->now.boot_ms)
        return false;
    workload_schedule(ctx->control, workload, end_boot_ms);
    return true;
}

static void update_awaited(const struct reconcile_context *ctx, struct control_workload *workload)
{
    MEM_AUTO struct unreachable_pod *pods = NULL;
    size_t count = 0, capacity = 0;
    for (int is_stale = 0; is_stale < (profiles_may_await(workload) ? 2 : 1); is_stale++)
        STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = workload->uid,
                              .is_stale = is_stale)
            if (is_stale || assignment->awaited) {
                MEM_GROW(pods, count, capacity);
                pods[count++] = (struct unreachable_pod){pod_info_of(assignment),
                                                         assignment->ordinal, assignment->mutation};
            }
    for (size_t i = 0; i < count; i++) {
        const struct pod_info *pod_info = &pods[i].pod_info;
        bool awaited = is_awaited(ctx, workload, &pods[i]);
        if (awaited != pod_info->awaited)
            ctx->output->await_assignment(ctx->output->context, pod_info->node, pod_info->pod_uid,
                                          awaited);
    }
}

void unreachable_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    if (!ctx->control->may_await)
        return;
    update_awaited(ctx, workload);
    if (profiles_may_await(workload))
        stop_deleted(ctx, workload);
}

struct tolerant {
    struct control *control;
    struct control_workload **items;
    size_t count, capacity;
};

static void note_tolerant(void *context, const uint8_t workload_uid[static 16], uint32_t ordinal)
{
    struct tolerant *tolerant = context;
    struct control_workload *workload = workload_find(tolerant->control, workload_uid);
    if (workload == NULL || !profiles_may_await(workload))
        return;
    for (size_t i = 0; i < tolerant->count; i++)
        if (tolerant->items[i] == workload)
            return;
    MEM_GROW(tolerant->items, tolerant->count, tolerant->capacity);
    tolerant->items[tolerant->count++] = workload;
}

void control_node_lost(struct control *control, const struct control_view *view, uint64_t node,
                       const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct tolerant tolerant = {.control = control};
    store_each_workload_of_node(view->store, node, note_tolerant, &tolerant);
    for (size_t i = 0; i < tolerant.count; i++)
        update_awaited(&ctx, tolerant.items[i]);
    mem_free(tolerant.items);
}
