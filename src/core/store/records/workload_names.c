/* Indexes the workloads that have assignments by their namespaces and names. The key of a workload
 * never changes, so it is taken from the first assignment. */
#include "src/core/store/records/records.h"

#include <string.h>

#include "base/hash.h"
#include "base/integer.h"
#include "base/minmax.h"

static int compare_in(enum workload_order by, const struct workload *a, const struct workload *b)
{
    const int order = compare_u64(a->hashes[by], b->hashes[by]);
    return order != 0 ? order : memcmp(a->uid, b->uid, sizeof(a->uid));
}

static int by_namespace_hash(const void *store, const void *probe, uint32_t id)
{
    return compare_in(BY_NAMESPACE, probe, workload_at(store, id));
}

static int by_name_hash(const void *store, const void *probe, uint32_t id)
{
    return compare_in(BY_NAME, probe, workload_at(store, id));
}

void workload_names_init(struct store *store)
{
    index_init(&store->workloads_by[BY_NAMESPACE], by_namespace_hash, store);
    index_init(&store->workloads_by[BY_NAME], by_name_hash, store);
}

/* Never returns 0, which marks a workload that is not in the index. */
uint64_t workload_name_hash(struct bytes name, uint64_t namespace_hash)
{
    return hash64(name.data, name.size_bytes, namespace_hash) | 1;
}

static struct bytes after_slash(struct bytes text)
{
    const uint8_t *slash = text.size_bytes > 0 ? memchr(text.data, '/', text.size_bytes) : NULL;
    return slash != NULL
               ? (struct bytes){slash + 1, text.size_bytes - (size_t)(slash + 1 - text.data)}
               : (struct bytes){.data = NULL};
}

bool workload_key_split(struct bytes key, struct bytes ret_parts[static WORKLOAD_ORDERS_COUNT])
{
    const struct bytes rest = after_slash(key), name = after_slash(rest);
    if (name.size_bytes == 0)
        return false;
    ret_parts[BY_NAMESPACE] = (struct bytes){rest.data, rest.size_bytes - name.size_bytes - 1};
    ret_parts[BY_NAME] = (struct bytes){name.data, min_u64(name.size_bytes, PREFIX_BYTES_MAX)};
    return true;
}

void workload_key_hash(struct bytes key, uint64_t ret_hashes[static WORKLOAD_ORDERS_COUNT])
{
    struct bytes parts[WORKLOAD_ORDERS_COUNT];
    if (!workload_key_split(key, parts))
        return;
    ret_hashes[BY_NAMESPACE] = workload_name_hash(parts[BY_NAMESPACE], 0);
    ret_hashes[BY_NAME] = workload_name_hash(parts[BY_NAME], ret_hashes[BY_NAMESPACE]);
}

void workload_set_hashes(struct store *store, uint32_t id, const uint64_t *hashes)
{
    struct workload *workload = workload_at(store, id);
    for (size_t by = 0; by < WORKLOAD_ORDERS_COUNT; by++) {
        if (hashes == NULL && workload->hashes[by] != 0) {
            index_remove(&store->workloads_by[by], workload, id);
            workload->hashes[by] = 0;
        } else if (hashes != NULL && hashes[by] != 0 && workload->hashes[by] == 0) {
            workload->hashes[by] = hashes[by];
            index_insert(&store->workloads_by[by], workload, id);
        }
    }
}

const struct workload *workload_next(const struct store *store, enum workload_order by,
                                     uint64_t hash, const struct workload *after)
{
    const struct index *index = &store->workloads_by[by];
    struct workload probe = after != NULL ? *after : (struct workload){.users_count = 0};
    probe.hashes[by] = hash;
    const struct index_at at = index_lower(index, &probe);
    uint32_t id = index_get(index, at);
    if (id != INDEX_NONE && workload_at(store, id) == after)
        id = index_get(index, index_next(index, at));
    return id != INDEX_NONE && workload_at(store, id)->hashes[by] == hash ? workload_at(store, id)
                                                                          : NULL;
}
