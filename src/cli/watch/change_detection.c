#include "src/cli/watch/change_detection.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"

#define WATCH_DEPTH_MAX 128

struct tree_scan {
    struct watch_tree *tree;
    wall_ms_t since_wall_ms;
    json_t *entries, *changed;
    uv_fs_event_t **listeners;
    size_t count, capacity;
};

/* ---- Notifications */

static void on_notified(uv_fs_event_t *listener, const char *name, int events, int status)
{
    struct watch_tree *tree = listener->data;
    tree->is_dirty = true;
}

static void on_listener_closed(uv_handle_t *handle)
{
    mem_free(handle);
}

static int listen_to(struct tree_scan *scan, const char *directory)
{
    uv_fs_event_t *listener = MEM_NEW(uv_fs_event_t);
    ASSERT(uv_fs_event_init(scan->tree->loop, listener) == 0);
    listener->data = scan->tree;
    MEM_GROW(scan->listeners, scan->count, scan->capacity);
    scan->listeners[scan->count++] = listener;
    return uv_fs_event_start(listener, on_notified, directory, 0);
}

static void close_listeners(struct watch_tree *tree)
{
    for (size_t i = 0; i < tree->listeners_count; i++)
        uv_close((uv_handle_t *)tree->listeners[i], on_listener_closed);
    mem_free(tree->listeners);
}

/* ---- Scanning */

/* libuv's times have nanoseconds on every system. Only the root may be a link to follow. */
static int stat_entry(const struct watch_tree *tree, const char *full, uv_stat_t *ret_status)
{
    uv_fs_t request;
    const int result = string_equal(full, tree->root)
                           ? uv_fs_stat(tree->loop, &request, full, NULL)
                           : uv_fs_lstat(tree->loop, &request, full, NULL);
    *ret_status = request.statbuf;
    uv_fs_req_cleanup(&request);
    return result;
}

static void note_entry(struct tree_scan *scan, const char *path, const uv_stat_t *status)
{
    const uv_timespec_t *time = &status->st_ctim;
    json_t *text =
        S_ISDIR(status->st_mode)
            ? json_string("directory")
            : json_sprintf("%llu %llu %ld.%ld", (unsigned long long)status->st_ino,
                           (unsigned long long)status->st_size, time->tv_sec, time->tv_nsec);
    const json_t *earlier = scan->tree->entries;
    if (earlier != NULL ? !json_equal(text, json_object_get(earlier, path))
                        : (wall_ms_t)time->tv_sec * 1000 + (wall_ms_t)time->tv_nsec / 1000000 >=
                              scan->since_wall_ms)
        json_object_set_new_nocheck(scan->changed, path, json_integer(scan->tree->version + 1));
    json_object_set_new_nocheck(scan->entries, path, text);
}

/* Listens before it reads a directory, so that no change falls in between. */
static void scan_entry(struct tree_scan *scan, const char *full, size_t depth)
{
    struct watch_tree *tree = scan->tree;
    const char *path = depth > 0 ? full + strlen(tree->root) + 1 : "";
    uv_stat_t status;
    if (stat_entry(tree, full, &status) < 0 ||
        !(S_ISDIR(status.st_mode) || S_ISREG(status.st_mode) || S_ISLNK(status.st_mode)) ||
        (depth > 0 && tree->excludes(tree->user, path, S_ISDIR(status.st_mode))))
        return;
    note_entry(scan, path, &status);
    if (!S_ISDIR(status.st_mode) || depth == WATCH_DEPTH_MAX)
        return;
    const int result = listen_to(scan, full);
    tree->is_unheard |= result < 0 && result != UV_EACCES;
    DIR *directory = opendir(full);
    const struct dirent *entry = NULL;
    while (directory != NULL && (entry = readdir(directory)) != NULL &&
           json_object_size(scan->entries) <= WATCH_TREE_ENTRIES_MAX) {
        buf_auto_t child = BUF_INIT;
        buf_printf(&child, "%s/%s", full, entry->d_name);
        if (!STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            scan_entry(scan, buf_text(&child), depth + 1);
    }
    if (directory != NULL)
        closedir(directory);
}

/* An entry that merely cannot be read is not deleted. */
static void note_deletions(struct tree_scan *scan)
{
    const struct watch_tree *tree = scan->tree;
    const bool has_root = json_object_get(scan->entries, "") != NULL;
    JSON_OBJECT_FOREACH (path, text, tree->entries) {
        if (json_object_get(scan->entries, path) != NULL)
            continue;
        buf_auto_t full = BUF_INIT;
        uv_stat_t status;
        buf_printf(&full, "%s/%s", tree->root, path);
        const int result = has_root ? stat_entry(tree, buf_text(&full), &status) : UV_EACCES;
        if (result == UV_EACCES || result == UV_EIO)
            json_object_set_nocheck(scan->entries, path, text);
        else
            json_object_set_new_nocheck(scan->changed, path, json_integer(tree->version + 1));
    }
}

int watch_tree_scan(struct watch_tree *tree, wall_ms_t since_wall_ms, struct error *error)
{
    json_auto_t *entries = json_object(), *changed = json_object();
    struct tree_scan scan = {
        .tree = tree, .since_wall_ms = since_wall_ms, .entries = entries, .changed = changed};
    MEM_AUTO char *parent = mem_strdup(tree->root);
    strrchr(parent, '/')[1] = '\0';
    tree->is_dirty = false;
    tree->is_unheard = listen_to(&scan, parent) < 0; /* An editor may replace the root. */
    scan_entry(&scan, tree->root, 0);
    close_listeners(tree);
    tree->listeners = scan.listeners;
    tree->listeners_count = scan.count;
    if (json_object_size(entries) > WATCH_TREE_ENTRIES_MAX ||
        json_object_size(tree->changes) > 2 * WATCH_TREE_ENTRIES_MAX)
        return error_set(error, ERROR_LIMIT, "%s has more than %d files; list some under `ignore`",
                         tree->root, WATCH_TREE_ENTRIES_MAX);
    note_deletions(&scan);
    json_decref(tree->entries);
    tree->entries = json_incref(entries);
    if (tree->changes == NULL)
        tree->changes = json_object();
    json_object_update(tree->changes, changed);
    tree->version += json_object_size(changed) > 0;
    return 0;
}

json_t *watch_tree_changes(const struct watch_tree *tree, json_int_t version)
{
    json_t *paths = json_array();
    JSON_OBJECT_FOREACH (path, number, tree->changes)
        if (json_integer_value(number) > version)
            json_array_append_new(paths, json_string_nocheck(path));
    json_list_sort(paths, json_compare_texts);
    return paths;
}

void watch_tree_fini(struct watch_tree *tree)
{
    close_listeners(tree);
    json_decref(tree->entries);
    json_decref(tree->changes);
}
