/* Decides whether a replica accepts a delta, applies it, and finds damage. */
#include "volume/update.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "dirtree/delta.h"
#include "os/file.h"
#include "src/node/volume/replica_internal.h"

/* A recorded time that is further in the future came from a wrong clock, and is ignored. */
#define CLOCK_SKEW_MS_MAX 60000

struct replica_update {
    struct replica_update_options options;
    struct locked_replica replica;
    struct replica_base base; /* Its digest is 0 if it is not known. */
    bool is_renamed;          /* The directory is no longer among the replicas. */
};

static bool is_plausible(const struct replica_update *update, wall_ms_t wall_ms)
{
    return wall_ms <= update->options.now_wall_ms + CLOCK_SKEW_MS_MAX;
}

static bool is_of_pvc(const struct replica_update *update, const struct volume_delta *delta)
{
    return string_equal(delta->pvc, update->options.pvc) &&
           string_equal(delta->uid, update->options.uid);
}

/* ---- Indexing the data */

/* Returns the replica's earlier index if the replica is partial, and otherwise NULL. The index
 * saves reading files again, but would also hide damage to them. */
static struct dirtree_index *open_cache(const struct locked_replica *replica)
{
    struct dirtree_index *cache = NULL;
    struct error ignored = ERROR_INIT;
    fd_auto_t fd = replica->record.state == REPLICA_PARTIAL
                       ? openat(replica->fd, REPLICA_INDEX, O_RDONLY | O_CLOEXEC)
                       : -1;
    if (fd >= 0)
        (void)dirtree_index_open(fd, replica->fd, &cache, &ignored);
    return cache;
}

static int write_index(const struct locked_replica *replica, struct dirtree_summary *ret_summary,
                       struct error *error)
{
    struct dirtree_index *cache = open_cache(replica);
    int result = replica_remove_file(replica, REPLICA_INDEX, error);
    const struct dirtree_scan_options scanning = {
        .dir_fd = replica->data_fd,
        .out_fd = openat(replica->fd, REPLICA_INDEX, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600),
        .cache = cache,
        .from_disk = true,
        .cancelled = replica->cancelled};
    if (result == 0)
        result = scanning.out_fd < 0 ? error_set_errno(error, errno, "cannot index the replica")
                                     : dirtree_scan(&scanning, ret_summary, error);
    fd_close(scanning.out_fd);
    dirtree_index_close(cache);
    return result;
}

static int scan(struct replica_update *update, struct error *error)
{
    struct locked_replica *replica = &update->replica;
    struct replica_record record = replica->record;
    struct dirtree_summary summary;
    struct error ignored = ERROR_INIT;
    if (write_index(replica, &summary, error) < 0) {
        /* Files that the disk cannot read cannot be compared either, so start a new replica. */
        if (replica_exists(replica) &&
            (error->errnum == EIO || error->errnum == EUCLEAN || error->errnum == EBADMSG))
            update->is_renamed = replica_make_orphan(replica, &ignored) == 0;
        return error_prefix(error, "cannot check the replica of volume %s", replica->name);
    }
    update->base.digest = summary.digest;
    update->base.is_indexed = true;
    if (record.state == REPLICA_PARTIAL)
        return 0;
    record.state = summary.digest == record.last.digest ? REPLICA_GOOD : REPLICA_DAMAGED;
    record.scrubbed_wall_ms = update->options.now_wall_ms;
    update->base.was_damaged = update->base.was_damaged || record.state == REPLICA_DAMAGED;
    return replica_commit(replica, record, error);
}

int replica_update_base(struct replica_update *update, bool needs_index,
                        struct replica_base *ret_base, struct error *error)
{
    if ((update->base.digest == 0 || (needs_index && !update->base.is_indexed)) &&
        scan(update, error) < 0)
        return -1;
    *ret_base = update->base;
    ret_base->is_replica = replica_exists(&update->replica);
    return 0;
}

int replica_open_index(const char *data_dir, const char *name, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/" VOLUMES "/" REPLICAS "/%s/" REPLICA_INDEX, data_dir, name);
    errno = ENOENT;
    int fd = volume_is_name(name) ? open(buf_text(&path), O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        error_set_errno(error, errno, "cannot open the index of the replica");
    return fd;
}

/* ---- Opening */

/* Creates an empty data directory for the replica. If a record has outlived the earlier data, it is
 * first marked as partial, so that it does not describe the empty directory as a complete copy. */
static int create_data(struct locked_replica *replica, uint64_t dedicated_bytes,
                       struct error *error)
{
    struct replica_record record = replica->record;
    record.state = REPLICA_PARTIAL;
    record.is_pending = record.is_promoted = false;
    if (record.last.digest != 0 && replica_commit(replica, record, error) < 0)
        return -1;
    fd_auto_t volumes_fd = volume_open_directory(replica->replicas_fd, "..", false);
    replica->data_fd = volume_create_data(volumes_fd, replica->fd, dedicated_bytes);
    return replica->data_fd < 0 ? error_set_errno(error, errno, "cannot create the replica") : 0;
}

static bool is_scrub_due(const struct replica_update *update)
{
    wall_ms_t scrubbed_wall_ms = update->replica.record.scrubbed_wall_ms;
    wall_ms_t now_wall_ms = update->options.now_wall_ms;
    if (!is_plausible(update, scrubbed_wall_ms))
        scrubbed_wall_ms = 0;
    return (now_wall_ms > scrubbed_wall_ms ? now_wall_ms - scrubbed_wall_ms : 0) >=
           update->options.scrub_ms;
}

/* A replica must be able to take over, so it gets the volume's reservation as soon as the disk has
 * room. It lacks that if the disk was full, the PVC has grown, or it was an orphaned volume. */
static void complete_reservation(const struct replica_update *update)
{
    const uint64_t id = volume_fs_of(update->replica.fd, DATA);
    const struct volume_fs_request request = {VOLUME_FS_FIXED, update->options.dedicated_bytes};
    if (id != 0)
        (void)volume_fs_maintain(update->replica.data_dir, id, request,
                                 &(struct volume_fs_usage){0}, &ERROR_INIT);
}

/* Damage is not an error here, because the next delta repairs it. */
static int prepare(struct replica_update *update, struct error *error)
{
    struct locked_replica *replica = &update->replica;
    struct error failure = ERROR_INIT;
    if (replica_exists(replica) && !is_of_pvc(update, &replica->record.last))
        return error_set(error, ERROR_CONFLICT, "the replica of volume %s belongs to another PVC",
                         replica->name);
    if (replica->data_fd < 0 && create_data(replica, update->options.dedicated_bytes, error) < 0)
        return -1;
    complete_reservation(update);
    if (!is_of_pvc(update, &replica->record.last))
        replica->record.epoch_min = 0;
    if (replica_settle(replica, &failure) == 0 && replica_exists(replica) &&
        replica_check(replica, &failure) == 0 && !is_scrub_due(update))
        update->base.digest = replica->record.last.digest;
    update->base.was_damaged = replica->record.state == REPLICA_DAMAGED;
    if (failure.code == ERROR_NONE || failure.code == ERROR_CORRUPT)
        return 0;
    *error = failure;
    return -1;
}

/* A replica whose file system is damaged becomes an orphan, so that the next attempt starts anew.
 */
static int lock_for_update(struct locked_replica *replica, struct error *error)
{
    struct error mounting = ERROR_INIT;
    if (replica_lock(replica, true, error) == 0)
        return 0;
    const uint64_t id = replica->is_unmounted ? volume_fs_of(replica->fd, DATA) : 0;
    if (id != 0 &&
        volume_fs_maintain(replica->data_dir, id,
                           (struct volume_fs_request){.growth = VOLUME_FS_FIXED},
                           &(struct volume_fs_usage){0}, &mounting) < 0 &&
        (mounting.errnum == EINVAL || mounting.errnum == EIO || mounting.errnum == EUCLEAN))
        (void)replica_make_orphan(replica, &ERROR_INIT);
    return -1;
}

int replica_update_open(const struct replica_update_options *options,
                        struct replica_update **ret_update, struct error *error)
{
    struct replica_update *update = MEM_NEW(struct replica_update);
    update->options = *options;
    update->replica = (struct locked_replica){
        .data_dir = options->data_dir, .name = options->name, .cancelled = options->cancelled};
    if (lock_for_update(&update->replica, error) < 0 || prepare(update, error) < 0) {
        replica_unlock(&update->replica);
        mem_free(update);
        return -1;
    }
    *ret_update = update;
    return 0;
}

void replica_update_close(struct replica_update *update)
{
    struct error ignored = ERROR_INIT;
    if (update == NULL)
        return;
    if (update->replica.record.state != REPLICA_PARTIAL)
        (void)replica_remove_file(&update->replica, REPLICA_INDEX, &ignored);
    replica_unlock(&update->replica);
    mem_free(update);
}

void replica_update_discard(struct replica_update *update)
{
    if (!update->is_renamed)
        replica_discard(&update->replica);
}

/* ---- Applying a delta */

static int keep_as_orphan(struct replica_update *update, const char *reason, struct error *error)
{
    if (replica_make_orphan(&update->replica, error) < 0)
        return -1;
    update->is_renamed = true;
    return error_set(error, ERROR_CONFLICT,
                     "%s, so the replica of the earlier data is kept as an orphaned volume",
                     reason);
}

/* The sender's data does not continue the replica's, although no failover or adoption says so. */
static int refuse_other_data(struct replica_update *update, const struct volume_delta *delta,
                             struct error *error)
{
    if (delta->is_empty)
        return error_set(error, ERROR_CONFLICT,
                         "the volume was replaced by an empty directory on its node, so the "
                         "replica keeps the earlier data; restore the volume, or turn "
                         "that node off and fail over");
    return keep_as_orphan(update, "the volume's directory was replaced on its node", error);
}

static int admit(struct replica_update *update, const struct volume_delta *delta,
                 struct error *error)
{
    const struct replica_record *record = &update->replica.record;
    const struct volume_delta *last = &record->last;
    bool exists = replica_exists(&update->replica);
    if (!is_of_pvc(update, delta) || delta->base_digest != update->base.digest ||
        (exists && delta->is_live))
        return error_set(error, ERROR_CONFLICT, "the received data is not meant for this replica");
    /* A StatefulSet's PVC gets the same UID again in a cluster that has lost its state. */
    if (delta->created_wall_ms != last->created_wall_ms)
        return exists ? keep_as_orphan(update, "the PVC was created again", error) : 0;
    if (delta->epoch < record->epoch_min)
        return error_set(error, ERROR_CONFLICT,
                         "the received data is from epoch %" PRIu32
                         ", but the volume has reached epoch %" PRIu32,
                         delta->epoch, record->epoch_min);
    if (exists && last->epoch < delta->adopted_epoch)
        return keep_as_orphan(update, "the PVC has adopted another volume", error);
    if (!exists || delta->epoch != last->epoch)
        return 0;
    if (delta->instant_wall_ms < last->instant_wall_ms &&
        is_plausible(update, last->instant_wall_ms))
        return error_set(error, ERROR_CONFLICT, "the received data is older than the replica");
    return delta->sender == last->sender && delta->origin != last->origin
               ? refuse_other_data(update, delta, error)
               : 0;
}

int volume_expect_end(const struct dirtree_source *source, struct error *error)
{
    struct bytes piece;
    if (source->read(source->context, &piece, error) < 0)
        return -1;
    return piece.size_bytes == 0
               ? 0
               : error_set(error, ERROR_CORRUPT, "the received volume data is corrupt");
}

/* A replica that is new, or has grown by a tenth, must leave space for refreshing the others. */
static bool needs_admission(const struct replica_update *update, const struct volume_delta *delta)
{
    uint64_t admitted_bytes = update->replica.record.admitted_bytes;
    return !replica_exists(&update->replica) ||
           delta->used_bytes > admitted_bytes + admitted_bytes / 10;
}

/* A replica's file system never shrinks, so all of its growth needs admission. A delta can need
 * room for a second copy of the data, which only a failure shows. A replica that exists then takes
 * what the disk can spare, even if that is less than a whole step. */
static void make_room(const struct replica_update *update, const struct volume_delta *delta,
                      bool has_failed)
{
    const struct locked_replica *replica = &update->replica;
    const uint64_t id = volume_fs_of(replica->fd, DATA);
    const enum space_level level = update->options.is_move ? SPACE_COPIES : SPACE_AMPLE;
    uint64_t size_bytes = delta->used_bytes + delta->used_bytes / 8 + FS_OVERHEAD_BYTES;
    struct space space, host;
    if (id == 0)
        return;
    if (has_failed && space_of_fd(replica->data_fd, &space) == 0 &&
        space.total_bytes / 3 < delta->used_bytes && space_of_fd(replica->fd, &host) == 0) {
        size_bytes = space.total_bytes + space.total_bytes / 4 + FS_OVERHEAD_BYTES;
        if (replica_exists(replica))
            size_bytes =
                min_u64(size_bytes, space.total_bytes + space_available_bytes(&host, level));
    }
    volume_fs_enlarge(replica->data_dir, id, size_bytes, level);
}

static enum space_level free_level(const struct replica_update *update,
                                   const struct volume_delta *delta)
{
    if (volume_fs_of(update->replica.fd, DATA) != 0)
        return SPACE_LAST;
    return !update->options.is_move && needs_admission(update, delta) ? SPACE_AMPLE : SPACE_COPIES;
}

/* A new replica gets a directory if the disk has no room for its file system. If not even the files
 * fit, the next attempt chooses again, because an orphaned volume may have freed space by then. */
static void discard_empty_substitute(struct replica_update *update)
{
    struct locked_replica *replica = &update->replica;
    if (update->options.dedicated_bytes == 0 || volume_fs_of(replica->fd, DATA) != 0 ||
        replica_exists(replica) || !replica_has_no_files(replica))
        return;
    replica_discard(replica);
    update->is_renamed = true;
}

static int spool(struct replica_update *update, const struct volume_delta *delta,
                 const struct dirtree_source *source, struct error *error)
{
    const struct locked_replica *replica = &update->replica;
    const enum space_level level = free_level(update, delta);
    make_room(update, delta, false);
    const struct dirtree_spool_options spooling = {.source = *source,
                                                   .tree_fd = replica->data_fd,
                                                   .spool_fd = replica_open_spool(replica, true),
                                                   .free_level = level,
                                                   .is_live = delta->is_live,
                                                   .cancelled = replica->cancelled};
    int result = spooling.spool_fd < 0
                     ? error_set_errno(error, errno, "cannot store the received data")
                     : dirtree_delta_spool(&spooling, error);
    fd_close(spooling.spool_fd);
    if (result < 0)
        (void)replica_remove_file(replica, REPLICA_SPOOL, &ERROR_INIT);
    if (result < 0 && error->code == ERROR_NO_SPACE) {
        make_room(update, delta, true);
        discard_empty_substitute(update);
    }
    return result;
}

/* The manifest is for the case that the replica ends up orphaned or in the trash. */
static int commit(struct replica_update *update, const struct volume_delta *delta,
                  struct error *error)
{
    struct locked_replica *replica = &update->replica;
    char text[VOLUME_ABOUT_BYTES_MAX];
    bool is_new = !replica_exists(replica);
    uint64_t admitted_bytes = replica->record.admitted_bytes;
    if (needs_admission(update, delta) || delta->used_bytes < admitted_bytes)
        admitted_bytes = delta->used_bytes;
    const struct replica_record record = {.state = delta->is_live ? REPLICA_PARTIAL : REPLICA_GOOD,
                                          .last = *delta,
                                          .is_pending = delta->digest != delta->base_digest,
                                          .epoch_min = delta->epoch,
                                          .admitted_bytes = admitted_bytes,
                                          .scrubbed_wall_ms =
                                              is_new ? update->options.now_wall_ms
                                                     : replica->record.scrubbed_wall_ms};
    if (is_new &&
        volume_write_file(replica->fd, ABOUT, replica_record_about(&record, true, text)) < 0)
        return error_set_errno(error, errno, "cannot write the manifest of the replica");
    return replica_commit(replica, record, error);
}

int replica_update_apply(struct replica_update *update, const struct volume_delta *delta,
                         const struct dirtree_source *source, struct error *error)
{
    struct locked_replica *replica = &update->replica;
    bool has_changes = delta->digest != delta->base_digest;
    if (admit(update, delta, error) < 0 ||
        (has_changes ? spool(update, delta, source, error) : volume_expect_end(source, error)) <
            0 ||
        commit(update, delta, error) < 0)
        return -1;
    if (!has_changes)
        return 0;
    update->base.digest = delta->is_live ? 0 : delta->digest;
    update->base.is_indexed = false;
    if (replica_settle(replica, error) < 0)
        return -1;
    return delta->is_live ? 0 : replica_check(replica, error);
}

int replica_update_promote(struct replica_update *update, struct error *error)
{
    return replica_make_volume(&update->replica, update->replica.record.last.epoch, error);
}
