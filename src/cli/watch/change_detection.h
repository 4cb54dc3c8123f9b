/* Finds out which files below a local path have changed. The system's notifications only say when
 * to look again, so one that is lost or merged with another loses no change. */
#ifndef SHOAL_CLI_WATCH_CHANGE_DETECTION_H
#define SHOAL_CLI_WATCH_CHANGE_DETECTION_H

#include <jansson.h>
#include <stdint.h>
#include <uv.h>

#include "base/error.h"
#include "base/time.h"

#define WATCH_TREE_ENTRIES_MAX 100000

/* Paths are relative to `root`, which itself is "". They need not be UTF-8. */
struct watch_tree {
    uv_loop_t *loop;
    const char *root; /* A file or directory, which need not exist. */
    bool (*excludes)(void *user, const char *path, bool is_directory);
    void *user;

    json_t *entries; /* Maps each path to a text that changes with the file. */
    json_t *changes; /* Maps each path that has changed to the `version` in which it last did. */
    json_int_t version;
    bool is_dirty;   /* Something may have changed since the last scan. */
    bool is_unheard; /* Some directory sends no notifications, so the caller must poll. */
    uv_fs_event_t **listeners;
    size_t listeners_count;
};

/* Compares the tree with the last scan. In the first, the files that were changed at or after
 * `since_wall_ms` count. A missing root changes nothing. Fails with ERROR_LIMIT, and records no
 * change, if there are too many entries. */
int watch_tree_scan(struct watch_tree *tree, wall_ms_t since_wall_ms, struct error *error);
/* Returns a new sorted list of the paths that have changed after `version`. */
json_t *watch_tree_changes(const struct watch_tree *tree, json_int_t version);
/* The loop must run once more afterward. */
void watch_tree_fini(struct watch_tree *tree);

#endif
