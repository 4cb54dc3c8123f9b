#include "src/core/controllers/quotas/quota_wait.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/quotas/quota_meter.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"

/* A check that has failed is repeated after RETRY_MS, plus 1 ms for every RETRY_BYTES_PER_MS of the
 * work budget that it used. That limits the CPU time that waiting takes in a large namespace. */
#define RETRY_MS           1000
#define RETRY_BYTES_PER_MS 256
/* How long a Job's pod waits before its final check, so that assignments that other nodes made at
 * the same time can arrive. */
#define ROUND_MS 100

/* Schedules the next check. `run_bytes_before` is the value of `control.run_bytes` before this
 * one. */
static void schedule_retry(const struct reconcile_context *ctx, struct control_workload *workload,
                           size_t run_bytes_before)
{
    workload_schedule(ctx->control, workload,
                      ctx->view->now.boot_ms + RETRY_MS +
                          (ctx->control->run_bytes - run_bytes_before) / RETRY_BYTES_PER_MS);
}

/* ---- Starts and resizes */

struct contender {
    const struct control_pod *pod;
    wall_ms_t created_wall_ms;
};

/* Returns true if `other` counts against the quota before the contending pod does. Of the pods of
 * Jobs that have not started, only those that were assigned earlier count. All nodes order them
 * alike, so if two pods compete for the last of a quota, only the later one gives way. The pod
 * itself does not count, and neither do the stopping or finished pods of its own workload, such as
 * those of a gang's previous attempt. */
static bool precedes_start(void *context, const struct control_workload *owner,
                           const struct store_assignment_brief *other)
{
    const struct contender *own = context;
    if (owner == own->pod->workload && !state_is_active(other->state))
        return false;
    if (!owner->controller->runs_to_completion || other->state != WIRE_ASSIGNMENT_STATE_INTENT)
        return true;
    return other->created_wall_ms != own->created_wall_ms
               ? other->created_wall_ms < own->created_wall_ms
               : memcmp(other->pod_uid, own->pod->uid, sizeof(own->pod->uid)) < 0;
}

/* Returns true if the pod is a Job's, and a quota of its namespace has a limit. A pod that starts
 * again after a restart of its node (`control_resume`) is not checked again. */
static bool needs_final_check(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    return pod->workload->controller->runs_to_completion && assignment != NULL &&
           !bytes_equal_string(assignment->reason, "Restarting") &&
           quota_has_limits(ctx->view->store, pod->workload);
}

static boot_ms_t final_check_time(const struct control_view *view, const struct control_pod *pod)
{
    return pod->intent_until_boot_ms + stretched_ms(view, ROUND_MS);
}

void quota_prepare_start(const struct reconcile_context *ctx, struct control_pod *pod)
{
    char reason[PLACE_REASON_BYTES];
    if (!needs_final_check(ctx, pod))
        return;
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    struct contender own = {pod, assignment->created_wall_ms};
    quota_meter_auto_t meter = quota_meter_of(ctx, pod->workload);
    if (!workload_reached_or_schedule(ctx, pod->workload, final_check_time(ctx->view, pod)))
        return;
    quota_meter_want_pod(&meter, assignment, (struct bytes){.data = NULL});
    quota_meter_add_namespace(&meter, precedes_start, &own);
    if (!quota_meter_allows(&meter, reason, sizeof(reason)))
        pod_stop(ctx, pod, reason);
}

bool quota_allows_start(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    return ctx->view->now.boot_ms >= final_check_time(ctx->view, pod) ||
           !needs_final_check(ctx, pod);
}

static bool is_other_pod(void *context, const struct control_workload *owner,
                         const struct store_assignment_brief *other)
{
    const struct contender *own = context;
    return memcmp(other->pod_uid, own->pod->uid, sizeof(own->pod->uid)) != 0;
}

bool quota_allows_resize(const struct reconcile_context *ctx, const struct control_pod *pod,
                         struct bytes resized, char *ret_reason, size_t reason_bytes)
{
    const size_t run_bytes = ctx->control->run_bytes;
    quota_meter_auto_t meter = quota_meter_of(ctx, pod->workload);
    if (meter.count == 0 || pod_assignment(ctx, pod) == NULL)
        return true;
    quota_meter_want_pod(&meter, pod_assignment(ctx, pod), resized);
    quota_meter_add_namespace(&meter, is_other_pod, &(struct contender){.pod = pod});
    /* A rollout may surge without waiting for its own old pods. A resize has no such exemption. */
    for (size_t i = 0; i < meter.count; i++)
        meter.limits[i].own_outdated = 0;
    if (quota_meter_allows(&meter, ret_reason, reason_bytes))
        return true;
    schedule_retry(ctx, pod->workload, run_bytes);
    return false;
}

/* ---- Taking quota back from Jobs */

/* A search for a Job's pod to delete. The candidates are the started pods of Jobs that have devices
 * and a lower priority than the waiting workload. */
struct victim_search {
    struct quota_meter meter; /* Adds up what the candidates use. */
    size_t limit_index;       /* The limit that is exceeded. */
    bool has_borrowers;       /* Such Jobs have pods, even if none may be deleted yet. */
    int32_t priority;
    char key[MODEL_KEY_TEXT_BYTES_MAX]; /* Of the candidate with the lowest priority, or "". */
};

/* Considers one pod as a victim. It is a `quota_pod_filter` that adds the candidates to the meter
 * itself, to see whether each uses the exceeded limit, and so always returns false. */
static bool note_candidate(void *context, const struct control_workload *owner,
                           const struct store_assignment_brief *pod)
{
    struct victim_search *search = context;
    const struct control_workload *taker = search->meter.workload;
    const struct control_view *view = search->meter.ctx->view;
    const struct place_quota_usage *usage = &search->meter.limits[search->limit_index].usage;
    if (!owner->controller->runs_to_completion || !owner->has_devices ||
        owner->priority >= taker->priority || !state_is_active(pod->state))
        return false;
    search->has_borrowers = true;
    const struct wire_assignment *assignment =
        store_assignment(view->store, pod->node, pod->pod_uid);
    if (assignment == NULL || pod->state == WIRE_ASSIGNMENT_STATE_INTENT ||
        (taker->yielding.is_model && turn_is_running(view, assignment)))
        return false;
    const place_quota_sum_t before = usage->amount;
    quota_meter_add_pod(&search->meter, owner, pod);
    if (usage->amount > before && (search->key[0] == '\0' || owner->priority <= search->priority)) {
        search->priority = owner->priority;
        TEXT_FORMAT(search->key, "pods/%s/%.*s", search->meter.key.namespace_name,
                    BYTES_ARGS(assignment->pod_name));
    }
    return false;
}

static bool is_not_stopping(void *context, const struct control_workload *owner,
                            const struct store_assignment_brief *pod)
{
    return pod->state != WIRE_ASSIGNMENT_STATE_STOPPING;
}

/* Returns the first vacancy of the current template that is in the queue and has no place. */
static const struct vacancy *first_waiting(const struct control_workload *workload)
{
    for (uint32_t i = 0; i < workload->vacancies_count; i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        if (vacancy->entry != 0 && vacancy->room == ROOM_LACKING &&
            vacancy->template_hash == workload->template_hash)
            return vacancy;
    }
    return NULL;
}

static bool may_reclaim(const struct reconcile_context *ctx,
                        const struct control_workload *workload)
{
    return !workload->controller->runs_to_completion && workload->has_devices &&
           workload->preempts &&
           (!workload->yielding.is_model || workload->yielding.requested_wall_ms != 0) &&
           ctx->view->may_heal &&
           (workload->controller->per_node || coordinates(ctx, workload->uid));
}

void quota_reclaim(const struct reconcile_context *ctx, struct control_workload *workload)
{
    const size_t run_bytes = ctx->control->run_bytes;
    const struct vacancy *vacancy = first_waiting(workload);
    if (vacancy == NULL || !may_reclaim(ctx, workload))
        return;
    const struct store_object *object = workload_object(ctx->view->store, workload);
    quota_meter_auto_t meter = quota_meter_of(ctx, workload);
    if (object == NULL ||
        !quota_meter_want_slot(&meter, workload->spec, object->body, vacancy->ordinal))
        return;
    /* Leave out the usage that will end anyway: terminating pods, and the excess of other
     * workloads' old pods during their rollouts. The terminating pods include earlier victims, so
     * no more pods are deleted than necessary. */
    quota_meter_add_namespace(&meter, is_not_stopping, NULL);
    for (size_t i = 0; i < meter.count; i++)
        meter.limits[i].usage.amount -=
            meter.limits[i].usage.outdated - meter.limits[i].own_outdated;
    const struct place_quota_limit *limit = quota_meter_exceeded(&meter);
    if (limit == NULL)
        return;
    struct victim_search search = {quota_meter_of(ctx, workload),
                                   .limit_index = (size_t)(limit - meter.limits)};
    quota_meter_add_namespace(&search.meter, note_candidate, &search);
    const bool suffices = place_quota_used(limit) + limit->wanted <=
                          limit->hard + search.meter.limits[search.limit_index].usage.amount;
    quota_meter_fini(&search.meter);
    if (search.has_borrowers)
        schedule_retry(ctx, workload, run_bytes);
    /* Delete a pod only if deleting all candidates would free enough. It may be on another node, so
     * it is deleted like a client would, instead of being stopped directly. */
    if (suffices && search.key[0] != '\0')
        ctx->output->submit(ctx->output->context,
                            &(struct control_request){.verb = CONTROL_DELETE, .key = search.key});
}
