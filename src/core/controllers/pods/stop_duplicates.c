/* Stops the local pods that their slots do not want: duplicates, and pods of other templates. */
#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "src/core/controllers/failover/unreachable_nodes.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

/* A standalone Pod is down while it restarts. Edits within this time cause a single restart, and
 * the client that made them can still read and update the running pod. */
#define EDIT_DELAY_MS 1000
/* How long a replacement looks for other capacity before an old pod makes room for it. */
#define MAKE_ROOM_MS 1000
/* Retry delay if an adopted Pod cannot be deleted, such as when this node's clock is ahead. */
#define DELETE_RETRY_MS 1000
/* How often an old pod is considered again while no node would accept its replacement. */
#define IRREPLACEABLE_MS 2000

struct surplus_check {
    const struct reconcile_context *ctx;
    struct control_workload *workload;
    const struct slot_assignments *slot;
    const struct slot_action *action;
    uint32_t ordinal;
};

/* Returns true if another pod of the slot makes `own` redundant. That takes a better pod of the
 * same template (`pod_info_is_better`). If `own` has started, the other must also be Ready or
 * finished, unless both are replicas that run without being Ready. If only one pod may run at a
 * time, an unstarted pod also yields to a started one of any template. */
static bool is_duplicate_pod(const struct surplus_check *check, const struct pod_info *own)
{
    const bool is_started = own->state != WIRE_ASSIGNMENT_STATE_INTENT;
    if (!is_started && check->workload->controller->leased && check->slot->started)
        return true;
    for (const struct pod_info *other = check->slot->pods; other != NULL; other = other->next) {
        if (other == own || other->template_hash != own->template_hash ||
            other->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
            !pod_info_is_better(other, own, own->template_hash))
            continue;
        const bool are_unready = check->workload->controller->chooses_slots && !own->ready &&
                                 other->state != WIRE_ASSIGNMENT_STATE_INTENT && !other->awaited;
        /* `mirrors_reconcile` decides between two started pods with one UID. */
        const bool takes_over = (other->ready || state_is_finished(other->state) || are_unready) &&
                                !ARRAY_EQUAL(own->pod_uid, other->pod_uid) &&
                                pod_info_is_confirmed(check->ctx->view, other);
        if ((!is_started || takes_over) &&
            !unreachable_was_deleted(check->ctx->view->store, check->workload, check->ordinal,
                                     other->pod_uid))
            return true;
    }
    return false;
}

/* Returns true if the queue has no place for the replacement, and stopping `own` would give it one.
 * Returns false while any pod of the workload is terminating, because that is about to free a place
 * too. */
static bool holds_only_place(const struct surplus_check *check, const struct pod_info *own,
                             const struct vacancy *vacancy)
{
    const struct slot_assignments *slots = check->slot - check->ordinal;
    for (uint32_t i = 0; i < check->workload->slots_count; i++)
        if (slots[i].count > slots[i].running)
            return false;
    return vacancy->room == ROOM_LACKING &&
           preemption_is_only_obstacle(check->ctx, check->workload, check->ordinal, own->pod_uid);
}

/* Returns true if an old pod should stop before its replacement starts, because it may hold the
 * only port or device that the replacement could use. A pod that serves does that only with
 * MODEL_ANNOTATION_MAKE_ROOM, and only if it is certain to help. A pod that was created after the
 * edit stays: it found room, so room is not what the replacement lacks. */
static bool blocks_replacement(const struct surplus_check *check, const struct pod_info *own)
{
    const struct reconcile_context *ctx = check->ctx;
    struct control_workload *workload = check->workload;
    const struct vacancy *vacancy = vacancy_find(workload, check->ordinal, workload->template_hash);
    const bool serves = own->ready || check->slot->available;
    if (own->template_hash != check->action->old_template ||
        (serves && !workload->spec->makes_room) || vacancy == NULL || !vacancy_is_due(vacancy) ||
        workload->spec->paused || own->created_wall_ms > workload->written_wall_ms)
        return false;
    const struct control_member *self = member_of(ctx->view, own->node);
    return self != NULL && place_eligible(workload->spec, self->record) == PLACE_ELIGIBLE &&
           workload_reached_or_schedule(ctx, workload, vacancy->since_boot_ms + MAKE_ROOM_MS) &&
           (!serves || holds_only_place(check, own, vacancy));
}

/* Returns true if the slot no longer has the pod's template, or needs the pod's resources. */
static bool is_unwanted(const struct surplus_check *check, const struct pod_info *own)
{
    const struct slot_action *action = check->action;
    const struct control_workload *workload = check->workload;
    /* Keep the pod in three cases. Its controller may ask for that. The pod may be newer than this
     * node's version of the workload, as after a disk loss, and must not be downgraded before the
     * node has caught up. Or the pod has finished without completing the slot, which has no updated
     * pod yet. */
    if (action->keeps_pods ||
        (own->object_generation > workload->generation && !check->ctx->view->may_heal) ||
        (state_is_finished(own->state) && !pod_has_completed(workload, own) &&
         !check->slot->updated))
        return false;
    return (own->template_hash != action->old_template &&
            own->template_hash != action->new_template) ||
           blocks_replacement(check, own);
}

static bool has_peer_without_pressure(const struct reconcile_context *ctx,
                                      const struct model_workload *spec)
{
    for (size_t i = 0; i < ctx->view->members_count; i++) {
        const struct control_member *member = &ctx->view->members[i];
        struct wire_node_status space;
        const struct wire_node_status *status =
            store_node_status_transient(ctx->view->store, member->node, &space);
        if (member->node != ctx->control->config.node &&
            (status == NULL || status->pressure.size_bytes == 0) &&
            place_eligible(spec, member->record) == PLACE_ELIGIBLE)
            return true;
    }
    return false;
}

/* Returns true if the pod's replacement could start, so that the old pod may stop. If this node is
 * under pressure, the replacement needs another node. A pod that is not Ready stops even without
 * one, because it serves nobody, and removing it may free disk space. */
static bool can_be_replaced(const struct surplus_check *check, const struct pod_info *own)
{
    const struct reconcile_context *ctx = check->ctx;
    struct control_workload *workload = check->workload;
    const char *obstacle = assign_obstacle(ctx, workload->spec, check->ordinal);
    if (obstacle == NULL || obstacle != ctx->view->pressure)
        return obstacle == NULL;
    const bool is_pinned = workload->controller->per_node || workload->controller->standalone;
    if (!own->ready || (!is_pinned && has_peer_without_pressure(ctx, workload->spec)))
        return true;
    workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + IRREPLACEABLE_MS);
    return false;
}

/* Returns true if the strategy is Recreate, and another old pod is still waiting for its node to
 * download the files of the new template. Recreate starts no new pod while any old one remains, so
 * stopping this pod earlier would only lengthen the outage. */
static bool sibling_awaits_data(const struct surplus_check *check)
{
    const struct reconcile_context *ctx = check->ctx;
    struct control_workload *workload = check->workload;
    const struct slot_assignments *slots = check->slot - check->ordinal;
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->strategy.recreate; i++) {
        const struct pod_info *other = slots[i].kept;
        if (other == NULL || other->awaited || other->template_hash == workload->template_hash)
            continue;
        const struct wire_assignment *assignment =
            store_assignment(ctx->view->store, other->node, other->pod_uid);
        if (assignment != NULL && assignment_awaits_update(assignment)) {
            workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + IRREPLACEABLE_MS);
            return true;
        }
    }
    return false;
}

/* Returns true while a model or a pod with source volumes should keep serving, because this node is
 * still fetching its replacement's data. That is skipped for a pod that a webhook has mutated,
 * since the template does not show which images the replacement will use. */
static bool awaits_data(const struct surplus_check *check, const struct pod_info *own,
                        struct control_pod *pod)
{
    const struct control_workload *workload = check->workload;
    const struct control_member *self = member_of(check->ctx->view, own->node);
    if ((!workload->yielding.hands_over && workload->spec->sources_count == 0) || !own->ready ||
        pod->workload != workload || workload->controller->runs_to_completion || self == NULL ||
        check->ctx->view->pressure != NULL ||
        place_eligible(workload->spec, self->record) != PLACE_ELIGIBLE)
        return false;
    const struct wire_assignment *assignment = pod_assignment(check->ctx, pod);
    if (assignment == NULL || assignment->mutation != 0)
        return false;
    pod->files.wanted_hash = workload->template_hash;
    return pod->files.fetched_hash != workload->template_hash || sibling_awaits_data(check);
}

/* Returns false while an unwanted pod has to stay. */
static bool may_stop_now(const struct surplus_check *check, const struct pod_info *own,
                         struct control_pod *pod)
{
    const struct reconcile_context *ctx = check->ctx;
    struct control_workload *workload = check->workload;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (pod->unwanted_boot_ms == 0)
        pod->unwanted_boot_ms = now_boot_ms;
    if (own->template_hash == workload->template_hash || pod->state == POD_ASSIGNED)
        return true;
    if (check->slot->available && check->slot->kept != own)
        return pod_info_is_confirmed(ctx->view, check->slot->kept);
    if (awaits_data(check, own, pod))
        return false;
    /* Stopping the pod leaves its slot without one that serves, so do it only if the replacement
     * can start. */
    return !ctx->view->leaving && can_be_replaced(check, own) &&
           (ctx->view->may_heal || !workload->controller->per_node) &&
           workload_reached_or_schedule(ctx, workload, deaths_pause_end(workload, now_boot_ms)) &&
           (!workload->controller->standalone ||
            workload_reached_or_schedule(ctx, workload, pod->unwanted_boot_ms + EDIT_DELAY_MS));
}

/* Returns why the pod must stop now, or NULL. */
static const char *why_surplus(const struct surplus_check *check, const struct pod_info *own,
                               struct control_pod *pod)
{
    if (is_duplicate_pod(check, own))
        return "another pod has replaced it";
    if (check->action->stop != NULL && !state_is_finished(own->state))
        return check->action->stop;
    if (!is_unwanted(check, own))
        pod->unwanted_boot_ms = 0;
    else if (may_stop_now(check, own, pod))
        return own->template_hash == check->workload->template_hash
                   ? "the rollout has too many new pods"
                   : "the template changed";
    return NULL;
}

static void stop_if_surplus(const struct surplus_check *check, const struct pod_info *own)
{
    const struct reconcile_context *ctx = check->ctx;
    ASSERT(own->node == ctx->control->config.node); /* A node stops only its own pods. */
    struct control_pod *pod = pod_find(ctx->control, own->pod_uid);
    if (pod == NULL || pod_is_stopping(pod))
        return;
    const char *reason = why_surplus(check, own, pod);
    if (own->object_generation != ADOPTED_GENERATION) {
        if (reason != NULL)
            pod_stop(ctx, pod, reason);
    } else if ((reason != NULL || pod_is_finished(pod)) &&
               workload_object(ctx->view->store, pod->workload) != NULL &&
               !ctx->output->write_object(ctx->output->context,
                                          &(struct control_write){.key = pod->workload->key})) {
        workload_schedule(ctx->control, check->workload, ctx->view->now.boot_ms + DELETE_RETRY_MS);
    }
}

/* Publishes a local pod's assignment again after this node was silent. The pod might have died
 * meanwhile, so its duplicates keep running until they see this confirmation. Only a pod that
 * shares its slot needs it, so most returning nodes send nothing. */
static void confirm_to_duplicates(const struct surplus_check *check, const struct pod_info *own)
{
    const struct reconcile_context *ctx = check->ctx;
    if (check->slot->running < 2 || member_of(ctx->view, own->node) == NULL ||
        pod_info_is_confirmed(ctx->view, own))
        return;
    const struct control_pod *pod = pod_find(ctx->control, own->pod_uid);
    if (pod == NULL || pod->state != POD_STARTED || lease_spare_ms(ctx, pod) == 0)
        return;
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

void surplus_stop(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct slot_assignments *slots, const struct slot_action *actions)
{
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct surplus_check check = {ctx, workload, &slots[i], &actions[i], i};
        for (const struct pod_info *pod = slots[i].pods; pod != NULL; pod = pod->next)
            if (pod->node == ctx->control->config.node) {
                stop_if_surplus(&check, pod);
                confirm_to_duplicates(&check, pod);
            }
    }
}
