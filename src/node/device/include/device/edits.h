/* The changes that a container needs to use a device ("containerEdits" in CDI). */
#ifndef SHOAL_DEVICE_EDITS_H
#define SHOAL_DEVICE_EDITS_H

#include "base/arena.h"
#include "runtime/pod.h"

#define DEVICE_EDITS_MAX RUNTIME_FILES_MAX /* Maximum entries in each list. */

/* A zeroed value is empty. The lists and their strings are in the arena that is passed to the
 * functions below. */
struct device_edits {
    struct runtime_device *nodes;
    size_t nodes_count;
    /* The target of a library is only its file name, because the directory depends on the image
     * (device_library_dir()). */
    struct runtime_file *files;
    size_t files_count;
    struct runtime_env *variables;
    size_t variables_count;
    struct runtime_hook *hooks;
    size_t hooks_count;
    uint32_t *groups; /* Supplementary groups. */
    size_t groups_count;
    bool overflowed; /* An entry was dropped, so the edits must not be used. */
};

/* Each adds a deep copy. It replaces an entry that has the same path, target or name. */
void device_edits_node(struct arena *arena, struct device_edits *edits, struct runtime_device node);
void device_edits_file(struct arena *arena, struct device_edits *edits, struct runtime_file file);
void device_edits_variable(struct arena *arena, struct device_edits *edits,
                           struct runtime_env variable);
void device_edits_hook(struct arena *arena, struct device_edits *edits, struct runtime_hook hook);
void device_edits_group(struct arena *arena, struct device_edits *edits, uint32_t gid);
/* Adds all entries of `more`. */
void device_edits_merge(struct arena *arena, struct device_edits *edits,
                        const struct device_edits *more);

/* Returns true if one of `nodes` is the same device as `node`, under any path. */
bool device_nodes_contain(const struct runtime_device *nodes, size_t count,
                          const struct runtime_device *node);

/* Returns a directory in which the image's dynamic loader finds libraries without a cache
 * (ld.so(8), "default path"). `layers` are the image's layer directories, topmost first. */
const char *device_library_dir(const char *const *layers, size_t count);

#endif
