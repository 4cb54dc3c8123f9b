/* Stores a snapshot: first the packs, then the index, and last the snapshot's own file. */
#include "base/bytes.h"
#include "base/utf8.h"
#include "os/clock.h"
#include "src/node/dirtree/record.h"
#include "src/node/repository/archiver.h"

static int check_options(const struct repository_backup_options *options, struct error *error)
{
    if (options->sources_count == 0)
        return error_set(error, ERROR_INVALID, "there is nothing to back up");
    for (size_t i = 0; i < options->sources_count; i++)
        if (!record_is_name(options->sources[i].name))
            return error_set(error, ERROR_INVALID, "\"%.80s\" is not a file name",
                             options->sources[i].name);
    for (const char *const *tag = options->tags; tag != NULL && *tag != NULL; tag++)
        if (strchr(*tag, ',') != NULL || utf8_valid_bytes(bytes_of_string(*tag)) < strlen(*tag))
            return error_set(error, ERROR_INVALID, "a tag must be UTF-8 without commas");
    return 0;
}

/* Chooses the parent snapshot. Returns 1, or 0 if there is none. */
static int choose_parent(struct repository *repository, const char *parent_id, struct id *ret_id,
                         struct error *error)
{
    struct stored_files snapshots;
    wall_ms_t latest_ms = 0;
    if (stored_list(repository, STORED_SNAPSHOT, &snapshots, error) < 0)
        return -1;
    size_t count = snapshots.count;
    for (size_t i = 0; i < count; i++)
        if (snapshots.items[i].modified_ms >= latest_ms) {
            latest_ms = snapshots.items[i].modified_ms;
            *ret_id = snapshots.items[i].id;
        }
    stored_files_fini(&snapshots);
    if (count == REPOSITORY_SNAPSHOTS_MAX)
        return error_set(error, ERROR_LIMIT, "the repository has %d snapshots; forget some of them",
                         REPOSITORY_SNAPSHOTS_MAX);
    if (parent_id != NULL && snapshot_parse_id(parent_id, ret_id, error) < 0)
        return -1;
    return count > 0;
}

static int store_blobs(struct repository *repository,
                       const struct repository_backup_options *options,
                       struct repository_backup_result *result, struct id *ret_tree,
                       struct error *error)
{
    struct blob_store store;
    struct snapshot_root parent;
    struct id parent_id;
    uint64_t written_bytes = repository->written_bytes;
    int has_parent = choose_parent(repository, options->parent_id, &parent_id, error);
    if (has_parent > 0 && snapshot_read_root(repository, &parent_id, &parent, error) < 0)
        has_parent = is_damage(error) ? 0 : -1;
    if (has_parent < 0)
        return -1;
    bool is_stored = blob_store_load(&store, repository, error) == 0 &&
                     archiver_store(&store, options, has_parent ? &parent : NULL, result, ret_tree,
                                    error) == 0 &&
                     blob_store_flush(&store, error) == 0 &&
                     blob_store_save_index(&store, error) == 0;
    blob_store_fini(&store);
    result->added_bytes = repository->written_bytes - written_bytes;
    return is_stored ? 0 : -1;
}

/* If the lock still exists after the snapshot does, no prune has run without seeing the snapshot.
 */
static int commit(struct repository *repository, const struct repository_backup_options *options,
                  const struct snapshot_root *root, struct repository_backup_result *result,
                  struct error *error)
{
    struct error ignored = ERROR_INIT;
    struct id id;
    if (repository_keep_alive(repository, error) < 0 ||
        repository_confirm_lock(repository, error) < 0 ||
        snapshot_write(repository, options, root, result, &id, error) < 0)
        return -1;
    if (repository_confirm_lock(repository, error) < 0) {
        (void)stored_remove(repository, STORED_SNAPSHOT, &id, &ignored);
        return -1;
    }
    hex_encode(id.bytes, ID_BYTES, result->id);
    return 0;
}

int repository_backup(struct repository *repository,
                      const struct repository_backup_options *options,
                      struct repository_backup_result *ret_result, struct error *error)
{
    struct repository_backup_result result = {.files_count = 0};
    struct snapshot_root root = {.started = clock_read(CLOCK_REALTIME)};
    if (options->settled_ms != 0 && options->settled_ms / 1000 < (uint64_t)root.started.tv_sec)
        root.started = (struct timespec){.tv_sec = (time_t)(options->settled_ms / 1000)};
    if (check_options(options, error) < 0 || repository_lock(repository, false, error) < 0)
        return -1;
    repository->revoked = options->revoked;
    bool is_stored = store_blobs(repository, options, &result, &root.tree, error) == 0 &&
                     commit(repository, options, &root, &result, error) == 0;
    repository->revoked = NULL;
    repository_unlock(repository);
    if (!is_stored)
        return -1;
    *ret_result = result;
    return 0;
}
