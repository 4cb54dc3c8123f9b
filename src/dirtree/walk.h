/* Visits everything in a tree, however deep, with one open directory at a time. */
#ifndef SHOAL_DIRTREE_WALK_H
#define SHOAL_DIRTREE_WALK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

struct tree_visitor {
    /* `name` in `dir_fd`, a directory before what is in it; may change its owner and mode. False
     * ends the walk. */
    bool (*visit)(void *context, int dir_fd, const char *name, const struct stat *status);
    /* Both or none. The walk goes into the directory `name`, which it has just visited. */
    void (*enter)(void *context, const char *name);
    /* It has seen all of `dir_fd`, and goes back to the directory above. */
    void (*leave)(void *context, int dir_fd);
    void *context;
};

/* Takes the directory `fd` over, which is not visited itself. False: something was left out,
 * because of the visitor, the time, the depth, an I/O error, or somebody who moved directories
 * meanwhile. */
bool tree_walk(int fd, uint64_t end_ms, const struct tree_visitor *visitor);
uint64_t monotonic_ms(void);

#endif
