/* Turns one directory tree into a copy of another by sending only what differs (proto/volumes.md
 * 2, docs/adr/0083). A delta preserves everything that a stream does (dirtree/stream.h), except
 * that blocks of zeros become holes and access times are updated only along with other changes.
 *
 * An index describes a tree, with a hash for each block. The sender computes a delta from the
 * indexes of both trees. The receiver spools and verifies the delta before it changes its tree.
 *
 * These functions block and need root. Their heap usage does not depend on the size or number of
 * files, apart from hard links. Large tables are mapped from unnamed files in a scratch directory.
 * `cancelled` may always be NULL. */
#ifndef SHOAL_DIRTREE_DELTA_H
#define SHOAL_DIRTREE_DELTA_H

#include "base/time.h"
#include "dirtree/stream.h"
#include "os/space.h"

/* Maximum entries in an index. One ext4 directory can hold this many staged files. */
#define DIRTREE_INDEX_ENTRIES_MAX ((uint64_t)1 << 25)

/* ---- Indexes */

struct dirtree_summary {
    uint64_t digest;          /* As from `dirtree_digest`. */
    uint64_t metadata_digest; /* As from `dirtree_metadata_digest`. */
    uint64_t entries_count;   /* Names below the top directory. */
    /* Estimates the disk usage of a copy: one block for each name, and the blocks that are not all
     * zeros. Only `dirtree_index_summary` provides it. */
    uint64_t used_bytes;
};

struct dirtree_index;

struct dirtree_scan_options {
    int dir_fd;
    int out_fd; /* Receives the index: about 300 bytes per file, and 0.25% of the data. */
    /* An earlier index of the same directory, or NULL. A file that still has the same inode,
     * size and ctime is not read again. */
    const struct dirtree_index *cache;
    /* The tree may change during the scan, so the index is approximate. It is still exact as a
     * cache, even for files that are written through memory mappings. */
    bool is_live;
    /* If not 0: a file whose ctime is later may since have changed without getting another ctime.
     */
    wall_ms_t settled_wall_ms;
    /* If not 0: the tree is in a read-only snapshot of the Btrfs file system that this identifies.
     * The parts of a changed file that still have the same extents are then not read again. */
    uint64_t btrfs_id;
    bool from_disk; /* Drops each file from the page cache first. */
    const atomic_bool *cancelled;
};

int dirtree_scan(const struct dirtree_scan_options *options, struct dirtree_summary *ret_summary,
                 struct error *error);
/* Loads the index in the file `fd`, which must not be modified afterward but may be closed. Fails
 * with ERROR_CORRUPT, whatever the file contains, or with ERROR_LIMIT. */
int dirtree_index_open(int fd, int scratch_fd, struct dirtree_index **ret_index,
                       struct error *error);
struct dirtree_summary dirtree_index_summary(const struct dirtree_index *index);
void dirtree_index_close(struct dirtree_index *index); /* Accepts NULL. */

/* ---- Deltas */

struct dirtree_delta_options {
    int dir_fd;
    const struct dirtree_index *index; /* Describes `dir_fd`. */
    const struct dirtree_index *base;  /* Describes the receiver's tree. */
    int scratch_fd;
    int out_fd;
    /* The tree may have changed since it was indexed. The receiver then gets an approximation. */
    bool is_live;
    const atomic_bool *cancelled;
};

/* Writes the delta. Reads only the blocks that it sends. Fails with ERROR_CONFLICT if they differ
 * from the index, unless the tree is live. */
int dirtree_delta_send(const struct dirtree_delta_options *options, struct error *error);

struct dirtree_spool_options {
    struct dirtree_source source;
    int tree_fd;  /* The tree that the sender's `base` describes. */
    int spool_fd; /* An empty directory on the same file system. */
    /* Fail with ERROR_NO_SPACE if less than this much of the disk would be free. */
    enum space_level free_level;
    bool is_live; /* As for the sender. New files are then not verified. */
    const atomic_bool *cancelled;
};

/* Stores a delta durably, reads it back, and reserves the space to apply it. Does not change the
 * tree's digest, but adds hard links to its files, which last until the spool is removed. Fails
 * with ERROR_CORRUPT if the delta is malformed or incomplete. */
int dirtree_delta_spool(const struct dirtree_spool_options *options, struct error *error);
/* Applies a spooled delta durably, and reads the written blocks back. After an interruption at any
 * point, including a power loss, a further call gives the same result. Neither function touches
 * anything outside the two directories, whatever the delta contains. */
int dirtree_delta_apply(int tree_fd, int spool_fd, struct error *error);

#endif
