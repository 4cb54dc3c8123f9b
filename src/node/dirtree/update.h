/* Updates one file of a mirror. On failure, these functions return -1 with errno set. */
#ifndef SHOAL_DIRTREE_UPDATE_H
#define SHOAL_DIRTREE_UPDATE_H

#include <stddef.h>
#include <sys/stat.h>

#include "dirtree/mirror.h"

/* Comparing is limited by memory bandwidth, which a few threads use up. */
#define UPDATE_THREADS_MAX 4
/* The two pieces that a thread compares fit in its CPU's cache. */
#define UPDATE_PIECE_BYTES ((size_t)128 << 10)

/* The hash of each of the first `count` pieces of a copy, or 0 where it is not known. A piece whose
 * source has that hash is skipped without reading the copy, which halves the reads of a pass. */
struct piece_hashes {
    size_t count;
    uint64_t values[];
};

struct updater {
    const struct dirtree_pass *pass;
    struct dirtree_pass_cost cost;
    unsigned threads_count;
    char *buffers; /* Two pieces for each thread. */
    uint64_t hash_seed;
    struct piece_hashes *hashes; /* Of the file that `update_contents` works on. May be NULL. */
};

void updater_init(struct updater *updater, const struct dirtree_pass *pass, uint64_t hash_seed);
void updater_fini(struct updater *updater);

/* Fails with ECANCELED or ETIMEDOUT if the pass must stop. */
int update_check_time(const struct dirtree_pass *pass);
/* Fails with ENOSPC if the file system of `fd` has too little free space. */
int update_check_space(const struct dirtree_pass *pass, int fd);

/* Takes `hashes`, which may be NULL, and returns those for a copy that is about to get the size of
 * `source`. Returns NULL for a small file. Free the result with `mem_free`. */
struct piece_hashes *piece_hashes_resize(struct piece_hashes *hashes, const struct stat *source);
/* Gives `to_fd` the first `size_bytes` of `from_fd`, which may change meanwhile. Keeps `hashes`,
 * which may be NULL, true to the copy, even if it fails. */
int update_contents(struct updater *updater, int from_fd, int to_fd, off_t size_bytes,
                    struct piece_hashes *hashes);
/* Gives `name` in `to_fd` the owner, mode and times of `status`, and the extended attributes of
 * `name` in `from_fd`. Changes only what differs. */
int update_metadata(struct updater *updater, int from_fd, int to_fd, const char *name,
                    const struct stat *status);

#endif
