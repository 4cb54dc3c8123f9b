/* Chooses the nodes that keep the replicas of a group of volumes. The volumes' node decides, since
 * nothing can be replicated while it is down, and publishes a VolumeReplication for each volume. */
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/controllers/scheduling/gang_direct_paths.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/replication/replication.h"

#define SURVEY_MS 5000
/* A replica's node is replaced once it has been down for this long, which outlasts a reboot. */
#define DOWN_MS 60000
/* How many nodes are compared for a new replica, besides those that have one. */
#define NEW_NODES_MAX 16

/* From best to worst. A node that cannot run the pods is better than no copy at all. */
enum tier {
    TIER_KEPT,
    TIER_NEW,
    TIER_NEW_BUSY, /* The pods would have to wait for resources. */
    TIER_KEPT_TEMPORARY,
    TIER_NEW_RELAYED, /* The data would pass through a relay. */
    TIER_NEW_TEMPORARY,
    TIER_KEPT_UNFIT,
    TIER_NEW_UNFIT,
    TIER_FAILED, /* The node is down or full. It is listed only if nothing can replace it. */
};

struct candidate {
    uint64_t node, rank;
    enum tier tier;
    bool is_listed, has_data, is_complete, is_full;
};

struct survey {
    const struct reconcile_context *ctx;
    const struct volume_group *group;
    const struct model_replication *previous;
    uint64_t seed;
    uint64_t former; /* A node whose former volume is expected to become a replica, or 0. */
    struct candidate *candidates;
    size_t count;
};

bool replica_is_complete(const struct control_view *view, const struct group_volume *volume,
                         uint64_t node)
{
    struct model_replica replica;
    return member_of(view, node) != NULL && group_replica(view->store, volume, node, &replica) &&
           replica.instant_wall_ms != 0 && replica.epoch == volume->binding.epoch &&
           replica.error[0] == '\0';
}

static bool is_local(const struct survey *survey, const struct group_volume *volume)
{
    return volume->binding.node == survey->ctx->control->config.node && !volume->binding.promoting;
}

/* Returns true if the node is no longer a member, and not merely down. */
static bool is_former_member(const struct control_view *view, uint64_t node)
{
    enum control_presence presence = node_find(view, node).presence;
    return presence == CONTROL_NODE_REMOVED || presence == CONTROL_NODE_FORGOTTEN;
}

/* ---- Candidates */

static void add_candidate(struct survey *survey, uint64_t node)
{
    const struct control_view *view = survey->ctx->view;
    struct candidate candidate = {.node = node,
                                  .rank = hash64_pair(survey->seed, node),
                                  .is_listed = model_replication_lists(survey->previous, node),
                                  .has_data = node == survey->former,
                                  .is_complete = true};
    if (node == survey->ctx->control->config.node)
        return;
    for (size_t i = 0; i < survey->group->count; i++) {
        const struct group_volume *volume = &survey->group->volumes[i];
        struct model_replica replica;
        if (!is_local(survey, volume))
            continue;
        bool is_known = group_replica(view->store, volume, node, &replica);
        candidate.has_data = candidate.has_data || replica.instant_wall_ms != 0;
        candidate.is_full = candidate.is_full || replica.is_full;
        candidate.is_complete =
            candidate.is_complete && is_known && replica_is_complete(view, volume, node);
    }
    /* A node whose taints the pods do not tolerate gets no new replica. One that already has data
     * remains a candidate, because the taint may be temporary. */
    const struct control_member *member = member_of(view, node);
    if (candidate.has_data || member == NULL || !group_cannot_tolerate(survey->group, member))
        survey->candidates[survey->count++] = candidate;
}

static int compare_candidates(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if (a->tier != b->tier)
        return a->tier < b->tier ? -1 : 1;
    if (a->is_complete != b->is_complete)
        return a->is_complete ? -1 : 1;
    if (a->has_data != b->has_data)
        return a->has_data ? -1 : 1;
    if (a->is_listed != b->is_listed)
        return a->is_listed ? -1 : 1;
    if (a->rank != b->rank)
        return a->rank > b->rank ? -1 : 1;
    return a->node < b->node ? -1 : a->node > b->node;
}

static enum tier tier_of(const struct survey *survey, const struct candidate *candidate)
{
    const struct control_view *view = survey->ctx->view;
    const struct control_member *member = member_of(view, candidate->node);
    struct place_reason reason;
    if (member == NULL) {
        struct control_node node = node_find(view, candidate->node);
        bool may_return = node.presence == CONTROL_NODE_UNREACHABLE &&
                          view->now.boot_ms < node.since_boot_ms + DOWN_MS;
        return may_return && candidate->has_data ? TIER_KEPT : TIER_FAILED;
    }
    const bool is_temporary = member->record->temporary;
    uint64_t disk_bytes = member->record->capacity.ephemeral_bytes;
    if (candidate->is_full || (disk_bytes != 0 && disk_bytes < survey->group->size_bytes))
        return TIER_FAILED;
    enum mounter_fit fit = group_fit(survey->ctx->control, view, survey->group, member, &reason);
    if (candidate->is_listed || candidate->has_data)
        return fit == FIT_NEVER ? TIER_KEPT_UNFIT : is_temporary ? TIER_KEPT_TEMPORARY : TIER_KEPT;
    if (fit != FIT_NEVER && is_temporary)
        return TIER_NEW_TEMPORARY;
    if (fit != FIT_NEVER && relays_separate(view, survey->ctx->control->config.node, member->node))
        return TIER_NEW_RELAYED;
    return fit == FIT_NOW ? TIER_NEW : fit == FIT_LATER ? TIER_NEW_BUSY : TIER_NEW_UNFIT;
}

/* Sorts the live and the listed nodes, best first. O(members). */
static void rank_candidates(struct survey *survey)
{
    const struct control_view *view = survey->ctx->view;
    const struct model_replication *previous = survey->previous;
    size_t kept_count = 0, new_count = 0;
    survey->candidates =
        MEM_NEW_ARRAY(struct candidate, view->members_count + previous->nodes_count);
    for (size_t i = 0; i < view->members_count; i++)
        add_candidate(survey, view->members[i].node);
    for (size_t i = 0; i < previous->nodes_count; i++)
        if (member_of(view, previous->nodes[i]) == NULL &&
            !is_former_member(view, previous->nodes[i]))
            add_candidate(survey, previous->nodes[i]);
    qsort(survey->candidates, survey->count, sizeof(struct candidate), compare_candidates);
    for (size_t i = 0; i < survey->count; i++) {
        struct candidate candidate = survey->candidates[i];
        bool is_new = !candidate.is_listed && !candidate.has_data;
        if (is_new && new_count == NEW_NODES_MAX)
            continue;
        candidate.tier = tier_of(survey, &candidate);
        new_count += is_new && candidate.tier <= TIER_NEW_BUSY;
        if (candidate.is_listed || candidate.is_full || candidate.tier != TIER_FAILED)
            survey->candidates[kept_count++] = candidate;
    }
    survey->count = kept_count;
    qsort(survey->candidates, survey->count, sizeof(struct candidate), compare_candidates);
}

/* ---- The plan */

static void choose_nodes(const struct survey *survey, struct model_replication *plan)
{
    bool is_complete = true;
    size_t i = 0;
    for (; i < survey->count && i < plan->replicas; i++) {
        plan->nodes[plan->nodes_count++] = survey->candidates[i].node;
        is_complete = is_complete && survey->candidates[i].is_complete;
    }
    /* A replica stays until its replacement is complete. */
    for (; i < survey->count && plan->nodes_count < MODEL_REPLICA_NODES_MAX && !is_complete; i++)
        if (survey->candidates[i].is_listed && survey->candidates[i].has_data)
            plan->nodes[plan->nodes_count++] = survey->candidates[i].node;
}

static void explain(const struct survey *survey, struct model_replication *plan)
{
    const struct volume_group *group = survey->group;
    const size_t size_bytes = sizeof(plan->problem);
    if (plan->replicas == 0)
        return;
    if (plan->nodes_count < plan->replicas)
        snprintf(
            plan->problem, size_bytes,
            "only %zu of %u replicas have a node: add nodes that have enough disk space, are not "
            "cordoned, and have no taints that its pod does not tolerate",
            plan->nodes_count, plan->replicas);
    else if (group->obstacle[0] != '\0')
        snprintf(plan->problem, size_bytes, "it cannot fail over: %.200s", group->obstacle);
    else if (group->fails_over && !plan->fails_over)
        snprintf(plan->problem, size_bytes,
                 "automatic failover is off until the cluster has three lease voters");
    else if (plan->fails_over && group->failover_age_ms_max < group->interval_ms)
        snprintf(plan->problem, size_bytes,
                 "automatic failover will often be withheld, because " MODEL_VOLUME_FAILOVER_MAX_AGE
                 " is shorter than the replication interval");
    else if (survey->candidates[0].tier == TIER_KEPT_UNFIT ||
             survey->candidates[0].tier == TIER_NEW_UNFIT)
        snprintf(plan->problem, size_bytes,
                 "its pod cannot run on any node that could keep a replica; check the pod's "
                 "node selector, tolerations and affinity");
}

/* Publishes the plan, or deletes it once nothing is left of the volume's replication. Also deletes
 * what nodes that are no longer members have published. */
static void publish(const struct reconcile_context *ctx, const struct group_volume *volume,
                    struct model_replication *plan)
{
    const struct control_output *output = ctx->output;
    char key[MODEL_KEY_TEXT_BYTES_MAX], gone[MODEL_KEY_TEXT_BYTES_MAX] = "";
    struct model_replica replica;
    bool has_replicas = false;
    (void)model_replica_key(volume->key, volume->binding.claim_uid, 0, key);
    STORE_OBJECTS_FOREACH (object, ctx->view->store, key) {
        has_replicas = true;
        if (MODEL_REPLICA_OF(object, &replica) && is_former_member(ctx->view, replica.node))
            TEXT_COPY(gone, object->key);
    }
    if (gone[0] != '\0')
        (void)output->write_object(output->context, &(struct control_write){.key = gone});
    (void)model_replication_key(volume->key, volume->binding.claim_uid, key);
    const struct tracked_volume *tracked =
        tracked_find(ctx->control, volume->key, volume->binding.claim_uid);
    plan->epoch = volume->binding.epoch;
    plan->idle_id = tracked != NULL ? tracked->idle_id : 0;
    if (plan->replicas > 0 || has_replicas || volume->binding.leased)
        tracked_publish(ctx, volume, key, model_replication_encode(plan));
    else if (store_object(ctx->view->store, key) != NULL)
        (void)output->write_object(output->context, &(struct control_write){.key = key});
}

/* After a failover that lost no writes, the volume's former node still has the same data. This puts
 * it in the place of this node in the `previous` plan, as if it had a replica, and returns it; or
 * 0. A mere reboot of that node then causes no copy to a third one. */
static uint64_t list_former_node(const struct tracked_volume *volume,
                                 struct model_replication *previous)
{
    const struct model_failover *failover = &volume->replica.failover;
    const uint64_t former = failover->promoted.source;
    if (failover->epoch != volume->claim.binding.epoch || failover->lost_ms != 0)
        return 0;
    for (size_t i = 0; i < previous->nodes_count && previous->node == former; i++)
        if (previous->nodes[i] == volume->claim.binding.node)
            previous->nodes[i] = former;
    return model_replication_lists(previous, former) ? former : 0;
}

static void plan_group(const struct reconcile_context *ctx, const struct volume_group *group,
                       const struct tracked_volume *volume)
{
    struct model_replication previous = volume->plan;
    struct survey survey = {.ctx = ctx,
                            .group = group,
                            .previous = &previous,
                            .former = list_former_node(volume, &previous),
                            .seed = hash64(group->volumes[0].binding.claim_uid, 16, 84)};
    struct model_replication plan = {.node = ctx->control->config.node,
                                     .replicas = group->replicas,
                                     .interval_ms = group->interval_ms,
                                     .failover_ms = group->failover_ms,
                                     .fails_over = group->fails_over &&
                                                   group->obstacle[0] == '\0' &&
                                                   ctx->view->voters_count >= 3,
                                     .group = survey.seed};
    rank_candidates(&survey);
    choose_nodes(&survey, &plan);
    explain(&survey, &plan);
    for (size_t i = 0; i < group->count; i++)
        if (is_local(&survey, &group->volumes[i]))
            publish(ctx, &group->volumes[i], &plan);
    mem_free(survey.candidates);
}

/* Returns true if an earlier volume of the group is on this node too. The first such volume chooses
 * the replicas' nodes for the whole group. */
static bool follows(const struct control *control, const struct volume_group *group,
                    const struct tracked_volume *volume)
{
    for (size_t i = 0; i < group->count && strcmp(group->volumes[i].key, volume->claim.key) < 0;
         i++) {
        const struct group_volume *other = &group->volumes[i];
        const struct tracked_volume *tracked =
            tracked_find(control, other->key, other->binding.claim_uid);
        if (tracked != NULL && tenure_is_confirmed(tracked) && tracked->plan.node != 0)
            return true;
    }
    return false;
}

/* Publishes the start or the end of an idle period without waiting for the next survey. */
static void publish_idle_period(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (volume->claim_state != CLAIM_BOUND || !tenure_is_confirmed(volume) ||
        volume->plan.idle_id == volume->idle_id || volume->plan.node != binding->node ||
        volume->plan.epoch != binding->epoch || (volume->idle_id != 0 && ctx->view->is_minority))
        return;
    volume->plan.idle_id = volume->idle_id;
    (void)model_replication_key(volume->claim.key, binding->claim_uid, key);
    tracked_publish(ctx, &volume->claim, key, model_replication_encode(&volume->plan));
}

void replica_nodes_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct control_view *view = ctx->view;
    publish_idle_period(ctx, volume);
    if (volume->claim_state != CLAIM_BOUND || !tenure_is_confirmed(volume) || !view->may_heal ||
        view->is_minority || view->now.boot_ms < volume->survey_boot_ms)
        return;
    struct volume_group *group = group_find(ctx->control, view, volume->claim.key);
    volume->survey_boot_ms = view->now.boot_ms + SURVEY_MS;
    if (group != NULL && !follows(ctx->control, group, volume))
        plan_group(ctx, group, volume);
    group_free(group);
}
