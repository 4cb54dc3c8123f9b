/* Verifies a repository, and makes its index agree with what is intact.
 *
 * A damaged pack leaves the index, but stays in the storage until a prune finds all snapshots
 * complete. If the damage was only in what the server returned, a later check takes it back. */
#include "base/bytes.h"
#include "src/node/repository/blobs/store.h"

struct check {
    struct blob_store store;
    struct stored_files snapshots;
    struct repository_check_result result;
    struct error first_problem;
    /* The pack that was read last, and the blobs in its header. */
    struct buf contents;
    struct pack_blobs blobs;
};

/* ---- Verification */

/* Returns 1 if a pack's hash, header and blobs are good, and 0 if not. */
static int read_pack(struct check *check, const struct pack *pack, struct error *error)
{
    struct repository *repository = check->store.repository;
    if (repository_keep_alive(repository, error) < 0)
        return -1;
    bool is_good = stored_read(repository, STORED_PACK, &pack->id, &check->contents, error) == 0;
    if (!is_good && !is_damage(error))
        return -1;
    const struct bytes contents = bytes_of_buf(&check->contents);
    is_good &=
        pack_parse_header(&repository->codec.key, contents, contents.size_bytes, &check->blobs) &&
        pack_size_bytes(&check->blobs) == pack->size_bytes;
    for (size_t i = 0; i < check->blobs.count && is_good; i++)
        is_good = blob_store_verify(&check->store, &check->blobs.items[i], contents);
    return is_good;
}

static bool is_indexed_at(const struct blob_store *store, const struct blob *blob, size_t position)
{
    size_t cursor = 0;
    for (const struct blob *copy; (copy = blob_store_find(store, blob->type, &blob->id, &cursor));)
        if (copy->pack == position && copy->offset_bytes == blob->offset_bytes &&
            copy->stored_bytes == blob->stored_bytes && copy->plain_bytes == blob->plain_bytes &&
            copy->is_compressed == blob->is_compressed)
            return true;
    return false;
}

static uint64_t position_of(const struct pack *pack)
{
    const uint8_t *id = pack->id.bytes;
    return (uint64_t)id[0] << 24 | (uint64_t)id[1] << 16 | (uint64_t)id[2] << 8 | id[3];
}

/* Moves the sample's end to the first pack that it does not need. The packs are sorted. */
static void extend_sample(const struct blob_store *store, struct repository_sample *sample)
{
    uint64_t size_bytes = 0;
    for (size_t i = 0; i < store->listed_count; i++) {
        uint64_t position = position_of(&store->packs[i]);
        if (position >= sample->until && size_bytes >= sample->size_bytes_min) {
            sample->until = position;
            return;
        }
        if (position >= sample->from && store->packs[i].state == PACK_INTACT)
            size_bytes += store->packs[i].size_bytes;
    }
    sample->until = REPOSITORY_POSITIONS_COUNT;
}

/* Verifies the packs of trees and those in the sample, or else all the others. */
static int verify_packs(struct check *check, const struct repository_sample *sample, bool is_rest,
                        struct error *error)
{
    struct blob_store *store = &check->store;
    for (size_t i = 0; i < store->packs_count; i++) {
        struct pack *pack = &store->packs[i];
        if (pack->state != PACK_INTACT || pack->blobs_count == 0)
            continue;
        bool is_sampled = store->blobs[pack->first_blob].type == BLOB_TREE ||
                          (position_of(pack) >= sample->from && position_of(pack) < sample->until);
        if (is_sampled == is_rest)
            continue;
        int is_good = read_pack(check, pack, error);
        if (is_good < 0)
            return -1;
        for (size_t j = 0; j < check->blobs.count && is_good; j++)
            is_good = is_indexed_at(store, &check->blobs.items[j], i);
        if (!is_good)
            pack->state = PACK_DAMAGED;
    }
    return 0;
}

static int verify_snapshots(struct check *check, struct error *error)
{
    blob_store_clear_marks(&check->store);
    check->result.incomplete_count = 0;
    for (size_t i = 0; i < check->snapshots.count; i++) {
        if (blob_store_mark_snapshot(&check->store, &check->snapshots.items[i].id, error) == 0)
            continue;
        if (error->code != ERROR_CORRUPT)
            return -1;
        if (check->result.incomplete_count++ == 0)
            check->first_problem = *error;
    }
    return 0;
}

static size_t count_damaged(const struct blob_store *store)
{
    size_t count = store->lost_files_count;
    for (size_t i = 0; i < store->packs_count; i++)
        count += store->packs[i].state == PACK_DAMAGED;
    return count;
}

/* ---- Repair */

/* Indexes a pack that is good. From any other, copies the good blobs that exist nowhere else. */
static int salvage(struct check *check, size_t position, struct error *error)
{
    struct blob_store *store = &check->store;
    struct pack *pack = &store->packs[position];
    int is_good = read_pack(check, pack, error);
    if (is_good < 0)
        return -1;
    if (pack->state == PACK_UNINDEXED && is_good)
        return blob_store_index_all(store, position, &check->blobs, error);
    if (pack->state == PACK_DAMAGED && !is_good)
        blob_store_list_pack(store, pack, &check->blobs); /* The header may be lost. */
    pack->state = PACK_DROPPED;
    const struct bytes contents = bytes_of_buf(&check->contents);
    for (size_t i = 0; i < check->blobs.count; i++) {
        const struct blob *blob = &check->blobs.items[i];
        if (blob_store_find_intact(store, blob->type, &blob->id) == NULL &&
            blob_store_verify(store, blob, contents) &&
            blob_store_copy(store, blob, contents, error) < 0)
            return -1;
    }
    return 0;
}

static int repair(struct check *check, struct error *error)
{
    struct blob_store *store = &check->store;
    store->verifies_packs = true;
    for (size_t i = 0; i < store->listed_count; i++)
        if (store->packs[i].state != PACK_INTACT && salvage(check, i, error) < 0)
            return -1;
    return blob_store_flush(store, error) < 0 ? -1 : blob_store_replace_index(store, error);
}

static int report(const struct check *check, struct error *error)
{
    const struct repository_check_result *result = &check->result;
    if (result->incomplete_count == 0)
        return error_set(
            error, ERROR_CORRUPT,
            "the storage lost or damaged some files; the repository has been repaired, "
            "and all snapshots are complete");
    return error_set(error, ERROR_CORRUPT,
                     "%zu of %zu snapshots cannot be restored in full (%s); the next backup stores "
                     "the lost data again if it still exists",
                     result->incomplete_count, result->snapshots_count,
                     check->first_problem.message);
}

static int run(struct check *check, struct repository *repository, struct repository_sample *sample,
               struct error *error)
{
    if (repository_lock(repository, true, error) < 0 ||
        stored_list(repository, STORED_SNAPSHOT, &check->snapshots, error) < 0 ||
        blob_store_load(&check->store, repository, error) < 0)
        return -1;
    extend_sample(&check->store, sample);
    if (verify_packs(check, sample, false, error) < 0 || verify_snapshots(check, error) < 0)
        return -1;
    check->result.snapshots_count = check->snapshots.count;
    if (count_damaged(&check->store) == 0 && check->result.incomplete_count == 0)
        return 0;
    /* Damage rarely affects one file, and the next backup must reuse none of it. */
    if (verify_packs(check, sample, true, error) < 0)
        return -1;
    *sample = (struct repository_sample){.until = REPOSITORY_POSITIONS_COUNT};
    check->result.damaged_files_count = count_damaged(&check->store);
    if (repair(check, error) < 0 || verify_snapshots(check, error) < 0)
        return error_prefix(error, "the repository is damaged, and its repair failed");
    return report(check, error);
}

int repository_check_sample(struct repository *repository, struct repository_sample *sample,
                            struct repository_check_result *ret_result, struct error *error)
{
    struct check check = {.first_problem = ERROR_INIT};
    uint64_t read_bytes = repository->read_bytes;
    struct error failure = ERROR_INIT; /* Also receives the failures that a retry overcomes. */
    int result = run(&check, repository, sample, &failure);
    if (result < 0)
        *error = failure;
    repository_unlock(repository);
    check.result.read_bytes = repository->read_bytes - read_bytes;
    *ret_result = check.result;
    pack_blobs_fini(&check.blobs);
    buf_fini(&check.contents);
    stored_files_fini(&check.snapshots);
    blob_store_fini(&check.store);
    return result;
}

int repository_check(struct repository *repository, bool reads_data,
                     struct repository_check_result *ret_result, struct error *error)
{
    struct repository_sample sample = {.until = reads_data ? REPOSITORY_POSITIONS_COUNT : 0};
    return repository_check_sample(repository, &sample, ret_result, error);
}

int repository_find_incomplete(struct repository *repository,
                               const struct repository_snapshots *snapshots, bool *ret_incomplete,
                               struct error *error)
{
    struct blob_store store;
    /* Without the lock, a concurrent prune would look like damage. */
    if (repository_lock(repository, false, error) < 0)
        return -1;
    int result = blob_store_load(&store, repository, error);
    for (size_t i = 0; i < snapshots->count && result == 0; i++) {
        struct error damage = ERROR_INIT;
        struct id id;
        ret_incomplete[i] = snapshot_parse_id(snapshots->items[i].id, &id, &damage) < 0 ||
                            blob_store_mark_snapshot(&store, &id, &damage) < 0;
        if (ret_incomplete[i] && damage.code != ERROR_CORRUPT) {
            *error = damage;
            result = -1;
        }
    }
    blob_store_fini(&store);
    repository_unlock(repository);
    return result;
}
