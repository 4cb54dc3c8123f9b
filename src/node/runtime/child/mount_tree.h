/* Clones mounts (open_tree(2)) and attaches the clones. */
#ifndef SHOAL_RUNTIME_CHILD_MOUNT_TREE_H
#define SHOAL_RUNTIME_CHILD_MOUNT_TREE_H

enum tree_flag {
    TREE_READ_ONLY = 1,
    TREE_NO_DEVICES = 2,
    TREE_RECURSIVE = 4,
    TREE_PRIVATE = 8, /* Only with TREE_READ_ONLY, and ignored before Linux 5.12. */
};

/* Clones the mount at `fd`, including submounts with TREE_RECURSIVE. Returns -1 and sets errno on
 * failure. */
int tree_copy(int fd, int flags);
/* Attaches a clone at `target_fd`. Returns -1 and sets errno on failure. */
int tree_attach(int tree_fd, int target_fd, int flags);
/* Applies `flags` to the mount whose root is `fd`. */
int tree_restrict(int fd, int flags);

#endif
