/* Decides which parts of an old tree a delta can reuse. A poor choice costs only traffic. */
#ifndef SHOAL_DIRTREE_MATCH_H
#define SHOAL_DIRTREE_MATCH_H

#include "src/node/dirtree/index.h"

/* The relation of a node to the other tree. */
struct relation {
    /* The node with the same path, if both or neither are directories; otherwise 0. */
    uint32_t namesake;
    /* For the first name of a file: the file in the other tree that shares its inode, or 0. */
    uint32_t partner;
    /* Only in the new tree. For a file: it must be staged, to be created, patched or given a new
     * name. For a directory: its metadata must be set. */
    bool is_changed;
};

struct match {
    const struct dirtree_index *old, *new;
    struct relation *of_old, *of_new; /* By node. */
};

/* Call `match_fini` even after a failure. */
int match_init(struct match *match, const struct dirtree_index *old,
               const struct dirtree_index *new, int scratch_fd, struct error *error);
void match_fini(struct match *match);

/* Returns true if the old node must be removed, and is not removed along with its parent. */
bool match_is_removed(const struct match *match, uint32_t old_node);
/* Returns true if the new node's name does not already refer to the right inode. */
bool match_is_placed(const struct match *match, uint32_t new_node);

#endif
