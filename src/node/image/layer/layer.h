/*
 * Unpacks one layer into a directory that overlayfs can use as a lowerdir (OCI image-spec 1.1
 * layer.md; kernel Documentation/filesystems/overlayfs.rst).
 */
#ifndef SHOAL_IMAGE_LAYER_H
#define SHOAL_IMAGE_LAYER_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "image/reference.h"
#include "image/store.h"

struct layer_info {
    char diff_id[IMAGE_DIGEST_BYTES_MAX]; /* Digest of the uncompressed tar. */
    uint64_t size_bytes;                  /* Sum of the file sizes. */
    uint64_t entries_count;
    bool is_root_opaque; /* The layer hides all lower layers. */
};

/* Memory limit for a layer's directory paths, which a malicious tar could make 4 KiB each. Enough
 * for 600,000 typical paths. */
#define LAYER_DIRECTORIES_BYTES_MAX ((size_t)64 << 20)

/* Context for implied directories: parents that have no entry of their own in the layer. The lower
 * layers determine their mode and owner, and whether they are symbolic links. */
struct layer_directories {
    const int *below_fds; /* Roots of the lower layers, topmost first. */
    size_t below_count;   /* 0 if there are no lower layers, or they are not yet known. */
    /* Output: the NUL-terminated paths of implied directories. The caller frees it. */
    struct buf implied;
};

/* Unpacks the tar (plain, gzip or zstd) in `fd` into the empty directory `dir_fd`. `file_digest` is
 * the known digest of `fd`, which for a plain tar serves as the diff ID without rehashing.
 * `bytes_left` is the load's remaining size budget and is decremented. On failure the caller must
 * remove the directory's contents. Workers do the parsing (docs/adr/0219). `cancelled` may be NULL.
 *
 * Fails with ERROR_DENIED if canceled, or if an entry escapes the directory or passes through a
 * file, ERROR_UNSUPPORTED if the file system lacks extended attributes, ERROR_CORRUPT, ERROR_LIMIT
 * or ERROR_NO_SPACE. */
int layer_unpack(int fd, const char *file_digest, int dir_fd,
                 struct layer_directories *implied_context, const struct image_limits *limits,
                 const atomic_bool *cancelled, uint64_t *bytes_left, struct layer_info *ret_info,
                 struct image_strings *warnings, struct error *error);

/* Like layer_unpack(), but in this process, for an archive in a build. It may also use xz or bzip2.
 * Appends to `implied` the NUL-terminated paths of the parent directories that have no entry of
 * their own in the archive. */
int layer_unpack_archive(int fd, int dir_fd, struct buf *implied, const struct image_limits *limits,
                         struct error *error);

/* Computes a layer's diff ID without unpacking it. */
int layer_diff_id(int fd, const struct image_limits *limits, const atomic_bool *cancelled,
                  char ret_diff_id[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

#endif
