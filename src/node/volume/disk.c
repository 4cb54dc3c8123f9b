#include "volume/disk.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/stat.h>

#include "os/file.h"
#include "src/node/volume/volume_internal.h"

#define SPARE            "spare"
#define SPARE_FILE_BYTES ((uint64_t)16 << 10)
/* A pod with one container and a service account needs about half as many inodes. */
#define POD_FILES_COUNT   64
#define SPARE_FILES_COUNT (4 * POD_FILES_COUNT)

bool volume_disk_space(const char *data_dir, struct space *ret_space)
{
    struct error missing = ERROR_INIT;
    struct stat volumes, data;
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, &missing);
    if (fd < 0 || space_of_fd(fd, ret_space) != 0)
        *ret_space = (struct space){.total_bytes = 0};
    return fd >= 0 && fstat(fd, &volumes) == 0 && stat(data_dir, &data) == 0 &&
           volumes.st_dev == data.st_dev;
}

struct dirtree_size volume_disk_measure(const char *data_dir, uint32_t time_ms_max)
{
    struct error missing = ERROR_INIT;
    struct dirtree_size size = {.bytes = 0};
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, &missing);
    if (fd >= 0)
        dirtree_measure(fd, ".", time_ms_max, &size);
    return size;
}

/* ---- Spare space. The files are numbered from 0, and the highest are removed first. */

static const char *spare_name(unsigned number, char name[static 16])
{
    snprintf(name, 16, "%u", number);
    return name;
}

void volume_spare_keep(const char *data_dir)
{
    struct error ignored = ERROR_INIT;
    struct space space;
    char name[16];
    if (space_of_path(data_dir, &space) != 0 ||
        !space_keeps_bytes(&space, SPACE_IMAGES, SPARE_FILES_COUNT * SPARE_FILE_BYTES) ||
        !space_keeps_files(&space, SPACE_IMAGES))
        return;
    fd_auto_t dir_fd = volume_open_below(data_dir, SPARE, true, &ignored);
    if (dir_fd < 0 || faccessat(dir_fd, spare_name(SPARE_FILES_COUNT - 1, name), F_OK, 0) == 0)
        return;
    for (unsigned i = 0; i < SPARE_FILES_COUNT; i++) {
        fd_auto_t fd = openat(dir_fd, spare_name(i, name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (fd < 0 || posix_fallocate(fd, 0, SPARE_FILE_BYTES) != 0)
            return;
    }
}

void volume_spare_release(const char *data_dir)
{
    struct error missing = ERROR_INIT;
    struct space space;
    char name[16];
    if (space_of_path(data_dir, &space) != 0 ||
        (space.free_bytes >= POD_FILES_COUNT * SPARE_FILE_BYTES / 2 &&
         (space.total_files == 0 || space.free_files >= POD_FILES_COUNT)))
        return;
    fd_auto_t dir_fd = volume_open_below(data_dir, SPARE, false, &missing);
    unsigned removed_count = 0;
    for (unsigned i = SPARE_FILES_COUNT; dir_fd >= 0 && i > 0 && removed_count < POD_FILES_COUNT;
         i--)
        removed_count += unlinkat(dir_fd, spare_name(i - 1, name), 0) == 0;
}
