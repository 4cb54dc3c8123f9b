/* Begins a change of the store, and counts its verdict. */
#include "base/memory.h"
#include "src/core/store/records/records.h"
#include "src/core/store/store_internal.h"
#include "store/store.h"

/* Limits the cache of decoded objects. It holds those of about 1,500 typical workloads. */
#define MEMOS_BYTES_MAX ((size_t)8 << 20)

static void free_versions(struct store *store, struct version **list)
{
    while (*list != NULL) {
        struct version *next = (*list)->next;
        object_version_free(store, *list);
        *list = next;
    }
}

void store_trim_memos(struct store *store)
{
    free_versions(store, &store->dropped_bodies);
    memo_pool_trim(&store->memos, MEMOS_BYTES_MAX);
}

void store_use_memory(struct store *store, struct store_memory memory)
{
    store->memory = memory;
}

void store_verify_body(const struct store *store, struct bytes body)
{
    if (store->memory.verify != NULL && body.size_bytes >= STORE_LARGE_BODY_BYTES)
        store->memory.verify(body.data);
}

void object_version_free(struct store *store, struct version *version)
{
    memo_clear(&version->memo);
    if (version->is_hosted)
        store->memory.release(object_version_record(version).data);
    mem_free(version);
}

void store_free_replaced(struct store *store)
{
    for (size_t i = 0; i < store->old_blobs_count; i++)
        record_blob_free(store, store->old_blobs[i]);
    store->old_blobs_count = 0;
    for (size_t i = 0; i < store->old_statuses_count; i++)
        intern_release(store->config.shared, store->old_statuses[i]);
    store->old_statuses_count = 0;
    free_versions(store, &store->retired_versions);
}

void store_begin(struct store *store)
{
    store_free_replaced(store);
    arena_clear(&store->scratch);
    store->persists_count = 0;
    record_reader_trim(store->reader);
}

struct store_change store_change_of(enum wire_message_type type)
{
    return (struct store_change){.type = type};
}

enum store_verdict store_count(struct store *store, struct store_change *change,
                               enum store_verdict verdict)
{
    store->stats.verdicts[verdict]++;
    change->verdict = verdict;
    return verdict;
}

bool store_bytes_fit(const struct store *store, size_t more_bytes)
{
    size_t held_bytes = store->versions_bytes + store->records_bytes;
    size_t max = store_with_reserve(store->config.total_bytes_max);
    return held_bytes <= max && more_bytes <= max - held_bytes;
}
