/* Measures the space of a file system like df(1): blocks that are reserved for root are neither
 * used nor free. Every threshold then agrees with the "Use%" that an administrator sees. */
#ifndef SHOAL_OS_SPACE_H
#define SHOAL_OS_SPACE_H

#include <stdbool.h>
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

/* Returns whether `percent` of the bytes would still be free after writing `size_bytes`. */
bool space_keeps_bytes(const struct space *space, unsigned percent, uint64_t size_bytes);
/* Returns whether `percent` of the inodes are free. */
bool space_keeps_files(const struct space *space, unsigned percent);

#endif
