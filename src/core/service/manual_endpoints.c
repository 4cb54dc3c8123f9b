/* Manual endpoints: user-written Endpoints and EndpointSlices. They are kept decoded, because a
 * Service scans all of them in its namespace whenever one of them or a pod changes. */
#include <string.h>

#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/kind.h"
#include "services_internal.h"

static int compare_manual(const struct manual *manual, const struct model_key *key,
                          const char *text)
{
    int order = strcmp(manual->namespace_name, key->namespace_name);
    return order != 0 ? order : strcmp(manual->key, text);
}

/* Returns the object's index or insertion point, ordered by namespace and key. */
static size_t place_of(const struct services *services, const struct model_key *key,
                       const char *text, bool *ret_found)
{
    size_t at;
    BISECT(at, services->manual_count, compare_manual(&services->manual[at], key, text) < 0);
    *ret_found =
        at < services->manual_count && compare_manual(&services->manual[at], key, text) == 0;
    return at;
}

static void mark_service(struct services *services, const struct manual *manual)
{
    bool found;
    size_t place =
        services_index_of(services, manual->namespace_name, manual->spec.service, &found);
    if (found)
        services_mark_entry(services, services->entries[place]);
}

void services_free_manual(struct manual *manual)
{
    model_endpoints_fini(&manual->spec);
    mem_free(manual->namespace_name);
    mem_free(manual->key);
}

void services_read_manual(struct services *services, const struct model_key *key, const char *text,
                          struct bytes body)
{
    struct error ignored = ERROR_INIT;
    struct manual manual = {.body_hash = hash64(body.data, body.size_bytes, 0)};
    bool found;
    size_t place = place_of(services, key, text, &found);
    if (found && body.size_bytes > 0 && services->manual[place].body_hash == manual.body_hash)
        return;
    services->work_bytes += body.size_bytes;
    bool exists = body.size_bytes > 0 && model_endpoints_decode(body, &manual.spec, &ignored) == 0;
    if (found) {
        mark_service(services, &services->manual[place]);
        services_free_manual(&services->manual[place]);
        services->manual_count--;
        memmove(&services->manual[place], &services->manual[place + 1],
                (services->manual_count - place) * sizeof(services->manual[0]));
    }
    if (!exists)
        return;
    manual.key = mem_strdup(text);
    manual.namespace_name = mem_strdup(key->namespace_name);
    manual.is_endpoints = key->kind == MODEL_KIND_ENDPOINTS;
    MEM_GROW(services->manual, services->manual_count, services->manual_capacity);
    memmove(&services->manual[place + 1], &services->manual[place],
            (services->manual_count - place) * sizeof(services->manual[0]));
    services->manual[place] = manual;
    services->manual_count++;
    mark_service(services, &manual);
}

void services_each_manual(const struct services *services, const struct entry *entry,
                          void (*visit)(void *context, const struct manual *manual), void *context)
{
    struct model_key key = {.namespace_name = ""};
    bool found;
    (void)strncat(key.namespace_name, entry->namespace_name, sizeof(key.namespace_name) - 1);
    for (size_t i = place_of(services, &key, "", &found); i < services->manual_count; i++) {
        const struct manual *manual = &services->manual[i];
        if (strcmp(manual->namespace_name, entry->namespace_name) != 0)
            return;
        if (strcmp(manual->spec.service, entry->name) == 0 &&
            (!manual->is_endpoints || entry->spec.selector.count == 0))
            visit(context, manual);
    }
}
