/* Renames volumes. No data is replaced or removed. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/volume/volume_internal.h"

/* Bounds the search for a free name. */
#define OLD_COPIES_MAX 10000

bool volume_has_data(int dir_fd, const char *name)
{
    char path[VOLUME_NAME_BYTES_MAX + 64];
    struct stat status;
    TEXT_FORMAT(path, "%s/" DATA, name);
    return fstatat(dir_fd, path, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Tries each number in turn. No volume is overwritten, because renameat(2) fails if the target
 * directory is not empty. */
int volume_rename_aside(int from_fd, const char *from, int volumes_fd, const char *name)
{
    for (unsigned i = 1; i <= OLD_COPIES_MAX; i++) {
        char to[VOLUME_NAME_BYTES_MAX];
        TEXT_FORMAT(to, "%.200s-old-%u", name, i);
        if (renameat(from_fd, from, volumes_fd, to) == 0)
            return 0;
        if (errno != ENOTEMPTY && errno != EEXIST && errno != ENOTDIR)
            break;
    }
    return -1;
}

int volume_vacate(int volumes_fd, const char *name)
{
    char about[VOLUME_NAME_BYTES_MAX + 64];
    TEXT_FORMAT(about, "%s/" ABOUT, name);
    /* A manifest without data is not worth keeping. */
    if (!volume_has_data(volumes_fd, name) && errno == ENOENT) {
        (void)unlinkat(volumes_fd, about, 0);
        if (unlinkat(volumes_fd, name, AT_REMOVEDIR) == 0 || errno == ENOENT)
            return 0;
    }
    return volume_rename_aside(volumes_fd, name, volumes_fd, name);
}

static int replace(int volumes_fd, const char *from, const char *to)
{
    if (volume_has_data(volumes_fd, to) &&
        renameat2(volumes_fd, from, volumes_fd, to, RENAME_EXCHANGE) == 0) {
        /* The old data of `to` is now called `from`. Rename it; on failure it keeps that name. */
        (void)volume_rename_aside(volumes_fd, from, volumes_fd, to);
        return 0;
    }
    return volume_vacate(volumes_fd, to) < 0 ? -1 : renameat(volumes_fd, from, volumes_fd, to);
}

int volume_rename(const char *data_dir, const char *from, const char *to, struct error *error)
{
    if (!volume_is_name(from) || !volume_is_name(to))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s or %s", from, to);
    int fd = volume_open_below(data_dir, VOLUMES, false, error);
    if (fd < 0)
        return -1;
    int result = volume_has_data(fd, from)
                     ? volume_note_created(data_dir, to, error)
                     : error_set(error, ERROR_NOT_FOUND, "volume %s not found", from);
    if (result == 0 && !string_equal(from, to) && (replace(fd, from, to) < 0 || fsync(fd) < 0))
        result = error_set_errno(error, errno, "cannot rename volume %s to %s", from, to);
    close(fd);
    return result;
}

/* ---- Exchanges */

#define EXCHANGED "exchanged"

/* Includes the birth time, because inode numbers are reused. */
uint64_t volume_identify_directory(int dir_fd, const char *path)
{
    struct statx status = {.stx_mask = 0};
    (void)statx(dir_fd, path, 0, STATX_INO | STATX_BTIME, &status);
    return hash64_pair(status.stx_ino,
                       hash64_pair((uint64_t)status.stx_btime.tv_sec, status.stx_btime.tv_nsec));
}

/* ORIGIN is a sibling of the data, and has its inode number and its origin. The birth time is of no
 * use there, because Btrfs can change it when it replays its log after a power failure. */
uint64_t volume_origin(int dir_fd, const char *path)
{
    char file[VOLUME_NAME_BYTES_MAX];
    struct stat data;
    uint64_t stored[2];
    TEXT_FORMAT(file, "%s/../" ORIGIN, path);
    fd_auto_t fd = openat(dir_fd, file, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, stored, sizeof(stored)) == (ssize_t)sizeof(stored) &&
                   fstatat(dir_fd, path, &data, 0) == 0 && stored[0] == data.st_ino
               ? stored[1]
               : volume_identify_directory(dir_fd, path);
}

int volume_set_origin(int root_fd, uint64_t origin)
{
    struct stat data;
    if (fstatat(root_fd, DATA, &data, 0) < 0)
        return -1;
    const uint64_t stored[2] = {data.st_ino, origin};
    return volume_write_file(root_fd, ORIGIN,
                             (struct bytes){(const uint8_t *)stored, sizeof(stored)});
}

/* EXCHANGED identifies the directory that the volume had before the exchange. A crash between
 * writing it and the exchange therefore leaves a volume that can still be exchanged. */
static bool is_exchanged(int volume_fd)
{
    uint64_t before = 0;
    fd_auto_t fd = openat(volume_fd, EXCHANGED, O_RDONLY | O_CLOEXEC);
    bool is_unused = fd < 0 ? errno == ENOENT
                            : read(fd, &before, sizeof(before)) == (ssize_t)sizeof(before) &&
                                  before == volume_origin(volume_fd, DATA);
    return !is_unused;
}

bool volume_was_exchanged(const char *data_dir, const char *name)
{
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    fd_auto_t fd = volumes_fd < 0 ? -1 : volume_open_directory(volumes_fd, name, false);
    return fd >= 0 && is_exchanged(fd);
}

static int exchange_data(int from_fd, int to_fd)
{
    const uint64_t before = volume_origin(from_fd, DATA);
    if (is_exchanged(from_fd)) {
        errno = EEXIST;
        return -1;
    }
    if (volume_write_file(from_fd, EXCHANGED,
                          (struct bytes){(const uint8_t *)&before, sizeof(before)}) < 0 ||
        renameat2(from_fd, DATA, to_fd, DATA, RENAME_EXCHANGE) < 0)
        return -1;
    return fsync(from_fd) < 0 ? -1 : fsync(to_fd);
}

int volume_exchange(const char *data_dir, const char *from, const char *to, struct error *error)
{
    if (!volume_is_name(from) || !volume_is_name(to))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s or %s", from, to);
    int fd = volume_open_below(data_dir, VOLUMES, false, error);
    if (fd < 0)
        return -1;
    int from_fd = openat(fd, from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int to_fd = from_fd < 0 ? -1 : openat(fd, to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int result = to_fd < 0 ? -1 : exchange_data(from_fd, to_fd);
    if (result < 0 && errno == EEXIST)
        error_set(error, ERROR_CONFLICT, VOLUME_EXCHANGED, from);
    else if (result < 0)
        error_set_errno(error, errno, "cannot exchange the data of volumes %s and %s", from, to);
    fd_close(to_fd);
    fd_close(from_fd);
    close(fd);
    return result;
}
