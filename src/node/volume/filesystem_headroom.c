/* Frees the space in a dedicated file system that a snapshot or a restore needs (docs/adr/0266). */
#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/minmax.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

#define MEASURE_MS_MAX 10000
/* Each pass compacts files, or waits a second for a snapshot to be removed. */
#define RECLAIM_PASSES_MAX  30
#define SHRINK_ATTEMPTS_MAX 4
/* The space that a new image takes on the host besides its blocks. */
#define IMAGE_OVERHEAD_BYTES (8 * MIB)

/* Returns zeros on failure. */
static struct volume_fs_usage read_usage(const char *data_dir, uint64_t id)
{
    struct volume_fs_usage usage = {.size_bytes = 0};
    fd_auto_t fs_fd = volume_fs_open(data_dir, id, "..", &ERROR_INIT);
    (void)volume_fs_measure(fs_fd, &usage, &ERROR_INIT);
    return usage;
}

static bool note_snapshot(void *context, int dir_fd, const char *name)
{
    *(bool *)context = true;
    return false;
}

/* Tries to get `free_bytes` of free space in a volume's file system by compacting it. While the
 * file system has a snapshot, this waits instead, because a compaction would only duplicate the
 * snapshot's blocks. */
static void reclaim_space(const char *data_dir, uint64_t id, uint64_t free_bytes,
                          const atomic_bool *cancelled)
{
    fd_auto_t root_fd = volume_fs_open(data_dir, id, ".", &ERROR_INIT);
    for (int i = 0; i < RECLAIM_PASSES_MAX && !atomic_load(cancelled); i++) {
        bool has_snapshot = false;
        volume_each_entry(root_fd, FS_SNAPSHOTS, note_snapshot, &has_snapshot);
        has_snapshot = has_snapshot || !volume_fs_settle(data_dir, id, cancelled);
        if (volume_fs_flush(data_dir, id, &ERROR_INIT) < 0 ||
            read_usage(data_dir, id).free_bytes >= free_bytes)
            return;
        if (has_snapshot)
            sleep(1);
        else if (volume_fs_compact(data_dir, id, cancelled) == 0)
            break;
    }
    (void)volume_fs_flush(data_dir, id, &ERROR_INIT);
}

/* ---- Snapshots */

/* After a snapshot, each block within the limit is allocated at most once. If each becomes an
 * extent, the metadata takes another sixteenth. */
static uint64_t headroom_bytes(uint64_t limit_bytes, struct volume_fs_usage usage)
{
    return limit_bytes > 0 && usage.size_bytes >= volume_fs_full_bytes(limit_bytes)
               ? limit_bytes + limit_bytes / 16 + FS_SLACK_BYTES
               : 0;
}

bool volume_fs_is_crowded(uint64_t limit_bytes, struct volume_fs_usage usage)
{
    const uint64_t needed_bytes = headroom_bytes(limit_bytes, usage);
    return usage.free_bytes < (needed_bytes > 0 ? needed_bytes + limit_bytes / 8 + FS_SLACK_BYTES
                                                : usage.size_bytes / 5);
}

uint64_t volume_fs_prepare_snapshot(const char *data_dir, uint64_t id, uint64_t limit_bytes,
                                    const atomic_bool *cancelled)
{
    struct dirtree_size files = {.bytes = 0};
    (void)volume_fs_settle(data_dir, id, cancelled);
    const struct volume_fs_usage usage = read_usage(data_dir, id);
    const uint64_t needed_bytes = headroom_bytes(limit_bytes, usage);
    const uint64_t wanted_bytes = needed_bytes + limit_bytes / 16 + FS_SLACK_BYTES;
    if (needed_bytes == 0 || usage.free_bytes >= wanted_bytes)
        return needed_bytes;
    fd_auto_t fd = volume_fs_open(data_dir, id, DATA, &ERROR_INIT);
    dirtree_measure(fd, ".", MEASURE_MS_MAX, &files);
    if (files.bytes > limit_bytes)
        return 0;
    reclaim_space(data_dir, id, wanted_bytes + FS_SLACK_BYTES, cancelled);
    return needed_bytes;
}

/* ---- Restores */

/* An attribute of an image that has shrunk for a restore. */
#define LOAN_ATTRIBUTE "trusted.shoal.loan"

struct loan {
    uint64_t size_bytes, host_free_bytes; /* Before the restore. */
    uint64_t borrower_id;                 /* 0 until that file system exists. */
};

static void record_loan(int fs_fd, struct loan loan)
{
    struct loan earlier;
    fd_auto_t fd = openat(fs_fd, FS_IMAGE, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fgetxattr(fd, LOAN_ATTRIBUTE, &earlier, sizeof(earlier)) == sizeof(earlier))
        loan.size_bytes = max_u64(loan.size_bytes, earlier.size_bytes);
    (void)fsetxattr(fd, LOAN_ATTRIBUTE, &loan, sizeof(loan), 0);
}

void volume_fs_recall_loan(int volumes_fd, int fs_fd)
{
    struct loan loan;
    struct stat image;
    struct space host;
    fd_auto_t fd = openat(fs_fd, FS_IMAGE, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (fgetxattr(fd, LOAN_ATTRIBUTE, &loan, sizeof(loan)) != sizeof(loan) ||
        volume_fs_stat_image(volumes_fd, loan.borrower_id, &image) == 0 || fstat(fd, &image) < 0 ||
        space_of_fd(fd, &host) < 0)
        return;
    const uint64_t old_bytes = (uint64_t)image.st_size;
    const uint64_t kept_bytes = min_u64(loan.host_free_bytes / 2 + MIB, host.free_bytes);
    const uint64_t new_bytes =
        min_u64(loan.size_bytes, (old_bytes + host.free_bytes - kept_bytes) / MIB * MIB);
    if (old_bytes >= loan.size_bytes)
        (void)fremovexattr(fd, LOAN_ATTRIBUTE);
    else if (new_bytes > old_bytes &&
             fallocate(fd, 0, image.st_size, (off_t)(new_bytes - old_bytes)) == 0)
        (void)fsync(fd);
}

/* Gives up to `wanted_bytes` to the host, and returns how much. Pods keep some space. Btrfs moves
 * whole block groups, so it may need more than that. */
static uint64_t lend_space(int fs_fd, struct volume_fs_usage usage, uint64_t wanted_bytes)
{
    const uint64_t kept_bytes = volume_fs_least_bytes(usage);
    uint64_t lent_bytes = min_u64(wanted_bytes + IMAGE_OVERHEAD_BYTES,
                                  usage.size_bytes - min_u64(kept_bytes, usage.size_bytes)) /
                          MIB * MIB;
    for (int i = 0; i < SHRINK_ATTEMPTS_MAX && lent_bytes > IMAGE_OVERHEAD_BYTES; i++) {
        if (volume_fs_shrink(fs_fd, usage.size_bytes - lent_bytes) == 0)
            return lent_bytes - IMAGE_OVERHEAD_BYTES;
        lent_bytes = (lent_bytes - lent_bytes / 10) / MIB * MIB;
    }
    return 0;
}

/* The size of the new data is unknown. It is probably within the request, or like the old data. */
static uint64_t replacement_bytes(struct volume_sizing sizing, struct volume_fs_usage usage)
{
    const uint64_t data_bytes =
        max_u64(sizing.dedicated_bytes, usage.size_bytes - usage.free_bytes);
    return min_u64(volume_fs_base_bytes(data_bytes), usage.size_bytes);
}

/* The lock keeps the old file system from taking its space back. */
bool volume_fs_create_replacement(const char *data_dir, int volumes_fd, int dir_fd,
                                  struct volume_sizing sizing)
{
    const uint64_t id = sizing.replaced_id;
    struct space host;
    if (id == 0 || space_of_fd(volumes_fd, &host) < 0 ||
        space_keeps_bytes(&host, SPACE_AMPLE, replacement_bytes(sizing, read_usage(data_dir, id))))
        return false;
    reclaim_space(data_dir, id, volume_fs_base_bytes(sizing.dedicated_bytes), sizing.cancelled);
    int fs_fd =
        space_of_fd(volumes_fd, &host) < 0 ? -1 : volume_fs_lock(volumes_fd, id, true, &ERROR_INIT);
    if (fs_fd < 0)
        return false;
    const struct volume_fs_usage usage = read_usage(data_dir, id);
    const uint64_t wanted_bytes = replacement_bytes(sizing, usage);
    uint64_t size_bytes =
        min_u64(wanted_bytes, space_available_bytes(&host, SPACE_COPIES) / MIB * MIB);
    record_loan(fs_fd, (struct loan){usage.size_bytes, host.free_bytes, 0});
    size_bytes += lend_space(fs_fd, usage, wanted_bytes - size_bytes);
    const bool is_created = size_bytes >= FS_SLACK_BYTES &&
                            volume_fs_create(volumes_fd, dir_fd, size_bytes, &ERROR_INIT) == 0;
    record_loan(fs_fd,
                (struct loan){usage.size_bytes, host.free_bytes, volume_fs_of(dir_fd, DATA)});
    volume_fs_unlock(fs_fd);
    return is_created;
}
