#include "src/node/runtime/storage/copy_database_guard.h"

#include <fcntl.h>
#include <string.h>

#include <sys/stat.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "runtime/root.h"

void copy_guard_init(struct copy_guard *guard, int volume_fd, int record_fd)
{
    *guard = (struct copy_guard){.volume_fd = volume_fd,
                                 .record_fd = record_fd,
                                 .outdated = json_object(),
                                 .project_dirs = json_object(),
                                 .database_dirs = json_object()};
}

void copy_guard_fini(struct copy_guard *guard)
{
    json_decref(guard->outdated);
    json_decref(guard->project_dirs);
    json_decref(guard->database_dirs);
}

/* Shortens a path to its directory, which is "" for the root. Returns false if it was that. */
static bool cut_to_directory(char *path)
{
    char *slash = strrchr(path, '/');
    const bool was_root = path[0] == '\0';
    *(slash != NULL ? slash : path) = '\0';
    return !was_root;
}

static int open_guarded(const struct copy_guard *guard, const char *directory)
{
    return root_open(guard->volume_fd, directory[0] != '\0' ? directory : ".", false);
}

/* A hidden file such as .gitkeep is how a project provides a directory for data. */
void copy_guard_note_copied(struct copy_guard *guard, const char *path)
{
    const char *slash = strrchr(path, '/');
    MEM_AUTO char *rest = mem_strdup(path);
    if ((slash != NULL ? slash[1] : path[0]) == '.')
        return;
    while (cut_to_directory(rest) && json_object_get(guard->project_dirs, rest) == NULL)
        json_object_set_new(guard->project_dirs, rest, json_null());
}

void copy_guard_note_outdated(struct copy_guard *guard, const char *path)
{
    json_object_set_new(guard->outdated, path, json_null());
}

static bool is_database(struct copy_guard *guard, const char *directory)
{
    if (json_object_get(guard->database_dirs, directory) == NULL) {
        fd_auto_t fd = open_guarded(guard, directory);
        json_object_set_new(guard->database_dirs, directory,
                            json_boolean(service_files_is_database(fd)));
    }
    return json_is_true(json_object_get(guard->database_dirs, directory));
}

static bool is_journaled(const struct copy_guard *guard, const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    MEM_AUTO char *directory = mem_strndup(path, (size_t)(name - path));
    fd_auto_t fd = open_guarded(guard, directory);
    return service_files_is_journaled(fd, name);
}

/* A database that came from a workstation has tables that the service has only read so far. No
 * record tells them from source code, which another checkout may replace or delete. */
bool copy_guard_allows_change(struct copy_guard *guard, const char *path)
{
    MEM_AUTO char *rest = mem_strdup(path);
    while (cut_to_directory(rest))
        if (is_database(guard, rest))
            return false;
    return !is_journaled(guard, path);
}

/* Returns true for a path such as "app.db-wal" if "app.db" is outdated. */
static bool accompanies_outdated(const struct copy_guard *guard, const char *path)
{
    for (size_t length = strlen(path); length-- > 0 && path[length] != '/';)
        if (strchr("-.", path[length]) != NULL &&
            json_object_getn(guard->outdated, path, length) != NULL)
            return true;
    return false;
}

/* Returns true if the nearest directory that exists above `path` has only the service's files. */
static bool is_among_data(const struct copy_guard *guard, const char *path)
{
    MEM_AUTO char *rest = mem_strdup(path);
    while (cut_to_directory(rest)) {
        fd_auto_t fd = open_guarded(guard, rest);
        if (fstatat(fd, ".", &(struct stat){0}, 0) == 0)
            break;
    }
    return json_object_get(guard->project_dirs, rest) == NULL;
}

/* The record knows the files that were fetched. A copy can also come from a backup or another
 * installation, and then gives itself away by the files that differ from the service's. */
bool copy_guard_allows_addition(struct copy_guard *guard, const char *path)
{
    if (service_files_has(guard->record_fd, path) || !copy_guard_allows_change(guard, path))
        return false;
    return json_object_size(guard->outdated) == 0 ||
           !(accompanies_outdated(guard, path) || is_among_data(guard, path));
}
