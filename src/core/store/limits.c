#include "store/limits.h"

#include "src/core/store/store_internal.h"
#include "store/archive.h"

/* Returns the largest usage of any namespace. Cluster-scoped objects do not count. */
static uint64_t largest_share(const struct store *store, enum share_kind kind)
{
    int64_t largest = 0;
    for (size_t i = 0; i < store->shares_count; i++)
        if (store->shares[i].namespace_name[0] != '\0' && store->shares[i].held[kind] > largest)
            largest = store->shares[i].held[kind];
    return (uint64_t)largest;
}

/* Returns the count or the size of the set-aside objects, whichever is closer to its limit. */
static struct limit_usage set_aside_usage(const struct set_aside *list)
{
    const struct limit_usage count = {list->count, STORE_SET_ASIDE_MAX};
    const struct limit_usage bytes = {list->size_bytes, STORE_SET_ASIDE_BYTES_MAX};
    return limit_percent(bytes) > limit_percent(count) ? bytes : count;
}

void store_measure_limits(const struct store *store, struct limits *limits)
{
    const struct store_config *config = &store->config;
    const struct limit_usage objects = {store->entries_by_uid.count, store->cluster_objects_max};
    const struct limit_usage bytes = {store->versions_bytes + store->records_bytes,
                                      config->total_bytes_max};
    limits->of[LIMIT_OBJECTS] = objects;
    limits->of[LIMIT_NAMESPACE_OBJECTS] =
        limit_share(largest_share(store, SHARE_OBJECTS), objects.used, objects.max);
    limits->of[LIMIT_STATE_BYTES] = bytes;
    limits->of[LIMIT_NAMESPACE_BYTES] =
        limit_share(largest_share(store, SHARE_BYTES), bytes.used, bytes.max);
    limits->of[LIMIT_ASSIGNMENTS] =
        (struct limit_usage){store->assignments_count, config->assignments_max};
    limits->of[LIMIT_DECLINES] = (struct limit_usage){store->declines_count, config->declines_max};
    limits->of[LIMIT_DELETION_RANGES] =
        (struct limit_usage){store_serial_ranges_count(store), config->serial_ranges_max};
    limits->of[LIMIT_SET_ASIDE] = set_aside_usage(&store->set_aside);
    limits->of[LIMIT_NODES] = (struct limit_usage){store->nodes.used_count, config->nodes_max};
}

bool store_is_full(const struct store *store)
{
    return store->assignments_count >= store->config.assignments_max ||
           store->versions_bytes + store->records_bytes >= store->config.total_bytes_max;
}
