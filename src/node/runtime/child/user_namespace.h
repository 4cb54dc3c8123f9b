/* User namespaces (user_namespaces(7)) and ID-mapped mounts (mount_setattr(2), MOUNT_ATTR_IDMAP)
 * for pods with hostUsers: false. All functions return -1 and set errno on failure. */
#ifndef SHOAL_RUNTIME_CHILD_USER_NAMESPACE_H
#define SHOAL_RUNTIME_CHILD_USER_NAMESPACE_H

#include <stdint.h>

/* Creates a user namespace and returns its descriptor. Its `count` IDs map to the host
 * IDs that start at `base`. The caller also enters new `namespaces` (such as CLONE_NEWNET), which
 * the user namespace owns. */
int users_create(uint32_t base, uint32_t count, uint64_t namespaces);
/* Makes new files belong to host ID `base`, the pod's root, while keeping all capabilities. Does
 * nothing if `base` is 0. */
int users_set_fs_ids(uint32_t base);
/* ID-maps a detached mount to the user namespace. Fails with EINVAL if its file system or a
 * submount does not support ID mapping. */
int users_map_tree(int tree_fd, int users_fd, bool recursive);

#endif
