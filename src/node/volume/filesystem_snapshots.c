/* Takes and removes the snapshots of a dedicated file system. See btrfs-subvolume(8). */
#include <dirent.h>
#include <errno.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

#define SETTLE_MS_MAX  10000
#define SETTLE_POLL_MS 50

/* This also wakes the thread that frees the space of removed snapshots. */
int volume_fs_flush(const char *data_dir, uint64_t id, struct error *error)
{
    fd_auto_t fd = volume_fs_open(data_dir, id, DATA, error);
    if (fd >= 0 && ioctl(fd, BTRFS_IOC_SYNC) < 0)
        return error_set_errno(error, errno, "cannot write the volume's data to disk");
    return fd < 0 ? -1 : 0;
}

/* A removed subvolume has an orphan item in the root tree until its space has been freed. */
static bool is_freeing_snapshots(int fd)
{
    struct btrfs_ioctl_search_args search = {.key = {.tree_id = BTRFS_ROOT_TREE_OBJECTID,
                                                     .min_objectid = BTRFS_ORPHAN_OBJECTID,
                                                     .max_objectid = BTRFS_ORPHAN_OBJECTID,
                                                     .min_type = BTRFS_ORPHAN_ITEM_KEY,
                                                     .max_type = BTRFS_ORPHAN_ITEM_KEY,
                                                     .max_offset = UINT64_MAX,
                                                     .max_transid = UINT64_MAX,
                                                     .nr_items = 1}};
    return ioctl(fd, BTRFS_IOC_TREE_SEARCH, &search) == 0 && search.key.nr_items > 0;
}

bool volume_fs_settle(const char *data_dir, uint64_t id, const atomic_bool *cancelled)
{
    fd_auto_t fd = volume_fs_open(data_dir, id, DATA, &ERROR_INIT);
    if (fd < 0 || ioctl(fd, BTRFS_IOC_SYNC) < 0)
        return false;
    const uint64_t end_ms = monotonic_ms() + SETTLE_MS_MAX;
    while (is_freeing_snapshots(fd)) {
        if (monotonic_ms() >= end_ms || atomic_load(cancelled))
            return false;
        usleep(SETTLE_POLL_MS * 1000);
    }
    return true;
}

/* Any user can create a subvolume, and it is an empty directory in a snapshot of its parent. */
static int check_subvolumes(int root_fd, int snapshots_fd, struct error *error)
{
    struct btrfs_ioctl_get_subvol_rootref_args children = {.min_treeid = 0};
    struct stat snapshots;
    if (fstat(snapshots_fd, &snapshots) < 0 ||
        (ioctl(root_fd, BTRFS_IOC_GET_SUBVOL_ROOTREF, &children) < 0 && errno != EOVERFLOW))
        return error_set_errno(error, errno, "cannot list the subvolumes");
    for (size_t i = 0; i < children.num_items; i++)
        if (children.rootref[i].dirid != snapshots.st_ino)
            return error_set(error, ERROR_UNSUPPORTED,
                             "a pod has created a Btrfs subvolume, which a snapshot would lack; "
                             "move its files to an ordinary directory and delete it");
    return 0;
}

static void destroy_snapshot(int snapshots_fd, const char *name)
{
    struct btrfs_ioctl_vol_args arguments = {.fd = 0};
    TEXT_COPY(arguments.name, name);
    (void)ioctl(snapshots_fd, BTRFS_IOC_SNAP_DESTROY, &arguments);
}

int volume_fs_snapshot(const char *data_dir, uint64_t id, uint64_t snapshot_id,
                       uint64_t free_bytes_min, struct error *error)
{
    struct space space;
    char path[FS_ID_BYTES + sizeof(DATA)];
    fd_auto_t snapshots_fd = volume_fs_open(data_dir, id, FS_SNAPSHOTS, error);
    if (snapshots_fd < 0)
        return -1;
    fd_auto_t root_fd = volume_open_directory(snapshots_fd, "..", false);
    struct btrfs_ioctl_vol_args_v2 arguments = {.fd = root_fd, .flags = BTRFS_SUBVOL_RDONLY};
    TEXT_FORMAT(path, "%.16s/" DATA, volume_fs_name(snapshot_id, arguments.name));
    errno = ENOSPC;
    int fd = space_of_fd(snapshots_fd, &space) < 0 || space.free_bytes < free_bytes_min ||
                     ioctl(snapshots_fd, BTRFS_IOC_SNAP_CREATE_V2, &arguments) < 0
                 ? -1
                 : volume_open_directory(snapshots_fd, path, false);
    if (fd < 0 && errno == ENOSPC)
        error_set(error, ERROR_NO_SPACE,
                  "the volume is too full for a snapshot; delete files, raise the PVC's size "
                  "or stop its pods");
    else if (fd < 0)
        error_set_errno(error, errno, "cannot take a snapshot");
    else if (check_subvolumes(root_fd, snapshots_fd, error) == 0)
        return fd;
    fd_close(fd);
    destroy_snapshot(snapshots_fd, arguments.name);
    return -1;
}

void volume_fs_remove_snapshot(const char *data_dir, uint64_t id, uint64_t snapshot_id)
{
    char name[FS_ID_BYTES];
    fd_auto_t fd = volume_fs_open(data_dir, id, FS_SNAPSHOTS, &ERROR_INIT);
    if (fd >= 0)
        destroy_snapshot(fd, volume_fs_name(snapshot_id, name));
}

static bool remove_snapshot(void *context, int snapshots_fd, const char *name)
{
    destroy_snapshot(snapshots_fd, name);
    return true;
}

void volume_fs_remove_snapshots(int fs_fd)
{
    volume_each_entry(fs_fd, FS_MOUNT "/" FS_SNAPSHOTS, remove_snapshot, NULL);
}
