/* Frees what no snapshot needs. Each step leaves a valid repository:
 *
 * 1. Find every blob that a snapshot needs. Stop if one is missing.
 * 2. Delete packs that are not in the index.
 * 3. Copy the needed blobs out of wasteful packs, and read the new packs back.
 * 4. Write a new index, and delete the old one.
 * 5. Delete the packs that left the index. */
#include "base/bytes.h"
#include "src/node/repository/blobs/store.h"

/* Each backup adds an index file and up to two small packs. They are merged beyond these counts. */
#define SMALL_PACK_BYTES  (PACK_TARGET_BYTES / 16)
#define SMALL_PACKS_MAX   16
#define INDEX_FILES_SLACK 16

struct prune {
    struct blob_store store;
    uint64_t removed_bytes;
    bool may_repack;
    struct pack_blobs blobs;
    struct buf contents;
};

static bool is_same_list(const struct stored_files *a, const struct stored_files *b)
{
    bool is_same = a->count == b->count;
    for (size_t i = 0; i < a->count && is_same; i++)
        is_same = id_equal(&a->items[i].id, &b->items[i].id);
    return is_same;
}

/* Lists the snapshots twice, because one that a listing omits would lose its data. */
static int mark_all(struct prune *prune, struct repository *repository, struct error *error)
{
    struct stored_files snapshots = {.items = NULL}, again = {.items = NULL};
    int result = stored_list(repository, STORED_SNAPSHOT, &snapshots, error);
    if (result == 0)
        result = blob_store_load(&prune->store, repository, error);
    for (size_t i = 0; i < snapshots.count && result == 0; i++)
        result = blob_store_mark_snapshot(&prune->store, &snapshots.items[i].id, error);
    if (result == 0)
        result = stored_list(repository, STORED_SNAPSHOT, &again, error);
    if (result == 0 && !is_same_list(&snapshots, &again))
        result = error_set(error, ERROR_UNAVAILABLE, "the list of snapshots is not stable");
    stored_files_fini(&snapshots);
    stored_files_fini(&again);
    return result;
}

/* Also loads the pack's blobs into `prune->blobs`. */
static uint64_t used_bytes_of(struct prune *prune, const struct pack *pack, uint64_t *ret_all_bytes)
{
    uint64_t used_bytes = 0;
    *ret_all_bytes = 0;
    blob_store_list_pack(&prune->store, pack, &prune->blobs);
    for (size_t i = 0; i < prune->blobs.count; i++) {
        const struct blob *blob = &prune->blobs.items[i];
        used_bytes += blob->is_used ? blob->stored_bytes : 0;
        *ret_all_bytes += blob->stored_bytes;
    }
    return used_bytes;
}

/* Counts the small packs that are needed. Fails if a damaged one is. */
static int survey(struct prune *prune, size_t *ret_small_count, struct error *error)
{
    uint64_t all_bytes = 0;
    *ret_small_count = 0;
    for (size_t i = 0; i < prune->store.packs_count; i++) {
        const struct pack *pack = &prune->store.packs[i];
        if (used_bytes_of(prune, pack, &all_bytes) == 0)
            continue;
        if (pack->state == PACK_DAMAGED)
            return error_set(error, ERROR_CORRUPT, "pack %.8s is damaged", id_text(&pack->id).text);
        *ret_small_count += pack->size_bytes < SMALL_PACK_BYTES;
    }
    return 0;
}

static int remove_packs(struct prune *prune, enum pack_state state, struct error *error)
{
    struct repository *repository = prune->store.repository;
    if (repository_confirm_lock(repository, error) < 0)
        return -1;
    for (size_t i = 0; i < prune->store.listed_count; i++) {
        const struct pack *pack = &prune->store.packs[i];
        if (pack->state != state)
            continue;
        if (repository_keep_alive(repository, error) < 0 ||
            stored_remove(repository, STORED_PACK, &pack->id, error) < 0)
            return -1;
        prune->removed_bytes += pack->size_bytes;
    }
    return 0;
}

/* Copies the needed blobs in `prune->blobs` out of the pack `id`. */
static int repack(struct prune *prune, struct id id, struct error *error)
{
    struct blob_store *store = &prune->store;
    if (repository_keep_alive(store->repository, error) < 0 ||
        (stored_read(store->repository, STORED_PACK, &id, &prune->contents, error) < 0 &&
         !is_damage(error)))
        return -1;
    const struct bytes contents = bytes_of_buf(&prune->contents);
    for (size_t i = 0; i < prune->blobs.count; i++) {
        const struct blob *blob = &prune->blobs.items[i];
        if (blob->is_used && !blob_store_verify(store, blob, contents))
            return error_set(error, ERROR_CORRUPT, "pack %.8s is damaged", id_text(&id).text);
        if (blob->is_used && blob_store_copy(store, blob, contents, error) < 0)
            return -1;
    }
    return 0;
}

/* Returns the number of packs that it dropped. */
static ssize_t drop_packs(struct prune *prune, bool merges_small, struct error *error)
{
    struct blob_store *store = &prune->store;
    ssize_t count = 0;
    store->verifies_packs = true;
    for (size_t i = 0; i < store->listed_count; i++) {
        struct pack *pack = &store->packs[i];
        uint64_t all_bytes = 0, used_bytes = used_bytes_of(prune, pack, &all_bytes);
        bool is_wasteful = (all_bytes - used_bytes) * 3 > all_bytes ||
                           (merges_small && pack->size_bytes < SMALL_PACK_BYTES);
        if (pack->state == PACK_UNINDEXED ||
            (used_bytes > 0 && !(is_wasteful && prune->may_repack)))
            continue;
        pack->state = PACK_DROPPED;
        count++;
        if (used_bytes > 0 && repack(prune, pack->id, error) < 0)
            return -1;
    }
    return blob_store_flush(store, error) < 0 ? -1 : count;
}

static bool is_index_untidy(const struct blob_store *store)
{
    /* A full index file has more than 16,384 blobs. */
    return store->lost_files_count > 0 || store->has_repeated_packs ||
           store->index_files.count > store->blobs_count / 16384 + INDEX_FILES_SLACK;
}

static int run(struct prune *prune, struct repository *repository, struct error *error)
{
    size_t small_count = 0;
    if (mark_all(prune, repository, error) < 0 || survey(prune, &small_count, error) < 0)
        return error->code == ERROR_CORRUPT
                   ? error_prefix(error, "nothing was freed; check the repository, and forget the "
                                         "snapshots that stay incomplete")
                   : -1;
    if (remove_packs(prune, PACK_UNINDEXED, error) < 0)
        return -1;
    ssize_t dropped_count = drop_packs(prune, small_count > SMALL_PACKS_MAX, error);
    if (dropped_count < 0)
        return -1;
    if (dropped_count == 0 && !is_index_untidy(&prune->store))
        return 0;
    if (blob_store_replace_index(&prune->store, error) < 0)
        return -1;
    return remove_packs(prune, PACK_DROPPED, error);
}

int repository_prune(struct repository *repository, uint64_t *ret_freed_bytes, struct error *error)
{
    struct prune prune = {.may_repack = true};
    uint64_t added_bytes = 0;
    if (repository_lock(repository, true, error) < 0)
        return -1;
    int result = run(&prune, repository, error);
    if (result < 0 && (error->code == ERROR_NO_SPACE || error->code == ERROR_LIMIT)) {
        /* Free what needs no space first. That includes the packs of the failed attempt. */
        blob_store_fini(&prune.store);
        prune.may_repack = false;
        result = run(&prune, repository, error);
    }
    repository_unlock(repository);
    for (size_t i = prune.store.listed_count; i < prune.store.packs_count; i++)
        added_bytes += prune.store.packs[i].size_bytes;
    if (result == 0)
        *ret_freed_bytes =
            prune.removed_bytes > added_bytes ? prune.removed_bytes - added_bytes : 0;
    pack_blobs_fini(&prune.blobs);
    buf_fini(&prune.contents);
    blob_store_fini(&prune.store);
    return result;
}
