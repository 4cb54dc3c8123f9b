/* Tracks changed objects and workloads, and processes them in small steps. */
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/core/service/policy_tenants.h"
#include "store/loops.h"
#include "store/pods.h"
#include "store/quarantine.h"

/* ---- Marking */

/* The kinds, other than workloads, that affect Services and NetworkPolicies. */
static const enum model_kind kinds[] = {MODEL_KIND_SERVICE, MODEL_KIND_ENDPOINTS,
                                        MODEL_KIND_ENDPOINTSLICE, MODEL_KIND_NETWORKPOLICY};
#define KINDS_COUNT ARRAY_LENGTH(kinds)

/* The role that objects of a kind play in the Service table. */
enum input {
    INPUT_NONE,
    INPUT_SERVICE,
    INPUT_MANUAL_ENDPOINTS,
    INPUT_POLICY,
    INPUT_INGRESS,
    INPUT_INGRESS_CLASS,
    INPUT_POOL,
    INPUT_NAMESPACE_LABELS,
    INPUT_CERTIFICATE,
};

static const enum input inputs[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_SERVICE] = INPUT_SERVICE,
    [MODEL_KIND_ENDPOINTS] = INPUT_MANUAL_ENDPOINTS,
    [MODEL_KIND_ENDPOINTSLICE] = INPUT_MANUAL_ENDPOINTS,
    [MODEL_KIND_NETWORKPOLICY] = INPUT_POLICY,
    [MODEL_KIND_INGRESS] = INPUT_INGRESS,
    [MODEL_KIND_INGRESSCLASS] = INPUT_INGRESS_CLASS,
    [MODEL_KIND_ADDRESSPOOL] = INPUT_POOL,
    [MODEL_KIND_NAMESPACE] = INPUT_NAMESPACE_LABELS,
    [MODEL_KIND_SECRET] = INPUT_CERTIFICATE,
};

/* Returns true if no Service or policy needs to know about pods. */
static bool is_idle(const struct services *services)
{
    return services->entries_count == 0 && services->policies_count == 0 &&
           services->keys_count == 0;
}

/* Returns true if changes to this input are processed one object at a time. */
static bool is_tracked(const struct services *services, enum input input)
{
    return input == INPUT_SERVICE || input == INPUT_POLICY ||
           (input == INPUT_NAMESPACE_LABELS && !is_idle(services)) ||
           (input == INPUT_MANUAL_ENDPOINTS && services->entries_count > 0);
}

static void forget_dirty(struct services *services)
{
    for (size_t i = 0; i < services->keys_count; i++)
        mem_free(services->keys[i]);
    services->keys_count = services->dirty_count = 0;
}

static void mark_all(struct services *services)
{
    services->all = true;
    forget_dirty(services);
}

/* The limit must exceed what a full scan queues. Otherwise every change would restart the scan, and
 * it would never end in a large and busy cluster. */
static bool is_too_many(const struct services *services, size_t pending_count)
{
    return pending_count >=
           SERVICES_DIRTY_MAX + services->scanned_count + services->workloads_count;
}

static void mark_key(struct services *services, const char *key)
{
    for (size_t i = services->keys_count; i > 0; i--)
        if (string_equal(services->keys[i - 1], key))
            return;
    MEM_GROW(services->keys, services->keys_count, services->keys_capacity);
    services->keys[services->keys_count++] = mem_strdup(key);
}

void services_object_changed(struct services *services, const char *key)
{
    const struct model_kind_info *info = model_key_kind(key);
    enum input input = info != NULL ? inputs[info->kind] : INPUT_NONE;
    const bool has_gateways = services->ingresses.gateway_records_count > 0;
    if (input == INPUT_INGRESS || input == INPUT_INGRESS_CLASS ||
        model_gateway_kind_of(key) < MODEL_GATEWAY_KINDS_COUNT ||
        (input == INPUT_NAMESPACE_LABELS && has_gateways)) {
        services->ingresses_stale = true;
        ingress_table_mark(&services->ingresses, input == INPUT_INGRESS ? key : NULL);
    }
    services->references_stale |=
        (input == INPUT_SERVICE || input == INPUT_CERTIFICATE) && has_gateways;
    services->pools_stale |= input == INPUT_POOL;
    if (services->all || !is_tracked(services, input))
        return;
    /* Pods and manual endpoints are tracked only as far as Services and policies need them. The
     * first Service and the first policy therefore trigger a full scan. */
    if ((input == INPUT_POLICY && services->policies_count == 0) ||
        (input == INPUT_SERVICE && services->entries_count == 0) ||
        is_too_many(services, services->keys_count))
        mark_all(services);
    else
        mark_key(services, key);
}

static void mark_workload(struct services *services, const uint8_t uid[static 16])
{
    size_t at;
    BISECT(at, services->dirty_count, memcmp(services->dirty[at].uid, uid, 16) < 0);
    if (at < services->dirty_count && memcmp(services->dirty[at].uid, uid, 16) == 0)
        return;
    SORTED_INSERT(services->dirty, at, (struct dirty_workload){{0}});
    memcpy(services->dirty[at].uid, uid, 16);
}

static void mark_within(struct services *services, const uint8_t workload_uid[static 16],
                        uint64_t delay_ms)
{
    if (services->all || is_idle(services))
        return;
    if (services->dirty_count == 0 || delay_ms < services->dirty_delay_ms)
        services->dirty_delay_ms = delay_ms;
    if (is_too_many(services, services->dirty_count))
        mark_all(services);
    else
        mark_workload(services, workload_uid);
}

void services_assignments_changed(struct services *services, const uint8_t workload_uid[static 16])
{
    mark_within(services, workload_uid, 0);
}

void services_pod_starts(struct services *services, const uint8_t workload_uid[static 16])
{
    size_t place;
    const struct workload *workload = services_workload(services, workload_uid, &place);
    /* A NetworkPolicy drops the new pod's packets until it knows the pod. */
    bool may_wait = workload != NULL && workload->ready_count >= SERVICES_BATCH_PODS_MIN &&
                    services->policies_count == 0;
    mark_within(services, workload_uid, may_wait ? SERVICES_BATCH_MS : 0);
}

void services_workload_changed(struct services *services, const uint8_t uid[static 16])
{
    size_t place;
    struct workload *workload = services_workload(services, uid, &place);
    if (workload != NULL)
        workload->changed = true;
    services_assignments_changed(services, uid);
}

void services_node_changed(struct services *services, const struct store *store, uint64_t node)
{
    if (!services->all && !is_idle(services))
        STORE_NODE_PODS_FOREACH (assignment, store, node)
            services_assignments_changed(services, assignment->slot.workload_uid);
}

bool services_have_changed_objects(const struct services *services)
{
    return services->all || services->keys_count > 0 || services->addresses_stale ||
           services->ingresses_stale || services->pools_stale || services->references_stale;
}

uint64_t services_delay_ms(const struct services *services)
{
    if (services_have_changed_objects(services) || services->stale_count > 0)
        return 0;
    return services->dirty_count > 0 ? services->dirty_delay_ms : UINT64_MAX;
}

/* ---- Processing */

static void add_key(struct services *services, const char *key)
{
    MEM_GROW(services->keys, services->keys_count, services->keys_capacity);
    services->keys[services->keys_count++] = mem_strdup(key);
}

static void add_workload(void *context, const uint8_t workload_uid[static 16], uint32_t ordinal)
{
    mark_workload(context, workload_uid);
}

struct everyone {
    struct services *services;
    const struct store *store;
};

static bool add_node(void *context, uint64_t node, uint64_t generation)
{
    struct everyone *everyone = context;
    store_each_workload_of_node(everyone->store, node, add_workload, everyone->services);
    return true;
}

static void read_namespace(struct services *services, const struct store *store, const char *name)
{
    if (pod_index_relabel(services, store, name))
        policy_tenants_labels_changed(services);
}

/* Queues all known Services, manual endpoints and policies, and those in the store. Queues the
 * workloads too, unless no such object exists. */
static void expand_all(struct services *services, const struct store *store)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct everyone everyone = {services, store};
    for (size_t i = 0; i < services->entries_count; i++) {
        struct model_key key;
        (void)model_key_set(&key, MODEL_KIND_SERVICE, services->entries[i]->namespace_name,
                            services->entries[i]->name);
        add_key(services, model_key_format(&key, text));
    }
    for (size_t i = 0; i < services->manual_count; i++)
        add_key(services, services->manual[i].key);
    for (size_t i = 0; i < services->policies_count; i++)
        add_key(services, services->policies[i].key);
    for (size_t i = 0; i < KINDS_COUNT; i++)
        STORE_OBJECTS_FOREACH (
            object, store, model_key_prefix(model_kind_info(kinds[i]), NULL, text), .is_raw = true)
            add_key(services, object->key);
    for (size_t i = 0; i < services->workloads_count; i++)
        mark_workload(services, services->workloads[i]->uid);
    if (services->keys_count > 0)
        store_each_node(store, add_node, &everyone);
    for (size_t i = 0; i < services->namespaces_count; i++)
        read_namespace(services, store, services->namespaces[i].name);
    services->all = false;
    services->scanned_count = services->keys_count + services->dirty_count;
    services->dirty_delay_ms = 0;
}

static void read_service(struct services *services, const struct model_key *key,
                         const struct store_object *object)
{
    struct model_service spec;
    struct error ignored = ERROR_INIT;
    bool found;
    size_t place = services_index_of(services, key->namespace_name, key->name, &found);
    const uint64_t hash =
        object == NULL ? 0
                       : hash64(object->body.data, object->body.size_bytes,
                                hash64(object->uid, sizeof(object->uid), object->created_wall_ms));
    if (found && object != NULL && services->entries[place]->body_hash == hash)
        return;
    if (found)
        services_release_addresses(services, services->entries[place]);
    services->work_bytes += object != NULL ? object->body.size_bytes : 0;
    if (object == NULL || model_service_decode(object->body, &spec, &ignored) < 0) {
        if (found)
            services_remove(services, place);
        return;
    }
    struct entry *entry = services_put(services, &spec, object->uid, object->created_wall_ms);
    entry->body_hash = hash;
    json_decref(entry->requests);
    entry->requests = services_read_requests(object->body);
    services_request_addresses(services, entry);
}

/* Returns the policy's body. A quarantined policy gets an undecodable body, which isolates its
 * namespace. */
static struct bytes policy_body(const struct store *store, const char *key)
{
    const struct store_object *object = store_object(store, key);
    if (store_quarantined_object(store, key) != NULL)
        return (struct bytes){(const uint8_t *)"?", 1};
    return object != NULL ? object->body : (struct bytes){.data = NULL};
}

static void note_version(struct newest_object newest[static 2], const struct store_object *object)
{
    if (object == NULL)
        return;
    struct newest_object noted = {.hlc = object->version.hlc};
    ARRAY_COPY(noted.uid, object->uid);
    const bool is_other = !ARRAY_EQUAL(noted.uid, newest[0].uid);
    if (noted.hlc > newest[0].hlc) {
        newest[1] = newest[is_other ? 0 : 1];
        newest[0] = noted;
    } else if (is_other && noted.hlc > newest[1].hlc) {
        newest[1] = noted;
    }
}

const struct store_object *services_newest_object(struct services *services,
                                                  const struct store *store, const char *prefix)
{
    struct newest_object *newest = services->newest_objects[model_key_kind(prefix)->kind];
    for (int i = 0; i < 2 && services->keys_count == 0 && !services->all; i++) {
        const struct store_object *known = store_object_by_uid(store, newest->uid);
        if (known != NULL && known->version.hlc == newest->hlc)
            return known;
        newest[0] = newest[1];
        newest[1].hlc = UINT64_MAX;
    }
    newest[0] = newest[1] = (struct newest_object){.hlc = 0};
    STORE_OBJECTS_FOREACH (object, store, prefix)
        note_version(newest, object);
    return newest->hlc != 0 ? store_object_by_uid(store, newest->uid) : NULL;
}

static void read_object(struct services *services, const struct store *store, const char *key)
{
    const struct store_object *object = store_object(store, key);
    struct model_key parsed;
    if (!model_key_parse(key, &parsed))
        return;
    note_version(services->newest_objects[parsed.kind], object);
    if (inputs[parsed.kind] == INPUT_POLICY) {
        if (services_read_policy(services, key, policy_body(store, key)))
            policy_tenants_policy_changed(services, parsed.namespace_name);
        return;
    }
    if (inputs[parsed.kind] == INPUT_NAMESPACE_LABELS) {
        read_namespace(services, store, parsed.name);
        return;
    }
    if (inputs[parsed.kind] == INPUT_MANUAL_ENDPOINTS) {
        services_read_manual(services, &parsed, key,
                             object != NULL ? object->body : (struct bytes){.data = NULL});
        return;
    }
    /* Ignore a Service with the API Service's name. The API rejects that name, but a Job's
     * controller may have stored it. */
    if (!model_service_is_api(parsed.namespace_name, parsed.name))
        read_service(services, &parsed, object);
}

/* Processes one change, objects before workloads. Returns false if none is left. */
static bool step(struct services *services, const struct services_source *source)
{
    if (services->all) {
        expand_all(services, source->store);
    } else if (services->keys_count > 0) {
        char *key = services->keys[--services->keys_count];
        store_enter(source->store, key);
        read_object(services, source->store, key);
        store_leave(source->store);
        mem_free(key);
    } else if (services->dirty_count > 0) {
        struct dirty_workload mark = services->dirty[--services->dirty_count];
        const struct store_object *workload = store_object_by_uid(source->store, mark.uid);
        store_enter(source->store, workload != NULL ? workload->key : "");
        services_read_workload(services, source, mark.uid);
        store_leave(source->store);
    } else {
        return false;
    }
    return true;
}

static void read_endpoints(struct services *services, const struct services_source *source,
                           struct entry *entry, size_t allowance)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    bool named = model_key_set(&key, MODEL_KIND_SERVICE, entry->namespace_name, entry->name);
    store_enter(source->store, named ? model_key_format(&key, text) : "");
    services_read_endpoints(services, source, entry, allowance);
    store_leave(source->store);
}

/* Charges the work just done: one step, plus one per SERVICES_STEP_BYTES. Returns the remaining
 * steps. */
static size_t count_step(struct services *services, size_t steps_max)
{
    size_t steps = 1 + services->work_bytes / SERVICES_STEP_BYTES;
    services->work_bytes = 0;
    return steps < steps_max ? steps_max - steps : 0;
}

/* Distributes the budget of one stale namespace in name order, so that all nodes agree. Recomputes
 * the Services that are stale or have gained or lost their share. */
static size_t read_stale(struct services *services, const struct services_source *source,
                         size_t steps_max)
{
    char *namespace_name = services->stale[services->stale_count - 1];
    size_t allowance = SERVICES_NAMESPACE_BUDGET;
    bool found;
    const size_t end = services_index_of(services, namespace_name, "\x7f", &found);
    for (size_t i = services_index_of(services, namespace_name, "", &found); i < end; i++) {
        struct entry *entry = services->entries[i];
        if (entry->value.over_budget != (entry->demand > allowance))
            services_mark_entry(services, entry);
        if (entry->stale) {
            if (steps_max == 0)
                return 0;
            read_endpoints(services, source, entry, allowance);
            entry->stale = false;
            steps_max = count_step(services, steps_max);
        }
        size_t cost = entry->value.over_budget ? entry->reading_cost : entry->demand;
        allowance -= cost < allowance ? cost : allowance;
    }
    mem_free(namespace_name);
    services->stale_count--;
    return steps_max;
}

bool services_refresh(struct services *services, const struct services_source *source,
                      size_t steps_max)
{
    ARRAY_COPY(services->ingress_ports, source->ingress_ports);
    services->agent_ports = source->agent_ports;
    if (services->pools_stale)
        services_read_pools(services, source->store);
    if (services->ingresses_stale)
        steps_max = services_read_ingresses(services, source->store, steps_max);
    while (steps_max > 0 && step(services, source))
        steps_max = count_step(services, steps_max);
    while (steps_max > 0 && services->stale_count > 0)
        steps_max = read_stale(services, source, steps_max);
    if (steps_max > 0 && services->addresses_stale)
        services_settle_addresses(services);
    if (steps_max > 0 && services->references_stale)
        gateways_resolve(services, source->store);
    return services_delay_ms(services) == UINT64_MAX;
}
