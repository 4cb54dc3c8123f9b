/* Connects the controllers to the queue (placement/queue.h). It supplies each node's free capacity,
 * and reports which nodes have room for a pod once the earlier pods of the queue have theirs. */
#include "src/core/controllers/queue/capacity.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "controllers/priority.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/state/tenants.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

struct node_reader {
    const struct control *control;
    const struct control_view *view;
    struct place_report own;
    struct bytes pressure; /* The pressure message of the node that was read last. */
};

/* Describes a member to the queue. Other nodes are described by their gossiped status. For this
 * node, it reads the allocator instead, which is more current. */
static struct place_node read_node(void *context, size_t index)
{
    struct node_reader *reader = context;
    const struct control_view *view = reader->view;
    const struct control_member *member = &view->members[index];
    struct wire_node_status space = {.node = 0};
    const struct wire_node_status *status = &space;
    if (member->node == reader->control->config.node) {
        place_allocator_report(&reader->control->allocator, &reader->own, &space);
        space.reserved_for =
            (struct bytes){reader->control->reserved_for, reader->control->is_reserved ? 16 : 0};
        space.pressure = bytes_of_string(string_or_empty(view->pressure));
    } else if ((status = store_node_status_transient(view->store, member->node, &space)) == NULL) {
        status = &space;
    }
    reader->pressure = status->pressure;
    return (struct place_node){.node = member->node,
                               .capacity = member->record->capacity,
                               .allocated = status->allocated,
                               .ending = status->ending,
                               .has_pressure = status->pressure.size_bytes > 0,
                               .reserved_for = status->reserved_for,
                               .shared_gpus = status->shared_gpus,
                               .shared_gpus_count = status->shared_gpus_count,
                               .fetching = status->fetching,
                               .fetching_count = status->fetching_count};
}

size_t room_plan(const struct control *control, const struct control_view *view)
{
    struct node_reader reader = {.control = control, .view = view};
    if (control->allocator_changed)
        place_queue_node_changed(control->queue, control->config.node);
    return place_queue_plan(control->queue,
                            &(struct place_cluster){view->members_count, read_node, &reader},
                            view->now.boot_ms);
}

bool room_is_ignored(const struct control_view *view, const struct control_workload *workload,
                     const struct model_workload *spec)
{
    const struct controller *controller = workload->controller;
    return spec->node_name[0] != '\0' && !controller->standalone &&
           !controller->runs_to_completion && !controller->per_node &&
           !key_has_tenants(view->store, workload->key);
}

struct place_workload room_workload(const struct control_view *view,
                                    const struct control_workload *workload,
                                    const struct model_workload *spec)
{
    const struct store_object *object = workload_object(view->store, workload);
    const wall_ms_t requested_wall_ms = workload->yielding.requested_wall_ms;
    return (struct place_workload){.uid = workload->uid,
                                   .namespace_name = spec->namespace_name,
                                   .created_wall_ms = requested_wall_ms != 0 ? requested_wall_ms
                                                      : object != NULL ? object->created_wall_ms
                                                                       : 0,
                                   .hlc = workload->hlc,
                                   .written_wall_ms = workload->written_wall_ms,
                                   .priority = workload->priority,
                                   .missing_count = workload->vacancies_count,
                                   .is_batch = place_is_batch(spec),
                                   .requests = &spec->requests};
}

struct pod_size room_size(const struct model_workload *spec)
{
    struct pod_size size = {true, spec->requests.cpu_milli, spec->requests.memory_bytes, 0, 0};
    for (size_t i = 0; i < spec->requests.extended_count; i++) {
        const struct model_resource *resource = &spec->requests.extended[i];
        size.extended_count += resource->count;
        size.extended_hash = hash64_string(resource->name, size.extended_hash);
    }
    return size;
}

/* Returns true if the pods of `spec` are much larger than those with which the workload last ran
 * completely: they have more or other devices, or over twice the CPU or memory. Replacements go
 * ahead in the queue, and an edit must not pass that advantage to pods that need far more than was
 * lost. */
static bool has_outgrown(const struct control_workload *workload, const struct model_workload *spec)
{
    const struct pod_size old = workload->settled_size, size = room_size(spec);
    return old.is_known &&
           (size.extended_count > old.extended_count ||
            (size.extended_count > 0 && size.extended_hash != old.extended_hash) ||
            size.cpu_milli / 2 > old.cpu_milli || size.memory_bytes / 2 > old.memory_bytes);
}

static bool has_requests_of(const struct wire_resources *held, const struct model_requests *wanted)
{
    bool is_same = held->cpu_milli == wanted->cpu_milli &&
                   held->memory_bytes == wanted->memory_bytes &&
                   held->ephemeral_bytes == wanted->ephemeral_bytes &&
                   held->devices_count == wanted->extended_count;
    for (size_t i = 0; i < held->devices_count && is_same; i++)
        is_same = bytes_equal_string(held->devices[i].name, wanted->extended[i].name) &&
                  held->devices[i].count == wanted->extended[i].count;
    return is_same;
}

/* Counts the slot's pods that have started, either on dead nodes (`is_stale`) or on live ones. */
static uint8_t count_started(const struct store *store, const struct control_workload *workload,
                             uint32_t ordinal, bool is_stale)
{
    const struct wire_slot slot = workload_slot(workload, ordinal);
    uint8_t count = 0;
    STORE_BRIEFS_FOREACH (pod, store, .slot = &slot, .is_stale = is_stale)
        if (pod->state != WIRE_ASSIGNMENT_STATE_INTENT && count < UINT8_MAX)
            count++;
    return count;
}

void room_note_replacements(const struct store *store, struct control_workload *workload)
{
    if (workload->controller->per_node || place_is_batch(workload->spec))
        return;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        uint8_t *count = &workload->slots[i].replaced_count;
        /* The count covers the slot's pods on dead nodes. Lower it if there are fewer of those now,
         * because a node has returned or has been forgotten. */
        if (*count > 0)
            *count = (uint8_t)min_u64(*count, count_started(store, workload, i, true));
    }
    STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload->uid, .is_stale = true)
        if (pod->ordinal < workload->slots_count &&
            count_started(store, workload, pod->ordinal, false) > 0)
            workload->slots[pod->ordinal].replaced_count =
                count_started(store, workload, pod->ordinal, true);
}

bool room_replaces_lost_pod(const struct store *store, const struct control_workload *workload,
                            const struct model_workload *spec, uint32_t ordinal)
{
    const struct wire_slot slot = workload_slot(workload, ordinal);
    struct wire_assignment space;
    wall_ms_t newest_wall_ms = 0;
    bool is_alike = false;
    if (workload->controller->per_node || ordinal >= workload->slots_count ||
        count_started(store, workload, ordinal, false) > 0 ||
        count_started(store, workload, ordinal, true) <= workload->slots[ordinal].replaced_count)
        return false;
    STORE_BRIEFS_FOREACH (pod, store, .slot = &slot, .is_stale = true) {
        if (pod->state == WIRE_ASSIGNMENT_STATE_INTENT || pod->created_wall_ms < newest_wall_ms)
            continue;
        newest_wall_ms = pod->created_wall_ms;
        is_alike = has_requests_of(&store_assignment_of_brief(store, pod, &space)->requests,
                                   &spec->requests);
    }
    return is_alike;
}

/* Returns the pod's class in the queue (proto/queue.md 1). Replacements, the pods of DaemonSets,
 * and models with waiting requests normally go before new pods. A tenant can create all of these at
 * will, for example by updating a workload or deleting a pod, and could so always go first. A
 * tenant's pod therefore goes ahead of other namespaces only if it replaces one that was lost with
 * its node. */
static enum place_standing standing_in_queue(const struct control_view *view,
                                             const struct control_workload *workload,
                                             const struct model_workload *spec, uint32_t ordinal)
{
    const bool is_requested = workload->yielding.requested_wall_ms != 0;
    const bool was_running = !place_is_batch(spec) && workload->slots[ordinal].was_assigned &&
                             !has_outgrown(workload, spec);
    if (!key_has_tenants(view->store, workload->key))
        return is_requested || was_running || workload->controller->per_node ? PLACE_LOST
                                                                             : PLACE_NEW;
    if (is_requested)
        return PLACE_AWAITED;
    if (!place_is_batch(spec) && room_replaces_lost_pod(view->store, workload, spec, ordinal))
        return PLACE_LOST;
    return was_running ? PLACE_AWAITED : PLACE_NEW;
}

struct place_demand room_demand(const struct control_view *view,
                                const struct control_workload *workload,
                                const struct model_workload *spec, uint32_t ordinal)
{
    const struct model_priority priority =
        spec == workload->spec
            ? (struct model_priority){.value = workload->priority, .preempts = workload->preempts}
            : control_priority(view->store, spec->priority_class);
    return (struct place_demand){
        .requests = &spec->requests,
        .ordinal = ordinal,
        .count = 1,
        .priority = priority.value,
        .standing = standing_in_queue(view, workload, spec, ordinal),
        .traits = {.has_volumes = spec->claims_count > 0,
                   .may_preempt = priority.preempts,
                   .is_charged = !workload->controller->runs_to_completion}};
}

static struct place_seeker seeker_of(const struct control_workload *workload,
                                     const struct model_workload *spec, uint32_t ordinal)
{
    const struct vacancy *vacancy = vacancy_find(workload, ordinal, spec->template_hash);
    return (struct place_seeker){workload->account, vacancy != NULL ? vacancy->entry : 0,
                                 &spec->requests, spec->claims_count > 0, spec->namespace_name};
}

bool room_is_on_nodes(const struct reconcile_context *ctx, const struct control_workload *workload,
                      const struct model_workload *spec, uint32_t ordinal,
                      const struct preferences *list, size_t count)
{
    const struct place_seeker seeker = seeker_of(workload, spec, ordinal);
    ctx->control->run_bytes += room_plan(ctx->control, ctx->view);
    for (size_t i = 0; count > 0 && i + count <= list->count; i++)
        count -=
            place_queue_room(ctx->control->queue, &seeker, list->nodes[i].node).places_count > 0;
    return count == 0;
}

bool room_is_spare(const struct reconcile_context *ctx, const struct model_workload *spec,
                   uint64_t node)
{
    const struct place_seeker seeker = {.requests = &spec->requests,
                                        .namespace_name = spec->namespace_name};
    ctx->control->run_bytes += room_plan(ctx->control, ctx->view);
    return place_queue_room(ctx->control->queue, &seeker, node).places_count > 0;
}

struct place_room room_on_node(const struct control *control, const struct control_view *view,
                               const struct control_workload *workload,
                               const struct model_workload *spec, uint32_t ordinal, uint64_t node)
{
    const struct place_seeker seeker = seeker_of(workload, spec, ordinal);
    (void)room_plan(control, view);
    return place_queue_room(control->queue, &seeker, node);
}

/* Returns this node's entry in the list, if the pod fits here or would fit were it not for earlier
 * pods of the queue. Otherwise the result's `node` is 0. */
static struct place_candidate find_own_candidate(const struct control *control,
                                                 const struct place_seeker *seeker,
                                                 const struct preferences *list)
{
    const struct place_room room = place_queue_room(control->queue, seeker, control->config.node);
    for (size_t i = 0; i < list->allowed_count && (room.places_count > 0 || room.ahead != NULL);
         i++)
        if (list->nodes[i].node == control->config.node)
            return list->nodes[i];
    return (struct place_candidate){.node = 0};
}

void room_filter(const struct reconcile_context *ctx, const struct control_workload *workload,
                 const struct model_workload *spec, uint32_t ordinal, struct preferences *list)
{
    const struct place_seeker seeker = seeker_of(workload, spec, ordinal);
    const size_t preferred_count = list->preferred_count;
    const bool is_ignored = room_is_ignored(ctx->view, workload, spec);
    list->allowed_count = list->count;
    list->count = list->preferred_count = 0;
    ctx->control->run_bytes += room_plan(ctx->control, ctx->view);
    const struct place_candidate own = find_own_candidate(ctx->control, &seeker, list);
    for (size_t i = 0; i < list->allowed_count; i++) {
        struct place_candidate candidate = list->nodes[i];
        const struct place_room room =
            is_ignored ? (struct place_room){.places_count = UINT32_MAX}
                       : place_queue_room(ctx->control->queue, &seeker, candidate.node);
        const bool spreads_better = i < preferred_count && candidate.points >= own.points &&
                                    candidate.replicas < own.replicas;
        if (room.ahead != NULL && !room.is_reserved)
            list->is_provisional |= candidate.node == own.node || spreads_better;
        if (room.places_count == 0)
            continue;
        candidate.places_count = room.places_count;
        candidate.planned_count = room.planned_count;
        candidate.free_devices = room.free_devices;
        list->nodes[list->count++] = candidate;
        list->preferred_count += i < preferred_count;
    }
    /* Nothing wakes a pod that is not in the queue when another node gains room. */
    if (seeker.entry == 0 && list->count < list->allowed_count)
        list->retry_boot_ms =
            min_u64(list->retry_boot_ms, ctx->view->now.boot_ms + DECLINE_HOLD_MS);
}

/* Returns the room that this node has for a pod that has no entry in the queue. Without an entry,
 * the pod would count as the last in the queue, whatever its priority. It is therefore added under
 * a temporary account, for one plan. */
static struct place_room room_of_guest(const struct reconcile_context *ctx,
                                       struct place_workload own, struct place_demand demand)
{
    struct control *control = ctx->control;
    struct place_account *guest = NULL;
    own.is_offer = true;
    demand.nodes = &control->config.node;
    demand.nodes_count = 1;
    place_account_reset(control->queue, &guest, &own);
    const struct place_seeker seeker = {guest, .entry = place_account_add(guest, &demand)};
    place_account_commit(&guest);
    control->run_bytes += room_plan(control, ctx->view);
    const struct place_room room = place_queue_room(control->queue, &seeker, control->config.node);
    place_account_close(&guest);
    return room;
}

bool room_is_here(const struct reconcile_context *ctx, const struct control_workload *workload,
                  const struct model_workload *spec, uint32_t ordinal)
{
    struct control *control = ctx->control;
    const struct place_seeker seeker = seeker_of(workload, spec, ordinal);
    struct place_reason reason;
    if (room_is_ignored(ctx->view, workload, spec) ||
        (place_queue_is_empty(control->queue) &&
         place_allocator_fits(&control->allocator, spec, &reason)))
        return true;
    /* This node has just freed capacity, and the pods that it declined earlier are not back in the
     * queue yet. A later pod must not take the capacity before them. */
    if (ctx->view->now.boot_ms < control->requeued_boot_ms)
        return false;
    /* The pod has no entry if its offer arrived before this node reconciled the workload. */
    if (seeker.entry == 0)
        return room_of_guest(ctx, room_workload(ctx->view, workload, spec),
                             room_demand(ctx->view, workload, spec, ordinal))
                   .places_count > 0;
    control->run_bytes += room_plan(control, ctx->view);
    return place_queue_room(control->queue, &seeker, control->config.node).places_count > 0;
}

bool room_allows_growth(const struct reconcile_context *ctx,
                        const struct control_workload *workload, const struct model_workload *spec,
                        const struct model_requests *growth)
{
    if ((growth->cpu_milli == 0 && growth->memory_bytes == 0) ||
        place_queue_is_empty(ctx->control->queue) ||
        !key_has_tenants(ctx->view->store, workload->key))
        return true;
    const struct place_demand demand = {.requests = growth,
                                        .count = 1,
                                        .priority = workload->priority,
                                        .standing = PLACE_NEW,
                                        /* The pod already runs here, so pressure on the node must
                                         * not exclude it. The queue makes that exception for pods
                                         * with volumes. */
                                        .traits = {.has_volumes = true}};
    return room_of_guest(ctx, room_workload(ctx->view, workload, spec), demand).ahead == NULL;
}

bool room_allows_preemption(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct model_workload *spec, uint32_t ordinal, uint64_t node,
                            const struct model_requests *taken)
{
    const struct place_seeker seeker = seeker_of(workload, spec, ordinal);
    if (!key_has_tenants(ctx->view->store, workload->key))
        return true;
    ctx->control->run_bytes += room_plan(ctx->control, ctx->view);
    return !place_queue_is_due(ctx->control->queue, &seeker, node, taken);
}

void room_spare_gpus(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct model_workload *spec)
{
    struct control *control = ctx->control;
    if (control->allocator.gpus.count == 0 || !place_requests_devices(&spec->requests))
        return;
    control->run_bytes += room_plan(control, ctx->view);
    control->allocator.spared_gpus =
        place_queue_allotted_gpus(control->queue, workload->account, control->config.node);
}

void room_take(struct control_workload *workload, uint32_t ordinal, uint64_t template_hash)
{
    const struct vacancy *vacancy = vacancy_find(workload, ordinal, template_hash);
    if (vacancy == NULL || vacancy->entry == 0)
        return;
    place_account_take(workload->account, vacancy->entry);
    workload->vacancies[vacancy - workload->vacancies].entry = 0;
}

const struct control_workload *room_holder(const struct control *control,
                                           const struct control_view *view, uint64_t node)
{
    struct wire_node_status space;
    const struct wire_node_status *status = store_node_status_transient(view->store, node, &space);
    return status != NULL && status->reserved_for.size_bytes == sizeof(control->reserved_for)
               ? workload_find(control, status->reserved_for.data)
               : NULL;
}

/* Writes which workload is ahead in the queue. Tenants can read the reason, so it names that
 * workload only if it is in the same namespace. */
static void explain_precedence(const struct control *control,
                               const struct control_workload *workload,
                               const struct place_room *room, struct place_reason *ret_reason)
{
    const struct control_workload *other = workload_find(control, room->ahead);
    place_reason_set(
        ret_reason, CAUSE_OTHER, "the free capacity %s %.80s, which is ahead in the queue",
        room->is_reserved ? "is reserved for" : "goes to",
        keys_share_namespace(other->key, workload->key) ? strrchr(other->key, '/') + 1
                                                        : "a workload of another namespace");
}

bool room_explain(const struct control *control, const struct control_view *view,
                  const struct control_workload *workload, const struct model_workload *spec,
                  uint32_t ordinal, const struct control_member *member,
                  struct place_reason *ret_reason)
{
    struct place_room room = room_on_node(control, view, workload, spec, ordinal, member->node);
    const struct vacancy *vacancy = vacancy_find(workload, ordinal, spec->template_hash);
    struct node_reader reader = {.control = control, .view = view};
    const struct control_workload *holder = room_holder(control, view, member->node);
    /* Each node derives reservations from its own plans, so this node may not know of one that the
     * member has made. The member decides about its own capacity, so report what its status
     * says. */
    if (holder != NULL && holder != workload && holder->priority >= workload->priority &&
        member->node != control->config.node && vacancy != NULL && !room.is_reserved &&
        (room.places_count > 0 || room.ahead != NULL))
        room = (struct place_room){.ahead = holder->uid, .is_reserved = true};
    if (room.places_count > 0) {
        place_reason_set(ret_reason, CAUSE_OTHER, "not all pods of the Job have room");
        return workload->is_gang && vacancy != NULL && vacancy->room == ROOM_LACKING;
    }
    const struct place_node node = read_node(&reader, (size_t)(member - view->members));
    if (room.lacks_quota)
        place_reason_set(
            ret_reason, room.exceeds_quota ? CAUSE_QUOTA_TOO_SMALL : CAUSE_QUOTA_EXCEEDED,
            "ResourceQuota %.60s is %s (%.50s)", room.quota_name,
            room.exceeds_quota ? "too small for the Job" : "used up", room.quota_resource);
    else if (room.is_fetching)
        place_reason_set(ret_reason, CAUSE_OTHER,
                         "the node is still downloading the same files for an earlier pod");
    else if (room.ahead != NULL)
        explain_precedence(control, workload, &room, ret_reason);
    else if (!place_is_short(&spec->requests, &node.allocated, &node.capacity, ret_reason))
        place_reason_set(ret_reason, CAUSE_OTHER, "%.*s", (int)reader.pressure.size_bytes,
                         node.has_pressure ? (const char *)reader.pressure.data : "");
    return true;
}

/* A pod that never yields is reported only to a model. For a Job, waiting for other Jobs to finish
 * is normal. */
bool room_has_obstacle(const struct control *control, const struct control_workload *workload)
{
    const struct yield_obstacle *obstacle = &workload->yielding.obstacle;
    return obstacle->time != YIELD_NOW &&
           (obstacle->time != YIELD_NEVER || workload->yielding.is_model) &&
           workload_find(control, obstacle->workload_uid) != NULL;
}

enum cause room_describe_obstacle(const struct control *control,
                                  const struct control_workload *workload, struct buf *text)
{
    const struct yield_obstacle *obstacle = &workload->yielding.obstacle;
    const struct control_workload *other = workload_find(control, obstacle->workload_uid);
    if (!room_has_obstacle(control, workload))
        return CAUSE_NONE;
    buf_append_text(text, text->size_bytes > 0 ? "; " : "");
    buf_append_text(text,
                    obstacle->time == YIELD_NEVER ? "the devices belong to " : "waiting for ");
    if (keys_share_namespace(other->key, workload->key))
        buf_printf(text, "%s/%s", model_key_kind(other->key)->singular, model_key_name(other->key));
    else
        buf_append_text(text, "a workload of another namespace");
    buf_append_text(text, obstacle->time == YIELD_AFTER_TURN ? " to finish its turn"
                          : obstacle->time == YIELD_WHEN_IDLE
                              ? " to become idle"
                              : ", which yields only to a higher priority");
    return obstacle->time == YIELD_NEVER ? CAUSE_DEVICES_HELD : CAUSE_NONE;
}
