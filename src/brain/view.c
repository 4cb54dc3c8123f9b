#include <string.h>

#include "base/assert.h"
#include "brain_internal.h"
#include "control/mounts.h"
#include "shoal/deleted_version.h"
#include "shoal/volume_moves.h"
#include "store/deleted_version.h"
#include "store/revision.h"

/* Objects are copied as they are, so both structs must have the same layout. */
_Static_assert(sizeof(struct brain_object) == sizeof(struct store_object),
               "one layout for both views");
_Static_assert(offsetof(struct brain_object, body) == offsetof(struct store_object, body),
               "one layout for both views");
_Static_assert(offsetof(struct brain_object, version) == offsetof(struct store_object, version),
               "one layout for both views");

struct object_visit {
    brain_object_visit visit;
    void *context;
};

static bool visit_object(void *context, const struct store_object *object)
{
    const struct object_visit *visit = context;
    struct brain_object view;
    memcpy(&view, object, sizeof(view));
    return visit->visit(visit->context, &view);
}

bool brain_object(const struct brain *brain, const char *key, struct brain_object *ret_object)
{
    const struct store_object *object = store_object(brain->store, key);
    if (object != NULL)
        memcpy(ret_object, object, sizeof(*ret_object));
    return object != NULL;
}

bool brain_raw_object(const struct brain *brain, const char *key, struct brain_object *ret_object)
{
    const struct store_object *object = store_raw_object(brain->store, key);
    if (object != NULL)
        memcpy(ret_object, object, sizeof(*ret_object));
    return object != NULL;
}

void brain_each_raw_object_after(const struct brain *brain, const char *prefix, const char *after,
                                 brain_object_visit visit, void *context)
{
    struct object_visit each = {.visit = visit, .context = context};
    store_each_raw_object_after(brain->store, prefix, after, visit_object, &each);
}

bool brain_is_deleted(const struct brain *brain, const char *key, const uint8_t uid[static 16])
{
    return store_is_deleted(brain->store, key, uid);
}

uint64_t brain_deleted_version(const struct brain *brain, const char *key)
{
    return store_deleted_version(brain->store, key);
}

void brain_each_object(const struct brain *brain, const char *prefix, brain_object_visit visit,
                       void *context)
{
    struct object_visit each = {.visit = visit, .context = context};
    store_each_object(brain->store, prefix, visit_object, &each);
}

void brain_each_object_after(const struct brain *brain, const char *prefix, const char *after,
                             brain_object_visit visit, void *context)
{
    struct object_visit each = {.visit = visit, .context = context};
    store_each_object_after(brain->store, prefix, after, visit_object, &each);
}

uint64_t brain_revision(const struct brain *brain, const struct brain_object *object)
{
    struct store_object view;
    memcpy(&view, object, sizeof(view));
    return store_revision(brain->store, &view);
}

uint64_t brain_revision_raise(uint64_t revision, uint64_t above)
{
    return revision_raise(revision, above);
}

struct version_visit {
    const struct brain *brain;
    brain_version_visit visit;
    void *context;
};

static bool visit_version(void *context, const struct store_object *object)
{
    const struct version_visit *visit = context;
    struct brain_object view;
    memcpy(&view, object, sizeof(view));
    return visit->visit(visit->context, &view, store_has_lost(visit->brain->store, object));
}

void brain_each_version(const struct brain *brain, const char *key, brain_version_visit visit,
                        void *context)
{
    struct version_visit each = {.brain = brain, .visit = visit, .context = context};
    store_each_version(brain->store, key, visit_version, &each);
}

bool brain_synced(const struct brain *brain)
{
    return brain->synced;
}

uint64_t brain_hlc(const struct brain *brain)
{
    return store_hlc(brain->store);
}

void brain_each_claim(const struct brain *brain, brain_claim_visit visit, void *context)
{
    store_each_claim(brain->store, visit, context);
}

void brain_each_claim_of(const struct brain *brain, const uint8_t workload_uid[static 16],
                         brain_claim_visit visit, void *context)
{
    store_each_claim_of(brain->store, workload_uid, visit, context);
}

_Static_assert(sizeof(struct brain_claim_place) == sizeof(struct store_claim_place) &&
                   offsetof(struct brain_claim_place, node) ==
                       offsetof(struct store_claim_place, node),
               "one layout for both views");

void brain_each_claim_after(const struct brain *brain, const struct brain_claim_place *place,
                            brain_claim_visit visit, void *context)
{
    struct store_claim_place after;
    memcpy(&after, place, sizeof(after));
    store_each_claim_after(brain->store, &after, visit, context);
}

void brain_each_claim_of_slot(const struct brain *brain, const struct wire_slot *slot,
                              brain_claim_visit visit, void *context)
{
    store_each_claim_of_slot(brain->store, slot, visit, context);
}

void brain_each_claim_like(const struct brain *brain, const char *namespace_name,
                           const char *pod_name, brain_claim_visit visit, void *context)
{
    store_each_claim_like(brain->store, namespace_name, pod_name, visit, context);
}

const struct wire_claim *brain_claim_of_pod(const struct brain *brain,
                                            const uint8_t pod_uid[static 16])
{
    return store_claim_of_pod(brain->store, pod_uid);
}

struct bytes brain_claim_body(struct brain *brain, const struct wire_claim *claim)
{
    if (brain->config.safe_mode)
        return (struct bytes){.data = NULL};
    struct control_view view = control_view_of(brain);
    return control_claim_body(brain->control, &view, claim);
}

const char *brain_why_pending(struct brain *brain, const uint8_t workload_uid[static 16],
                              uint32_t ordinal, char *text, size_t text_bytes_max)
{
    struct control_view view = control_view_of(brain);
    return control_why(brain->control, &view, workload_uid, ordinal, text, text_bytes_max);
}

json_t *brain_explain(struct brain *brain, const uint8_t workload_uid[static 16],
                      const struct wire_claim *pod)
{
    struct control_view view = control_view_of(brain);
    return control_explain(brain->control, &view, workload_uid, pod);
}

bool brain_claim_can_move(struct brain *brain, const char *claim_key, uint64_t node,
                          void (*companion)(void *context, const char *claim_key), void *context,
                          struct buf *why)
{
    struct control_view view = control_view_of(brain);
    const struct control_claim_move move = {
        .claim_key = claim_key, .node = node, .companion = companion, .context = context};
    return control_claim_can_move(brain->control, &view, &move, why);
}

json_t *brain_plan(struct brain *brain, const char *key, struct bytes body)
{
    struct control_view view = control_view_of(brain);
    return control_plan(brain->control, &view, key, body);
}

json_t *brain_workload_status(struct brain *brain, const uint8_t workload_uid[static 16])
{
    struct control_view view = control_view_of(brain);
    return control_status(brain->control, &view, workload_uid);
}

static struct bytes claim_body(void *context, const struct wire_claim *claim)
{
    return brain_claim_body(context, claim);
}

static struct services_source source_of(struct brain *brain)
{
    return (struct services_source){
        .store = brain->store,
        .claim_body = claim_body,
        .context = brain,
        .agent_ports = brain->config.agent_ports,
        .ingress_ports = {brain->config.ingress_ports[0], brain->config.ingress_ports[1]}};
}

bool brain_refresh_services(struct brain *brain, size_t steps_max)
{
    if (brain->config.safe_mode)
        return true;
    const struct services_source source = source_of(brain);
    bool done = services_refresh(brain->services, &source, steps_max);
    brain->services_told = brain->services_told && !done;
    return done;
}

const struct services *brain_services(struct brain *brain)
{
    (void)brain_refresh_services(brain, SIZE_MAX);
    return brain->services;
}

struct policy_result brain_fences(struct brain *brain, struct arena *arena)
{
    const struct services_source source = source_of(brain);
    return services_fences(brain_services(brain), &source, brain->node, arena);
}

const char *brain_route_request(struct brain *brain, const struct tenant_request *request,
                                struct address *to)
{
    return services_route_request(brain_services(brain), brain->store, request, to);
}

/* ---- members */

_Static_assert((int)BRAIN_MEMBER_UNKNOWN == (int)MEMBER_UNKNOWN &&
                   (int)BRAIN_MEMBER_ALIVE == (int)MEMBER_ALIVE &&
                   (int)BRAIN_MEMBER_SUSPECT == (int)MEMBER_SUSPECT &&
                   (int)BRAIN_MEMBER_DEAD == (int)MEMBER_DEAD &&
                   (int)BRAIN_MEMBER_LEFT == (int)MEMBER_LEFT,
               "the public names of the same states");
_Static_assert(BRAIN_ACCUSERS_MAX == MEMBER_ACCUSERS_MAX, "one limit");

const char *brain_member_status_name(enum brain_member_status status)
{
    return member_status_name((enum member_status)status);
}

static struct brain_member member_of_view(const struct brain *brain, const struct member_view *view)
{
    const struct wire_node_status *status = store_node_status(brain->store, view->node);
    struct brain_member member = {
        .node = view->node,
        .record = view->record,
        .status = (enum brain_member_status)view->status,
        .self = view->self,
        .evictable = view->evictable,
        .banned = brain_is_banned(brain, view->node),
        .claims_complete = status != NULL && status->claims_complete,
        .since_boot_ms = view->since_boot_ms,
        .last_heard_boot_ms = view->last_heard_boot_ms,
        .rtt_us = view->rtt_us,
        .name_shared = member_name_is_shared(brain->members, view->node),
        .accusers_count = view->accusers_count,
        .allocated = status != NULL ? &status->allocated : NULL,
        .pressure = status != NULL ? status->pressure : (struct bytes){.data = NULL},
        .cut_off = status != NULL ? status->cut_off : (struct bytes){.data = NULL},
        .overlap = status != NULL ? status->overlap : (struct bytes){.data = NULL},
    };
    if (status != NULL) {
        member.problems = status->problems;
        member.problems_count = status->problems_count;
    }
    memcpy(member.accusers, view->accusers, sizeof(member.accusers));
    if (!view->self)
        (void)member_latency_us(brain->members, brain->node, view->node, &member.distance_us);
    member.records_seq = view->record == NULL
                             ? 0
                             : store_node_seq(brain->store, view->node, view->record->generation);
    digests_seen(brain, view->node, &member.digest_equal_boot_ms, &member.digest_differs_boot_ms);
    return member;
}

void brain_each_member(const struct brain *brain, brain_member_visit visit, void *context)
{
    for (size_t i = 0; i < member_count(brain->members); i++) {
        struct member_view view;
        member_at(brain->members, i, &view);
        struct brain_member member = member_of_view(brain, &view);
        if (!visit(context, &member))
            return;
    }
}

bool brain_all_support(const struct brain *brain, uint16_t schema)
{
    return swim_all_support(brain, schema);
}

bool brain_member(const struct brain *brain, uint64_t node, struct brain_member *ret_member)
{
    struct member_view view;
    if (!member_find(brain->members, node, &view))
        return false;
    *ret_member = member_of_view(brain, &view);
    return true;
}

bool brain_latency_us(const struct brain *brain, uint64_t a, uint64_t b, uint32_t *ret_latency_us)
{
    return member_latency_us(brain->members, a, b, ret_latency_us);
}

struct wire_coordinate brain_coordinate(const struct brain *brain)
{
    return member_coordinate(brain->members);
}

/* ---- statistics */

static void copy_store_stats(const struct brain *brain, struct brain_stats *stats)
{
    struct store_stats store;
    store_stats(brain->store, &store);
    stats->objects = store.objects;
    stats->claims = store.claims;
    stats->conflicts_lost = store.conflicts_lost;
    stats->declines = store.declines;
    stats->tombstones = store.tombstones_young + store.tombstones_old;
    stats->versions = store.versions;
    stats->records_bytes = store.encoded_bytes;
    stats->anti_entropy_rounds = store.exchanges;
    stats->anti_entropy_equal = store.exchanges_equal;
    stats->anti_entropy_repairs = store.records_sent;
    stats->digest_root = store.digest_root;
}

void brain_stats(const struct brain *brain, struct brain_stats *ret_stats)
{
    *ret_stats = brain->stats;
    ret_stats->versions_ahead = brain->clocks.versions_ahead;
    ret_stats->versions_ahead_refused = brain->clocks.versions_refused;
    copy_store_stats(brain, ret_stats);
    swim_stats(brain, ret_stats);
    ret_stats->workload_looks = control_looks(brain->control);
    ret_stats->writes_unpersisted = brain->persist_sequence - brain->persisted_sequence;
    ret_stats->replies_queued = brain->replies_count;
}

void brain_validate(struct brain *brain)
{
    struct control_view view = control_view_of(brain);
    member_validate(brain->members);
    gossip_validate(brain->gossip);
    store_validate(brain->store);
    control_validate(brain->control, &view);
    registers_validate(brain->registers);
    ASSERT(brain->persisted_sequence <= brain->persist_sequence);
    ASSERT(brain->replies_count <= REPLIES_MAX);
    acks_validate(brain);
}
