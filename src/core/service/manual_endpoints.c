/* Manual endpoints: user-written Endpoints and EndpointSlices. They are kept decoded, because a
 * Service scans all of them in its namespace whenever one of them or a pod changes. */
#include <string.h>

#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/core/service/services_internal.h"

static int compare_manual(const struct manual *manual, const char *namespace_name, const char *text)
{
    int order = strcmp(manual->namespace_name, namespace_name);
    return order != 0 ? order : strcmp(manual->key, text);
}

size_t services_manual_index(const struct services *services, const char *namespace_name,
                             const char *key)
{
    size_t at;
    BISECT(at, services->manual_count,
           compare_manual(&services->manual[at], namespace_name, key) < 0);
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
    size_t place = services_manual_index(services, key->namespace_name, text);
    bool found = place < services->manual_count && string_equal(services->manual[place].key, text);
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
