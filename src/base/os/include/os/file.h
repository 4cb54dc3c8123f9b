/* Reads and writes files. All of these functions block. `dir_fd` and `path` are as for openat(2).
 * Functions without a `struct error` return -1 and set errno on failure. */
#ifndef SHOAL_OS_FILE_H
#define SHOAL_OS_FILE_H

#include <fcntl.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"

/* Appends a whole file to `out`. `flags` are added to O_RDONLY | O_CLOEXEC. Fails with ERROR_LIMIT
 * if `out` would exceed `limit_bytes` or its own limit, or else with the code for errno, such as
 * ERROR_NOT_FOUND. After a failure, `out` may hold part of the file. */
int file_read(int dir_fd, const char *path, int flags, size_t limit_bytes, struct buf *out,
              struct error *error);
/* Like file_read(), but treats a missing file as an empty one. */
int file_read_optional(const char *path, size_t limit_bytes, struct buf *out, struct error *error);
/* Reads up to `size_bytes` - 1 bytes with one read(2) and returns their number. `ret_string` is
 * NUL-terminated, and empty after a failure. A FIFO or a file lease does not block the call. */
ssize_t file_read_string(int dir_fd, const char *path, char *ret_string, size_t size_bytes);
/* Writes to an existing file with one write(2), as files in /proc and /sys require. */
int file_write_setting(const char *path, const char *value);
/* Makes the renames and new entries in a directory survive a power loss. */
int directory_sync(const char *path) __attribute__((warn_unused_result));

/* Writes all of `data`, continuing after short writes and EINTR. */
int fd_write_all(int fd, const void *data, size_t size_bytes);
/* Like fd_write_all(), but writes at `offset_bytes` with pwrite(2). */
int fd_write_all_at(int fd, const void *data, size_t size_bytes, uint64_t offset_bytes);
/* Reads until `size_bytes` or the end of the file, and returns the number of bytes read. */
ssize_t fd_read_full(int fd, void *ret_data, size_t size_bytes);
/* Closes `fd` unless it is negative. Preserves errno. */
void fd_close(int fd);
/* The type of a local descriptor that is passed to fd_close() when it goes out of scope. */
#define fd_auto_t __attribute__((cleanup(fd_close_at))) int
void fd_close_at(const int *fd);

#endif
