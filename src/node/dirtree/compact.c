/* Btrfs frees an allocation only when all of it has been overwritten. A database that overwrites
 * pages at random can therefore take twice its size. Rewriting its files frees the rest. */
#include <linux/btrfs.h>
#include <sys/ioctl.h>

#include "base/hash.h"
#include "base/memory.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "os/space.h"
#include "src/node/dirtree/extents.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

#define FILE_BYTES_MIN ((off_t)1 << 20)
/* Files are judged and rewritten in aligned ranges of this size, so that a compaction that is
 * interrupted does not repeat its work. */
#define RANGE_BYTES ((uint64_t)32 << 20)
/* A range is rewritten if that frees at least this fraction of its size. */
#define WASTE_FRACTION_MIN 16
/* Extents up to this size are merged. Written data has none that is larger. */
#define EXTENT_BYTES_MAX ((uint32_t)256 << 20)
#define COUNTED_MAX      1024

struct compaction {
    uint64_t free_bytes_min;
    const atomic_bool *cancelled;
    uint64_t written_bytes;
};

struct file_range {
    uint64_t start_bytes;
    uint64_t used_bytes, allocated_bytes;
    /* A cache of the allocations that are counted already. A miss only overstates the waste. */
    uint64_t counted[COUNTED_MAX];
};

static uint64_t clip(uint64_t size_bytes, uint64_t limit_bytes)
{
    return size_bytes < limit_bytes ? size_bytes : limit_bytes;
}

/* Counts the part of the allocation that was first written within the range. */
static void count_extent(struct file_range *range, const struct extent *extent)
{
    const uint64_t before_bytes = extent->start_bytes - range->start_bytes;
    const uint64_t size_bytes = extent->end_bytes - extent->start_bytes;
    uint64_t *counted = &range->counted[hash64_pair(extent->address, 0) % COUNTED_MAX];
    range->used_bytes += clip(size_bytes, RANGE_BYTES - before_bytes);
    if (size_bytes >= extent->allocated_bytes) {
        range->allocated_bytes += clip(size_bytes, RANGE_BYTES - before_bytes);
    } else if (*counted != extent->address) {
        range->allocated_bytes +=
            clip(extent->skipped_bytes, before_bytes) +
            clip(extent->allocated_bytes - extent->skipped_bytes, RANGE_BYTES - before_bytes);
        *counted = extent->address;
    }
}

/* Returns false if the whole compaction has to stop. */
static bool finish_range(struct compaction *compaction, int fd, const struct file_range *range)
{
    struct btrfs_ioctl_defrag_range_args rewrite = {
        .start = range->start_bytes, .len = RANGE_BYTES, .extent_thresh = EXTENT_BYTES_MAX};
    struct space disk;
    if (range->allocated_bytes <= range->used_bytes + range->used_bytes / WASTE_FRACTION_MIN)
        return !atomic_load(compaction->cancelled);
    if (atomic_load(compaction->cancelled) || space_of_fd(fd, &disk) < 0 ||
        disk.free_bytes < compaction->free_bytes_min + range->used_bytes)
        return false;
    if (ioctl(fd, BTRFS_IOC_DEFRAG_RANGE, &rewrite) == 0 &&
        sync_file_range(fd, (off_t)range->start_bytes, RANGE_BYTES,
                        SYNC_FILE_RANGE_WRITE_AND_WAIT) == 0)
        compaction->written_bytes += range->used_bytes;
    return true;
}

static bool compact_extents(struct compaction *compaction, int fd, ino_t inode)
{
    MEM_AUTO struct file_range *range = MEM_NEW(struct file_range);
    struct extents *extents = extents_new(fd, inode);
    bool continues = true;
    for (struct extent extent; continues && extents_next(extents, &extent) > 0;) {
        if (extent.start_bytes >= range->start_bytes + RANGE_BYTES) {
            continues = finish_range(compaction, fd, range);
            *range =
                (struct file_range){.start_bytes = extent.start_bytes / RANGE_BYTES * RANGE_BYTES};
        }
        count_extent(range, &extent);
    }
    extents_free(extents);
    return continues && finish_range(compaction, fd, range);
}

static bool compact_file(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct compaction *compaction = context;
    struct stat opened;
    if (!S_ISREG(status->st_mode) || status->st_size < FILE_BYTES_MIN)
        return !atomic_load(compaction->cancelled);
    fd_auto_t fd = open_file_or_directory(dir_fd, name, &opened);
    return fd < 0 || !S_ISREG(opened.st_mode) || compact_extents(compaction, fd, opened.st_ino);
}

uint64_t dirtree_compact(int dir_fd, uint64_t free_bytes_min, const atomic_bool *cancelled)
{
    struct compaction compaction = {.free_bytes_min = free_bytes_min, .cancelled = cancelled};
    const struct tree_visitor visitor = {.visit = compact_file, .context = &compaction};
    int fd = open_beneath(dir_fd, ".", O_DIRECTORY);
    if (fd >= 0)
        (void)tree_walk(fd, UINT64_MAX, &visitor);
    return compaction.written_bytes;
}
