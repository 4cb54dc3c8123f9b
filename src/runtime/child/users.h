/*
 * User namespaces: a pod that has one sees the ids from 0 on, which are other ids on the node
 * (user_namespaces(7)). Mounts show its files with the ids that it sees (mount_setattr(2),
 * MOUNT_ATTR_IDMAP). All return -1 with errno.
 */
#ifndef SHOAL_RUNTIME_USERS_H
#define SHOAL_RUNTIME_USERS_H

#include <stdbool.h>
#include <stdint.h>

/* A descriptor of a new user namespace, whose ids 0 to RUNTIME_USERS_COUNT - 1 are those from
 * `base` on. This process enters `namespaces` (CLONE_NEWNET, ...), new ones that belong to it. */
int users_make(uint32_t base, uint64_t namespaces);
/* What this process makes from now on belongs to the root of the pod whose ids begin at `base`; it
 * keeps all that it may. Nothing happens for 0. */
int users_make_files_of(uint32_t base);
/* Shows a detached copy of a mount, not yet seen by anybody, with the namespace's ids. EINVAL: its
 * file system, or one mounted below it, cannot do that. */
int users_map_tree(int tree_fd, int users_fd, bool recursive);

#endif
