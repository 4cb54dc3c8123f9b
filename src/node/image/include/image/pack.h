/* Layer operations for image builders, independent of a store: packing a directory into a layer,
 * and unpacking an archive into a directory. */
#ifndef SHOAL_IMAGE_PACK_H
#define SHOAL_IMAGE_PACK_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "image/image.h"
#include "image/reference.h"

#define IMAGE_CREATED_LAYER_TYPE "application/vnd.oci.image.layer.v1.tar+zstd"

struct image_created_layer {
    char diff_id[IMAGE_DIGEST_BYTES_MAX]; /* Digest of the uncompressed tar. */
    char digest[IMAGE_DIGEST_BYTES_MAX];  /* Digest of the zstd-compressed tar. */
    uint64_t size_bytes;                  /* Compressed size. */
};

/* Packs an overlayfs upperdir into a layer (OCI image-spec 1.1 layer.md), including whiteouts,
 * opaque directories, hard links, owners and file capabilities. Names are sorted and times
 * truncated to seconds, so the output is reproducible. Sockets and devices are skipped. The tree
 * must not change during the call. Fails with ERROR_LIMIT for a path longer than PATH_MAX, more
 * than 256 levels, or more than about a million files. */
int image_create_layer(int dir_fd, int out_fd, struct image_created_layer *ret_layer,
                       struct error *error);

/* Returns true if the file starts like a tar, either plain or compressed with gzip, bzip2, xz or
 * zstd. */
bool image_is_archive(int fd);
/* Unpacks an archive into the empty directory `dir_fd`, with the same safety checks as for a
 * layer. `ret_implied` receives the NUL-terminated paths of the directories that have no entry of
 * their own. It may be NULL; otherwise, free it even after a failure. */
int image_unpack_archive(int fd, int dir_fd, struct buf *ret_implied, struct error *error);

#endif
