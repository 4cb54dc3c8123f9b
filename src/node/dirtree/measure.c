/* Measures the disk usage of a tree, counting a file with several hard links once. */
#include <stdckdint.h>

#include "dirtree/dirtree.h"
#include "os/clock.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

/* Adds an entry's size. A hard-linked file is visited once per link, so each visit adds its size
 * divided by the link count. */
static bool add(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct dirtree_size *size = context;
    uint64_t links_count = S_ISDIR(status->st_mode) || status->st_nlink == 0 ? 1 : status->st_nlink;
    size->bytes += (uint64_t)status->st_blocks * 512 / links_count;
    uint64_t length_bytes = S_ISREG(status->st_mode) ? (uint64_t)status->st_size / links_count : 0;
    if (ckd_add(&size->apparent_bytes, size->apparent_bytes, length_bytes))
        size->apparent_bytes = UINT64_MAX;
    size->files_count++;
    const uint64_t changed_wall_ms =
        (uint64_t)status->st_ctim.tv_sec * 1000 + (uint64_t)status->st_ctim.tv_nsec / 1000000;
    if (changed_wall_ms > size->changed_wall_ms)
        size->changed_wall_ms = changed_wall_ms;
    return true;
}

void dirtree_measure(int dir_fd, const char *name, uint32_t time_ms_max, struct dirtree_size *size)
{
    struct stat status;
    const struct tree_visitor visitor = {.visit = add, .context = size};
    uint64_t end_ms = monotonic_ms() + time_ms_max;
    int fd = open_beneath(dir_fd, name, O_DIRECTORY);
    if (fd < 0)
        return;
    if (fstat(fd, &status) == 0)
        (void)add(size, fd, name, &status);
    if (!tree_walk(fd, end_ms, &visitor))
        size->is_incomplete = true;
}
