/* Measures the space of a file system like df(1): blocks that are reserved for root are neither
 * used nor free. Every threshold then agrees with the "Use%" that an administrator sees. */
#ifndef SHOAL_OS_SPACE_H
#define SHOAL_OS_SPACE_H

#include <stdint.h>

struct space {
    uint64_t total_bytes; /* Used plus free. 0 without a limit, as on some tmpfs. */
    uint64_t free_bytes;
    uint64_t total_files; /* 0 if inodes are allocated on demand. */
    uint64_t free_files;
    uint64_t block_bytes; /* Never 0. */
};

/* Measure the file system that holds a path or an open file. Return 0, or -1 with the errno of
 * statvfs(3). */
int space_of_path(const char *path, struct space *ret_space);
int space_of_fd(int fd, struct space *ret_space);

/* Each file system has one reserve (docs/adr/0266). A level is the free space that a kind of work
 * must leave, in tenths of the reserve. As a disk fills, the work at higher levels stops first. */
enum space_level {
    SPACE_NONE = 0,
    SPACE_LAST = 1,      /* Log directories, and copies into a file system of their own. */
    SPACE_CRITICAL = 5,  /* Allocating a trimmed image again. For inodes, disk pressure. */
    SPACE_PODS = 10,     /* Below it, the node has disk pressure. */
    SPACE_COPIES = 12,   /* Snapshots, restores, moves, downloads and retained logs. */
    SPACE_IMAGES = 15,   /* Below it, unused images are removed. */
    SPACE_AMPLE = 20,    /* Space that no data needs yet, new replicas and prefetched images. */
    SPACE_PREFETCH = 25, /* Prefetching more images. */
};

/* Ends a message about a level. */
#define SPACE_TOO_LITTLE "would leave too little of the disk free (see --disk-reserve)"

/* Replaces the default reserve, which is a tenth of a file system and at most 10 GiB. No file
 * system reserves more than a third. Call this before any thread starts. */
void space_set_reserve(uint64_t size_bytes);
uint64_t space_level_bytes(uint64_t total_bytes, enum space_level level);
uint64_t space_level_files(uint64_t total_files, enum space_level level);

/* Returns the bytes that are free above `level`. */
uint64_t space_available_bytes(const struct space *space, enum space_level level);
/* Returns whether `level` would still be free after writing `size_bytes`. */
bool space_keeps_bytes(const struct space *space, enum space_level level, uint64_t size_bytes);
bool space_keeps_files(const struct space *space, enum space_level level);

#endif
