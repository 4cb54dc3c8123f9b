/* Caches the AddressPools, and grants floating addresses to Services and Gateways. If two have
 * stored the same address, the older one gets it, and the newer one only if they can share it
 * (docs/adr/0241). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"
#include "store/loops.h"
#include "store/objects.h"
#include "store/quarantine.h"

/* ---- Pools */

static void clear_pools(struct services *services)
{
    for (size_t i = 0; i < services->pools_count; i++)
        model_address_pool_fini(&services->pools[i]);
    services->pools_count = 0;
}

void services_free_pools(struct services *services)
{
    clear_pools(services);
    mem_free(services->pools);
    mem_free(services->floating);
}

void services_read_pools(struct services *services, const struct store *store)
{
    clear_pools(services);
    STORE_OBJECTS_FOREACH (object, store, MODEL_KEY_PREFIX(&model_kind_addresspool, NULL)) {
        MEM_GROW(services->pools, services->pools_count, services->pools_capacity);
        store_enter(store, object->key);
        if (model_address_pool_decode(object->body, &services->pools[services->pools_count],
                                      &ERROR_INIT) == 0)
            services->pools_count++;
        store_leave(store);
    }
    services->pools_stale = false;
    services->addresses_stale = true;
}

static bool overlaps(struct number_set set, struct number_range range)
{
    for (size_t i = 0; i < set.count; i++)
        if (range.first <= set.ranges[i].last && set.ranges[i].first <= range.last)
            return true;
    return false;
}

static bool contains(struct number_set set, uint32_t ip)
{
    return overlaps(set, (struct number_range){ip, ip});
}

bool services_have_pools(const struct services *services)
{
    return services->pools_count > 0;
}

bool services_pools_overlap(const struct services *services, struct number_range range)
{
    const struct number_set wanted = {&range, 1};
    for (size_t i = 0; i < services->pools_count; i++) {
        const struct model_address_pool *pool = &services->pools[i];
        if (overlaps(pool->addresses, range) ||
            (pool->ingress_ip != 0 && contains(wanted, pool->ingress_ip)) ||
            (pool->api_ip != 0 && contains(wanted, pool->api_ip)))
            return true;
    }
    return false;
}

static bool admits(const struct model_address_pool *pool, const char *namespace_name)
{
    for (size_t i = 0; i < pool->namespaces_count; i++)
        if (string_equal(pool->namespaces[i], namespace_name))
            return true;
    return pool->namespaces_count == 0;
}

/* The strictest pool decides, so that a small pool can reserve part of a large one. */
static bool permits(const struct services *services, const char *namespace_name, uint32_t ip,
                    bool automatically)
{
    bool is_listed = false;
    for (size_t i = 0; i < services->pools_count; i++) {
        const struct model_address_pool *pool = &services->pools[i];
        if (ip == pool->ingress_ip || ip == pool->api_ip)
            return false;
        if (!contains(pool->addresses, ip))
            continue;
        if (!admits(pool, namespace_name) || (automatically && !pool->auto_assign))
            return false;
        is_listed = true;
    }
    return is_listed;
}

bool services_pools_permit(const struct services *services, const char *namespace_name, uint32_t ip)
{
    return permits(services, namespace_name, ip, false);
}

bool services_offer_floating(const struct services *services, const char *namespace_name)
{
    for (size_t i = 0; i < services->pools_count; i++) {
        const struct model_address_pool *pool = &services->pools[i];
        if (pool->addresses.count > 0 && pool->auto_assign && admits(pool, namespace_name))
            return true;
    }
    return false;
}

bool services_floating_is_withheld(const struct services *services, uint32_t ip)
{
    const struct ingress_table *table = &services->ingresses;
    if (services_floating_at(services, ip) != NULL)
        return false;
    for (size_t i = 0; i < services->entries_count; i++)
        if (services->entries[i]->spec.floating_ip == ip)
            return true;
    for (size_t i = 0; i < table->records_count; i++)
        if (ingress_record_ip(table->records[i]) == ip)
            return true;
    return false;
}

uint32_t services_choose_floating(const struct services *services, const char *namespace_name,
                                  const char *name, struct number_set reserved)
{
    const uint64_t seed = hash64_string(name, hash64_string(namespace_name, 0));
    uint64_t best_score = 0;
    uint32_t best = 0;
    for (size_t i = 0; i < services->pools_count; i++) {
        const struct model_address_pool *pool = &services->pools[i];
        /* A namespace uses its own pools first, which leaves the shared ones to others. */
        const uint64_t priority = (uint64_t)(pool->namespaces_count > 0) << 63;
        for (size_t j = 0; j < pool->addresses.count; j++) {
            const struct number_range *range = &pool->addresses.ranges[j];
            for (uint64_t next = range->first; next <= range->last; next++) {
                const uint32_t ip = (uint32_t)next;
                const uint64_t score = priority | hash64_pair(seed, ip) >> 1;
                if (score < best_score || services_floating_at(services, ip) != NULL ||
                    contains(reserved, ip) || !permits(services, namespace_name, ip, true) ||
                    services_floating_is_withheld(services, ip))
                    continue;
                best_score = score;
                best = ip;
            }
        }
    }
    return best;
}

/* ---- Addresses in use */

const struct floating_address *services_floating(const struct services *services, size_t *ret_count)
{
    *ret_count = services->floating_count;
    return services->floating;
}

/* Returns the address's index or insertion point. */
static size_t index_of(const struct services *services, uint32_t ip)
{
    size_t at;
    BISECT(at, services->floating_count, services->floating[at].ip < ip);
    return at;
}

const struct floating_address *services_floating_at(const struct services *services, uint32_t ip)
{
    size_t i = index_of(services, ip);
    return i < services->floating_count && services->floating[i].ip == ip ? &services->floating[i]
                                                                          : NULL;
}

static struct floating_address *find_or_add(struct services *services, uint32_t ip)
{
    size_t i = index_of(services, ip);
    if (i < services->floating_count && services->floating[i].ip == ip)
        return &services->floating[i];
    MEM_GROW(services->floating, services->floating_count, services->floating_capacity);
    memmove(&services->floating[i + 1], &services->floating[i],
            (services->floating_count++ - i) * sizeof(services->floating[0]));
    services->floating[i] = (struct floating_address){.ip = ip};
    return &services->floating[i];
}

bool floating_is_for_proxy(const struct floating_address *address)
{
    return address->ingress || address->gateway[0] != '\0';
}

static bool has_port(const struct model_service *spec, enum model_protocol protocol, uint16_t port)
{
    for (size_t i = 0; i < spec->ports_count; i++)
        if (spec->ports[i].port == port && spec->ports[i].protocol == protocol)
            return true;
    return false;
}

const struct service *floating_service_at(const struct floating_address *address,
                                          enum model_protocol protocol, uint16_t port)
{
    const struct service *service = address->service;
    while (service != NULL && !has_port(service->spec, protocol, port))
        service = service->next_sharing;
    return service;
}

/* The address goes to a node with a pod of one Service, which must then suit the other. */
static bool have_same_holders(const struct model_service *a, const struct model_service *b)
{
    return a->external_local == b->external_local &&
           (!a->external_local ||
            (a->selector.count > 0 && a->selector.count == b->selector.count &&
             model_pairs_contain(&a->selector, &b->selector)));
}

static const char *compare_sharing(const struct model_service *a, const struct model_service *b)
{
    if (!string_equal(a->namespace_name, b->namespace_name))
        return "is used by a Service in another namespace";
    if (a->sharing_key[0] == '\0' || !string_equal(a->sharing_key, b->sharing_key))
        return "is used by another Service, and the two do not have the same "
               "metallb.io/allow-shared-ip";
    if (!have_same_holders(a, b))
        return "is used by another Service; to share it, both need externalTrafficPolicy Cluster, "
               "or Local and the same selector";
    return NULL;
}

const char *floating_sharing_obstacle(const struct floating_address *address,
                                      const struct model_service *spec)
{
    size_t count = 0;
    if (address->gateway[0] != '\0')
        return "is used by a Gateway";
    for (const struct service *other = address->service; other != NULL;
         other = other->next_sharing) {
        if (string_equal(other->name, spec->name) &&
            string_equal(other->namespace_name, spec->namespace_name))
            continue;
        /* The Services that share an address are compatible, so comparing the first is enough. */
        const char *obstacle = count == 0 ? compare_sharing(other->spec, spec) : NULL;
        if (obstacle != NULL)
            return obstacle;
        for (size_t i = 0; i < spec->ports_count; i++)
            if (has_port(other->spec, spec->ports[i].protocol, spec->ports[i].port))
                return "is used by another Service that has one of the same ports";
        if (++count == FLOATING_SERVICES_MAX)
            return "is used by too many other Services";
    }
    return NULL;
}

static void add_service(struct floating_address *address, const struct service *service)
{
    const struct service **link = &address->service;
    while (*link != NULL)
        link = &((struct service *)(uintptr_t)*link)->next_sharing;
    *link = service;
}

static int compare_age(const void *a, const void *b)
{
    const struct entry *x = *(struct entry *const *)a, *y = *(struct entry *const *)b;
    int order = compare_u64(x->created_wall_ms, y->created_wall_ms);
    return order != 0 ? order : memcmp(x->value.uid, y->value.uid, sizeof(x->value.uid));
}

static void grant(struct services *services, struct entry *entry)
{
    const uint32_t ip = entry->spec.floating_ip;
    const bool is_permitted = services_pools_permit(services, entry->namespace_name, ip);
    struct floating_address *address = is_permitted ? find_or_add(services, ip) : NULL;
    const bool is_taken = is_permitted && floating_sharing_obstacle(address, &entry->spec) != NULL;
    const uint32_t granted = is_permitted && !is_taken ? ip : 0;
    entry->value.next_sharing = NULL;
    if (granted != 0)
        add_service(address, &entry->value);
    if (granted == entry->value.floating_ip && is_taken == entry->value.floating_taken)
        return;
    entry->value.floating_ip = granted;
    entry->value.floating_taken = is_taken;
    services_touch(services, entry);
}

/* Gives each address to the oldest Gateway that has stored it, unless a Service is older still.
 * `entries` are sorted by age. A Gateway keeps its address while it is not served. It counts as no
 * older than Shoal's first class, because it had no claim to an address before that. */
static void grant_to_gateways(struct services *services, struct entry *const *entries, size_t count)
{
    const struct ingress_table *table = &services->ingresses;
    for (size_t i = 0; i < table->records_count; i++) {
        const struct ingress_record *record = table->records[i];
        const uint32_t ip = ingress_record_ip(record);
        if (ip == 0 || !services_pools_permit(services, record->namespace_name, ip))
            continue;
        const struct floating_address *used = services_floating_at(services, ip);
        bool is_taken = used != NULL && ingress_table_find(table, used->gateway)->created_wall_ms <=
                                            record->created_wall_ms;
        const wall_ms_t since_wall_ms = max_u64(record->created_wall_ms, table->class_wall_ms);
        for (size_t j = 0; j < count && !is_taken && entries[j]->created_wall_ms <= since_wall_ms;
             j++)
            is_taken = entries[j]->spec.floating_ip == ip &&
                       services_pools_permit(services, entries[j]->namespace_name, ip);
        if (!is_taken)
            snprintf(find_or_add(services, ip)->gateway, MODEL_KEY_TEXT_BYTES_MAX, "%s",
                     record->key);
    }
    services->references_stale |= table->gateway_records_count > 0;
}

void services_settle_floating(struct services *services)
{
    MEM_AUTO struct entry **entries = MEM_NEW_ARRAY(struct entry *, services->entries_count + 1);
    size_t count = 0;
    services->floating_count = 0;
    for (size_t i = 0; i < services->pools_count; i++) {
        const struct model_address_pool *pool = &services->pools[i];
        if (pool->ingress_ip != 0)
            find_or_add(services, pool->ingress_ip)->ingress = true;
        if (pool->api_ip != 0)
            find_or_add(services, pool->api_ip)->api = true;
    }
    for (size_t i = 0; i < services->entries_count; i++)
        if (services->entries[i]->spec.floating_ip != 0)
            entries[count++] = services->entries[i];
    ARRAY_SORT(entries, count, compare_age);
    grant_to_gateways(services, entries, count);
    for (size_t i = 0; i < count; i++)
        grant(services, entries[i]);
}

void services_each_displaced_gateway(const struct services *services,
                                     bool (*visit)(void *context, const char *key), void *context)
{
    const struct ingress_table *table = &services->ingresses;
    for (size_t i = 0; i < table->records_count; i++) {
        const struct ingress_record *record = table->records[i];
        const uint32_t ip = ingress_record_ip(record);
        const struct floating_address *used = services_floating_at(services, ip);
        if (used != NULL && !string_equal(used->gateway, record->key) && record->is_served &&
            record->gateway->report.spec.address.requested_ip == 0 &&
            services_pools_permit(services, record->namespace_name, ip) &&
            !visit(context, record->key))
            return;
    }
}
