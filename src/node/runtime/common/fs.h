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
/* Creates or replaces a small file without syncing it. */
int fs_write_text(const char *path, const char *text, mode_t mode);

#endif
