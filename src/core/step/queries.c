/* The functions with which the API, the agent and the simulator read the core between steps. Most
 * only forward to a module, so that the drivers need not know how the core is composed. */
#include <string.h>

#include "base/array.h"
#include "controllers/finished.h"
#include "controllers/gangs.h"
#include "controllers/pod_use.h"
#include "controllers/priority.h"
#include "controllers/queue_report.h"
#include "controllers/quota_usage.h"
#include "controllers/revisions.h"
#include "controllers/statuses.h"
#include "controllers/successors.h"
#include "controllers/volume_moves.h"
#include "shoal/autoscaling.h"
#include "shoal/deleted_version.h"
#include "shoal/finished.h"
#include "shoal/gangs.h"
#include "shoal/gateways.h"
#include "shoal/kept_ports.h"
#include "shoal/priority.h"
#include "shoal/queue.h"
#include "shoal/quotas.h"
#include "shoal/revisions.h"
#include "shoal/statuses.h"
#include "shoal/stranded_pods.h"
#include "shoal/successors.h"
#include "shoal/volume_moves.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/links.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/replication.h"
#include "store/deleted_version.h"
#include "store/kept_ports.h"
#include "store/revision.h"

const struct store *core_store(const struct core *core)
{
    return core->store;
}

const struct store_object *core_get(const struct core *core, const char *key)
{
    return store_object(core->store, key);
}

bool core_raw_object(const struct core *core, const char *key, struct store_object *ret_object)
{
    const struct store_object *object = store_raw_object(core->store, key);
    if (object != NULL)
        memcpy(ret_object, object, sizeof(*ret_object));
    return object != NULL;
}

bool core_is_deleted(const struct core *core, const char *key, const uint8_t uid[static 16])
{
    return store_is_deleted(core->store, key, uid);
}

uint64_t core_deleted_version(const struct core *core, const char *key)
{
    return store_deleted_version(core->store, key);
}

uint64_t core_revision(const struct core *core, const struct store_object *object)
{
    return store_revision(core->store, object);
}

uint64_t core_revision_raise(uint64_t revision, uint64_t above)
{
    return revision_raise(revision, above);
}

struct version_visit {
    const struct core *core;
    core_version_visit visit;
    void *context;
};

static bool visit_version(void *context, const struct store_object *object)
{
    const struct version_visit *visit = context;
    return visit->visit(visit->context, object, store_has_lost(visit->core->store, object));
}

void core_each_version(const struct core *core, const char *key, core_version_visit visit,
                       void *context)
{
    struct version_visit each = {.core = core, .visit = visit, .context = context};
    store_each_version(core->store, key, visit_version, &each);
}

bool core_synced(const struct core *core)
{
    return core->synced;
}

uint64_t core_hlc(const struct core *core)
{
    return store_hlc(core->store);
}

void core_each_assignment_by_name(const struct core *core, const char *namespace_name,
                                  const char *pod_name, core_assignment_visit visit, void *context)
{
    store_each_assignment_by_name(core->store, namespace_name, pod_name, visit, context);
}

const struct wire_assignment *core_assignment_of_pod(const struct core *core,
                                                     const uint8_t pod_uid[static 16])
{
    return store_assignment_of_pod(core->store, pod_uid);
}

struct core_pod_gpus core_gpus_of_pod(const struct core *core, const uint8_t pod_uid[static 16])
{
    struct wire_assignment assignment = {};
    memcpy(assignment.pod_uid, pod_uid, sizeof(assignment.pod_uid));
    place_allocator_save_card(control_allocator(core->control), &assignment);
    return (struct core_pod_gpus){assignment.held_gpus, assignment.gpu_card};
}

struct bytes core_assignment_body(struct core *core, const struct wire_assignment *assignment)
{
    if (core->config.safe_mode)
        return (struct bytes){.data = NULL};
    struct control_view view = control_view_of(core);
    return control_assignment_body(core->control, &view, assignment);
}

bool core_each_takeover(struct core *core, struct core_slot_cursor *cursor,
                        core_takeover_visit visit, void *context)
{
    struct control_view view = control_view_of(core);
    struct control_takeovers takeovers = {
        .ordinal = cursor->ordinal, .visit = visit, .context = context};
    memcpy(takeovers.workload_uid, cursor->workload_uid, sizeof(cursor->workload_uid));
    bool is_done =
        core->config.safe_mode || control_each_takeover(core->control, &view, &takeovers);
    *cursor = (struct core_slot_cursor){.ordinal = is_done ? 0 : takeovers.ordinal};
    if (!is_done)
        ARRAY_COPY(cursor->workload_uid, takeovers.workload_uid);
    return is_done;
}

const char *core_why_pending(struct core *core, const uint8_t workload_uid[static 16],
                             uint32_t ordinal, char *text, size_t text_bytes_max)
{
    struct control_view view = control_view_of(core);
    return control_why(core->control, &view, workload_uid, ordinal, text, text_bytes_max);
}

enum cause core_pending_cause(struct core *core, const uint8_t workload_uid[static 16],
                              uint32_t ordinal)
{
    char unused[1];
    struct control_view view = control_view_of(core);
    return control_why_cause(core->control, &view, workload_uid, ordinal, unused, sizeof(unused));
}

json_t *core_explain(struct core *core, const uint8_t workload_uid[static 16],
                     const struct wire_assignment *pod)
{
    struct control_view view = control_view_of(core);
    return control_explain(core->control, &view, workload_uid, pod);
}

json_t *core_queue(const struct core *core, const struct core_queue_query *query)
{
    struct control_view view = control_view_between_steps(core);
    const struct control_queue_query own = {query->workload_uid, query->namespace_name,
                                            query->may_see, query->context};
    return control_queue_report(core->control, &view, &own);
}

bool core_awaits_turn(const struct core *core, const uint8_t workload_uid[static 16])
{
    struct control_view view = control_view_between_steps(core);
    return control_awaits_turn(core->control, &view, workload_uid);
}

bool core_pvc_can_move(struct core *core, const char *pvc_key, uint64_t node,
                       void (*companion)(void *context, const char *pvc_key), void *context,
                       struct buf *why)
{
    struct control_view view = control_view_of(core);
    const struct control_pvc_move move = {
        .pvc_key = pvc_key, .node = node, .companion = companion, .context = context};
    return control_pvc_can_move(core->control, &view, &move, why);
}

bool core_pvc_can_bind(struct core *core, const char *pvc_key, uint64_t node, struct buf *why)
{
    struct control_view view = control_view_of(core);
    return control_pvc_can_bind(&view, pvc_key, node, why);
}

bool core_pod_would_strand(struct core *core, const uint8_t pod_uid[static 16], bool *ret_by_volume,
                           struct buf *why)
{
    struct control_view view = control_view_of(core);
    return control_pod_would_strand(core->control, &view, pod_uid, ret_by_volume, why);
}

json_t *core_plan(struct core *core, const char *key, struct bytes body)
{
    struct control_view view = control_view_of(core);
    return control_plan(core->control, &view, key, body);
}

json_t *core_workload_status(struct core *core, const uint8_t workload_uid[static 16])
{
    struct control_view view = control_view_of(core);
    return control_status(core->control, &view, workload_uid);
}

bool core_coordinates_autoscaler(struct core *core, const char *key)
{
    struct control_view view = control_view_of(core);
    return control_coordinates_autoscaler(core->control, &view, key);
}

void core_each_on_demand(const struct core *core, const char *namespace_name,
                         void (*visit)(void *context, const char *key, const char *target_key),
                         void *context)
{
    control_each_on_demand(core->store, namespace_name, visit, context);
}

const char *core_model_backoff(const struct core *core, const char *target_key,
                               wall_ms_t *ret_until_wall_ms)
{
    return control_model_backoff(core->store, target_key, ret_until_wall_ms);
}

static void visit_on_demand_services(void *context, const char *key, const char *target_key)
{
    services_each_on_demand(context, key, target_key);
}

void core_each_on_demand_service(const struct core *core, const struct services *services,
                                 const char *namespace_name, on_demand_service_visit visit,
                                 void *context)
{
    control_each_on_demand(core->store, namespace_name, visit_on_demand_services,
                           &(struct on_demand_search){services, core->store, visit, context});
}

bool core_may_wake(const struct core *core, const struct services *services,
                   const struct waking_connection *connection)
{
    return services_may_wake(services, core->store, connection);
}

void core_each_watched_pod(const struct core *core, pod_watch_visit visit, void *context)
{
    control_each_watched_pod(core->control, visit, context);
}

void core_each_scrape(const struct core *core, core_scrape_visit visit, void *context)
{
    control_each_scrape(core->control, core->store, visit, context);
}

json_t *core_quota_usage(struct core *core, const json_t *implicit, json_t *quota)
{
    struct control_view view = control_view_of(core);
    return control_quota_status(core->control, &view, implicit, quota);
}

void core_quota_check_jobs(const struct core *core, const char *key, struct bytes body,
                           struct buf *rejection)
{
    control_quota_check_jobs(core->store, key, body, rejection);
}

bool core_quota_check(struct core *core, const json_t *implicit, const char *key, struct bytes body,
                      struct buf *rejection, enum cause *ret_cause)
{
    struct control_view view = control_view_of(core);
    return control_quota_check(core->control, &view, implicit, key, body, rejection, ret_cause);
}

static struct bytes assignment_body(void *context, const struct wire_assignment *assignment)
{
    return core_assignment_body(context, assignment);
}

static bool is_avoided(void *context, uint64_t node)
{
    return link_is_avoided(context, node);
}

static struct services_source source_of(struct core *core)
{
    return (struct services_source){
        .store = core->store,
        .assignment_body = assignment_body,
        .is_avoided = is_avoided,
        .context = core,
        .agent_ports = core->config.agent_ports,
        .ingress_ports = {core->config.ingress_ports[0], core->config.ingress_ports[1]}};
}

bool core_refresh_services(struct core *core, size_t steps_max)
{
    if (core->config.safe_mode)
        return true;
    const struct services_source source = source_of(core);
    bool done = services_refresh(core->services, &source, steps_max);
    core->services_notified = core->services_notified && !done;
    return done;
}

uint64_t core_routing_sequence(const struct core *core)
{
    return core->routing_sequence;
}

struct number_range core_service_range(const struct core *core)
{
    return services_range(core->services);
}

const struct services *core_services(struct core *core)
{
    (void)core_refresh_services(core, SIZE_MAX);
    return core->services;
}

const struct services *core_service_objects(const struct core *core)
{
    return services_have_changed_objects(core->services) ? NULL : core->services;
}

struct policy_result core_network_policies(struct core *core, struct arena *arena)
{
    (void)core_refresh_services(core, SIZE_MAX);
    return services_compile_policies(core->services, core->node, arena);
}

const struct kept_port *core_kept_port(const struct core *core, uint8_t protocol, uint16_t port)
{
    return store_kept_port(core->store, core->now.wall_ms, protocol, port);
}

bool core_gateway_allows(const struct core *core, const char *key, struct bytes body,
                         struct buf *reason)
{
    return services_gateway_allows(core->services, core->store, key, body, reason);
}

const char *core_route_request(struct core *core, const struct tenant_request *request,
                               struct address *to)
{
    return services_route_request(core_services(core), core->store, request, to);
}

/* ---- Members */

static_assert((int)CORE_MEMBER_UNKNOWN == (int)MEMBER_UNKNOWN &&
                  (int)CORE_MEMBER_ALIVE == (int)MEMBER_ALIVE &&
                  (int)CORE_MEMBER_SUSPECT == (int)MEMBER_SUSPECT &&
                  (int)CORE_MEMBER_DEAD == (int)MEMBER_DEAD &&
                  (int)CORE_MEMBER_LEFT == (int)MEMBER_LEFT,
              "the public names of the same states");
static_assert(CORE_ACCUSERS_MAX == MEMBER_ACCUSERS_MAX, "one limit");

const char *core_member_status_name(enum core_member_status status)
{
    return member_status_name((enum member_status)status);
}

uint64_t core_self(const struct core *core)
{
    return core->node;
}

static struct core_member member_of_view(const struct core *core, const struct member_view *view)
{
    struct core_member member = {
        .node = view->node,
        .record = view->record,
        .status = (enum core_member_status)view->status,
        .self = view->self,
        .evictable = view->evictable,
        .banned = core_is_banned(core, view->node),
        .superseded =
            view->status != MEMBER_ALIVE && member_is_superseded(core->members, view->node),
        .temporary = member_is_temporary(core, view->record),
        .removed = view->status == MEMBER_LEFT && removals_lists(core, view->node),
        .since_boot_ms = view->since_boot_ms,
        .last_heard_boot_ms = view->last_heard_boot_ms,
        .rtt_us = view->rtt_us,
        .accusers_count = view->accusers_count,
    };
    ARRAY_COPY(member.accusers, view->accusers);
    return member;
}

bool core_member_is_listed(const struct core *core, const struct core_member *member)
{
    return (member->self || !member->banned) && !member->removed && !member->superseded &&
           !member_is_shadowed(core->members, member->node);
}

bool core_member_is_counted(const struct core *core, const struct core_member *member)
{
    return member_is_counted(core, member->node, (enum member_status)member->status);
}

struct core_member_details core_member_details(const struct core *core, uint64_t node)
{
    struct core_member_details details = {.allocated = NULL};
    const struct wire_member *record = core_member_record(core, node);
    if (record == NULL)
        return details;
    const struct wire_node_status *status = store_node_status(core->store, node);
    if (status != NULL)
        details = (struct core_member_details){
            .assignments_complete = status->assignments_complete,
            .allocated = &status->allocated,
            .pressure = status->pressure,
            .is_in_safe_mode = status->safe_mode,
            .network_problem = status->network_problem,
            .overlap = status->route_overlap,
            .problems = status->problems,
            .problems_count = status->problems_count,
        };
    details.name_shared = member_name_is_shared(core->members, node);
    details.records_seq = store_node_seq(core->store, node, record->generation);
    digests_seen(core, node, &details.digest_equal_boot_ms, &details.digest_differs_boot_ms);
    return details;
}

const struct wire_member *core_member_record(const struct core *core, uint64_t node)
{
    struct member_view view;
    return member_find(core->members, node, &view) ? view.record : NULL;
}

const struct core_member *core_next_member(struct core_members_walk *walk)
{
    struct member_view view;
    const struct member_table *members = walk->core->members;
    const size_t index = walk->index++;
    if (walk->name != NULL ? !member_named(members, bytes_of_string(walk->name), index, &view)
                           : index >= member_count(members))
        return NULL;
    if (walk->name == NULL)
        member_at(members, index, &view);
    walk->member = member_of_view(walk->core, &view);
    return &walk->member;
}

bool core_member(const struct core *core, uint64_t node, struct core_member *ret_member)
{
    struct member_view view;
    if (!member_find(core->members, node, &view))
        return false;
    *ret_member = member_of_view(core, &view);
    return true;
}

/* ---- Statistics */

const char *core_gang_wait(const struct core *core, const uint8_t pod_uid[static 16])
{
    return control_gang_wait(core->store, pod_uid);
}

int32_t core_priority(const struct core *core, const char *class_name)
{
    return control_priority(core->store, class_name).value;
}

void core_each_reconciled(const struct core *core, uint64_t *position, core_workload_visit visit,
                          void *context)
{
    control_each_reconciled(core->control, position, visit, context);
}

const char *core_next_waiting(const struct core *core, const char *prefix, const char *after,
                              core_workload_visit visit, void *context)
{
    return control_next_waiting(core->control, core->store, prefix, after, visit, context);
}

bool core_is_passive(const struct core *core, const uint8_t uid[static 16])
{
    return !core->config.safe_mode && control_is_passive(core->control, uid);
}

bool core_job_has_ended(const struct core *core, const uint8_t uid[static 16])
{
    return !core->config.safe_mode && control_job_has_ended(core->control, uid);
}

bool core_lacks_revision(const struct core *core, const struct store_object *workload)
{
    return !core->config.safe_mode && control_lacks_revision(core->control, core->store, workload);
}

int64_t core_steady_replicas(const struct core *core, const struct store_object *object)
{
    return control_steady_replicas(core->control, core->store, object);
}
