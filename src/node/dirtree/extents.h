/* Lists where the data of a file is on a Btrfs file system. See BTRFS_IOC_TREE_SEARCH_V2 and
 * `struct btrfs_file_extent_item` in the kernel's include/uapi/linux/btrfs{,_tree}.h. Unlike
 * FIEMAP, this gives each extent's generation, and takes no time to find out what shares it. It
 * needs CAP_SYS_ADMIN, and does not show writes that are only in the page cache. */
#ifndef SHOAL_DIRTREE_EXTENTS_H
#define SHOAL_DIRTREE_EXTENTS_H

#include <stdint.h>
#include <sys/types.h>

/* A range of a file that refers to all or part of an allocation on the disk. */
struct extent {
    uint64_t start_bytes, end_bytes; /* In the file. */
    /* The allocation, which is freed only when no part of it is in use. Both are 0 for data that is
     * stored in the metadata. */
    uint64_t address, allocated_bytes;
    uint64_t skipped_bytes; /* The part of the allocation that precedes the range. */
    /* Equal in two extents only if they have the same data at each offset that both cover, provided
     * that the file is copied on write. 0 if that is not known. */
    uint64_t identity;
    bool is_unwritten; /* Preallocated. It reads as zeros. */
};

struct extents;

struct extents *extents_new(int fd, ino_t inode);
void extents_free(struct extents *extents);
/* Returns 1 and the next extent in the order of the file, 0 at the end, or -1 with errno set. Holes
 * have no extents. */
int extents_next(struct extents *extents, struct extent *ret_extent);

#endif
