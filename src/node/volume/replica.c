/* Lists, verifies, promotes and removes replicas, and turns a former volume into one. */
#include "volume/replica.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "dirtree/stream.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/volume/replica_internal.h"
#include "volume/trash.h"

/* How long the early copy of a move or a record without data is kept without being used. */
#define UNUSED_MS ((uint64_t)3600 * 1000)

/* ---- Listing */

bool replica_read(const char *data_dir, const char *name, struct replica *ret_replica)
{
    char path[VOLUME_NAME_BYTES_MAX + 32];
    struct replica_record record;
    struct error missing = ERROR_INIT;
    TEXT_FORMAT(path, VOLUMES "/" REPLICAS "/%s", name);
    int fd = volume_is_name(name) ? volume_open_below(data_dir, path, false, &missing) : -1;
    bool exists = fd >= 0 && faccessat(fd, DATA, F_OK, 0) == 0 &&
                  replica_record_read(fd, &record, &missing) == 0 &&
                  record.state != REPLICA_PARTIAL;
    fd_close(fd);
    if (exists)
        *ret_replica = replica_record_describe(&record, name);
    return exists;
}

struct replica_visitor {
    const char *data_dir;
    replica_visit visit;
    void *context;
};

static void each_directory(struct replica_visitor visitor, bool (*visit)(void *, int, const char *))
{
    fd_auto_t fd = volume_open_below(visitor.data_dir, VOLUMES, false, &ERROR_INIT);
    if (fd >= 0)
        volume_each_entry(fd, REPLICAS, visit, &visitor);
}

static bool visit_replica(void *context, int replicas_fd, const char *name)
{
    const struct replica_visitor *visitor = context;
    struct replica replica;
    return !replica_read(visitor->data_dir, name, &replica) ||
           visitor->visit(visitor->context, &replica);
}

void replica_each(const char *data_dir, replica_visit visit, void *context)
{
    each_directory((struct replica_visitor){data_dir, visit, context}, visit_replica);
}

/* ---- Promotion */

/* Fails unless the locked directory holds a replica of the PVC, or of any PVC if `uid` is NULL. */
static int expect_replica(const struct locked_replica *replica, const char *uid,
                          struct error *error)
{
    if (replica_exists(replica) && (uid == NULL || string_equal(replica->record.last.uid, uid)))
        return 0;
    return error_set(error, ERROR_NOT_FOUND, "this node has no replica of volume %s",
                     replica->name);
}

/* Leaves `ret_digest` unchanged if there was no time to read everything. */
static int check_contents(struct locked_replica *replica, uint32_t time_ms_max,
                          uint64_t *ret_digest, struct error *error)
{
    struct error failure = ERROR_INIT;
    if (dirtree_digest_within(replica->data_fd, time_ms_max, replica->cancelled, ret_digest,
                              &failure) < 0) {
        if (failure.code == ERROR_TIMEOUT)
            return 0;
        *error = failure;
        return error_prefix(error, "cannot verify the replica of volume %s", replica->name);
    }
    if (*ret_digest == replica->record.last.digest)
        return 0;
    return replica_set_state(replica, REPLICA_DAMAGED, error) < 0 ? -1
                                                                  : replica_check(replica, error);
}

int replica_verify(const char *data_dir, const char *name, const char *uid, uint32_t time_ms_max,
                   const atomic_bool *cancelled, struct replica *ret_replica, struct error *error)
{
    uint64_t digest = 0;
    struct locked_replica replica = {.data_dir = data_dir, .name = name, .cancelled = cancelled};
    bool is_good = replica_lock(&replica, false, error) == 0 &&
                   expect_replica(&replica, uid, error) == 0 &&
                   replica_settle(&replica, error) == 0 && replica_check(&replica, error) == 0 &&
                   check_contents(&replica, time_ms_max, &digest, error) == 0;
    if (is_good) {
        *ret_replica = replica_record_describe(&replica.record, name);
        ret_replica->digest = digest;
    }
    replica_unlock(&replica);
    return is_good ? 0 : -1;
}

static bool has_become_volume(const struct locked_replica *replica)
{
    char volume[VOLUME_NAME_BYTES_MAX + 8];
    TEXT_FORMAT(volume, "../%s", replica->name);
    return replica->data_fd < 0 && replica->record.is_promoted &&
           volume_has_data(replica->replicas_fd, volume);
}

static int promote(struct locked_replica *replica, const char *uid, uint32_t epoch,
                   struct error *error)
{
    const struct replica_record *record = &replica->record;
    if (has_become_volume(replica) && record->epoch_min == epoch &&
        string_equal(record->last.uid, uid))
        return volume_note_created(replica->data_dir, replica->name, error);
    if (expect_replica(replica, uid, error) < 0 || replica_settle(replica, error) < 0 ||
        replica_check(replica, error) < 0)
        return -1;
    return replica_make_volume(replica, epoch, error);
}

int replica_promote(const char *data_dir, const char *name, const char *uid, uint32_t epoch,
                    const atomic_bool *cancelled, struct error *error)
{
    struct locked_replica replica = {.data_dir = data_dir, .name = name, .cancelled = cancelled};
    int result =
        replica_lock(&replica, false, error) < 0 ? -1 : promote(&replica, uid, epoch, error);
    replica_unlock(&replica);
    return result;
}

/* ---- Demotion */

int replica_equals_volume(const char *data_dir, const struct replica *replica,
                          const atomic_bool *cancelled, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    uint64_t digest = 0;
    if (replica->digest == 0)
        return 0;
    volume_data_path(data_dir, replica->volume, &path);
    fd_auto_t fd = open(buf_text(&path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open volume %s", replica->volume);
    if (dirtree_metadata_digest(fd, cancelled, &digest, error) < 0)
        return -1;
    if (digest != replica->metadata_digest)
        return 0;
    return dirtree_digest(fd, cancelled, &digest, error) < 0 ? -1 : digest == replica->digest;
}

/* The record means nothing without data, so the rename is what takes effect. */
static int take_volume(struct locked_replica *replica, struct replica_record record,
                       struct error *error)
{
    char text[VOLUME_ABOUT_BYTES_MAX];
    fd_auto_t volumes_fd = volume_open_directory(replica->replicas_fd, "..", false);
    fd_auto_t fd = volume_open_directory(volumes_fd, replica->name, false);
    if (replica_commit(replica, record, error) < 0)
        return -1;
    if (volume_write_file(replica->fd, ABOUT, replica_record_about(&record, true, text)) < 0 ||
        fsync(replica->replicas_fd) < 0 || fsync(volumes_fd) < 0 ||
        renameat(fd, DATA, replica->fd, DATA) < 0 || fsync(replica->fd) < 0 || fsync(fd) < 0)
        return error_set_errno(error, errno, "cannot turn volume %s into a replica", replica->name);
    (void)dirtree_remove(volumes_fd, replica->name);
    return 0;
}

int replica_demote(const char *data_dir, const struct replica *replica, wall_ms_t created_wall_ms,
                   const atomic_bool *cancelled, struct error *error)
{
    struct locked_replica locked = {
        .data_dir = data_dir, .name = replica->volume, .cancelled = cancelled};
    struct replica_record record = {.state = REPLICA_GOOD,
                                    .epoch_min = replica->epoch,
                                    .last = {.created_wall_ms = created_wall_ms,
                                             .epoch = replica->epoch,
                                             .instant_wall_ms = replica->instant_wall_ms,
                                             .digest = replica->digest,
                                             .metadata_digest = replica->metadata_digest}};
    ARRAY_COPY(record.last.pvc, replica->pvc);
    ARRAY_COPY(record.last.uid, replica->uid);
    int result = replica_lock(&locked, true, error);
    if (result == 0 && locked.data_fd < 0)
        result = take_volume(&locked, record, error);
    replica_unlock(&locked);
    return result;
}

/* ---- Removal. The data is kept either way, so an interrupted delta is finished if possible. */

int replica_remove(const char *data_dir, const char *name, const char *uid,
                   const struct replica_facts *facts, uint64_t now_seconds,
                   const atomic_bool *cancelled, struct error *error)
{
    struct locked_replica replica = {.data_dir = data_dir, .name = name, .cancelled = cancelled};
    struct error ignored = ERROR_INIT;
    int result = -1;
    if (replica_lock(&replica, false, error) == 0 && expect_replica(&replica, uid, error) == 0) {
        const struct replica described = replica_record_describe(&replica.record, name);
        (void)replica_settle(&replica, &ignored);
        result =
            volume_delete(data_dir, volume_proof_of_replica(&described, facts), now_seconds, error);
    }
    replica_unlock(&replica);
    return result;
}

int replica_orphan(const char *data_dir, const char *name, const atomic_bool *cancelled,
                   struct error *error)
{
    struct locked_replica replica = {.data_dir = data_dir, .name = name, .cancelled = cancelled};
    bool done = replica_lock(&replica, false, error) == 0 &&
                expect_replica(&replica, NULL, error) == 0 &&
                replica_settle(&replica, error) == 0 && replica_make_orphan(&replica, error) == 0;
    replica_unlock(&replica);
    return done ? 0 : -1;
}

/* ---- Leftovers */

/* Data without a valid record may be a good copy, so it is left for the next transfer to reuse.
 * The record of a promotion stays, because a node may repeat it after any time without power. */
static void remove_if_unused(struct locked_replica *replica)
{
    struct stat status;
    if (replica->record.last.digest == 0) {
        if (replica->data_fd < 0 || replica_has_no_files(replica))
            replica_discard(replica);
    } else if (!has_become_volume(replica) &&
               fstatat(replica->fd, REPLICA_RECORD, &status, 0) == 0 &&
               (uint64_t)status.st_mtim.tv_sec * 1000 + UNUSED_MS < wall_now_ms()) {
        replica_discard(replica);
    }
}

static bool tidy_replica(void *context, int replicas_fd, const char *name)
{
    static const atomic_bool never_wait = true;
    const struct replica_visitor *visitor = context;
    struct locked_replica replica = {
        .data_dir = visitor->data_dir, .name = name, .cancelled = &never_wait};
    struct error ignored = ERROR_INIT;
    if (replica_lock(&replica, false, &ignored) == 0) {
        if (!replica.record.is_pending)
            (void)replica_remove_file(&replica, REPLICA_SPOOL, &ignored);
        remove_if_unused(&replica);
    }
    replica_unlock(&replica);
    return true;
}

void replica_tidy(const char *data_dir)
{
    each_directory((struct replica_visitor){.data_dir = data_dir}, tidy_replica);
}
