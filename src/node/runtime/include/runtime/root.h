/* Resolves paths inside a container's root filesystem, whose symbolic links are untrusted. The
 * kernel does the resolution (openat2(2) with RESOLVE_IN_ROOT), so no path escapes `root_fd`. */
#ifndef SHOAL_RUNTIME_ROOT_H
#define SHOAL_RUNTIME_ROOT_H

#include <sys/types.h>

#define FD_PATH_BYTES_MAX 32

/* Returns an O_PATH descriptor, or -1 with errno set. With `no_links`, fails with ELOOP if any
 * component is a symbolic link. */
int root_open(int root_fd, const char *path, bool no_links);
/* Like root_open(), but creates missing directories (mode 0755, owned by root), including the
 * targets of dangling symbolic links. */
int root_open_dir(int root_fd, const char *path, bool no_links);
/* Like root_open_dir(), but always follows links and creates directories with `mode`. */
int root_create_dir(int root_fd, const char *path, mode_t mode);
/* Opens a file to use as a mount point. Creates an empty one if the file or its link target is
 * missing. */
int root_open_file(int root_fd, const char *path);

/* Formats "/proc/self/fd/N" for system calls that need a path. Returns `text`. */
const char *fd_path(int fd, char text[static FD_PATH_BYTES_MAX]);

#endif
