/* Handles the members of a tar stream one at a time, for a receiver that decides about each file
 * itself. Nothing in the stream is trusted. All functions block. */
#ifndef SHOAL_TAR_MEMBERS_H
#define SHOAL_TAR_MEMBERS_H

#include <stdatomic.h>

#include "base/error.h"
#include "tar/writer.h"

#define TAR_CHECKSUM_BYTES 17 /* 16 hex digits and a NUL. */

struct tar_visitor {
    void *user;
    /* May set `*ret_fd`, which is -1, to the descriptor that gets the contents. It stays the
     * visitor's. The member's path and link are as the stream has them, and are not checked. */
    int (*begin)(void *user, const struct tar_member *member, int *ret_fd, struct error *error);
    /* Called only if all of the contents have arrived. */
    int (*end)(void *user, const struct tar_member *member, struct error *error);
};

/* Visits each member. Fails if a callback does, or if the stream is malformed or truncated. */
int tar_members_read(int in_fd, const struct tar_visitor *visitor, struct error *error);

/* Returns true if a link at `path` cannot lead out of the tree, even through other such links. Its
 * target may have ".." only at the start, and must not go above the root. */
bool tar_link_stays_inside(const char *path, const char *to);

/* Checksums let both sides of a transfer find out whether a file has changed. They are not
 * cryptographic. This one reads from the current offset to the end, and returns -1 with errno.
 * `cancelled` may be NULL. */
int tar_checksum_file(int fd, const atomic_bool *cancelled, char ret[static TAR_CHECKSUM_BYTES]);
void tar_checksum_link(const char *to, char ret[static TAR_CHECKSUM_BYTES]);

#endif
