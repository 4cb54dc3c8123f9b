/* Adds, expires and restores the snapshots in a volume's repository, which has the same format as
 * an off-site backup. */
#include "src/agent/snapshots/snapshot_store.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/volume.h"
#include "os/file.h"
#include "repository/repository.h"
#include "volume/captures.h"
#include "volume/snapshots.h"

/* The format requires a password. It protects nothing, since the volume lies beside it. */
#define PASSWORD "shoal"
#define SOURCE   "data"
/* The tag that orders the snapshots. Their times cannot, because a clock can be wrong. */
#define SEQUENCE "sequence"

struct session {
    const struct snapshot_store *store;
    struct storage *storage;
    struct repository *repository;
    struct repository_snapshots snapshots; /* Sorted by sequence number. */
};

json_t *snapshot_store_list(const struct snapshot_store *store)
{
    buf_auto_t text = BUF_INIT;
    volume_snapshots_read_list(store->data_dir, store->volume, &text);
    json_t *list = json_loads(buf_text(&text), 0, NULL);
    if (json_is_array(list))
        return list;
    json_decref(list);
    return json_array();
}

/* Returns 0 for a snapshot that Shoal did not take. */
static uint64_t sequence_of(const struct repository_snapshot *snapshot)
{
    const char *text = repository_snapshot_tag(snapshot, SEQUENCE);
    return text != NULL ? strtoull(text, NULL, 10) : 0;
}

static int compare_snapshots(const void *a, const void *b)
{
    return (sequence_of(a) > sequence_of(b)) - (sequence_of(a) < sequence_of(b));
}

static int load(struct session *session, struct error *error)
{
    struct repository_snapshots *snapshots = &session->snapshots;
    repository_snapshots_fini(snapshots);
    *snapshots = (struct repository_snapshots){.count = 0};
    if (repository_list(session->repository, snapshots, error) < 0)
        return -1;
    if (snapshots->count > 0)
        ARRAY_SORT(snapshots->items, snapshots->count, compare_snapshots);
    return 0;
}

/* Call session_close() even after a failure. */
static int session_open(struct session *session, bool may_create, struct error *error)
{
    const struct snapshot_store *store = session->store;
    const struct repository_options options = {
        .path = VOLUME_REPOSITORY, .password = PASSWORD, .may_create = may_create};
    buf_auto_t path = BUF_INIT;
    bool is_open = volume_snapshots_directory(store->data_dir, store->volume, &path, error) == 0 &&
                   storage_open(&(struct storage_options){.directory = buf_text(&path),
                                                          .free_level = SPACE_COPIES,
                                                          .cancelled = store->cancelled},
                                &session->storage, error) == 0 &&
                   repository_open(session->storage, &options, &session->repository, error) == 0;
    return is_open ? load(session, error) : -1;
}

static void session_close(struct session *session)
{
    repository_snapshots_fini(&session->snapshots);
    repository_close(session->repository);
    storage_close(session->storage);
}

/* ---- Adding and expiring */

static int add(struct session *session, const struct capture *capture, struct error *error)
{
    const struct repository_snapshots *snapshots = &session->snapshots;
    const struct repository_snapshot *last =
        snapshots->count > 0 ? &snapshots->items[snapshots->count - 1] : NULL;
    char tag[40];
    TEXT_FORMAT(tag, SEQUENCE "=%" PRIu64, last != NULL ? sequence_of(last) + 1 : 1);
    const struct repository_source source = {.name = SOURCE, .fd = capture->tree.fd};
    const struct repository_backup_options options = {.sources = &source,
                                                      .sources_count = 1,
                                                      .time_ms = capture->instant.wall_ms,
                                                      .tags = (const char *const[]){tag, NULL},
                                                      .parent_id = last != NULL ? last->id : NULL,
                                                      .settled_ms = capture->tree.settled_wall_ms,
                                                      .revoked = &capture->is_revoked};
    struct repository_backup_result result;
    return repository_backup(session->repository, &options, &result, error);
}

static int write_list(const struct session *session, struct error *error)
{
    json_auto_t *list = json_array();
    for (size_t i = 0; i < session->snapshots.count; i++) {
        const struct repository_snapshot *snapshot = &session->snapshots.items[i];
        json_array_append_new(list, json_pack("{s:s#, s:I, s:I, s:I}", "id", snapshot->id,
                                              MODEL_SNAPSHOT_ID_CHARS, "timeMs",
                                              (json_int_t)snapshot->time_ms, "sizeBytes",
                                              (json_int_t)snapshot->size_bytes, "addedBytes",
                                              (json_int_t)snapshot->added_bytes));
    }
    MEM_AUTO char *text = json_dump_text(list, JSON_COMPACT);
    return volume_snapshots_write_list(session->store->data_dir, session->store->volume,
                                       bytes_of_string(text), error);
}

/* Also forgets the snapshots whose own file is damaged, since nothing can restore them. */
static int forget_excess(struct session *session, uint32_t keep_count, struct error *error)
{
    const struct repository_snapshots *snapshots = &session->snapshots;
    MEM_AUTO const char **ids =
        MEM_NEW_ARRAY(const char *, snapshots->count + snapshots->damaged_count + 1);
    size_t count = 0;
    for (size_t i = 0; i + keep_count < snapshots->count; i++)
        if (sequence_of(&snapshots->items[i]) != 0)
            ids[count++] = snapshots->items[i].id;
    for (size_t i = 0; i < snapshots->damaged_count; i++)
        ids[count++] = snapshots->damaged[i].id;
    return count > 0 ? repository_forget(session->repository, ids, count, error) : 0;
}

static int expire(struct session *session, uint32_t keep_count, struct error *error)
{
    uint64_t freed_bytes = 0;
    return load(session, error) < 0 || forget_excess(session, keep_count, error) < 0 ||
                   load(session, error) < 0 || write_list(session, error) < 0 ||
                   repository_prune(session->repository, &freed_bytes, error) < 0
               ? -1
               : 0;
}

/* Checks the repository first, so that the new snapshot does not rely on data that has been lost.
 * Stores what the check found in `damage`. */
static int check_and_add(struct session *session, const struct capture *capture,
                         struct error *damage, struct error *error)
{
    struct repository_check_result checked;
    if (repository_check(session->repository, false, &checked, damage) == 0 ||
        damage->code == ERROR_CORRUPT)
        return add(session, capture, error);
    *error = *damage;
    return -1;
}

int snapshot_store_update(const struct snapshot_store *store, const struct capture *capture,
                          uint32_t keep_count, struct error *error)
{
    struct session session = {.store = store};
    struct repository_check_result checked;
    struct error damage = ERROR_INIT, later = ERROR_INIT;
    int result = session_open(&session, true, error);
    if (result == 0) {
        if (capture != NULL)
            result = check_and_add(&session, capture, &damage, error);
        /* This also frees what a failed snapshot has stored. */
        if (expire(&session, keep_count, &later) == 0)
            later = ERROR_INIT;
        /* Only a check that reads the data finds what the prune ran into, and lets the next
         * snapshot replace it. */
        if (damage.code == ERROR_NONE && (result < 0 ? error->code : later.code) == ERROR_CORRUPT)
            (void)repository_check(session.repository, true, &checked, &(struct error){0});
    }
    session_close(&session);
    if (result < 0 || (damage.code == ERROR_NONE && later.code == ERROR_NONE))
        return result;
    *error = damage.code != ERROR_NONE ? damage : later;
    return error_prefix(error, "%s",
                        damage.code != ERROR_NONE
                            ? "the new snapshot is complete, but older ones were damaged"
                            : "cannot remove old snapshots");
}

/* ---- Restoring */

static const char *find_id(const struct session *session, const char *id, struct error *error)
{
    for (size_t i = session->snapshots.count; i > 0; i--)
        if (string_has_prefix(session->snapshots.items[i - 1].id, id))
            return session->snapshots.items[i - 1].id;
    error_set(error, ERROR_NOT_FOUND, "no such snapshot");
    return NULL;
}

static int extract(const struct session *session, const char *id, uint64_t staging_id,
                   struct volume_sizing sizing, struct error *error)
{
    struct volume_staging staging;
    int result =
        volume_capture_create(session->store->data_dir, staging_id, sizing, &staging, error);
    const struct repository_restore_options options = {.snapshot_id = id,
                                                       .path = SOURCE,
                                                       .to_fd = staging.data_fd,
                                                       .links_fd = staging.links_fd,
                                                       .free_level = staging.free_level};
    if (result == 0)
        result = repository_restore(session->repository, &options, error);
    volume_staging_close(&staging);
    return result;
}

int snapshot_store_restore(const struct snapshot_store *store, const char *id, const char *name,
                           struct bytes about, struct volume_sizing sizing, struct error *error)
{
    struct session session = {.store = store};
    struct error ignored = ERROR_INIT; /* The next agent removes what is left. */
    uint64_t staging_id = capture_new_id();
    const char *full_id =
        session_open(&session, false, error) == 0 ? find_id(&session, id, error) : NULL;
    if (full_id == NULL && error->code == ERROR_NOT_FOUND)
        error_set(error, ERROR_NOT_FOUND,
                  "the source has no snapshot %s; `shoal volume snapshots` lists them", id);
    bool restored = full_id != NULL && extract(&session, full_id, staging_id, sizing, error) == 0 &&
                    volume_capture_accept(store->data_dir, staging_id, name, about, error) == 0;
    (void)volume_capture_remove(store->data_dir, staging_id, &ignored);
    session_close(&session);
    return restored ? 0 : -1;
}
