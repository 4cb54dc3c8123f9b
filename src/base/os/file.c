/* Blocking helpers that read and write files. */
#include "os/file.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "os/platform.h"

int file_read(int dir_fd, const char *path, int flags, size_t limit_bytes, struct buf *out,
              struct error *error)
{
    uint8_t chunk[16384];
    ssize_t count = sizeof(chunk);
    int fd = file_open_for_reading(dir_fd, path, flags);
    while (fd >= 0 && count == sizeof(chunk) && out->size_bytes <= limit_bytes && !out->overflowed)
        if ((count = fd_read_full(fd, chunk, sizeof(chunk))) > 0)
            buf_append(out, chunk, (size_t)count);
    fd_close(fd);
    if (fd < 0 || count < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    if (out->size_bytes > limit_bytes || out->overflowed)
        return error_set(error, ERROR_LIMIT, "%s is larger than %zu bytes", path, limit_bytes);
    return 0;
}

int file_read_optional(const char *path, size_t limit_bytes, struct buf *out, struct error *error)
{
    if (access(path, F_OK) < 0 && errno == ENOENT)
        return 0;
    return file_read(AT_FDCWD, path, 0, limit_bytes, out, error);
}

ssize_t file_read_string(int dir_fd, const char *path, char *ret_string, size_t size_bytes)
{
    fd_auto_t fd = file_open_for_reading(dir_fd, path, O_NONBLOCK);
    ssize_t count = fd < 0 ? -1 : read(fd, ret_string, size_bytes - 1);
    ret_string[count > 0 ? count : 0] = '\0';
    return count;
}

int file_write_setting(const char *path, const char *value)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    ssize_t count = fd < 0 ? -1 : write(fd, value, strlen(value));
    fd_close(fd);
    if (count >= 0 && (size_t)count < strlen(value))
        errno = ENOSPC;
    return count == (ssize_t)strlen(value) ? 0 : -1;
}

int directory_sync(const char *path)
{
    fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? -1 : fsync(fd);
}

int fd_write_all(int fd, const void *data, size_t size_bytes)
{
    for (size_t done_bytes = 0; done_bytes < size_bytes;) {
        ssize_t count = write(fd, (const char *)data + done_bytes, size_bytes - done_bytes);
        if (count < 0 && errno != EINTR)
            return -1;
        done_bytes += count > 0 ? (size_t)count : 0;
    }
    return 0;
}

int fd_write_all_at(int fd, const void *data, size_t size_bytes, uint64_t offset_bytes)
{
    for (size_t done_bytes = 0; done_bytes < size_bytes;) {
        ssize_t count = pwrite(fd, (const char *)data + done_bytes, size_bytes - done_bytes,
                               (off_t)(offset_bytes + done_bytes));
        if (count < 0 && errno != EINTR)
            return -1;
        done_bytes += count > 0 ? (size_t)count : 0;
    }
    return 0;
}

ssize_t fd_read_full(int fd, void *ret_data, size_t size_bytes)
{
    size_t done_bytes = 0;
    for (ssize_t count = 1; done_bytes < size_bytes && count != 0;) {
        count = read(fd, (char *)ret_data + done_bytes, size_bytes - done_bytes);
        if (count < 0 && errno != EINTR)
            return -1;
        done_bytes += count > 0 ? (size_t)count : 0;
    }
    return (ssize_t)done_bytes;
}
