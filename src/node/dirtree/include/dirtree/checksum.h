/* Detects accidental changes to a tree that no container can write. */
#ifndef SHOAL_DIRTREE_CHECKSUM_H
#define SHOAL_DIRTREE_CHECKSUM_H

#include <stdatomic.h>
#include <stdint.h>

/* A faithful copy has the same sums. They are stored, so changing them makes trees look damaged. */
struct dirtree_sums {
    /* Paths, modes, owners, link targets, capabilities, overlay's whiteouts and opaque directories,
     * and the sizes and modification times of regular files. */
    uint64_t metadata;
    uint64_t contents; /* 0 unless `reads_contents` was set. */
};

/* Sums what is below the directory `name`. `cancelled` may be NULL. Returns 0, or -1 with errno. */
int dirtree_checksum(int dir_fd, const char *name, bool reads_contents,
                     const atomic_bool *cancelled, struct dirtree_sums *ret_sums);

#endif
