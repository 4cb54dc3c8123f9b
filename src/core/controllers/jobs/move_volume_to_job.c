#include "src/core/controllers/jobs/move_volume_to_job.h"

#include <string.h>

#include "base/text.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* A PVC belongs to the Job that this label names. `shoal run` sets it. */
#define OWNER_LABEL "job-name"
/* How long a pod must have been missing before its volume is moved. That is longer than the pod
 * needs to preempt on the volume's node, or to start on a node to which the volume has just moved.
 * Each further node with room waits this much longer, so that nodes do not compete for the
 * volume. */
#define ATTRACT_MS 3000
/* The pause after a move has failed. A failed copy may have kept the pod from starting for as long
 * as it took, so it is not repeated at once. */
#define FAILED_PAUSE_MS 60000
/* The volumes of a Job with more slots than this are never moved. */
#define RANKS_MAX 64

/* Returns the slot's only PVC with data on a node, if it belongs to the Job and can leave that node
 * for this one. Otherwise returns NULL. */
static const struct store_object *own_volume(const struct reconcile_context *ctx,
                                             const struct model_workload *spec, uint32_t ordinal)
{
    const struct store_object *found = NULL;
    for (size_t i = 0; i < spec->claims_count; i++) {
        const struct store_object *pvc = volumes_pvc(ctx->view, spec, i, ordinal);
        struct model_binding binding;
        if (pvc == NULL || !volumes_binding(ctx->view, pvc, &binding))
            return NULL;
        if (binding.anywhere)
            continue;
        if (found != NULL || binding.moving_to != 0 || binding.node == ctx->control->config.node ||
            member_of(ctx->view, binding.node) == NULL ||
            !string_equal(model_pairs_text(&KUBE_METADATA(pvc)->labels, OWNER_LABEL), spec->name))
            return NULL;
        found = pvc;
    }
    return found;
}

/* Returns true if a volume already ties one of the workload's slots to `node`. Inter-pod rules
 * count only the pods that exist, so they would not prevent moving the volumes of two ranks to one
 * node. */
static bool has_other_rank(const struct reconcile_context *ctx,
                           const struct control_workload *workload, uint64_t node)
{
    struct volume_constraints place = {.node = 0};
    for (uint32_t i = 0; i < workload->slots_count && place.node != node; i++)
        volume_constraints(ctx->view, workload->spec, i, &place);
    return place.node == node;
}

/* Returns this node's turn for moving the slot's volume here: the number of earlier candidates, up
 * to 2, that also have spare room. Returns SIZE_MAX if this node cannot take the pod. Only room
 * that nothing in the queue wants counts, because another pod could otherwise take it during the
 * copy. */
static size_t rank_by_room(const struct reconcile_context *ctx,
                           const struct control_workload *workload, struct candidates *candidates,
                           uint32_t ordinal)
{
    const uint64_t self = ctx->control->config.node;
    size_t rank = 0;
    if (!room_is_spare(ctx, workload->spec, self) || slot_declined(ctx, workload, ordinal, self) ||
        (workload->spec->pod_rules_count > 0 && has_other_rank(ctx, workload, self)))
        return SIZE_MAX;
    candidates_find(ctx, workload, workload->spec, candidates);
    for (size_t i = 0; i < candidates->count; i++) {
        if (!affinity_allows(&candidates->affinity, candidates->members[i]))
            continue;
        if (candidates->nodes[i].node == self)
            return rank;
        rank += rank < 2 && room_is_spare(ctx, workload->spec, candidates->nodes[i].node);
    }
    return SIZE_MAX;
}

static bool lacks_room(const struct reconcile_context *ctx, const struct control_workload *workload,
                       struct candidates *candidates, uint32_t ordinal)
{
    preferences_auto_t list = slot_unsorted_list(ctx, workload, candidates, ordinal);
    return list.count == 0 && !room_on_node(ctx->control, ctx->view, workload, workload->spec,
                                            ordinal, ctx->control->config.node)
                                   .lacks_quota;
}

static void begin_step(struct control *control, const char *key, enum volume_verb verb)
{
    struct job_volume_move *move = &control->replication->job_move;
    const struct volume_request wanted = {.verb = verb, .node = control->config.node};
    move->change = binding_change_begin(control, key, wanted, &move->due_boot_ms);
}

bool job_volumes_attract(const struct reconcile_context *ctx, struct control_workload *workload,
                         struct candidates *candidates)
{
    struct job_volume_move *move = &ctx->control->replication->job_move;
    if (!workload->controller->runs_to_completion || workload->spec->claims_count == 0 ||
        workload->slots_count > RANKS_MAX || !ctx->view->may_heal || ctx->view->leaving ||
        ctx->view->pressure != NULL)
        return false;
    bool could_follow = false;
    for (uint32_t i = 0; i < workload->vacancies_count; i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        const struct store_object *pvc =
            vacancy_is_due(vacancy) ? own_volume(ctx, workload->spec, vacancy->ordinal) : NULL;
        if (pvc == NULL)
            continue;
        could_follow = true;
        const size_t rank = rank_by_room(ctx, workload, candidates, vacancy->ordinal);
        if (rank == SIZE_MAX || !lacks_room(ctx, workload, candidates, vacancy->ordinal) ||
            !workload_reached_or_schedule(ctx, workload,
                                          vacancy->since_boot_ms + (rank + 1) * ATTRACT_MS) ||
            !workload_reached_or_schedule(ctx, workload, move->next_boot_ms))
            continue;
        if (move->change == NULL)
            begin_step(ctx->control, pvc->key, VOLUME_MOVE_BEGIN);
        else
            workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + ATTRACT_MS);
    }
    return could_follow;
}

/* A move whose step fails is not canceled here. It expires, like a move whose client has gone
 * (volumes/move_expiry.c). */
void job_volumes_run(const struct reconcile_context *ctx)
{
    struct job_volume_move *move = &ctx->control->replication->job_move;
    struct binding_change *done = move->change;
    move->due_boot_ms = BOOT_MS_NEVER;
    if (done == NULL || done->state != CHANGE_DONE)
        return;
    const bool has_failed = done->error.code != ERROR_NONE;
    move->change = NULL;
    move->next_boot_ms = ctx->view->now.boot_ms + (has_failed ? FAILED_PAUSE_MS : ATTRACT_MS);
    if (has_failed)
        effects_trace(ctx->output->effects, "cannot move persistentvolumeclaim %s to its Job: %s",
                      strchr(done->claim.key, '/') + 1, done->error.message);
    else if (done->wanted.verb == VOLUME_MOVE_BEGIN)
        begin_step(ctx->control, done->claim.key, VOLUME_MOVE_FINISH);
    binding_change_free(ctx->control, done);
}
