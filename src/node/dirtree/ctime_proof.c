#include "src/node/dirtree/ctime_proof.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

bool dirtree_has_reliable_ctimes(int fd)
{
    struct statfs disk;
    return fstatfs(fd, &disk) == 0 &&
           (disk.f_type == EXT4_SUPER_MAGIC || disk.f_type == XFS_SUPER_MAGIC ||
            disk.f_type == BTRFS_SUPER_MAGIC);
}

/* Seeking (ext4, Btrfs) or reading (XFS) waits for a write(2) that is still copying its data.
 * Writeback write-protects the pages that are mapped. */
int settle_contents(int fd)
{
    char byte;
    if ((lseek(fd, 0, SEEK_DATA) < 0 && errno != ENXIO) || pread(fd, &byte, 1, 0) < 0)
        return -1;
    return sync_file_range(
        fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}
