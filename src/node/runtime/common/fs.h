/* Small file helpers. They return -1 and set errno on failure unless noted otherwise. */
#ifndef SHOAL_RUNTIME_COMMON_FS_H
#define SHOAL_RUNTIME_COMMON_FS_H

#include <stddef.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"

#define FS_PATH_BYTES_MAX 4096

/* Like mkdir -p. */
int fs_create_dirs(const char *path, mode_t mode);
/* Reads at most `size_bytes` - 1 bytes, appends a NUL and returns the count. */
ssize_t fs_read_text(const char *path, char *text, size_t size_bytes);
/* Writes to an existing file, such as a kernel control file, in a single write. */
int fs_put_text(const char *path, const char *text);
/* Creates or replaces a small file without syncing it. */
int fs_write_text(const char *path, const char *text, mode_t mode);
/* Reads a whole file of at most `limit_bytes`. Fails with ERROR_NOT_FOUND, ERROR_LIMIT or
 * ERROR_IO. */
int fs_read_all(const char *path, size_t limit_bytes, struct buf *out, struct error *error);

#endif
