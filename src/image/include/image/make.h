/*
 * Layers outside of a store, for whoever makes images: a directory as a layer, an archive as a
 * directory.
 */
#ifndef SHOAL_IMAGE_MAKE_H
#define SHOAL_IMAGE_MAKE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "image/image.h"
#include "image/reference.h"

#define IMAGE_MADE_LAYER_TYPE "application/vnd.oci.image.layer.v1.tar+zstd"

struct image_made_layer {
    char diff_id[IMAGE_DIGEST_BYTES_MAX]; /* of the tar */
    char digest[IMAGE_DIGEST_BYTES_MAX];  /* of what was written: the tar compressed by zstd */
    uint64_t size_bytes;                  /* of what was written */
};

/*
 * Writes what overlayfs left in an upperdir as a layer (OCI image-spec 1.1 layer.md): whiteouts,
 * opaque directories, hard links, owners, file capabilities. Names in order and times in whole
 * seconds, so that the same tree gives the same layer. Sockets and devices are left out. Nothing
 * may write to the tree meanwhile. ERROR_LIMIT: a path longer than PATH_MAX, more than 256 levels,
 * or more than about a million files.
 */
int image_make_layer(int dir_fd, int out_fd, struct image_made_layer *ret_layer,
                     struct error *error);

#define IMAGE_TAR_BLOCK_BYTES 512

/* A member of a tar. */
struct image_tar_entry {
    char type;        /* '0' file, '1' hard link, '2' symbolic link, '5' directory, '6' pipe */
    const char *path; /* the header holds 100 bytes of it and of `link` */
    const char *link; /* where a link leads; NULL: none */
    uint32_t mode, uid, gid;
    int64_t time_s;
    uint64_t size_bytes;
};

/* Its header (POSIX.1-2017 pax, "ustar Interchange Format"). Numbers too large for it are binary,
 * as GNU tar has them. */
void image_tar_header(const struct image_tar_entry *entry,
                      uint8_t header[static IMAGE_TAR_BLOCK_BYTES]);

/* Is this file a tar, plain or compressed by gzip or zstd? Reads its beginning. */
bool image_is_archive(int fd);
/* Unpacks one into the empty directory `dir_fd`, as safely as a layer. */
int image_unpack_archive(int fd, int dir_fd, struct error *error);

#endif
