/* The Service table: lookup, iteration and change tracking. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bisect.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/service/policy_tenants.h"

struct services *services_new(struct number_range range)
{
    struct services *services = MEM_NEW(struct services);
    services->all = services->ingresses_stale = services->pools_stale = true;
    services->range = range;
    return services;
}

struct number_range services_range(const struct services *services)
{
    return services->range;
}

static void free_entry(struct entry *entry)
{
    model_service_fini(&entry->spec);
    arena_fini(&entry->endpoints);
    json_decref(entry->requests);
    mem_free(entry->ports);
    mem_free(entry->namespace_name);
    mem_free(entry->name);
    mem_free(entry);
}

void services_free_workload(struct workload *workload)
{
    for (size_t i = 0; i < workload->templates_count; i++) {
        model_pod_template_fini(&workload->templates[i].spec);
        mem_free(workload->templates[i].filters);
    }
    mem_free(workload->templates);
    mem_free(workload->namespace_name);
    pod_groups_fini(&workload->groups);
    mem_free(workload);
}

void services_free(struct services *services)
{
    if (services == NULL)
        return;
    for (struct entry *entry = services->oldest, *next; entry != NULL; entry = next) {
        next = entry->newer;
        free_entry(entry);
    }
    for (size_t i = 0; i < services->workloads_count; i++)
        services_free_workload(services->workloads[i]);
    for (size_t i = 0; i < services->namespaces_count; i++)
        pod_namespace_fini(&services->namespaces[i]);
    for (size_t i = 0; i < services->manual_count; i++)
        services_free_manual(&services->manual[i]);
    for (size_t i = 0; i < services->keys_count; i++)
        mem_free(services->keys[i]);
    for (size_t i = 0; i < services->stale_count; i++)
        mem_free(services->stale[i]);
    services_free_policies(services);
    policy_tenants_free(services);
    services_free_pools(services);
    ingress_table_fini(&services->ingresses);
    mem_free(services->entries);
    mem_free(services->workloads);
    mem_free(services->namespaces);
    mem_free(services->manual);
    mem_free(services->keys);
    mem_free(services->stale);
    mem_free(services->held);
    mem_free(services->dirty);
    mem_free(services);
}

/* ---- Lookup */

static int compare_entry(const struct entry *entry, const char *namespace_name, const char *name)
{
    int order = strcmp(entry->namespace_name, namespace_name);
    return order != 0 ? order : strcmp(entry->name, name);
}

size_t services_index_of(const struct services *services, const char *namespace_name,
                         const char *name, bool *ret_found)
{
    size_t at;
    BISECT(at, services->entries_count,
           compare_entry(services->entries[at], namespace_name, name) < 0);
    *ret_found = at < services->entries_count &&
                 compare_entry(services->entries[at], namespace_name, name) == 0;
    return at;
}

const struct service *services_find(const struct services *services, const char *namespace_name,
                                    const char *name)
{
    bool found;
    size_t place = services_index_of(services, namespace_name, name, &found);
    return found ? &services->entries[place]->value : NULL;
}

void services_each(const struct services *services, const char *namespace_name, service_visit visit,
                   void *context)
{
    bool found;
    size_t i = namespace_name != NULL ? services_index_of(services, namespace_name, "", &found) : 0;
    for (; i < services->entries_count; i++) {
        const struct entry *entry = services->entries[i];
        if ((namespace_name != NULL && !string_equal(entry->namespace_name, namespace_name)) ||
            !visit(context, &entry->value))
            return;
    }
}

const struct service *services_holder(const struct services *services, uint64_t key,
                                      size_t *ret_place)
{
    size_t at;
    BISECT(at, services->held_count, services->held[at].key < key);
    *ret_place = at;
    return at < services->held_count && services->held[at].key == key ? services->held[at].service
                                                                      : NULL;
}

const struct service *services_at(const struct services *services, uint32_t cluster_ip)
{
    return services_holder(services, cluster_ip, &(size_t){0});
}

const struct service *services_at_port(const struct services *services,
                                       enum model_protocol protocol, uint16_t port)
{
    return services_holder(services, services_port_key(protocol, port), &(size_t){0});
}

/* ---- Change tracking */

static void unlink_entry(struct services *services, struct entry *entry)
{
    if (entry->older != NULL)
        entry->older->newer = entry->newer;
    else
        services->oldest = entry->newer;
    if (entry->newer != NULL)
        entry->newer->older = entry->older;
    else
        services->newest = entry->older;
    entry->older = entry->newer = NULL;
}

static void link_newest(struct services *services, struct entry *entry)
{
    entry->older = services->newest;
    if (services->newest != NULL)
        services->newest->newer = entry;
    else
        services->oldest = entry;
    services->newest = entry;
    entry->value.revision = ++services->revision;
}

void services_touch(struct services *services, struct entry *entry)
{
    unlink_entry(services, entry);
    link_newest(services, entry);
}

uint64_t services_revision(const struct services *services)
{
    return services->revision;
}

bool services_each_changed(const struct services *services, uint64_t revision, service_visit visit,
                           void *context)
{
    if (revision == 0 || revision < services->forgotten_revision || revision > services->revision)
        return false;
    const struct entry *entry = services->newest;
    while (entry != NULL && entry->older != NULL && entry->older->value.revision > revision)
        entry = entry->older;
    for (; entry != NULL; entry = entry->newer)
        if (entry->value.revision > revision && !visit(context, &entry->value))
            break;
    return true;
}

/* ---- Updates */

void services_mark_entry(struct services *services, struct entry *entry)
{
    size_t at;
    BISECT(at, services->stale_count, strcmp(services->stale[at], entry->namespace_name) < 0);
    if (at == services->stale_count || !string_equal(services->stale[at], entry->namespace_name))
        SORTED_INSERT(services->stale, at, mem_strdup(entry->namespace_name));
    entry->stale = true;
}

static void forget_removed(struct services *services)
{
    struct entry *entry = services->oldest;
    ASSERT(entry != NULL);
    while (entry->value.spec != NULL) {
        entry = entry->newer;
        ASSERT(entry != NULL);
    }
    services->forgotten_revision = entry->value.revision;
    services->removed_count--;
    unlink_entry(services, entry);
    free_entry(entry);
}

void services_remove(struct services *services, size_t index)
{
    struct entry *entry = services->entries[index];
    SORTED_REMOVE(services->entries, index);
    services_mark_entry(services, entry); /* Its budget is free for the rest of its namespace. */
    model_service_fini(&entry->spec);
    arena_fini(&entry->endpoints);
    mem_free(entry->ports);
    entry->ports = NULL;
    entry->value = (struct service){.namespace_name = entry->namespace_name, .name = entry->name};
    services_touch(services, entry);
    if (++services->removed_count > SERVICES_REMOVED_MAX)
        forget_removed(services);
}

static struct entry *add(struct services *services, size_t place, const struct model_service *spec)
{
    struct entry *entry = MEM_NEW(struct entry);
    entry->namespace_name = mem_strdup(spec->namespace_name);
    entry->name = mem_strdup(spec->name);
    arena_init(&entry->endpoints, SIZE_MAX);
    SORTED_INSERT(services->entries, place, entry);
    link_newest(services, entry);
    return entry;
}

struct entry *services_put(struct services *services, struct model_service *spec,
                           const uint8_t uid[static 16], wall_ms_t created_wall_ms)
{
    bool found;
    size_t place = services_index_of(services, spec->namespace_name, spec->name, &found);
    struct entry *entry = found ? services->entries[place] : add(services, place, spec);
    model_service_fini(&entry->spec);
    arena_clear(&entry->endpoints); /* The endpoints were computed for the old ports. */
    mem_free(entry->ports);
    entry->spec = *spec;
    entry->created_wall_ms = created_wall_ms;
    entry->filter = spec->selector.count > 0 ? services_filter(&spec->selector.items[0]) : 0;
    entry->ports = MEM_NEW_ARRAY(uint16_t, 2 * spec->ports_count + 1);
    entry->value = (struct service){.spec = &entry->spec,
                                    .namespace_name = entry->namespace_name,
                                    .name = entry->name,
                                    .node_ports = entry->ports,
                                    .balancer_ports = entry->ports + spec->ports_count};
    ARRAY_COPY(entry->value.uid, uid);
    services_touch(services, entry);
    services_mark_entry(services, entry);
    return entry;
}

void services_validate(const struct services *services)
{
    size_t listed_count = 0, removed_count = 0;
    for (size_t i = 0; i < services->entries_count; i++) {
        const struct entry *entry = services->entries[i];
        bool found;
        ASSERT(services_index_of(services, entry->namespace_name, entry->name, &found) == i &&
               found);
        ASSERT(entry->value.spec == &entry->spec);
        ASSERT(!entry->stale || services->stale_count > 0);
        if (!services->addresses_stale && entry->value.cluster_ip != 0)
            ASSERT(services_at(services, entry->value.cluster_ip) == &entry->value);
    }
    for (const struct entry *entry = services->oldest; entry != NULL; entry = entry->newer) {
        ASSERT(entry->newer == NULL || entry->newer->value.revision > entry->value.revision);
        listed_count++;
        removed_count += entry->value.spec == NULL;
    }
    ASSERT(removed_count == services->removed_count);
    ASSERT(listed_count == services->entries_count + removed_count);
    for (size_t i = 1; i < services->workloads_count; i++)
        ASSERT(memcmp(services->workloads[i - 1]->uid, services->workloads[i]->uid, 16) < 0);
}
