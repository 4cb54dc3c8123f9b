/* Puts a workload's vacancies in the queue, and wakes the workloads that have gained or lost a
 * place (proto/queue.md). core/placement/queue/plan.c explains the queue itself.
 *
 * Each reconciliation replaces all of the workload's entries. Consecutive vacancies that are alike
 * form a group, for which the allowed nodes are looked up once. A workload whose pods have no place
 * needs no timer and sends no messages, because `queue_run` wakes it when the plan changes. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/compare.h"
#include "base/integer.h"
#include "base/memory.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/jobs/gang_attempts.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/quotas/quota_meter.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/tenants.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* How many groups of one workload's vacancies are put in the queue, each of which costs a pass over
 * all nodes. Further vacancies get no entry, and can use only the capacity that the whole queue
 * leaves. */
#define LOOKUPS_MAX 64
/* Any change of a node may give a waiting pod new victims. The search for them is delayed by this
 * much, so that many changes cause only one search. */
#define PREEMPT_COALESCE_MS 1000
/* A workload's replicas stay out of the queue if this many nodes have room for them, in addition to
 * one node for each vacancy; see `has_ample_room`. */
#define SPARE_NODES 64

/* The state of one call of `queue_update`. */
struct queue_pass {
    const struct reconcile_context *ctx;
    struct control_workload *workload;
    const struct workload_view *view;
    struct candidates *candidates;
    struct quota_meter *meter;
    size_t lookups_count, run_bytes;
    /* Whether the workload has assignments on dead nodes, whether all of its vacancies count as
     * lost because of that, and whether its last search for victims found that it must wait for a
     * model to become idle. */
    bool has_stale_pods, has_lost_pods, awaits_model;
    /* The workload is a gang that gets either all of its places or none. */
    bool is_atomic;
    /* The vacancies in the order in which they get places. The last `group_count` of them are
     * alike, and have not been added yet. */
    struct vacancy **order;
    uint32_t count, group_count;
    bool group_is_lost; /* See `room_replaces_lost_pod`. */
};

/* Translates a required podAntiAffinity between the pods of a gang into terms that the queue
 * understands, since it knows nothing of topology domains. The rule implies at most one pod per
 * node, unless a node lacks the rule's label. If there are fewer domains than pods, the gang can
 * never be placed. Its list of nodes is then cut to the number of domains, so that it neither
 * starts nor reserves capacity. */
static void separate_siblings(const struct queue_pass *pass, const struct affinity_rule *rule,
                              struct place_demand *demand)
{
    const struct control_view *view = pass->ctx->view;
    MEM_AUTO bool *is_seen = MEM_NEW_ARRAY(bool, rule->topology.domains_count);
    size_t domains_count = 0;
    for (size_t i = 0; i < demand->nodes_count; i++) {
        const uint32_t domain =
            rule->topology.domains[member_of(view, demand->nodes[i]) - view->members];
        if (domain == PLACE_NO_DOMAIN)
            return;
        domains_count += !is_seen[domain];
        is_seen[domain] = true;
    }
    demand->traits.is_exclusive = true;
    if (pass->is_atomic && domains_count < demand->count)
        demand->nodes_count = domains_count;
}

/* Returns true if preemption could make room for the whole gang. `demand` lists the nodes that may
 * run its first pod. If each pod has its own volume, the others may be tied to other nodes, so the
 * nodes of all of them are combined. */
static bool gang_can_make_room(const struct queue_pass *pass, struct place_demand demand)
{
    const struct control_view *view = pass->ctx->view;
    const struct control_workload *workload = pass->workload;
    if (!model_has_claim_templates(workload->spec))
        return preemption_would_fit(pass->ctx, workload, &demand);
    MEM_AUTO uint64_t *nodes = MEM_NEW_ARRAY(uint64_t, view->members_count);
    MEM_AUTO bool *is_seen = MEM_NEW_ARRAY(bool, view->members_count);
    demand.nodes = nodes;
    demand.nodes_count = 0;
    for (uint32_t i = 0; i < workload->vacancies_count && i < LOOKUPS_MAX; i++) {
        version_auto_t own = {.spec = NULL};
        preferences_auto_t list = slot_allowed_nodes(pass->ctx, workload, pass->candidates,
                                                     workload->vacancies[i].ordinal, &own);
        if (list.count == 0)
            return false;
        for (size_t j = 0; j < list.count; j++) {
            bool *seen = &is_seen[member_of(view, list.nodes[j].node) - view->members];
            if (!*seen)
                nodes[demand.nodes_count++] = list.nodes[j].node;
            *seen = true;
        }
    }
    return preemption_would_fit(pass->ctx, workload, &demand);
}

/* Sets the traits of a gang's entry. A gang that started only some of its pods would hold resources
 * without doing any work, so it is normally atomic: no pod gets a place until all do. There are two
 * exceptions. A gang that can make room by preemption must begin to do so. With a required spread
 * constraint, each pod changes which nodes the next may use, so the queue cannot tell in advance
 * whether all will fit. */
static void describe_gang(struct queue_pass *pass, const struct affinity *affinity,
                          struct place_demand *demand)
{
    const struct control_workload *workload = pass->workload;
    struct place_traits *traits = &demand->traits;
    traits->is_gang = true;
    traits->is_exclusive = workload->spec->host_ports_count > 0;
    for (size_t i = 0; i < affinity->count; i++) {
        const struct affinity_rule *rule = &affinity->rules[i];
        if (rule->counts_siblings && rule_is_hard_anti_affinity(rule->rule))
            separate_siblings(pass, rule, demand);
        pass->is_atomic &= !rule->rule->required || rule->rule->kind != MODEL_RULE_SPREAD;
    }
    if (pass->is_atomic && traits->may_preempt && pass->lookups_count == 1)
        pass->is_atomic = !gang_can_make_room(pass, *demand);
    traits->is_atomic = pass->is_atomic;
    if (pass->view->pods.active > 0)
        demand->standing = PLACE_BEGUN;
}

/* Returns true if so many nodes have room that these replicas can skip the queue. Each entry costs
 * a plan one pass over all nodes, and a plan's work is bounded. After a mass failure, thousands of
 * replicas would otherwise wait in a cluster that has room for all of them. */
static bool has_ample_room(const struct queue_pass *pass, const struct model_workload *spec,
                           uint32_t ordinal, const struct preferences *list)
{
    const struct control_workload *workload = pass->workload;
    const size_t count = SPARE_NODES + workload->vacancies_count;
    /* `room_is_on_nodes` computes a plan, and this workload's entries are out of the queue while
     * they are being updated. A workload that has waited may hold a ticket, which it could lose in
     * such a plan. */
    if (place_is_batch(spec) || spec->requests.extended_count > 0 || list->count < count ||
        place_account_has_waited(workload->account))
        return false;
    return room_is_on_nodes(pass->ctx, workload, spec, ordinal, list, count);
}

/* Decides whether the pods may reserve capacity, and displace others. */
static void describe_rights(const struct reconcile_context *ctx, struct control_workload *workload,
                            struct place_demand *demand)
{
    struct place_traits *traits = &demand->traits;
    const bool is_unused = yielding_is_unused(&workload->yielding);
    /* A DaemonSet's pod is only in the queue of its own node, so other nodes would not know of its
     * reservation. A model that has neither a pod nor a waiting request needs no capacity yet. */
    traits->may_reserve = !workload->controller->per_node && !is_unused;
    traits->takes_turns = yielding_benefits(ctx->control, workload);
    traits->may_preempt &= demand->priority > ctx->control->lowest_priority && !is_unused;
    traits->may_preempt |= traits->takes_turns;
    /* A pod whose node has gone silent may not preempt for a while, because that node may return
     * (proto/placement.md 13). It must not reserve in that time either. That would keep the free
     * capacity from the replacements of other lost pods, which could use it at once. */
    if (traits->may_preempt &&
        !workload_reached_or_schedule(ctx, workload,
                                      wait_end_of_preemption(ctx->view, workload, demand->ordinal)))
        traits->may_reserve = false;
}

/* Returns the version of the workload that has the template of the candidates. */
static struct bytes body_of(const struct queue_pass *pass, const struct candidates *candidates)
{
    if (candidates->old_version != NULL)
        return candidates->old_version->body;
    const struct store_object *object = workload_object(pass->ctx->view->store, pass->workload);
    return object != NULL ? object->body : (struct bytes){.data = NULL};
}

/* Adds the current group of vacancies to the workload's account, and returns the number of their
 * entry. Returns 0 if they stay out of the queue, because no node may run them or they need not
 * wait in it. */
static uint32_t add_demand(struct queue_pass *pass, struct candidates *candidates,
                           struct vacancy **group)
{
    const uint32_t ordinal = group[0]->ordinal;
    const struct reconcile_context *ctx = pass->ctx;
    struct control_workload *workload = pass->workload;
    version_auto_t own = {.spec = NULL};
    preferences_auto_t list = slot_allowed_nodes(ctx, workload, candidates, ordinal, &own);
    workload_schedule(ctx->control, workload, list.retry_boot_ms);
    workload->awaits_capacity |= list.retry_boot_ms != BOOT_MS_NEVER;
    if (list.count == 0 || room_is_ignored(ctx->view, workload, own.spec))
        return 0;
    const bool needs_quota =
        quota_meter_want_slot(pass->meter, own.spec, body_of(pass, candidates), ordinal);
    if (!needs_quota && has_ample_room(pass, own.spec, ordinal, &list)) {
        for (uint32_t i = 0; i < pass->group_count; i++)
            group[i]->may_preempt = false;
        return 0;
    }
    MEM_AUTO uint64_t *nodes = MEM_NEW_ARRAY(uint64_t, list.count);
    for (size_t i = 0; i < list.count; i++)
        nodes[i] = list.nodes[i].node;
    if (list.preferred_count < list.count)
        ARRAY_SORT(nodes, list.count, compare_u64_items);
    struct place_demand demand = room_demand(ctx->view, workload, own.spec, ordinal);
    demand.nodes = nodes;
    demand.nodes_count = list.count;
    demand.count = pass->group_count;
    demand.standing = pass->has_lost_pods ? PLACE_LOST : demand.standing;
    demand.files_hash = place_requests_devices(demand.requests) ? own.spec->files_hash : 0;
    demand.limits = pass->meter->limits;
    demand.limits_count = pass->meter->count;
    describe_rights(ctx, workload, &demand);
    if (workload->is_gang)
        describe_gang(pass, &candidates->affinity, &demand);
    return place_account_add(workload->account, &demand);
}

/* Ends the current group, adds it to the queue if the work budget allows, and records its entry in
 * its vacancies. */
static void add_group(struct queue_pass *pass)
{
    if (pass->group_count == 0)
        return;
    ASSERT(pass->group_count <= pass->count);
    struct vacancy **group = pass->order + pass->count - pass->group_count;
    struct candidates *candidates = candidates_of_template(
        pass->ctx, pass->workload, pass->candidates, group[0]->template_hash);
    const bool is_over_budget = pass->lookups_count++ >= LOOKUPS_MAX ||
                                (pass->lookups_count > 1 &&
                                 pass->ctx->control->run_bytes - pass->run_bytes > RUN_BYTES_MAX);
    const uint32_t entry = is_over_budget ? 0 : add_demand(pass, candidates, group);
    pass->workload->awaits_capacity |= is_over_budget;
    while (pass->group_count > 0)
        group[--pass->group_count]->entry = (uint8_t)entry;
}

/* Returns false if something other than capacity keeps the pod from being created: a pause after it
 * has crashed nodes, a missing admission by webhooks, or an existing Pod that blocks its slot. Such
 * a pod stays out of the queue, or it would get a place that it cannot use and keep other pods
 * waiting. */
static bool could_start(const struct queue_pass *pass, const struct vacancy *vacancy)
{
    const struct reconcile_context *ctx = pass->ctx;
    const struct control_workload *workload = pass->workload;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    struct admission_record record;
    if (vacancy->template_hash == workload->template_hash &&
        deaths_pause_end(workload, now_boot_ms) > now_boot_ms)
        return false;
    if (vacancy->is_old && admission_is_required(workload) &&
        (!admission_find_fresh(ctx->control, ctx->view->store, workload, vacancy->ordinal,
                               vacancy->template_hash, &record) ||
         record.is_gated))
        return false;
    return !mirrors_block_slot(ctx, workload, vacancy->ordinal) &&
           !adopted_blocks_slot(ctx, workload, vacancy->ordinal);
}

/* Returns true if the pod may have other nodes or requests than the others of its template. */
static bool is_distinct(const struct queue_pass *pass, const struct candidates *candidates,
                        const struct vacancy *vacancy)
{
    const struct affinity *affinity = &candidates->affinity;
    return model_has_claim_templates(candidates->spec) || admission_is_required(pass->workload) ||
           affinity->reads_slot ||
           (affinity->count > 0 &&
            pass->view->slots[pass->view->first + vacancy->ordinal].count > 0) ||
           slot_has_declines(pass->ctx, pass->workload, vacancy->ordinal, vacancy->template_hash);
}

/* Puts the vacancies of old templates, or else the others, in the queue, in groups of consecutive
 * ones that are alike. */
static void add_vacancies(struct queue_pass *pass, bool are_old)
{
    struct control_workload *workload = pass->workload;
    for (uint32_t i = 0; i < workload->vacancies_count && pass->lookups_count <= LOOKUPS_MAX; i++) {
        struct vacancy *vacancy = &workload->vacancies[i];
        if (vacancy->is_old != are_old || !vacancy_is_due(vacancy) || !could_start(pass, vacancy))
            continue;
        const struct candidates *candidates =
            candidates_of_template(pass->ctx, workload, pass->candidates, vacancy->template_hash);
        if (candidates == NULL)
            continue;
        const struct vacancy *last = pass->group_count > 0 ? pass->order[pass->count - 1] : vacancy;
        const bool stands_alone = is_distinct(pass, candidates, vacancy);
        const bool is_lost =
            pass->has_stale_pods && room_replaces_lost_pod(pass->ctx->view->store, workload,
                                                           candidates->spec, vacancy->ordinal);
        if (stands_alone || is_lost != pass->group_is_lost ||
            last->template_hash != vacancy->template_hash ||
            workload->slots[last->ordinal].was_assigned !=
                workload->slots[vacancy->ordinal].was_assigned)
            add_group(pass);
        ASSERT(pass->count < workload->vacancies_count);
        pass->order[pass->count++] = vacancy;
        pass->group_count++;
        pass->group_is_lost = is_lost;
        if (stands_alone)
            add_group(pass);
    }
    add_group(pass);
}

/* Records whether the vacancy has a place and, if it had been waiting, when it got one. */
static void note_room(const struct reconcile_context *ctx, struct vacancy *vacancy, bool has_room)
{
    ASSERT(has_room || vacancy_is_due(vacancy));
    if (!has_room) {
        vacancy->room = ROOM_LACKING;
    } else if (vacancy->room == ROOM_LACKING) {
        vacancy->room = ROOM_GAINED;
        vacancy->room_boot_ms = ctx->view->now.boot_ms;
    }
}

/* Records in each vacancy whether the plan has a place for it. The places of an entry go to its
 * first vacancies. A vacancy without an entry is not held back by the queue. */
static void take_outcomes(const struct queue_pass *pass)
{
    const struct reconcile_context *ctx = pass->ctx;
    struct control_workload *workload = pass->workload;
    uint32_t counts[LOOKUPS_MAX + 1] = {0};
    for (uint32_t i = 0; i < workload->vacancies_count; i++)
        if (workload->vacancies[i].entry == 0)
            note_room(ctx, &workload->vacancies[i], true);
    if (pass->count > 0)
        ctx->control->run_bytes += room_plan(ctx->control, ctx->view);
    for (uint32_t i = 0; i < pass->count; i++) {
        struct vacancy *vacancy = pass->order[i];
        if (vacancy->entry == 0)
            continue;
        const struct place_outcome outcome =
            place_account_outcome(workload->account, vacancy->entry);
        ASSERT(vacancy->entry <= LOOKUPS_MAX);
        const bool has_room = counts[vacancy->entry]++ < outcome.placed_count;
        vacancy->may_preempt = outcome.is_next && !pass->is_atomic;
        /* The pod has just got a place. The workload that freed the capacity may not have been
         * reconciled yet, so the plan may still use its namespace's old share. Let it catch up
         * before this pod is placed (`awaits_queue_order`). */
        if (has_room && vacancy->room == ROOM_LACKING)
            workload_set_contended(workload, true);
        note_room(ctx, vacancy, has_room);
        /* The place may be on a node that never takes the pod, so try again when this node frees
         * resources. */
        workload->awaits_capacity |= has_room;
    }
}

/* Handles a gang that keeps the nodes of its earlier pods while it waits for room for the rest. If
 * a workload of higher priority has reserved one of those nodes, each would wait for the other, so
 * the gang stops keeping them. It also stops if it is waiting for a model to become idle, which may
 * take any length of time. */
static void yield_kept_places(const struct queue_pass *pass)
{
    const struct reconcile_context *ctx = pass->ctx;
    boot_ms_t *until_boot_ms = &pass->workload->run->progress.gang.keep_until_boot_ms;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (*until_boot_ms == BOOT_MS_NEVER || *until_boot_ms <= now_boot_ms)
        return;
    for (uint32_t i = 0; i < pass->view->slots_count; i++) {
        const struct pod_info *pod = &pass->view->slots[i].best;
        const struct control_workload *holder =
            pod->present ? room_holder(ctx->control, ctx->view, pod->node) : NULL;
        if (holder != NULL && holder->priority > pass->workload->priority)
            *until_boot_ms = now_boot_ms;
    }
    if (pass->awaits_model)
        *until_boot_ms = now_boot_ms;
    workload_schedule(ctx->control, pass->workload, *until_boot_ms);
}

/* A Job that is larger than a whole quota is rejected when it is written, but the quota can come or
 * shrink later, and a webhook can enlarge the pods. As in Kubernetes, the Job then waits, and gets
 * a FailedCreate Event. */
static void report_excess(const struct queue_pass *pass)
{
    const struct reconcile_context *ctx = pass->ctx;
    struct control_workload *workload = pass->workload;
    struct place_room room = {.exceeds_quota = false};
    if (workload->controller->runs_to_completion && pass->meter->count > 0 && pass->count > 0 &&
        pass->order[0]->room == ROOM_LACKING && coordinates(ctx, workload->uid))
        room = room_on_node(ctx->control, ctx->view, workload, workload->spec,
                            pass->order[0]->ordinal, ctx->control->config.node);
    if (room.exceeds_quota && !workload->exceeds_quota)
        effects_object_event(
            ctx->output->effects, workload->key, true, "FailedCreate",
            "Error creating: exceeded quota: %s: the Job needs more %s than the whole quota allows",
            room.quota_name, room.quota_resource);
    workload->exceeds_quota = room.exceeds_quota;
}

void queue_update(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct workload_view *view, struct candidates *candidates)
{
    MEM_AUTO struct vacancy **order = MEM_NEW_ARRAY(struct vacancy *, workload->vacancies_count);
    quota_meter_auto_t meter = quota_meter_of(ctx, workload);
    struct queue_pass pass = {ctx,
                              workload,
                              view,
                              candidates,
                              &meter,
                              .run_bytes = ctx->control->run_bytes,
                              .is_atomic = workload->is_gang && view->pods.active == 0,
                              .order = order};
    if (view->pods.active > 0 && view->pods.updated == view->pods.active &&
        workload->vacancies_count == 0)
        workload->settled_size = room_size(workload->spec);
    room_note_replacements(ctx->view->store, workload);
    if (workload->vacancies_count > 0 && !place_is_batch(workload->spec))
        STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = workload->uid,
                              .is_stale = true) {
            pass.has_stale_pods = true;
            break;
        }
    /* A node that started after the workload's node died has never seen its slots filled, and would
     * queue the replacements as new pods. It takes an assignment on a dead node as evidence that
     * they are lost. Tenants do not get that benefit. */
    pass.has_lost_pods = pass.has_stale_pods && !workload->settled_size.is_known &&
                         !key_has_tenants(ctx->view->store, workload->key);
    pass.awaits_model = workload->yielding.obstacle.time == YIELD_WHEN_IDLE;
    workload->yielding.obstacle.time = YIELD_NOW;
    usage_record(&meter, workload, room_workload(ctx->view, workload, workload->spec));
    /* `demand_update` decides whether the pods of old templates precede the others. */
    add_vacancies(&pass, workload->old_pods_first);
    add_vacancies(&pass, !workload->old_pods_first);
    place_account_commit(&workload->account);
    take_outcomes(&pass);
    report_excess(&pass);
    if (workload->is_gang && pass.count > 0 && order[pass.count - 1]->room == ROOM_LACKING)
        yield_kept_places(&pass);
    queue_schedule(ctx->control, ctx->view->now.boot_ms);
}

void queue_leave(const struct reconcile_context *ctx, struct control_workload *workload)
{
    const bool had_account = workload->account != NULL;
    workload->vacancies_count = 0;
    if (!had_account && workload->is_mirror)
        return;
    /* The pods of a deleted workload count until they have terminated. */
    quota_meter_auto_t meter = quota_meter_of(ctx, workload);
    usage_record(
        &meter, workload,
        (struct place_workload){.uid = workload->uid, .namespace_name = meter.key.namespace_name});
    place_account_commit(&workload->account);
    if (had_account || workload->account != NULL)
        queue_schedule(ctx->control, ctx->view->now.boot_ms);
}

/* Schedules a workload whose outcome has changed. A model with waiting requests is always
 * urgent. */
static void wake_workload(void *context, const uint8_t *uid, bool is_urgent)
{
    const struct reconcile_context *ctx = context;
    const struct control_workload *workload = workload_find(ctx->control, uid);
    is_urgent |= workload != NULL && workload->yielding.requested_wall_ms != 0;
    control_assignments_changed(ctx->control, uid,
                                ctx->view->now.boot_ms + (is_urgent ? 0 : PREEMPT_COALESCE_MS));
}

/* Publishes for which workload this node is reserved. Each node plans on its own, so other nodes
 * could not otherwise explain why this one stays idle. */
static void publish_reservation(struct control *control)
{
    const uint8_t *uid = place_queue_reserved_for(control->queue, control->config.node);
    if (control->is_reserved != (uid != NULL) ||
        (uid != NULL && !ARRAY_EQUAL(control->reserved_for, uid)))
        control->allocator_changed = true;
    control->is_reserved = uid != NULL;
    if (uid != NULL)
        ARRAY_COPY(control->reserved_for, uid);
}

void queue_run(struct reconcile_context ctx)
{
    struct control *control = ctx.control;
    control->members_count = ctx.view->members_count;
    if (ctx.view->now.boot_ms < control->queue_due_boot_ms)
        return;
    control->run_bytes += room_plan(control, ctx.view);
    place_queue_each_changed(control->queue, wake_workload, &ctx);
    publish_reservation(control);
    control->queue_due_boot_ms = place_queue_deadline(control->queue);
}
