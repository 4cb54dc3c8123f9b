/* Renames volumes. No data is replaced or removed. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "os/file.h"
#include "volume_internal.h"

/* Bounds the search for a free name. */
#define OLD_COPIES_MAX 10000

bool volume_has_data(int dir_fd, const char *name)
{
    char path[VOLUME_NAME_BYTES_MAX + 64];
    struct stat status;
    (void)snprintf(path, sizeof(path), "%s/" DATA, name);
    return fstatat(dir_fd, path, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Tries each number in turn. No volume is overwritten, because renameat(2) fails if the target
 * directory is not empty. */
int volume_rename_aside(int from_fd, const char *from, int volumes_fd, const char *name)
{
    for (unsigned i = 1; i <= OLD_COPIES_MAX; i++) {
        char to[VOLUME_NAME_BYTES_MAX];
        (void)snprintf(to, sizeof(to), "%.200s-old-%u", name, i);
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
    (void)snprintf(about, sizeof(about), "%s/" ABOUT, name);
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
    if (result == 0 && strcmp(from, to) != 0 && (replace(fd, from, to) < 0 || fsync(fd) < 0))
        result = error_set_errno(error, errno, "cannot rename volume %s to %s", from, to);
    (void)close(fd);
    return result;
}

/* ---- Exchanges */

/* The contents of ORIGIN. Replicas reject a directory that was replaced by accident. This record
 * makes them treat both directories of an exchange as the one that they have been following. */
struct origin_record {
    uint64_t directories[2];
    uint64_t origin;
};

/* Includes the birth time, because inode numbers are reused. */
static uint64_t identify_directory(int dir_fd, const char *name)
{
    struct statx status = {.stx_mask = 0};
    (void)statx(dir_fd, name, AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &status);
    return hash64_pair(status.stx_ino,
                       hash64_pair((uint64_t)status.stx_btime.tv_sec, status.stx_btime.tv_nsec));
}

static uint64_t origin_of(int dir_fd, const char *path, uint64_t directory)
{
    struct origin_record record;
    int fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC);
    bool is_recorded = fd >= 0 && read(fd, &record, sizeof(record)) == (ssize_t)sizeof(record) &&
                       (record.directories[0] == directory || record.directories[1] == directory);
    fd_close(fd);
    return is_recorded ? record.origin : directory;
}

uint64_t volume_origin(int dir_fd, const char *path, int data_fd)
{
    return origin_of(dir_fd, path, identify_directory(data_fd, ""));
}

/* The marker keeps a repeated request from exchanging the data back. */
static int exchange_data(int from_fd, int to_fd)
{
    struct origin_record record = {
        .directories = {identify_directory(to_fd, DATA), identify_directory(from_fd, DATA)}};
    record.origin = origin_of(to_fd, ORIGIN, record.directories[0]);
    int marker_fd = openat(from_fd, "exchanged", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (marker_fd < 0)
        return -1;
    (void)close(marker_fd);
    if (volume_write_file(to_fd, ORIGIN, (struct bytes){(const uint8_t *)&record, sizeof(record)}) <
            0 ||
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
        (void)error_set(error, ERROR_CONFLICT, "the data of volume %s was exchanged already", from);
    else if (result < 0)
        (void)error_set_errno(error, errno, "cannot exchange the data of volumes %s and %s", from,
                              to);
    fd_close(to_fd);
    fd_close(from_fd);
    (void)close(fd);
    return result;
}
