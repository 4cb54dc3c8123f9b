/* A mirror's directory has three subdirectories:
 *
 * - data: the copy
 * - links/ID: one more link to the copy of each source file that has several
 * - spare/ID: what was removed from the copy. If the source was only renamed, its copy moves back.
 *
 * ID is the device and inode number of the source. */
#ifndef SHOAL_DIRTREE_MIRROR_INTERNAL_H
#define SHOAL_DIRTREE_MIRROR_INTERNAL_H

#include <sys/stat.h>

#include "base/tree.h"
#include "dirtree/mirror.h"

/* Records which source inode an inode of the copy mirrors. The key is the inode of the copy, so an
 * entry is overwritten before a reused number could make it wrong. */
struct mirror_entry {
    RB_ENTRY(mirror_entry) by_inode;
    ino_t inode;
    dev_t source_device;
    ino_t source_inode;
    /* The source's ctime, if any later change is certain to alter it or the size. Otherwise 0. */
    uint64_t settled_ctime_ns;
    off_t settled_size_bytes;
    uint64_t pass_number; /* The last pass that visited the source. */
    struct piece_hashes
        *hashes; /* Owned; see update.h. NULL for a small file, and with reflinks. */
};

struct dirtree_mirror {
    int copy_fd, links_fd, spare_fd;
    bool has_reflinks;
    uint64_t hash_seed; /* Random, so that nobody can choose data that is taken for unchanged. */
    RB_HEAD(mirror_entries, mirror_entry) entries;
    size_t entries_count;
    uint64_t pass_number;
    bool was_complete;      /* The last pass visited the whole source. */
    uint64_t discard_count; /* Names the spare files that are not to be reused. */
};

/* Returns NULL if the inode has no entry. */
struct mirror_entry *mirror_find(struct dirtree_mirror *mirror, ino_t inode);
/* Creates or resets the inode's entry. Returns NULL with errno EMLINK if there are too many. */
struct mirror_entry *mirror_add(struct dirtree_mirror *mirror, ino_t inode,
                                const struct stat *source);

#endif
