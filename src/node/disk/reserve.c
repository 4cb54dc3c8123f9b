/* Reserves disk space for the state, in case other programs fill the disk. Blocks beyond the end of
 * the file are preallocated (fallocate(2), FALLOC_FL_KEEP_SIZE), and LMDB grows into them. Holes in
 * the file are allocated as well. */
#include <errno.h>
#include <fcntl.h>

#include "os/space.h"
#include "src/node/disk/disk_internal.h"

/* Maximum disk space to reserve. This is enough for months of deletions, which need only a few
 * hundred bytes each because old pages are reused. */
#define RESERVE_BYTES_MAX ((uint64_t)8 << 20)
/* The reserve takes at most 1/RESERVE_SHARE of the disk. */
#define RESERVE_SHARE 16

static uint64_t reserve_bytes(const struct disk *disk)
{
    struct space info;
    if (space_of_path(disk->path, &info) != 0)
        return RESERVE_BYTES_MAX;
    uint64_t share_bytes = info.total_bytes / RESERVE_SHARE;
    return share_bytes < RESERVE_BYTES_MAX ? share_bytes : RESERVE_BYTES_MAX;
}

/* Preallocates `file_bytes`. Returns false if the disk is full. Succeeds if fallocate is
 * unsupported, so that it is not retried on every commit. */
static bool allocate(struct disk *disk, int fd, uint64_t file_bytes)
{
    if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)file_bytes) != 0 && errno == ENOSPC)
        return false;
    disk->allocated_bytes = file_bytes;
    return true;
}

void reserve_keep(struct disk *disk)
{
    MDB_envinfo info;
    MDB_stat stat;
    int fd = -1;
    if (mdb_env_info(disk->env, &info) != 0 || mdb_env_stat(disk->env, &stat) != 0 ||
        mdb_env_get_fd(disk->env, &fd) != 0)
        return;
    uint64_t used_bytes = ((uint64_t)info.me_last_pgno + 1) * stat.ms_psize;
    if (disk->reserve_bytes == 0)
        disk->reserve_bytes = reserve_bytes(disk);
    /* Usually enough space is already allocated, because most commits reuse old pages. */
    if (disk->allocated_bytes >= used_bytes + disk->reserve_bytes / 2)
        return;
    /* Fall back to half of the reserve, so that an agent can restart on a full disk using the space
     * reserved earlier. */
    bool full = !allocate(disk, fd, used_bytes + disk->reserve_bytes) &&
                !allocate(disk, fd, used_bytes + disk->reserve_bytes / 2);
    atomic_store(&disk->is_low, full);
}

/* Checks the disk again, because space may have been freed since the last commit. */
bool disk_is_low(const struct disk *disk)
{
    struct space info;
    return atomic_load(&disk->is_low) && space_of_path(disk->path, &info) == 0 &&
           info.free_bytes < disk->reserve_bytes;
}
