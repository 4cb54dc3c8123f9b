/* Reads files of an image as a container would see them, honoring whiteouts, opaque directories and
 * symbolic links like overlayfs, and never escaping the layers. */
#ifndef SHOAL_IMAGE_LAYER_ROOTFS_H
#define SHOAL_IMAGE_LAYER_ROOTFS_H

#include <limits.h>
#include <stddef.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/error.h"
#include "image/image.h"

/* The attributes that mark an opaque directory, for overlayfs without and with "userxattr". */
#define ROOTFS_OPAQUE      "trusted.overlay.opaque"
#define ROOTFS_USER_OPAQUE "user.overlay.opaque"
/* Returns the one that this process can use. */
const char *rootfs_opaque_attribute(void);

/* Reads the file at `path`, which is absolute within the image. Fails with ERROR_NOT_FOUND,
 * ERROR_INVALID if it is not a regular file, or ERROR_LIMIT above `size_bytes_max`. */
int rootfs_read(const struct image *image, const char *path, size_t size_bytes_max,
                struct buf *contents, struct error *error);

/* The type of file that the merged layers have at a path. */
enum rootfs_found { ROOTFS_NOTHING, ROOTFS_DIRECTORY, ROOTFS_LINK, ROOTFS_OTHER };

/* Looks up the relative `path` in `layer_fds` (topmost first) without following links. `ret_status`
 * and `ret_layer_fd` refer to the topmost layer that has it. */
enum rootfs_found rootfs_lookup(const int *layer_fds, size_t layers_count, const char *path,
                                struct stat *ret_status, int *ret_layer_fd);
int rootfs_read_link(int dir_fd, const char *path, char ret_target[static PATH_MAX],
                     struct error *error);
/* Returns true if this layer directory hides the lower layers. */
bool rootfs_is_opaque(int dir_fd);

#endif
