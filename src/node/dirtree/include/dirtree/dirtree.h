/* Operations on untrusted directory trees of any depth and size, such as those that containers
 * create. Every function works with directory descriptors and single names, uses a fixed number of
 * descriptors and amount of memory, and never follows a symbolic link or crosses a mount
 * (openat2(2), RESOLVE_NO_XDEV). */
#ifndef SHOAL_DIRTREE_H
#define SHOAL_DIRTREE_H

#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

/* Removes `name`, which is relative to `dir_fd`, recursively; it need not exist. Clears immutable
 * and append-only flags. If an entry cannot be removed, removes the rest and returns -1 with errno,
 * such as EBUSY for a mount point. Nothing else may write to the tree meanwhile. */
int dirtree_remove(int dir_fd, const char *name);

/* Removes everything in `dir_fd`, including entries added during the call. Returns 0 once it is
 * empty. Returns 1 after about `time_ms_max` (0 for no limit); call it again to continue. */
int dirtree_remove_contents(int dir_fd, uint32_t time_ms_max);

/* The disk usage of a tree. */
struct dirtree_size {
    uint64_t bytes; /* Allocated blocks. Excludes holes, and counts hard-linked files once. */
    /* Total length of regular files, including holes. Stops at UINT64_MAX. */
    uint64_t apparent_bytes;
    uint64_t files_count;     /* Number of inodes. */
    uint64_t changed_wall_ms; /* The latest ctime. */
    /* The size is incomplete: time ran out, or the tree was too deep or was moved. */
    bool is_incomplete;
};

/* Adds the size of `name` in `dir_fd`, if it exists, to `size`. May run while a container modifies
 * the tree. Stops after about `time_ms_max`. Uses 24 bytes per level. */
void dirtree_measure(int dir_fd, const char *name, uint32_t time_ms_max, struct dirtree_size *size);

/* Returns true on ext4, XFS and Btrfs, where even a store to a mapped page that is clean changes
 * the file's ctime. */
bool dirtree_has_reliable_ctimes(int fd);

/* Rewrites the files on Btrfs that keep much overwritten data allocated, and returns about how many
 * bytes it wrote. Changes no contents or times, and may run while a container modifies the tree.
 * Stops if only `free_bytes_min` are free. Snapshots keep the old blocks until they are removed. */
uint64_t dirtree_compact(int dir_fd, uint64_t free_bytes_min, const atomic_bool *cancelled);

/* Applies Kubernetes' fsGroup to `dir_fd` recursively. Sets the group, and gives it rw on files and
 * rwx plus setgid on directories. The top directory is changed last, so its state shows whether the
 * whole tree is done. Ignores symbolic links. Returns -1 with errno if anything could not be
 * changed. */
int dirtree_set_group(int dir_fd, gid_t group);

/* Sets the access and modification times of the directory `name` in `dir_fd`, and of everything
 * below it, to the epoch. Returns 0, or -1 with errno. */
int dirtree_reset_times(int dir_fd, const char *name);

#endif
