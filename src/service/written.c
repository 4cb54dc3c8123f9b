/* Manual endpoints: user-written Endpoints and EndpointSlices. They are kept decoded, because a
 * Service scans all of them in its namespace whenever one of them or a pod changes. */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "services_internal.h"
#include "spec/kind.h"

/* Returns the object's index or insertion point, ordered by namespace and key. */
static size_t place_of(const struct services *services, const struct spec_key *key,
                       const char *text, bool *ret_found)
{
    size_t low = 0, high = services->written_count;
    *ret_found = false;
    while (low < high && !*ret_found) {
        size_t middle = low + (high - low) / 2;
        const struct written *written = &services->written[middle];
        int order = strcmp(written->namespace_name, key->namespace_name);
        if (order == 0)
            order = strcmp(written->key, text);
        *ret_found = order == 0;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return high;
}

static void mark_service(struct services *services, const struct written *written)
{
    bool found;
    size_t place = services_place(services, written->namespace_name, written->spec.service, &found);
    if (found)
        services_mark_entry(services, services->entries[place]);
}

void services_free_written(struct written *written)
{
    spec_endpoints_fini(&written->spec);
    mem_free(written->namespace_name);
    mem_free(written->key);
}

void services_read_written(struct services *services, const struct spec_key *key, const char *text,
                           struct bytes body)
{
    struct error ignored = ERROR_INIT;
    struct written written = {.body_hash = hash64(body.data, body.size_bytes, 0)};
    bool found;
    size_t place = place_of(services, key, text, &found);
    if (found && body.size_bytes > 0 && services->written[place].body_hash == written.body_hash)
        return;
    services->work_bytes += body.size_bytes;
    bool exists = body.size_bytes > 0 && spec_endpoints_decode(body, &written.spec, &ignored) == 0;
    if (found) {
        mark_service(services, &services->written[place]);
        services_free_written(&services->written[place]);
        services->written_count--;
        memmove(&services->written[place], &services->written[place + 1],
                (services->written_count - place) * sizeof(services->written[0]));
    }
    if (!exists)
        return;
    written.key = mem_strdup(text);
    written.namespace_name = mem_strdup(key->namespace_name);
    written.whole = key->kind == SPEC_KIND_ENDPOINTS;
    MEM_GROW(services->written, services->written_count, services->written_capacity);
    memmove(&services->written[place + 1], &services->written[place],
            (services->written_count - place) * sizeof(services->written[0]));
    services->written[place] = written;
    services->written_count++;
    mark_service(services, &written);
}

void services_each_written(const struct services *services, const struct entry *entry,
                           void (*visit)(void *context, const struct written *written),
                           void *context)
{
    struct spec_key key = {.namespace_name = ""};
    bool found;
    (void)strncat(key.namespace_name, entry->namespace_name, sizeof(key.namespace_name) - 1);
    for (size_t i = place_of(services, &key, "", &found); i < services->written_count; i++) {
        const struct written *written = &services->written[i];
        if (strcmp(written->namespace_name, entry->namespace_name) != 0)
            return;
        if (strcmp(written->spec.service, entry->name) == 0 &&
            (!written->whole || entry->spec.selector.count == 0))
            visit(context, written);
    }
}
