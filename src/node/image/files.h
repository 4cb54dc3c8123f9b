/* File access confined to a directory descriptor, never crossing a symbolic link, a mount or "..".
 * Functions without an `error` parameter return -1 and set errno. */
#ifndef SHOAL_IMAGE_FILES_H
#define SHOAL_IMAGE_FILES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"
#include "os/file.h"

/* openat2(2) with RESOLVE_BENEATH | NO_SYMLINKS | NO_MAGICLINKS | NO_XDEV (Linux 5.6). `path` is
 * relative, "." is the directory itself. O_CLOEXEC and O_NOFOLLOW are added. A symbolic link
 * anywhere gives ELOOP. */
int files_open_beneath(int dir_fd, const char *path, int flags, mode_t mode);

/* Reads a whole regular file below `dir_fd`. Fails with ERROR_LIMIT above `size_bytes_max`. */
int files_read(int dir_fd, const char *path, size_t size_bytes_max, struct buf *contents,
               struct error *error);

/* Creates and syncs file `name` in `dir_fd`. The file must not exist. */
int files_create(int dir_fd, const char *name, const void *data, size_t size_bytes,
                 struct error *error);

/* Like fd_write_all_at(), for a file that will be synced later. Starts the writeback of a large
 * file as it grows, so that the sync has little left to do. */
int files_write_behind(int fd, const void *data, size_t size_bytes, uint64_t offset_bytes);

/* Opens a directory below `dir_fd`, creating it if necessary. */
int files_open_dir(int dir_fd, const char *name, mode_t mode);

#endif
