/* Streams a directory tree, for volumes that move to another node (proto/volumes.md 2). It
 * preserves owners, modes, nanosecond times, extended attributes (including ACLs and file
 * capabilities), hard links, symbolic links, holes, FIFOs, sockets and devices, under any name and
 * at any depth. Inode flags (chattr(1)) and SELinux labels are specific to a node and are not sent.
 *
 * The digest covers all of that except access times and the difference between holes and zeros. It
 * does not depend on the order of directory entries. It detects faults, not forgery.
 *
 * These functions block, and need root for trees with files of other users. Nothing else may write
 * to the tree meanwhile. */
#ifndef SHOAL_DIRTREE_STREAM_H
#define SHOAL_DIRTREE_STREAM_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "os/space.h"

/* Maximum number of hard-linked files in a tree. The sender needs up to 72 bytes for each. */
#define DIRTREE_LINKED_FILES_MAX ((size_t)1 << 22)
/* The error message for a received tree that does not have the sender's digest. */
#define DIRTREE_COPY_DIFFERS                                                                       \
    "the copy differs from the original: the target's disk is faulty, or its file system cannot "  \
    "store the timestamps or attributes of the files"

/* Writes the directory `dir_fd` and everything below it to `out_fd`. If anything cannot be read,
 * ends the stream with an error record and fails. `ret_digest` is never 0. */
int dirtree_send(int dir_fd, int out_fd, uint64_t *ret_digest, struct error *error);

/* Computes only the digest. Drops each file from the page cache first, so that after a sync it
 * reads what is on disk. `cancelled` may be NULL. */
int dirtree_digest(int dir_fd, const atomic_bool *cancelled, uint64_t *ret_digest,
                   struct error *error);
/* Like `dirtree_digest`, but fails with ERROR_TIMEOUT after about `time_ms_max`. */
int dirtree_digest_within(int dir_fd, uint32_t time_ms_max, const atomic_bool *cancelled,
                          uint64_t *ret_digest, struct error *error);
/* Computes a digest of everything except the contents of files, which it does not read. */
int dirtree_metadata_digest(int dir_fd, const atomic_bool *cancelled, uint64_t *ret_digest,
                            struct error *error);

struct dirtree_source {
    /* Returns the next piece of the stream, valid until the next call. An empty piece marks the
     * end. */
    int (*read)(void *context, struct bytes *ret_piece, struct error *error);
    void *context;
};

struct dirtree_receive_options {
    struct dirtree_source source;
    int to_fd;    /* An empty directory. */
    int links_fd; /* A scratch directory on the same file system; the caller removes it. */
    /* Fail with ERROR_NO_SPACE if less than this much of the disk is free. */
    enum space_level free_level;
};

/* Creates the tree in `to_fd` and returns the sender's digest. Does not sync. Touches nothing
 * outside the two directories, whatever the stream contains. Fails with ERROR_CORRUPT if the stream
 * is malformed or incomplete. After a failure, part of the tree exists. */
int dirtree_receive(const struct dirtree_receive_options *options, uint64_t *ret_digest,
                    struct error *error);

#endif
