/* Per-namespace shares of the store's limits (proto/state.md 7). They apply only to local writes,
 * because rejecting records from peers would make merges depend on arrival order. */
#include "src/core/store/objects/entries.h"

#include <string.h>

#include "base/assert.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/limit.h"
#include "base/memory.h"

/* Keys have the form "resource/namespace/name". The result is empty for a key outside any
 * namespace. */
static struct bytes namespace_of(const char *key)
{
    const char *slash = strchr(key, '/');
    const char *name = slash != NULL ? slash + 1 : "";
    return (struct bytes){(const uint8_t *)name, strcspn(name, "/")};
}

/* Returns true if the namespace has a share, which is then at `*ret_index`. */
static bool find(const struct store *store, struct bytes name, size_t *ret_index)
{
    size_t at;
    BISECT(at, store->shares_count,
           strncmp(store->shares[at].namespace_name, (const char *)name.data, name.size_bytes) < 0);
    *ret_index = at;
    return at < store->shares_count && bytes_equal_string(name, store->shares[at].namespace_name);
}

void budgets_count(struct store *store, const char *key, enum share_kind kind, int64_t amount)
{
    const struct bytes name = namespace_of(key);
    size_t at = 0;
    if (!find(store, name, &at)) {
        MEM_GROW(store->shares, store->shares_count, store->shares_capacity);
        memmove(&store->shares[at + 1], &store->shares[at],
                (store->shares_count++ - at) * sizeof(struct share));
        store->shares[at] =
            (struct share){.namespace_name = mem_strndup((const char *)name.data, name.size_bytes)};
    }
    int64_t *held = store->shares[at].held;
    held[kind] += amount;
    ASSERT(held[kind] >= 0);
    if (held[SHARE_OBJECTS] != 0 || held[SHARE_BYTES] != 0)
        return;
    mem_free(store->shares[at].namespace_name);
    memmove(&store->shares[at], &store->shares[at + 1],
            (--store->shares_count - at) * sizeof(struct share));
}

void budgets_release(struct store *store)
{
    for (size_t i = 0; i < store->shares_count; i++)
        mem_free(store->shares[i].namespace_name);
    mem_free(store->shares);
}

/* Returns true if a namespace's usage, `own`, exceeds its share. Returns false if the store itself
 * is full, because the caller reports that limit instead. */
static bool exceeds(int64_t own, size_t all, size_t limit, size_t factor)
{
    return all < limit && (size_t)own > factor * (limit - all);
}

static size_t limit_for(const struct store_request *request, size_t limit)
{
    return request->uses_reserve ? store_with_reserve(limit) : limit;
}

static int check_cluster(const struct store *store, const struct store_request *request,
                         const struct version *current, struct error *error)
{
    const size_t size_bytes =
        store->versions_bytes + store->records_bytes + request->body.size_bytes;
    if (current == NULL &&
        store->entries_by_uid.count >= limit_for(request, store->cluster_objects_max))
        return error_set(error, ERROR_LIMIT,
                         "%s: the cluster's limit of %zu objects is reached; delete objects, or "
                         "raise --max-objects on every node",
                         request->key, store->cluster_objects_max);
    if (request->verb != STORE_DELETE &&
        size_bytes > limit_for(request, store->config.total_bytes_max))
        return error_set(error, ERROR_LIMIT,
                         "%s: the cluster's limit of %zu bytes is reached; delete objects",
                         request->key, store->config.total_bytes_max);
    return 0;
}

int budgets_check(const struct store *store, const struct store_request *request,
                  const struct version *current, struct error *error)
{
    const struct bytes name = namespace_of(request->key);
    size_t at = 0;
    if (check_cluster(store, request, current, error) != 0)
        return -1;
    if (request->verb == STORE_DELETE || name.size_bytes == 0 || !find(store, name, &at))
        return 0;
    /* Double the share for writes that do not grow an object and for internal writes, so that a
     * full namespace can still remove finalizers and record progress. */
    bool grows = current == NULL || request->body.size_bytes > current->view.body.size_bytes;
    size_t factor = grows && !request->no_client && !request->uses_reserve ? LIMIT_SHARE_FACTOR
                                                                           : 2 * LIMIT_SHARE_FACTOR;
    const int64_t *held = store->shares[at].held;
    const struct store_config *config = &store->config;
    size_t objects_count = store->entries_by_uid.count;
    const char *what = NULL;
    if (exceeds(held[SHARE_BYTES], store->versions_bytes + store->records_bytes,
                limit_for(request, config->total_bytes_max), factor))
        what = "bytes; delete or shrink some of its objects";
    else if (current == NULL && exceeds(held[SHARE_OBJECTS], objects_count,
                                        limit_for(request, store->cluster_objects_max), factor))
        what = "objects; delete some of its objects";
    return what == NULL ? 0
                        : error_set(error, ERROR_LIMIT,
                                    "%s: the namespace has used its share of the cluster's limit "
                                    "of %s",
                                    request->key, what);
}

void budgets_validate(const struct store *store)
{
    size_t sums[SHARE_KINDS_COUNT] = {0};
    for (size_t i = 0; i < store->shares_count; i++)
        for (size_t kind = 0; kind < SHARE_KINDS_COUNT; kind++) {
            ASSERT(store->shares[i].held[kind] >= 0);
            sums[kind] += (size_t)store->shares[i].held[kind];
        }
    ASSERT(sums[SHARE_OBJECTS] == store->entries_by_uid.count);
    ASSERT(sums[SHARE_BYTES] == store->versions_bytes);
}
