/* Locks a replica with flock(2) on its directory, and changes it under that lock. */
#include <errno.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/delta.h"
#include "os/file.h"
#include "src/node/volume/replica_internal.h"
#include "volume/receipt.h"

#define LOCK_POLL_US 10000

/* Returns 1 if another thread has the lock, or has just renamed the directory. */
static int try_lock(struct locked_replica *replica, bool create)
{
    struct stat locked, named;
    fd_close(replica->fd);
    replica->fd = volume_open_directory(replica->replicas_fd, replica->name, create);
    if (replica->fd < 0)
        return -1;
    if (flock(replica->fd, LOCK_EX | LOCK_NB) < 0)
        return errno == EWOULDBLOCK ? 1 : -1;
    return fstat(replica->fd, &locked) == 0 &&
                   fstatat(replica->replicas_fd, replica->name, &named, 0) == 0 &&
                   locked.st_ino == named.st_ino
               ? 0
               : 1;
}

/* A link without an image is left by an interrupted removal, or by an administrator who has given
 * up a damaged file system. */
static int forget_destroyed(struct locked_replica *replica, struct error *error)
{
    struct stat image;
    fd_auto_t volumes_fd = volume_open_directory(replica->replicas_fd, "..", false);
    if (volume_fs_stat_image(volumes_fd, volume_fs_of(replica->fd, DATA), &image) < 0 &&
        errno == ENOENT && volume_fs_release(volumes_fd, REPLICAS, replica->name) == 0 &&
        unlinkat(replica->fd, DATA, 0) == 0)
        return 0;
    replica->is_unmounted = true;
    return error_set(error, ERROR_UNAVAILABLE,
                     "the file system of the replica of volume %s is not mounted", replica->name);
}

int replica_lock(struct locked_replica *replica, bool create, struct error *error)
{
    struct error missing = ERROR_INIT;
    replica->replicas_fd = replica->fd = replica->data_fd = -1;
    if (!volume_is_name(replica->name))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s", replica->name);
    int result = 1, volumes_fd = volume_open_below(replica->data_dir, VOLUMES, create, error);
    if (volumes_fd < 0)
        return -1;
    replica->replicas_fd = volume_open_directory(volumes_fd, REPLICAS, create);
    fd_close(volumes_fd);
    while (replica->replicas_fd >= 0 && (result = try_lock(replica, create)) > 0) {
        if (replica->cancelled != NULL && atomic_load(replica->cancelled))
            return error_set(error, ERROR_UNAVAILABLE, "canceled");
        usleep(LOCK_POLL_US);
    }
    if (result == 0)
        replica->data_fd = volume_open_data(replica->fd);
    if (result != 0 || (replica->data_fd < 0 && errno != ENOENT))
        return error_set_errno(error, errno, "cannot open the replica of volume %s", replica->name);
    if (replica->data_fd < 0 && volume_fs_of(replica->fd, DATA) != 0 &&
        forget_destroyed(replica, error) < 0)
        return -1;
    if (replica_record_read(replica->fd, &replica->record, &missing) == 0 ||
        missing.code == ERROR_NOT_FOUND)
        return 0;
    *error = missing;
    return -1;
}

void replica_unlock(struct locked_replica *replica)
{
    if (replica->fd >= 0) /* A child process may briefly share the descriptor. */
        (void)flock(replica->fd, LOCK_UN);
    fd_close(replica->data_fd);
    fd_close(replica->fd);
    fd_close(replica->replicas_fd);
}

bool replica_exists(const struct locked_replica *replica)
{
    return replica->data_fd >= 0 && replica->record.state != REPLICA_PARTIAL;
}

bool replica_has_no_files(const struct locked_replica *replica)
{
    struct dirtree_size size = {.bytes = 0};
    dirtree_measure(replica->data_fd, ".", 1, &size);
    return size.files_count == 1 && !size.is_incomplete;
}

int replica_commit(struct locked_replica *replica, struct replica_record record,
                   struct error *error)
{
    if (replica_record_write(replica->fd, &record, error) < 0)
        return -1;
    replica->record = record;
    return 0;
}

int replica_set_state(struct locked_replica *replica, enum replica_state state, struct error *error)
{
    struct replica_record record = replica->record;
    record.state = state;
    return state == replica->record.state ? 0 : replica_commit(replica, record, error);
}

int replica_open_spool(const struct locked_replica *replica, bool create)
{
    return volume_open_directory(replica->data_fd, "../" REPLICA_SPOOL, create);
}

int replica_remove_file(const struct locked_replica *replica, const char *file, struct error *error)
{
    fd_auto_t root_fd = volume_fs_of(replica->fd, DATA) != 0
                            ? volume_open_directory(replica->data_fd, "..", false)
                            : -1;
    if (dirtree_remove(replica->fd, file) < 0 ||
        (root_fd >= 0 && dirtree_remove(root_fd, file) < 0))
        return error_set_errno(error, errno, "cannot remove the %s of the replica", file);
    return 0;
}

/* Returns true if a later attempt may succeed. Giving up would lose a replica that can still be
 * completed without its sender. */
static bool is_temporary(const struct error *error)
{
    return error->code == ERROR_NO_SPACE || error->errnum == EMFILE || error->errnum == ENFILE ||
           error->errnum == ENOMEM || error->errnum == EROFS;
}

static int apply(struct locked_replica *replica, struct error *error)
{
    fd_auto_t spool_fd = replica_open_spool(replica, false);
    return spool_fd < 0 ? error_set_errno(error, errno, "cannot open the received delta")
                        : dirtree_delta_apply(replica->data_fd, spool_fd, error);
}

int replica_settle(struct locked_replica *replica, struct error *error)
{
    struct replica_record record = replica->record;
    struct error failure = ERROR_INIT;
    if (record.is_pending && replica->data_fd >= 0 && apply(replica, &failure) < 0) {
        if (is_temporary(&failure)) {
            *error = failure;
            return -1;
        }
        record.state = record.state == REPLICA_PARTIAL ? REPLICA_PARTIAL : REPLICA_DAMAGED;
    }
    record.is_pending = false;
    if ((replica->record.is_pending && replica_commit(replica, record, error) < 0) ||
        replica_remove_file(replica, REPLICA_SPOOL, error) < 0)
        return -1;
    return failure.code == ERROR_NONE ? 0 : error_set(error, ERROR_CORRUPT, "%s", failure.message);
}

int replica_check(struct locked_replica *replica, struct error *error)
{
    uint64_t digest = 0;
    if (replica->record.state == REPLICA_GOOD &&
        dirtree_metadata_digest(replica->data_fd, replica->cancelled, &digest, error) < 0)
        return -1;
    if (replica->record.state == REPLICA_GOOD && digest == replica->record.last.metadata_digest)
        return 0;
    if (replica_set_state(replica, REPLICA_DAMAGED, error) < 0)
        return -1;
    return error_set(error, ERROR_CORRUPT,
                     "the replica of volume %s is damaged: it differs from what this node received",
                     replica->name);
}

int replica_make_volume(struct locked_replica *replica, uint32_t epoch, struct error *error)
{
    char from[VOLUME_NAME_BYTES_MAX + 32], text[VOLUME_ABOUT_BYTES_MAX];
    struct replica_record record = replica->record;
    if (epoch < record.epoch_min)
        return error_set(error, ERROR_CONFLICT, "the replica of volume %s has a later epoch",
                         replica->name);
    record.epoch_min = epoch;
    record.is_promoted = true;
    TEXT_FORMAT(from, REPLICAS "/%s/" DATA, replica->name);
    if (replica_commit(replica, record, error) < 0 ||
        volume_receipt_revoke(replica->data_dir, replica->name, error) < 0)
        return -1;
    return volume_install(replica->data_dir, from, replica->name,
                          replica_record_about(&record, false, text), error);
}

int replica_make_orphan(struct locked_replica *replica, struct error *error)
{
    int fd = volume_open_below(replica->data_dir, VOLUMES, false, error);
    if (fd < 0)
        return -1;
    int result =
        volume_rename_aside(replica->replicas_fd, replica->name, fd, replica->name) < 0 ||
                fsync(fd) < 0
            ? error_set_errno(error, errno, "cannot rename the replica of volume %s", replica->name)
            : 0;
    close(fd);
    return result;
}

/* Removes the data first, because data without a record is never removed. */
void replica_discard(struct locked_replica *replica)
{
    fd_auto_t volumes_fd = volume_open_directory(replica->replicas_fd, "..", false);
    if (!replica_exists(replica) && volumes_fd >= 0 &&
        volume_fs_release(volumes_fd, REPLICAS, replica->name) == 0 &&
        dirtree_remove(replica->fd, DATA) == 0)
        (void)dirtree_remove(replica->replicas_fd, replica->name);
}
