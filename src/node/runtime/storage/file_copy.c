/* The index is in the volume, so that it follows the data through moves, replicas and backups, and
 * serves every workstation. It has these maps:
 *
 *   files        PATH: the hash of the last copy. A file that a service has created is never here.
 *   sent         PATH: [SIZE, CHECKSUM] of that copy, from which a fetch learns what has changed.
 *   modes        PATH: its mode, unless that is 644 or 755.
 *   directories  "PATH/": true, for those that were created empty.
 *   conflicts    PATH: true, if both the sender and a service have changed it, and it is not part
 *                of a database. The client reads this to find out whether its changes have arrived.
 *   versions     "CONTAINER:SUB_PATH": the hash of all files that it has applied last.
 *   overwritten  "ID:SUB_PATH": true, for the requests that were carried out.
 *   pending      PATH: HASH, or null for a deletion. It exists until a copy is complete.
 *
 * Containers can change it and everything around it, so all paths are resolved inside the volume.
 */
#include "src/node/runtime/storage/file_copy.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "runtime/root.h"
#include "src/node/runtime/storage/copy_overwrite.h"
#include "src/node/runtime/storage/copying.h"

static int apply_deletions(struct copying *copying, struct error *error)
{
    json_auto_t *files = json_copy(copying->files), *directories = json_copy(copying->directories);
    JSON_OBJECT_FOREACH (path, hash, files) {
        if (!copying_may_delete(copying, path) || json_object_get(copying->wanted, path) != NULL)
            continue;
        if (copying_is_held(copying, path)) {
            copying_report_kept(copying, "", path);
            continue;
        }
        copying_delete_previous(copying);
        if (copying_delete_copy(copying, path) < 0)
            return error_set_errno(error, errno, "cannot delete %.200s", path);
        copying_forget_copy(copying, path);
    }
    JSON_OBJECT_FOREACH (path, unused, directories) {
        if (!copying_may_delete(copying, path) ||
            json_object_get(copying->wanted_dirs, path) != NULL || copying_is_held(copying, path))
            continue;
        copying_remove_empty_parents(copying, path);
        json_object_del(copying->directories, path);
    }
    return 0;
}

static void create_empty_directories(const struct copying *copying, json_t *pending)
{
    JSON_OBJECT_FOREACH (path, is_directory, pending) {
        const char *name = NULL;
        if (!json_is_true(is_directory))
            continue;
        fd_auto_t present_fd = copying_open_containing(copying, path, false, &name);
        fd_auto_t fd = present_fd < 0 ? copying_open_containing(copying, path, true, &name) : -1;
        if (fd >= 0)
            json_object_set_new(copying->directories, path, json_true());
    }
}

/* Deletions come first, because a file may take the place of a directory, and vice versa. */
static int apply_changes(struct copying *copying, json_t *pending, bool is_new_user,
                         struct error *error)
{
    if (apply_deletions(copying, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (path, hash, copying->wanted) {
        if (copying_is_held(copying, path)) {
            copying_report_kept(copying, "", path);
            continue;
        }
        if (json_object_get(pending, path) != NULL)
            copying_delete_previous(copying);
        if (copying_is_changed(copying, path) ? copying_write_copy(copying, path) < 0
                                              : json_object_get(copying->sent, path) == NULL &&
                                                    copying_record_copy(copying, path) < 0)
            return error_set_errno(error, errno, "cannot write %.200s", path);
        if (json_object_get(copying->files, path) == NULL)
            continue;
        copying_update_mode(copying, path);
        if (is_new_user)
            copying_hand_over(copying, path);
    }
    create_empty_directories(copying, pending);
    JSON_OBJECT_FOREACH (path, mode, copying->wanted_modes)
        if (is_new_user && json_object_get(copying->wanted_dirs, path) != NULL)
            copying_hand_over(copying, path);
    return 0;
}

static int write_index(const struct copying *copying, const json_t *index, struct error *error)
{
    fd_auto_t fd = copying_open_staged(copying);
    MEM_AUTO char *text = json_dump_text(index, JSON_COMPACT);
    if (fd < 0 || fd_write_all(fd, text, strlen(text)) < 0 ||
        copying_finish_staged(fd, copying->uid, copying->gid, 0644) < 0 ||
        renameat(copying->state_fd, COPY_STAGED_NAME, copying->state_fd, COPY_INDEX_NAME) < 0 ||
        fsync(copying->state_fd) < 0)
        return error_set_errno(error, errno, "cannot write " SERVICE_FILES_STATE);
    return 0;
}

static json_t *index_map(json_t *index, const char *key)
{
    if (!json_is_object(json_object_get(index, key)))
        json_object_set_new(index, key, json_object());
    return json_object_get(index, key);
}

static void forget_named(const struct copying *copying)
{
    json_auto_t *known = json_copy(copying->files);
    json_object_update(known, copying->directories);
    json_object_update(known, copying->wanted);
    JSON_OBJECT_FOREACH (path, unused, known) {
        if (!copying_is_named(copying, path))
            continue;
        service_files_remove(copying->record_fd, path);
        json_object_del(copying->directories, path);
        copying_forget_copy(copying, path);
    }
}

static int name_and_move_aside(const struct copying *copying, json_t *path)
{
    return json_array_append(copying->named, path) < 0
               ? -1
               : copy_move_aside(copying->volume_fd, copying->state_fd, json_text(path));
}

/* `item` is relative to the mount. A journal goes with its database, because the service would
 * otherwise apply it to the new one. */
static int overwrite_item(const struct copying *copying, const char *item)
{
    json_auto_t *path = item[0] != '\0' ? json_sprintf("%s%s", copying->prefix, item)
                                        : json_string(copying->copy->sub_path);
    for (const char *const *suffix = service_files_journal_suffixes; *suffix != NULL; suffix++) {
        json_auto_t *journal = json_sprintf("%s%s", json_text(path), *suffix);
        fd_auto_t fd = copying_open_entry(copying, json_text(journal));
        struct stat status;
        const bool is_journal =
            fstat(fd, &status) == 0 ? S_ISREG(status.st_mode) : errno != ENAMETOOLONG;
        if (is_journal && name_and_move_aside(copying, journal) < 0)
            return -1;
    }
    return name_and_move_aside(copying, path);
}

/* The request stays in the pod template, so the index remembers that it was carried out. */
static int overwrite_named(const struct copying *copying, json_t *index, struct error *error)
{
    const struct file_copy *copy = copying->copy;
    json_auto_t *request = json_loads(string_or_empty(copy->options.overwrite), 0, NULL);
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s:%s", json_text(json_object_get(request, "id")), copy->sub_path);
    if (request == NULL || json_object_get(index_map(index, "overwritten"), buf_text(&key)) != NULL)
        return 0;
    JSON_ARRAY_FOREACH (item, json_object_get(request, "paths"))
        if (overwrite_item(copying, json_text(item)) < 0)
            return error_set_errno(error, errno, "cannot overwrite %.200s", json_text(item));
    forget_named(copying);
    return json_object_set_new(index_map(index, "overwritten"), buf_text(&key), json_true());
}

static int change_version(struct copying *copying, json_t *index, const char *key, json_t *version,
                          struct error *error)
{
    json_t *versions = json_object_get(index, "versions");
    const bool is_first = json_object_get(versions, key) == NULL;
    const bool is_service = !copying->copy->options.is_one_off;
    /* Until the end, the directory matches neither version, so a rollback has work to do. */
    if (!is_first && is_service)
        json_object_set_new(versions, key, json_null());
    if (overwrite_named(copying, index, error) < 0)
        return -1;
    copying_leave_out_nested(copying, versions);
    json_t *pending = copying_plan_changes(copying, json_object_get(index, "pending"));
    json_object_set_new(index, "pending", pending);
    (void)write_index(copying, index, &ERROR_INIT); /* The changes may free a full volume. */
    if (apply_changes(copying, pending, is_first && copying->uid != 0, error) < 0) {
        (void)write_index(copying, index, &ERROR_INIT);
        return -1;
    }
    json_object_del(index, "pending");
    if (is_service)
        json_object_set(versions, key, version);
    return write_index(copying, index, error);
}

/* An index of 0.4.0 also has the files that were skipped, and their last real copies in "kept". */
static void open_index(struct copying *copying, json_t *index)
{
    copying->files = index_map(index, "files");
    copying->sent = index_map(index, "sent");
    copying->modes = index_map(index, "modes");
    copying->directories = index_map(index, "directories");
    copying->conflicts = index_map(index, "conflicts");
    JSON_OBJECT_FOREACH (path, hash, json_object_get(index, "kept")) {
        copying_forget_copy(copying, path);
        if (json_is_string(hash))
            json_object_set(copying->files, path, hash);
    }
    json_object_del(index, "kept");
    copying_recover_pending(copying, json_object_get(index, "pending"));
}

/* A directory that has never had files stays empty, as a new database requires. */
static bool has_work(const struct copying *copying)
{
    return json_object_size(copying->wanted) > 0 || json_object_size(copying->wanted_dirs) > 0 ||
           json_object_size(copying->files) > 0 || json_object_size(copying->directories) > 0 ||
           copying->copy->options.overwrite != NULL;
}

/* The version keeps a pod of an older revision from undoing what another service has copied. */
static int update_directory(struct copying *copying, json_t *index, struct error *error)
{
    const struct file_copy *copy = copying->copy;
    buf_auto_t key = BUF_INIT;
    if (copy->image.layers_count == 0 && copying_read_wanted(copying, error) < 0)
        return -1;
    json_auto_t *version = copying_version_of_files(copying);
    buf_printf(&key, "%s:%s", copy->container.name, copy->sub_path);
    if (!copy->options.is_one_off &&
        json_equal(version, json_object_get(json_object_get(index, "versions"), buf_text(&key))))
        return 0;
    open_index(copying, index);
    if (copy->image.layers_count > 0 && copying_read_wanted(copying, error) < 0)
        return -1;
    if (!has_work(copying))
        return 0;
    if (copying_find_owner(copying, error) < 0)
        return -1;
    fd_auto_t state_fd =
        copying_open_own_directory(copying, copying->volume_fd, SERVICE_FILES_STATE, 0755);
    if (state_fd < 0)
        return error_set_errno(error, errno, "cannot open " SERVICE_FILES_STATE);
    fd_auto_t record_fd = service_files_create(copying->volume_fd, copying->uid, copying->gid);
    copying->state_fd = state_fd;
    copying->record_fd = record_fd;
    return change_version(copying, index, buf_text(&key), version, error);
}

/* The files of a Secret have no owners, so it lists them under a name that is never copied. */
static json_t *read_owners(const struct file_copy *copy)
{
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    if (copy->image.layers_count > 0 || copy->files_dir[0] == '\0')
        return NULL;
    buf_printf(&path, "%s/" SERVICE_FILES_STATE, copy->files_dir);
    fd_auto_t fd = open(buf_text(&path), O_PATH | O_NOFOLLOW | O_CLOEXEC);
    return copying_read_regular(fd, &text) ? json_loads(buf_text(&text), 0, NULL) : NULL;
}

int file_copy_run(const struct file_copy *copy, struct error *error)
{
    buf_auto_t prefix = BUF_INIT;
    buf_printf(&prefix, "%s%s", copy->sub_path, copy->sub_path[0] != '\0' ? "/" : "");
    json_auto_t *wanted = json_object(), *dirs = json_object(), *modes = json_object();
    json_auto_t *held = json_object(), *named = json_array(), *left_out = json_array();
    char image_path[FD_PATH_BYTES_MAX];
    struct seed source = copy->seed;
    source.image = copy->image;
    source.image_path = "/";
    fd_auto_t image_fd = -1;
    if (copy->image.layers_count > 0 && seed_open_in_image(&source, &image_fd, error) < 0)
        return -1;
    fd_auto_t volume_fd = open(copy->seed.volume_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (volume_fd < 0)
        return error_set_errno(error, errno, "%s", copy->seed.volume_dir);
    json_auto_t *index = copying_read_index(volume_fd), *owners = read_owners(copy);
    struct copying copying = {.copy = copy,
                              .prefix = buf_text(&prefix),
                              .wanted = wanted,
                              .wanted_dirs = dirs,
                              .wanted_modes = modes,
                              .owners = owners,
                              .held = held,
                              .left_out = left_out,
                              .named = named,
                              .from = copy->image.layers_count > 0 ? fd_path(image_fd, image_path)
                                                                   : copy->files_dir,
                              .volume_fd = volume_fd};
    if (update_directory(&copying, index, error) >= 0)
        return 0;
    error->cause = CAUSE_CANNOT_MOUNT;
    return error_prefix(error, "cannot copy files into the volume");
}
