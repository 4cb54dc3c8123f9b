/* A cache of the cluster's decoded NetworkPolicies. */
#include <string.h>

#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"

static size_t place_of(const struct services *services, const char *key, bool *ret_found)
{
    size_t at;
    BISECT(at, services->policies_count, strcmp(services->policies[at].key, key) < 0);
    *ret_found = at < services->policies_count && string_equal(services->policies[at].key, key);
    return at;
}

static void free_policy(struct policy *policy)
{
    model_network_policy_fini(&policy->spec);
    mem_free(policy->key);
}

bool services_read_policy(struct services *services, const char *key, struct bytes body)
{
    struct policy policy = {.body_hash = hash64(body.data, body.size_bytes, 0)};
    struct error ignored = ERROR_INIT;
    bool found;
    size_t place = place_of(services, key, &found);
    if (found && body.size_bytes > 0 && services->policies[place].body_hash == policy.body_hash)
        return false;
    if (found) {
        free_policy(&services->policies[place]);
        SORTED_REMOVE(services->policies, place);
    }
    if (body.size_bytes == 0)
        return found;
    services->work_bytes += body.size_bytes;
    policy.key = mem_strdup(key);
    policy.unreadable = model_network_policy_decode(body, &policy.spec, &ignored) < 0;
    SORTED_INSERT(services->policies, place, policy);
    return true;
}

void services_free_policies(struct services *services)
{
    for (size_t i = 0; i < services->policies_count; i++)
        free_policy(&services->policies[i]);
    mem_free(services->policies);
}

const struct policy *services_policies_of(const struct services *services,
                                          const char *namespace_name, size_t *ret_count)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    bool found;
    size_t begin = place_of(
        services, model_key_prefix(&model_kind_networkpolicy, namespace_name, prefix), &found);
    prefix[strlen(prefix) - 1]++; /* Turn the prefix into the upper bound of its key range. */
    *ret_count = place_of(services, prefix, &found) - begin;
    return *ret_count > 0 ? &services->policies[begin] : NULL;
}

const struct policy *services_unreadable_policy(const struct policy *policies, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (policies[i].unreadable)
            return &policies[i];
    return NULL;
}

const char *services_policy_name(const struct policy *policy)
{
    return model_key_name(policy->key);
}

uint64_t services_policies_revision(const struct services *services)
{
    return services->policies_revision;
}
