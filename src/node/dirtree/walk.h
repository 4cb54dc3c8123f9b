/* Walks a tree of any depth with one open directory at a time. */
#ifndef SHOAL_DIRTREE_WALK_H
#define SHOAL_DIRTREE_WALK_H

#include <stdint.h>
#include <sys/stat.h>

struct tree_visitor {
    /* Visits `name` in `dir_fd`, each directory before its contents. May change the owner and mode.
     * Returns false to stop the walk. */
    bool (*visit)(void *context, int dir_fd, const char *name, const struct stat *status);
    /* Called on entering the directory `name`, just after visiting it. Set both `enter` and
     * `leave`, or neither. */
    void (*enter)(void *context, const char *name);
    /* Called when `dir_fd` is finished, before returning to its parent. */
    void (*leave)(void *context, int dir_fd);
    void *context;
};

/* Walks the contents of the directory `fd`, and takes ownership of `fd`. Returns false if anything
 * was skipped because of the visitor, the deadline, the depth, an I/O error or a concurrent
 * move. */
bool tree_walk(int fd, uint64_t end_ms, const struct tree_visitor *visitor);

#endif
