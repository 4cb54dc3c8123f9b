/* Computes the endpoints of one Service: the pods that it selects, and its manual addresses. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"
#include "store/loops.h"

/* Costs charged against SERVICES_NAMESPACE_BUDGET. An endpoint also costs one unit per port. */
#define SERVICE_COST  16
#define PORT_COST     16
#define ENDPOINT_COST 8
/* Limits on the kernel's load balancing buckets for one address and port
 * (node/network/services/service_rules.c). */
#define BUCKETS_PER_ENDPOINT 32
#define BUCKETS_MAX          1024

struct gathering {
    const struct store *store;
    struct number_range range; /* The Service range. */
    const struct entry *entry;
    struct arena *arena;
    struct service_endpoint *endpoints;
    size_t count, capacity;
    size_t cost; /* The cost so far. Gathering stops when it exceeds SERVICES_NAMESPACE_BUDGET. */
    const struct pod_template
        *pod_template; /* The previous pod's template; `ports` is cached for it. */
    const uint16_t *ports;
    bool has_silent;   /* A pod on an unreachable node is presumed to serve. */
    bool takes_silent; /* Such pods keep the readiness that they last reported. */
};

/* Adds to the Service's cost. Returns false once the total exceeds the budget of an entire
 * namespace. */
static bool charge(struct gathering *gathering, size_t cost)
{
    gathering->cost += cost;
    return gathering->cost <= SERVICES_NAMESPACE_BUDGET;
}

static const uint16_t *ports_of(struct gathering *gathering,
                                const struct pod_template *pod_template)
{
    const struct model_service *spec = &gathering->entry->spec;
    if (gathering->pod_template == pod_template)
        return gathering->ports;
    uint16_t *ports = arena_alloc(gathering->arena, spec->ports_count + 1, sizeof(ports[0]));
    (void)charge(gathering, spec->ports_count * pod_template->spec.ports_count / 8);
    gathering->pod_template = pod_template;
    gathering->ports = ports;
    for (size_t i = 0; i < spec->ports_count; i++) {
        const struct model_service_port *port = &spec->ports[i];
        ports[i] = port->target_port;
        for (size_t j = 0; port->target_name[0] != '\0' && j < pod_template->spec.ports_count; j++)
            if (pod_template->spec.ports[j].protocol == port->protocol &&
                string_equal(pod_template->spec.ports[j].name, port->target_name))
                ports[i] = pod_template->spec.ports[j].port;
    }
    return ports;
}

static const char *text_of(struct gathering *gathering, struct bytes text)
{
    return (const char *)arena_copy(gathering->arena, text.data, text.size_bytes).data;
}

/* Clients know a standalone Pod by the UID of its object. */
static const uint8_t *object_uid_of(const struct wire_assignment *assignment)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "%.*s", BYTES_ARGS(assignment->workload_key));
    const struct model_kind_info *kind = model_key_kind(key);
    if (assignment->separate_uid.size_bytes == sizeof(assignment->pod_uid))
        return assignment->separate_uid.data;
    return kind != NULL && kind->standalone ? assignment->slot.workload_uid : assignment->pod_uid;
}

static const char *hostname_of(struct gathering *gathering, const struct pod_template *pod_template,
                               const char *pod_name, uint32_t ordinal)
{
    char numbered[MODEL_NAME_CHARS_MAX + 12];
    if (!string_equal(pod_template->spec.subdomain, gathering->entry->name))
        return "";
    const char *hostname = pod_template->spec.hostname;
    if (hostname[0] == '\0' && pod_template->spec.host_prefix[0] != '\0') {
        TEXT_FORMAT(numbered, "%s-%" PRIu32, pod_template->spec.host_prefix, ordinal);
        hostname = numbered;
    }
    return hostname[0] == '\0' ? pod_name : text_of(gathering, bytes_of_string(hostname));
}

static const char *keep_text(struct gathering *gathering, const char *text)
{
    return text[0] == '\0' ? "" : text_of(gathering, bytes_of_string(text));
}

/* Copies the pod's endpoint from the Service's last list, unless its source has changed since. */
static bool recall_endpoint(struct gathering *gathering, const uint8_t pod_uid[static 16],
                            uint64_t source_hash, struct service_endpoint *ret_endpoint)
{
    const struct service *last = &gathering->entry->value;
    size_t at;
    BISECT(at, last->endpoints_count, memcmp(last->endpoints[at].pod_uid, pod_uid, 16) < 0);
    if (at == last->endpoints_count || last->endpoints[at].source_hash != source_hash ||
        memcmp(last->endpoints[at].pod_uid, pod_uid, 16) != 0)
        return false;
    *ret_endpoint = last->endpoints[at];
    ret_endpoint->pod_name = keep_text(gathering, ret_endpoint->pod_name);
    ret_endpoint->hostname = keep_text(gathering, ret_endpoint->hostname);
    return true;
}

/* Returns false if the pod is not an endpoint. Sets neither `ready` nor `ports`. */
static bool read_endpoint(struct gathering *gathering, const struct pod_template *pod_template,
                          const struct store_assignment_brief *pod, bool is_silent,
                          struct service_endpoint *ret_endpoint)
{
    struct wire_assignment space;
    const struct wire_assignment *assignment =
        store_assignment_of_brief(gathering->store, pod, &space);
    const uint32_t ip = services_ip_of(assignment);
    if (ip == 0 || !services_pod_selected(gathering->entry, pod_template, assignment))
        return false;
    *ret_endpoint = (struct service_endpoint){
        .node = assignment->node,
        .ip = ip,
        .pod_name = text_of(gathering, assignment->pod_name),
        .node_name = "",
        .is_silent = is_silent,
        .serving = is_silent || assignment->ready || assignment->ready_wall_ms != 0,
        .terminating = assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING};
    ARRAY_COPY(ret_endpoint->pod_uid, assignment->pod_uid);
    ARRAY_COPY(ret_endpoint->object_uid, object_uid_of(assignment));
    ret_endpoint->hostname =
        hostname_of(gathering, pod_template, ret_endpoint->pod_name, assignment->slot.ordinal);
    return true;
}

/* Returns false once the budget is spent. */
static bool add_endpoint(struct gathering *gathering, const struct workload *workload,
                         const struct store_assignment_brief *pod)
{
    struct service_endpoint endpoint;
    const struct pod_template *pod_template =
        services_find_template(workload, pod->pod_uid, pod->template_hash ^ pod->mutation);
    if (!services_may_have_ip(pod->state) || pod_template == NULL || pod_template->is_deleted)
        return true;
    const bool may_serve = pod->presumption == STORE_PRESUMED_SERVING &&
                           store_assignment(gathering->store, pod->node, pod->pod_uid)->ready;
    const bool is_silent = may_serve && gathering->takes_silent;
    gathering->has_silent |= may_serve;
    if (pod->presumption != STORE_PRESUMED_NOTHING && !pod->awaited && !is_silent)
        return true;
    const uint64_t source_hash =
        hash64_pair(hash64_pair(pod->node, pod->version_hash),
                    pod_template->serial << 2 | 2u * is_silent | pod->awaited);
    if (!recall_endpoint(gathering, pod->pod_uid, source_hash, &endpoint) &&
        !read_endpoint(gathering, pod_template, pod, is_silent, &endpoint))
        return true;
    if (!charge(gathering, ENDPOINT_COST + gathering->entry->spec.ports_count))
        return false;
    endpoint.source_hash = source_hash;
    endpoint.ports = ports_of(gathering, pod_template);
    endpoint.ready =
        (endpoint.serving && !endpoint.terminating) || gathering->entry->spec.publish_not_ready;
    MEM_GROW(gathering->endpoints, gathering->count, gathering->capacity);
    gathering->endpoints[gathering->count++] = endpoint;
    return true;
}

/* ---- Manual endpoints */

/* Returns the group's port for each Service port. They are matched by name, as in Kubernetes. */
static const uint16_t *manual_ports(struct gathering *gathering,
                                    const struct model_endpoint_group *group)
{
    const struct model_service *spec = &gathering->entry->spec;
    uint16_t *ports = arena_alloc(gathering->arena, spec->ports_count + 1, sizeof(ports[0]));
    for (size_t i = 0; i < spec->ports_count; i++)
        for (size_t j = 0; j < group->ports_count && ports[i] == 0; j++)
            if (group->ports[j].protocol == spec->ports[i].protocol &&
                string_equal(group->ports[j].name, spec->ports[i].name))
                ports[i] = group->ports[j].port;
    return ports;
}

static void add_group(struct gathering *gathering, const struct model_endpoint_group *group)
{
    size_t ports_count = gathering->entry->spec.ports_count;
    if (!charge(gathering, (group->endpoints_count + 1) * (ENDPOINT_COST + ports_count) +
                               ports_count * group->ports_count / 8))
        return;
    const uint16_t *ports = manual_ports(gathering, group);
    for (size_t i = 0; i < group->endpoints_count; i++) {
        const struct model_endpoint *manual = &group->endpoints[i];
        /* A cluster IP would need NAT twice. */
        if (model_service_range_contains(gathering->range, manual->ip))
            continue;
        MEM_GROW(gathering->endpoints, gathering->count, gathering->capacity);
        struct service_endpoint *endpoint = &gathering->endpoints[gathering->count++];
        *endpoint = (struct service_endpoint){.ip = manual->ip,
                                              .pod_name = "",
                                              .hostname = keep_text(gathering, manual->hostname),
                                              .node_name = keep_text(gathering, manual->node_name),
                                              .serving = manual->serving,
                                              .terminating = manual->terminating,
                                              .ready = manual->ready ||
                                                       gathering->entry->spec.publish_not_ready,
                                              .ports = ports};
        /* The synthetic UID sorts by address and distinguishes different ports. */
        for (size_t j = 0; j < 4; j++)
            endpoint->pod_uid[j] = (uint8_t)(manual->ip >> (24 - 8 * j));
        uint64_t hash = hash64(ports, ports_count * sizeof(ports[0]), 0);
        memcpy(endpoint->pod_uid + 8, &hash, sizeof(hash));
    }
}

/* Removes duplicates from the sorted endpoints. An address may be in both an Endpoints object and a
 * slice. */
static void drop_repeated(struct gathering *gathering)
{
    size_t kept = 0;
    for (size_t i = 0; i < gathering->count; i++)
        if (kept == 0 || memcmp(gathering->endpoints[kept - 1].pod_uid,
                                gathering->endpoints[i].pod_uid, 16) != 0)
            gathering->endpoints[kept++] = gathering->endpoints[i];
    gathering->count = kept;
}

/* ---- All endpoints */

/* If no endpoint is ready, uses terminating pods that still serve. This node may hear that a pod is
 * terminating before it hears of the replacement. */
static void keep_serving(struct gathering *gathering)
{
    for (size_t i = 0; i < gathering->count; i++)
        if (gathering->endpoints[i].ready)
            return;
    for (size_t i = 0; i < gathering->count; i++)
        gathering->endpoints[i].ready = gathering->endpoints[i].serving;
}

/* A relay is slower than a direct path, and not every network has one for pods. */
static void avoid_indirect(const struct services_source *source, struct gathering *gathering)
{
    bool has_direct = false;
    for (size_t i = 0; i < gathering->count; i++) {
        struct service_endpoint *endpoint = &gathering->endpoints[i];
        endpoint->is_avoided =
            source->is_avoided != NULL && source->is_avoided(source->context, endpoint->node);
        has_direct |= service_endpoint_is_used(endpoint) && endpoint->serving;
    }
    for (size_t i = 0; i < gathering->count && !has_direct; i++)
        gathering->endpoints[i].is_avoided = false;
}

/* Orders endpoints by UID. Among duplicates, the ready endpoint comes first. */
static int compare(const void *a, const void *b)
{
    const struct service_endpoint *x = a, *y = b;
    int order = memcmp(x->pod_uid, y->pod_uid, sizeof(x->pod_uid));
    if (order == 0)
        order = (int)y->ready - (int)x->ready;
    return order != 0 ? order : strcmp(x->hostname, y->hostname);
}

static bool is_same(const struct service_endpoint *a, const struct service_endpoint *b,
                    size_t ports_count)
{
    return ARRAY_EQUAL(a->pod_uid, b->pod_uid) && ARRAY_EQUAL(a->object_uid, b->object_uid) &&
           a->node == b->node && a->ip == b->ip && a->serving == b->serving &&
           a->terminating == b->terminating && a->ready == b->ready &&
           a->is_silent == b->is_silent && a->is_avoided == b->is_avoided &&
           string_equal(a->pod_name, b->pod_name) && string_equal(a->hostname, b->hostname) &&
           string_equal(a->node_name, b->node_name) &&
           memcmp(a->ports, b->ports, ports_count * sizeof(a->ports[0])) == 0;
}

static bool are_same(const struct service *service, const struct service_endpoint *endpoints,
                     size_t count)
{
    if (service->endpoints_count != count)
        return false;
    for (size_t i = 0; i < count; i++)
        if (!is_same(&service->endpoints[i], &endpoints[i], service->spec->ports_count))
            return false;
    return true;
}

static void gather(const struct services *services, struct gathering *gathering)
{
    const struct entry *entry = gathering->entry;
    const struct pod_namespace *space = pod_index_find(services, entry->namespace_name);
    for (size_t i = 0; i < space->workloads_count && entry->spec.selector.count > 0; i++) {
        const struct workload *workload = space->workloads[i];
        bool selected = false;
        if (!services_may_select(entry, workload))
            continue;
        for (size_t j = 0; j < workload->templates_count && !selected; j++)
            selected = services_template_selected(entry, &workload->templates[j]);
        if (!selected)
            continue;
        STORE_BRIEFS_FOREACH (pod, gathering->store, .workload_uid = workload->uid,
                              .with_presumed = true)
            if (!add_endpoint(gathering, workload, pod))
                break;
    }
    for (size_t i = services_manual_index(services, entry->namespace_name, "");
         i < services->manual_count; i++) {
        const struct manual *manual = &services->manual[i];
        if (!string_equal(manual->namespace_name, entry->namespace_name))
            break;
        if (string_equal(manual->spec.service, entry->name) &&
            (!manual->is_endpoints || entry->spec.selector.count == 0))
            for (size_t j = 0; j < manual->spec.groups_count; j++)
                add_group(gathering, &manual->spec.groups[j]);
    }
}

/* If no endpoint serves, gathers again with the pods of unreachable nodes. Only their agents may
 * have stalled, and otherwise a client's connection succeeds as soon as the node is back. */
static void keep_silent(const struct services *services, struct gathering *gathering)
{
    for (size_t i = 0; i < gathering->count; i++)
        if (gathering->endpoints[i].ready || gathering->endpoints[i].serving)
            return;
    gathering->count = gathering->cost = 0;
    gathering->takes_silent = true;
    gather(services, gathering);
}

static size_t rules_cost(const struct model_service *spec, size_t endpoints_count)
{
    size_t buckets =
        endpoints_count > 1 ? BUCKETS_PER_ENDPOINT * (endpoints_count - 1) : endpoints_count;
    buckets = buckets < BUCKETS_MAX ? buckets : BUCKETS_MAX;
    size_t cost = spec->all_ports ? PORT_COST + buckets : 0;
    for (size_t i = 0; i < spec->ports_count; i++) {
        size_t frontends = (size_t)(spec->cluster_ip != 0) + (spec->ports[i].node_port != 0) +
                           (spec->type == KUBE_SERVICE_TYPE_LOAD_BALANCER);
        cost += PORT_COST + frontends * (buckets + spec->sources_count);
    }
    return cost;
}

static void settle_budget(struct services *services, struct entry *entry,
                          struct gathering *gathering, size_t allowance)
{
    /* If `allowance` is 0, the endpoints were not computed. A demand of 1 gets them computed once
     * budget is available. */
    entry->reading_cost = allowance > 0 ? SERVICE_COST + gathering->cost : 1;
    entry->demand =
        entry->reading_cost + (allowance > 0 ? rules_cost(&entry->spec, gathering->count) : 0);
    services->work_bytes += gathering->cost * SERVICES_STEP_BYTES / 64;
    bool over_budget = entry->demand > allowance;
    if (over_budget)
        gathering->count = 0;
    if (over_budget == entry->value.over_budget)
        return;
    entry->value.over_budget = over_budget;
    services->addresses_stale = true;
    services_touch(services, entry);
}

void services_read_endpoints(struct services *services, const struct services_source *source,
                             struct entry *entry, size_t allowance)
{
    struct arena arena;
    struct gathering gathering = {
        .store = source->store, .range = services->range, .entry = entry, .arena = &arena};
    /* No arena limit is needed; the namespace budget bounds the size. */
    arena_init(&arena, SIZE_MAX);
    if (allowance > 0)
        gather(services, &gathering);
    if (gathering.has_silent)
        keep_silent(services, &gathering);
    settle_budget(services, entry, &gathering, allowance);
    keep_serving(&gathering);
    avoid_indirect(source, &gathering);
    if (gathering.count > 1)
        ARRAY_SORT(gathering.endpoints, gathering.count, compare);
    drop_repeated(&gathering);
    if (are_same(&entry->value, gathering.endpoints, gathering.count)) {
        for (size_t i = 0; i < gathering.count; i++)
            entry->endpoints_list[i].source_hash = gathering.endpoints[i].source_hash;
        arena_fini(&arena);
    } else {
        struct service_endpoint *endpoints =
            arena_alloc(&arena, gathering.count + 1, sizeof(endpoints[0]));
        if (gathering.count > 0)
            memcpy(endpoints, gathering.endpoints, gathering.count * sizeof(endpoints[0]));
        arena_fini(&entry->endpoints);
        entry->endpoints = arena;
        entry->value.endpoints = entry->endpoints_list = endpoints;
        entry->value.endpoints_count = gathering.count;
        services_touch(services, entry);
    }
    mem_free(gathering.endpoints);
}
