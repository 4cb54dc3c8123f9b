/* The cluster's NetworkPolicies, as they were read last. */
#include <string.h>

#include "base/memory.h"
#include "services_internal.h"

static size_t place_of(const struct services *services, const char *key, bool *ret_found)
{
    size_t low = 0, high = services->policies_count;
    *ret_found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(services->policies[middle].key, key);
        if (order == 0) {
            *ret_found = true;
            return middle;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void free_policy(struct policy *policy)
{
    spec_network_policy_fini(&policy->spec);
    mem_free(policy->key);
}

void services_read_policy(struct services *services, const char *key, struct bytes body)
{
    struct spec_network_policy spec;
    struct error ignored = ERROR_INIT;
    bool found;
    size_t place = place_of(services, key, &found);
    services->policies_stale = true;
    if (found) {
        free_policy(&services->policies[place]);
        services->policies_count--;
        memmove(&services->policies[place], &services->policies[place + 1],
                (services->policies_count - place) * sizeof(services->policies[0]));
    }
    if (body.size_bytes == 0 || spec_network_policy_decode(body, &spec, &ignored) < 0)
        return;
    MEM_GROW(services->policies, services->policies_count, services->policies_capacity);
    memmove(&services->policies[place + 1], &services->policies[place],
            (services->policies_count - place) * sizeof(services->policies[0]));
    services->policies[place] = (struct policy){.key = mem_strdup(key), .spec = spec};
    services->policies_count++;
}

void services_free_policies(struct services *services)
{
    for (size_t i = 0; i < services->policies_count; i++)
        free_policy(&services->policies[i]);
    mem_free(services->policies);
}

uint64_t services_policies_revision(const struct services *services)
{
    return services->policies_revision;
}
