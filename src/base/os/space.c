/* Measures the space of a file system as df(1) does. */
#include "os/space.h"

#include <sys/statvfs.h>

#define RESERVE_FILES_MAX 1000000

static uint64_t reserve_bytes_max = (uint64_t)10 << 30, reserve_divisor = 10;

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

void space_set_reserve(uint64_t size_bytes)
{
    reserve_bytes_max = size_bytes;
    reserve_divisor = 3;
}

static uint64_t scale_reserve(uint64_t share, uint64_t max, enum space_level level)
{
    return (share < max ? share : max) / SPACE_PODS * level;
}

uint64_t space_level_bytes(uint64_t total_bytes, enum space_level level)
{
    return scale_reserve(total_bytes / reserve_divisor, reserve_bytes_max, level);
}

uint64_t space_level_files(uint64_t total_files, enum space_level level)
{
    return scale_reserve(total_files / 10, RESERVE_FILES_MAX, level);
}

uint64_t space_available_bytes(const struct space *space, enum space_level level)
{
    const uint64_t kept_bytes = space_level_bytes(space->total_bytes, level);
    return space->free_bytes > kept_bytes ? space->free_bytes - kept_bytes : 0;
}

bool space_keeps_bytes(const struct space *space, enum space_level level, uint64_t size_bytes)
{
    return space->total_bytes == 0 ||
           (space->free_bytes >= size_bytes &&
            space->free_bytes - size_bytes >= space_level_bytes(space->total_bytes, level));
}

bool space_keeps_files(const struct space *space, enum space_level level)
{
    return space->free_files >= space_level_files(space->total_files, level);
}
