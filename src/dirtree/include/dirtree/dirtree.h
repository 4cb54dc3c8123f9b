/*
 * Trees of files that a container may have made: as deep, as wide and as odd as it liked. Every
 * function works with directory descriptors and single names, uses a fixed number of descriptors
 * and bytes, and never follows a symbolic link or crosses a mount (openat2(2), RESOLVE_NO_XDEV).
 */
#ifndef SHOAL_DIRTREE_DIRTREE_H
#define SHOAL_DIRTREE_DIRTREE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/*
 * Removes whatever `name` in `dir_fd` is, with everything below; nothing there is fine. Immutable
 * and append-only flags are cleared. Goes on after a failure: -1 with the errno of what stayed, for
 * example EBUSY for a mount point. Nothing else may write to the tree meanwhile.
 */
int dirtree_remove(int dir_fd, const char *name);

/*
 * The same for everything in the directory `dir_fd`, which stays and may get more entries
 * meanwhile. Stops after about `time_ms_max` (0: not before it is done) and then returns 1: call
 * again to go on. 0: the directory is empty.
 */
int dirtree_remove_contents(int dir_fd, uint32_t time_ms_max);

/* What a tree takes of its disk. */
struct dirtree_size {
    uint64_t bytes; /* of blocks, so holes count nothing; a file with two links counts once */
    uint64_t apparent_bytes; /* the lengths of its regular files, holes included; saturates */
    uint64_t files_count;    /* inodes */
    bool is_incomplete; /* more is there: the time was up, or it is too deep or moved meanwhile */
};

/*
 * Adds the size of `name` in `dir_fd` to `size`; nothing there is fine. May run while a container
 * works in the tree. Stops after about `time_ms_max`. Remembers 24 bytes for each level.
 */
void dirtree_measure(int dir_fd, const char *name, uint32_t time_ms_max, struct dirtree_size *size);

/*
 * Gives the directory `dir_fd` and everything below it to the group, which may then read and write
 * all of it, as Kubernetes does for fsGroup: files get rw for the group, directories rwx and
 * setgid. The directory itself comes last, so that who sees it done may skip the rest. Symbolic
 * links are left alone. -1 with errno: something could not be changed.
 */
int dirtree_hand_over(int dir_fd, gid_t group);

/* Sets the access and modification times of the directory `name` in `dir_fd`, and of everything
 * below it, to the epoch. Returns 0, or -1 with errno. */
int dirtree_reset_times(int dir_fd, const char *name);

struct dirtree_copying {
    int from_fd;  /* a directory; others may write to it meanwhile */
    int to_fd;    /* an empty one, in which nobody else writes */
    int links_fd; /* an empty one beside `to_fd`: takes a name of each file that has several */
    uint32_t free_percent_min;    /* of the disk: the copy ends with ENOSPC before less is free */
    const atomic_bool *cancelled; /* ends it with ECANCELED; NULL: nobody does */
};

/*
 * Copies everything below `from_fd`, and its own attributes: owners, modes, times, extended
 * attributes, links of both kinds, pipes, sockets, devices, and holes. Files share their blocks
 * with the copy where the file system can do that (ioctl_ficlone(2)). Each file is copied as it is
 * at that time; one that is gone by then is left out. -1 with errno: the copy is not complete.
 */
int dirtree_copy(const struct dirtree_copying *copying);

#endif
