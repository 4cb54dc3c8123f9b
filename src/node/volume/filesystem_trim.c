/* Gives the reservation of a dedicated file system back to the host once nothing writes to it: it
 * is orphaned, released or in the trash. Its data may be the only copy of lost writes, so none of
 * it is moved, and Btrfs alone decides which blocks are free. */
#include <endian.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/hash.h"
#include "base/minmax.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

/* Returns the offset in the image at which the last block group ends, or 0 on failure. Block groups
 * do not overlap, so each search starts where the previous one has ended. */
static uint64_t find_last_block_group(int root_fd)
{
    for (uint64_t end_bytes = 0;;) {
        struct btrfs_ioctl_search_header header;
        struct btrfs_dev_extent extent;
        struct btrfs_ioctl_search_args search = {.key = {.tree_id = BTRFS_DEV_TREE_OBJECTID,
                                                         .min_objectid = 1,
                                                         .max_objectid = 1,
                                                         .min_type = BTRFS_DEV_EXTENT_KEY,
                                                         .max_type = BTRFS_DEV_EXTENT_KEY,
                                                         .min_offset = end_bytes,
                                                         .max_offset = UINT64_MAX,
                                                         .max_transid = UINT64_MAX,
                                                         .nr_items = 1}};
        if (ioctl(root_fd, BTRFS_IOC_TREE_SEARCH, &search) < 0)
            return 0;
        if (search.key.nr_items == 0)
            return end_bytes;
        memcpy(&header, search.buf, sizeof(header));
        memcpy(&extent, search.buf + sizeof(header), sizeof(extent));
        if (header.offset + le64toh(extent.length) <= end_bytes)
            return 0;
        end_bytes = header.offset + le64toh(extent.length);
    }
}

/* Trimming alone is not enough. Btrfs trims the space outside its block groups only once while it
 * is mounted, although the image may have been allocated again since. A smaller file system also
 * needs less of the host if it is adopted. */
static void cut_unused_end(int fs_fd, int root_fd)
{
    struct volume_fs_usage usage;
    struct stat image;
    struct space host;
    const uint64_t end_bytes = find_last_block_group(root_fd);
    if (end_bytes == 0 || volume_fs_measure(fs_fd, &usage, &ERROR_INIT) < 0 ||
        fstatat(fs_fd, FS_IMAGE, &image, 0) < 0 || space_of_fd(fs_fd, &host) < 0)
        return;
    const uint64_t least_bytes = max_u64(end_bytes, volume_fs_least_bytes(usage));
    const uint64_t size_bytes = min_u64((least_bytes + MIB - 1) / MIB * MIB, usage.size_bytes);
    /* Resizing writes metadata, for which an image with holes needs space on the host. */
    const bool can_write =
        image.st_blocks * 512 >= image.st_size || space_keeps_bytes(&host, SPACE_LAST, 0);
    if (can_write && size_bytes < (uint64_t)image.st_size)
        (void)volume_fs_shrink(fs_fd, size_bytes);
}

/* A write to a hole fails if the host is full, and Btrfs then turns read-only until it is mounted
 * again. Reading the files must therefore not write their access times. */
static int trim(int fs_fd)
{
    fd_auto_t root_fd = volume_open_directory(fs_fd, FS_MOUNT, false);
    volume_fs_record_atimes(fs_fd, false);
    if (ioctl(root_fd, BTRFS_IOC_SYNC) < 0)
        return -1;
    cut_unused_end(fs_fd, root_fd);
    return ioctl(root_fd, FITRIM, &(struct fstrim_range){.len = UINT64_MAX});
}

/* Returns a value that changes when the image is allocated again, or when a removed snapshot has
 * been freed. Returns 0 on failure. */
static uint64_t read_state(int fs_fd, uint64_t id)
{
    struct volume_fs_usage usage;
    struct stat image;
    if (volume_fs_measure(fs_fd, &usage, &ERROR_INIT) < 0 ||
        fstatat(fs_fd, FS_IMAGE, &image, 0) < 0)
        return 0;
    const uint64_t sizes[] = {usage.free_bytes, (uint64_t)image.st_blocks};
    return secure_hash64((struct bytes){(const uint8_t *)sizes, sizeof(sizes)}, id);
}

uint64_t volume_fs_trim(const char *data_dir, uint64_t id, uint64_t last_state)
{
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    int fs_fd = volumes_fd < 0 ? -1 : volume_fs_lock(volumes_fd, id, true, &ERROR_INIT);
    if (fs_fd < 0)
        return 0;
    /* The state is read first, because Btrfs may free more while it is trimmed. */
    uint64_t state = volume_fs_has_mount(fs_fd) ? read_state(fs_fd, id) : 0;
    if (state != 0 && state != last_state &&
        (volume_fs_count_links(volumes_fd, id) != 1 || trim(fs_fd) < 0))
        state = 0;
    volume_fs_unlock(fs_fd);
    return state;
}

void volume_fs_retire(const char *data_dir, const struct volume_fs *fs)
{
    char path[NAME_MAX + sizeof(TRASH "//" FS_IMAGE)];
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    int fs_fd = volumes_fd < 0 ? -1 : volume_fs_lock(volumes_fd, fs->id, false, &ERROR_INIT);
    if (fs_fd < 0)
        return;
    if (volume_fs_has_mount(fs_fd) && volume_fs_count_links(volumes_fd, fs->id) == 1) {
        (void)trim(fs_fd);
        volume_fs_unmount(fs_fd);
        TEXT_FORMAT(path, TRASH "/%s/" FS_IMAGE, fs->name);
        (void)renameat(fs_fd, FS_IMAGE, volumes_fd, path);
    }
    volume_fs_unlock(fs_fd);
}
