#include "os/space.h"

#include <sys/statvfs.h>

static struct space convert_statvfs(const struct statvfs *info)
{
    uint64_t block_bytes = info->f_frsize > 0 ? info->f_frsize : 1;
    /* Some network file systems report more free blocks than they have. */
    uint64_t used_count = info->f_blocks > info->f_bfree ? info->f_blocks - info->f_bfree : 0;
    return (struct space){.total_bytes = (used_count + info->f_bavail) * block_bytes,
                          .free_bytes = info->f_bavail * block_bytes,
                          .total_files = info->f_files,
                          .free_files = info->f_favail,
                          .block_bytes = block_bytes};
}

int space_of_path(const char *path, struct space *ret_space)
{
    struct statvfs info;
    if (statvfs(path, &info) < 0)
        return -1;
    *ret_space = convert_statvfs(&info);
    return 0;
}

int space_of_fd(int fd, struct space *ret_space)
{
    struct statvfs info;
    if (fstatvfs(fd, &info) < 0)
        return -1;
    *ret_space = convert_statvfs(&info);
    return 0;
}

bool space_keeps_bytes(const struct space *space, unsigned percent, uint64_t size_bytes)
{
    return space->total_bytes == 0 ||
           (space->free_bytes >= size_bytes &&
            space->free_bytes - size_bytes >= space->total_bytes / 100 * percent);
}

bool space_keeps_files(const struct space *space, unsigned percent)
{
    return space->free_files >= space->total_files / 100 * percent;
}
