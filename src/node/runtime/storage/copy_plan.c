/* Decides which changes a copy makes, before it makes any. */

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "src/node/runtime/storage/copy_database_guard.h"
#include "src/node/runtime/storage/copying.h"

#define NESTED_MOUNTS_MAX 256

bool copying_is_changed(const struct copying *copying, const char *path)
{
    return !json_equal(json_object_get(copying->wanted, path),
                       json_object_get(copying->files, path));
}

bool copying_is_named(const struct copying *copying, const char *path)
{
    JSON_ARRAY_FOREACH (top, copying->named)
        if (copying_is_at_or_below(path, json_text(top)))
            return true;
    return false;
}

static bool wants_files_below(const struct copying *copying, const char *top)
{
    JSON_OBJECT_FOREACH (path, hash, copying->wanted)
        if (copying_is_at_or_below(path, top) && !service_files_is_placeholder(path))
            return true;
    return false;
}

/* A checkout may lack the data of a directory that Git ignores. If that has a mount of its own, the
 * client decides there whether the files are missing or deleted. A container can forge the index,
 * so the number of mounts is limited. */
void copying_leave_out_nested(const struct copying *copying, json_t *versions)
{
    size_t count = 0;
    JSON_OBJECT_FOREACH (key, version, versions) {
        const char *colon = strchr(key, ':'), *nested = colon != NULL ? colon + 1 : "";
        if (nested[0] != '\0' && string_has_prefix(nested, copying->prefix) &&
            count++ < NESTED_MOUNTS_MAX && !wants_files_below(copying, nested))
            json_array_append_new(copying->left_out, json_string(nested));
    }
}

bool copying_may_delete(const struct copying *copying, const char *path)
{
    JSON_ARRAY_FOREACH (top, copying->left_out)
        if (copying_is_at_or_below(path, json_text(top)))
            return false;
    return copying_is_in_mount(copying, path);
}

bool copying_is_held(const struct copying *copying, const char *path)
{
    return json_object_get(copying->held, path) != NULL;
}

/* Returns a new map from the changed files to their origins. */
static json_t *survey_changes(const struct copying *copying, struct copy_guard *guard)
{
    json_t *origins = json_object();
    JSON_OBJECT_FOREACH (path, hash, copying->wanted) {
        if (!copying_is_changed(copying, path))
            continue;
        fd_auto_t fd = copying_open_entry(copying, path);
        const enum copy_origin origin = copying_classify_entry(copying, path, fd);
        json_object_set_new(origins, path, json_integer(origin));
        if (origin == COPY_FOREIGN)
            copy_guard_note_outdated(guard, path);
        if (origin == COPY_FOREIGN || origin == COPY_FETCHED)
            service_files_add(copying->record_fd, path);
    }
    JSON_OBJECT_FOREACH (path, hash, copying->files)
        copy_guard_note_copied(guard, path);
    JSON_OBJECT_FOREACH (path, unused, copying->directories)
        copy_guard_note_copied(guard, path);
    return origins;
}

static void record_conflicts(const struct copying *copying, struct copy_guard *guard)
{
    json_auto_t *earlier = json_copy(copying->conflicts);
    JSON_OBJECT_FOREACH (path, unused, earlier)
        if (copying_is_in_mount(copying, path))
            json_object_del(copying->conflicts, path);
    JSON_OBJECT_FOREACH (path, unused, guard->outdated)
        if (copy_guard_allows_change(guard, path))
            json_object_set_new(copying->conflicts, path, json_true());
}

json_t *copying_plan_changes(const struct copying *copying, const json_t *unfinished)
{
    struct copy_guard guard;
    copy_guard_init(&guard, copying->volume_fd, copying->record_fd);
    json_auto_t *origins = survey_changes(copying, &guard);
    json_t *pending = json_object();
    record_conflicts(copying, &guard);
    JSON_OBJECT_FOREACH (path, hash, copying->files)
        if (copying_may_delete(copying, path) && json_object_get(copying->wanted, path) == NULL)
            json_object_set_new(copy_guard_allows_change(&guard, path) ? pending : copying->held,
                                path, json_null());
    JSON_OBJECT_FOREACH (path, origin, origins) {
        json_t *hash = json_object_get(copying->wanted, path);
        const bool is_new = json_integer_value(origin) == COPY_MISSING;
        if (!is_new && json_integer_value(origin) != COPY_OUTDATED)
            continue;
        /* A container cannot start without the file that it mounts. */
        const bool is_allowed = (is_new && copying->copy->options.is_single) ||
                                copying_is_named(copying, path) ||
                                json_equal(hash, json_object_get(unfinished, path)) ||
                                (is_new ? copy_guard_allows_addition(&guard, path)
                                        : copy_guard_allows_change(&guard, path));
        json_object_set(is_allowed ? pending : copying->held, path, hash);
    }
    JSON_OBJECT_FOREACH (path, is_empty, copying->wanted_dirs) {
        if (!json_is_true(is_empty) || json_object_get(copying->directories, path) != NULL)
            continue;
        const bool is_allowed = copying_is_named(copying, path) ||
                                json_object_get(unfinished, path) != NULL ||
                                copy_guard_allows_addition(&guard, path);
        json_object_set_new(is_allowed ? pending : copying->held, path, json_true());
    }
    JSON_OBJECT_FOREACH (path, unused, copying->directories)
        if (!copy_guard_allows_change(&guard, path))
            json_object_set_new(copying->held, path, json_null());
    copy_guard_fini(&guard);
    return pending;
}

void copying_recover_pending(const struct copying *copying, json_t *pending)
{
    JSON_OBJECT_FOREACH (path, hash, pending) {
        fd_auto_t fd = copying_open_entry(copying, path);
        json_auto_t *found = copying_hash_file(fd, 0);
        if (json_is_null(hash) && found == NULL) {
            copying_forget_copy(copying, path);
        } else if (json_equal(hash, found)) {
            json_object_set(copying->files, path, hash);
            json_object_del(copying->sent, path);
        }
    }
}
