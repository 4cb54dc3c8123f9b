/* Provides a stable copy of a volume for replication or a backup to read. That is a snapshot if the
 * volume has a dedicated file system, and otherwise a mirror of its directory. A volume that no pod
 * uses can be read in place. This code runs on the thread of the capture round. */
#include <errno.h>
#include <inttypes.h>

#include <sodium.h>

#include "dirtree/mirror.h"
#include "os/file.h"
#include "pool/child.h"
#include "src/agent/agent_internal.h"
#include "src/agent/volumes/capture_internal.h"
#include "volume/filesystem.h"
#include "volume/import.h"
#include "volume/volume.h"

#define MEASURE_MS_MAX 2000
/* The largest idle volume that is copied. A larger one is read in place, and that read fails if a
 * pod starts meanwhile. */
#define IDLE_COPY_BYTES_MAX ((uint64_t)1 << 30)
/* The free space that a snapshot needs in the volume's dedicated file system. With less than that,
 * an idle volume is read in place instead. */
#define IDLE_SNAPSHOT_FREE_BYTES_MIN ((uint64_t)32 << 20)

uint64_t capture_new_id(void)
{
    uint64_t id;
    randombytes_buf(&id, sizeof(id));
    /* Setting the lowest bit keeps the ID from being 0. */
    return id | 1;
}

/* ---- Choosing the method */

static int create_mirror(struct capture_tree *tree, struct error *error)
{
    struct volume_staging staging;
    if (volume_capture_create(tree->agent->options->data_dir, tree->id, tree->sizing, &staging,
                              error) == 0) {
        fd_auto_t fd = openat(staging.data_fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        tree->mirror = dirtree_mirror_new(fd, error);
        tree->free_level = staging.free_level;
    }
    volume_staging_close(&staging);
    return tree->mirror == NULL ? -1 : 0;
}

static int use_in_place(struct capture_tree *tree, int from_fd, struct error *error)
{
    dirtree_mirror_free(tree->mirror);
    tree->mirror = NULL;
    (void)volume_capture_remove(tree->agent->options->data_dir, tree->id, &ERROR_INIT);
    tree->method = CAPTURE_IN_PLACE;
    /* On some file systems, a write through a memory mapping does not change the ctime. There, no
     * ctime counts as proof that a file is unchanged. */
    tree->capture.tree.settled_wall_ms = dirtree_has_reliable_ctimes(from_fd) ? 0 : 1;
    tree->fd = fcntl(from_fd, F_DUPFD_CLOEXEC, 0);
    return tree->fd >= 0 ? 0 : error_set_errno(error, errno, "cannot open the volume");
}

/* Chooses between a mirror and reading in place for a volume that is a plain directory. It measures
 * the volume first, so that one that is too large does not fill the disk at every attempt. */
static int choose_for_directory(struct capture_tree *tree, struct error *error)
{
    struct dirtree_size size = {.bytes = 0};
    const uint64_t available_bytes = volume_available_bytes(tree->agent->options->data_dir);
    fd_auto_t from_fd = open(tree->source.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (from_fd < 0)
        return error_set_errno(error, errno, "cannot open the volume");
    tree->method = CAPTURE_MIRROR;
    tree->capture.tree.settled_wall_ms = 0;
    int result = create_mirror(tree, error);
    if (result < 0 || !dirtree_mirror_has_reflinks(tree->mirror) ||
        tree->sizing.dedicated_bytes > 0)
        dirtree_measure(from_fd, ".", MEASURE_MS_MAX, &size);
    /* A copy in a dedicated file system has already reserved its space. */
    const bool fits =
        result == 0 && (tree->free_level == SPACE_LAST || size.bytes <= available_bytes);
    const bool is_large = size.bytes > IDLE_COPY_BYTES_MAX || size.is_incomplete;
    if (tree->is_idle && (!fits || (is_large && !tree->was_revoked))) {
        *error = ERROR_INIT;
        return use_in_place(tree, from_fd, error);
    }
    return fits || result < 0
               ? result
               : error_set(error, ERROR_NO_SPACE,
                           "a copy of the volume (%" PRIu64 " MiB) " SPACE_TOO_LITTLE,
                           size.bytes >> 20);
}

void capture_copy_drop(struct capture_tree *tree)
{
    fd_close(tree->fd);
    tree->fd = -1;
    if (tree->snapshot_id != 0)
        volume_fs_remove_snapshot(tree->agent->options->data_dir, tree->source.filesystem_id,
                                  tree->snapshot_id);
    tree->snapshot_id = 0;
}

/* Chooses between a snapshot and reading in place for a volume with a dedicated file system. Only a
 * snapshot has stable extents, so a volume that is read in place gets another tree ID, and its
 * extents are not compared with those of earlier rounds. */
static int choose_for_filesystem(struct capture_tree *tree, struct error *error)
{
    struct space space;
    fd_auto_t from_fd = open(tree->source.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (from_fd < 0 || space_of_fd(from_fd, &space) < 0)
        return error_set_errno(error, errno, "cannot open the volume");
    const bool is_in_place =
        tree->is_idle && space.free_bytes < tree->free_bytes_min + IDLE_SNAPSHOT_FREE_BYTES_MIN;
    tree->capture.tree.filesystem_id = is_in_place ? 0 : tree->source.filesystem_id;
    tree->capture.tree_id = is_in_place ? tree->id : tree->source.filesystem_id;
    tree->free_bytes = 0;
    tree->had_headroom = tree->free_bytes_min > 0 && space.free_bytes >= tree->free_bytes_min;
    tree->method = CAPTURE_SNAPSHOT;
    return is_in_place ? use_in_place(tree, from_fd, error) : 0;
}

int capture_copy_begin(struct capture_tree *tree, struct error *error)
{
    capture_copy_drop(tree);
    if (!volume_is_data_path(tree->agent->options->data_dir, tree->source.path) &&
        !pool_await_path(tree->source.path, UINT64_MAX, &tree->round->cancelled))
        return error_set(error, ERROR_UNAVAILABLE, "canceled while waiting for the file system");
    if (tree->source.filesystem_id == 0)
        return tree->mirror == NULL ? choose_for_directory(tree, error) : 0;
    tree->free_bytes_min =
        volume_fs_prepare_snapshot(tree->agent->options->data_dir, tree->source.filesystem_id,
                                   tree->limit_bytes, &tree->round->cancelled);
    return choose_for_filesystem(tree, error);
}

/* ---- Passes */

static int take_snapshot(struct capture_tree *tree, struct error *error)
{
    struct space space;
    capture_copy_drop(tree);
    tree->snapshot_id = capture_new_id();
    /* A write that is in progress has set the file's ctime already. */
    tree->capture.tree.settled_wall_ms = agent_now().wall_ms - DIRTREE_MIRROR_SETTLE_MS;
    tree->fd = volume_fs_snapshot(tree->agent->options->data_dir, tree->source.filesystem_id,
                                  tree->snapshot_id, tree->free_bytes_min, error);
    if (tree->fd >= 0 && space_of_fd(tree->fd, &space) == 0)
        tree->free_bytes = space.free_bytes;
    return tree->fd < 0 ? -1 : 0;
}

int capture_copy_update(struct capture_tree *tree, struct dirtree_pass pass,
                        struct dirtree_pass_cost *ret_cost, struct error *error)
{
    if (tree->method == CAPTURE_SNAPSHOT)
        return pass.is_final ? take_snapshot(tree, error)
                             : volume_fs_flush(tree->agent->options->data_dir,
                                               tree->source.filesystem_id, error);
    if (tree->method == CAPTURE_IN_PLACE)
        return 0;
    fd_auto_t from_fd = open(tree->source.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    pass.from_fd = from_fd;
    pass.free_level = tree->free_level;
    return from_fd < 0 ? error_set_errno(error, errno, "cannot open the volume")
                       : dirtree_mirror_update(tree->mirror, &pass, ret_cost, error);
}
