/* The table of this node's pods. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/state_table.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"

/* The transitions of proto/placement.md 2 and 5.2. */
static const struct state_row pod_states[] = {
    /* An assigned pod can finish without having started, because the runtime's report that a pod
     * has finished can arrive in any state. */
    [POD_ASSIGNED] = {"assigned", STATE_BIT(POD_STARTED) | STATE_BIT(POD_FINISHED)},
    /* A new image makes a pod start again. */
    [POD_STARTED] = {"started",
                     STATE_BIT(POD_ASSIGNED) | STATE_BIT(POD_FINISHED) | STATE_BIT(POD_STOPPING)},
    [POD_FINISHED] = {"finished", STATE_BIT(POD_REMOVING)},
    [POD_STOPPING] = {"stopping", STATE_BIT(POD_REMOVING)},
    [POD_REMOVING] = {"removing", 0},
};

void pod_set_state(struct control_pod *pod, enum control_pod_state state)
{
    STATE_SET(pod_states, pod->state, state);
}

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
    ARRAY_COPY(key.uid, uid);
    struct control_pod *found = RB_FIND(control_pods, &pods, &key);
    pods = control->retired_pods;
    return found != NULL ? found : RB_FIND(control_pods, &pods, &key);
}

static struct control_pods *table_of_pod(struct control *control, const struct control_pod *pod)
{
    return pod->is_retired ? &control->retired_pods : &control->pods;
}

void pod_note_retired(struct control *control, struct control_pod *pod,
                      const struct wire_assignment *assignment)
{
    const struct controller *controller = pod->workload->controller;
    RB_REMOVE(control_pods, table_of_pod(control, pod), pod);
    pod->is_retired =
        pod_is_finished(pod) && (controller->runs_to_completion || controller->standalone);
    for (size_t i = 0; i < assignment->containers_count; i++)
        pod->is_retired &= assignment->containers[i].state != WIRE_CONTAINER_STATE_RUNNING;
    RB_INSERT(control_pods, table_of_pod(control, pod), pod);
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

bool assignment_keeps_resources(const struct wire_assignment *assignment)
{
    return assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED && assignment->attempt > 0 &&
           assignment->has_requests;
}

uint64_t pods_stopping_grace_ms(const struct reconcile_context *ctx)
{
    uint64_t grace_ms = 0;
    for (struct control_pod *pod = pods_first(ctx->control); pod != NULL;
         pod = RB_NEXT(control_pods, NULL, pod)) {
        const uint64_t own_ms = pod->grace_ms + pod_finish_ms_max(pod);
        /* Only the assignment shows that an adopted pod is stopping. */
        const struct wire_assignment *assignment =
            own_ms > grace_ms && !pod_is_finished(pod) ? pod_assignment(ctx, pod) : NULL;
        if (assignment != NULL && assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING)
            grace_ms = own_ms;
    }
    return grace_ms;
}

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
    ARRAY_COPY(pod->uid, assignment->pod_uid);
    pod->workload = workload;
    pod->ordinal = assignment->slot.ordinal;
    pod->drained_boot_ms = BOOT_MS_NEVER;
    RB_INSERT(control_pods, &control->pods, pod);
    RB_INSERT(control_workload_pods, &workload->pods, pod);
    control->pods_count++;
    return pod;
}

void pod_remove(struct control *control, struct control_pod *pod)
{
    ASSERT(control->pods_count > 0 && pod->sequence == 0);
    RB_REMOVE(control_pods, table_of_pod(control, pod), pod);
    RB_REMOVE(control_workload_pods, &pod->workload->pods, pod);
    control->pods_count--;
    buf_fini(&pod->claim_keys);
    mem_free(pod->externals);
    mem_free(pod);
}

void pod_set_workload(struct control_pod *pod, struct control_workload *workload)
{
    RB_REMOVE(control_workload_pods, &pod->workload->pods, pod);
    RB_INSERT(control_workload_pods, &workload->pods, pod);
    pod->workload = workload;
}

const struct wire_assignment *pod_assignment(const struct reconcile_context *ctx,
                                             const struct control_pod *pod)
{
    return store_assignment(ctx->view->store, ctx->control->config.node, pod->uid);
}

void control_note_sleep(struct control *control, uint64_t sleep_ms)
{
    PODS_FOREACH (pod, control)
        if (pod->workload->controller->runs_to_completion)
            pod->sleep_ms += sleep_ms;
}

/* Returns since when the pod has been running, which decides between duplicates. A Job's pod does
 * no work while its node sleeps, so that time is added. The stored value carries earlier sleep,
 * until a container restarts and so has a later start. */
static wall_ms_t running_since(const struct reconcile_context *ctx,
                               const struct wire_assignment *assignment)
{
    struct control_pod *pod = pod_find(ctx->control, assignment->pod_uid);
    wall_ms_t started_wall_ms = 0;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].state == WIRE_CONTAINER_STATE_RUNNING)
            started_wall_ms = max_u64(started_wall_ms, assignment->containers[i].started_wall_ms);
    if (pod == NULL || !pod->workload->controller->runs_to_completion)
        return started_wall_ms;
    const wall_ms_t before_wall_ms = assignment->running_wall_ms;
    const uint64_t sleep_ms = pod->sleep_ms;
    pod->sleep_ms = 0;
    return started_wall_ms != 0 && before_wall_ms >= started_wall_ms ? before_wall_ms + sleep_ms
                                                                     : started_wall_ms;
}

uint64_t pod_publish(const struct reconcile_context *ctx, struct wire_assignment *assignment,
                     const uint64_t *notify_first, size_t notify_first_count)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    assignment->node_incarnation = self != NULL ? self->record->incarnation : 0;
    place_allocator_save_card(&ctx->control->allocator, assignment);
    assignment->running_wall_ms = running_since(ctx, assignment);
    return ctx->output->publish_assignment(ctx->output->context, assignment, notify_first,
                                           notify_first_count);
}

void pods_status_flush(const struct reconcile_context *ctx)
{
    if (!ctx->control->allocator_changed)
        return;
    ctx->control->allocator_changed = false;
    control_status_changed(ctx->control, ctx->control->config.node, ctx->view->now.boot_ms);
    ctx->output->publish_status(ctx->output->context);
}

size_t control_pods_count(const struct control *control)
{
    return control->pods_count;
}

static size_t validate_table(const struct control *control, const struct control_view *view,
                             struct control_pods table)
{
    size_t count = 0;
    for (struct control_pod *pod = RB_MIN(control_pods, &table); pod != NULL;
         pod = RB_NEXT(control_pods, NULL, pod)) {
        count++;
        ASSERT(!pod->is_retired || pod_is_finished(pod));
        ASSERT(pod->drained_boot_ms == BOOT_MS_NEVER || pod_is_stopping(pod));
        ASSERT(pod_is_finished(pod) || place_allocator_holds(&control->allocator, pod->uid));
        ASSERT(store_assignment(view->store, control->config.node, pod->uid) != NULL);
        ASSERT(workload_find(control, pod->workload->uid) == pod->workload);
        struct control_workload_pods pods = pod->workload->pods;
        ASSERT(RB_FIND(control_workload_pods, &pods, pod) == pod);
    }
    return count;
}

void pods_validate(const struct control *control, const struct control_view *view)
{
    ASSERT(validate_table(control, view, control->pods) +
               validate_table(control, view, control->retired_pods) ==
           control->pods_count);
}

bool once_may_have_run(const struct control_pod *pod)
{
    if (pod->state == POD_ASSIGNED)
        return false;
    return !pod->once.is_permitted || !pod->once.has_waited || pod->once.has_run;
}

void once_note_gone(const struct control_pod *pod)
{
    const struct control_workload *workload = pod->workload;
    const bool never_ran = pod->once.is_permitted && !once_may_have_run(pod);
    const bool was_suspended = pod->once.is_suspended && pod->state != POD_ASSIGNED;
    /* As in Kubernetes, a Job counts a disruption even if the pod never ran. */
    const bool is_failure = pod->disrupted && workload->controller->runs_to_completion;
    if ((never_ran || was_suspended) && !is_failure && pod->ordinal < workload->once.slots_count)
        workload->once.slots[pod->ordinal].is_returned = true;
}
