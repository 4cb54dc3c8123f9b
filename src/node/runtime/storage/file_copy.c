/* The index is in the volume, so that it follows the data through moves, replicas and backups. It
 * is {"files": {PATH: HASH}, "versions": {"CONTAINER:SUB_PATH": HASH}}. Containers can change it
 * and everything around it, so all paths are resolved inside the volume. */
#include "file_copy.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/memory_auto.h"
#include "os/file.h"
#include "policy/passwd.h"
#include "runtime/root.h"

#define COPY_INDEX_NAME     "index"
#define COPY_STAGED_NAME    "staged"
#define COPY_REPLACED_NAME  "replaced"
#define COPY_FILE_BYTES_MAX ((size_t)1 << 20) /* The limit of a ConfigMap. */
#define COPY_DEPTH_MAX      256
#define COPY_FILES_MAX      1024 /* Each costs syncs on the thread that all pods share. */

struct copying {
    const struct file_copy *copy;
    const char *prefix; /* Of the paths in the index: the subPath and "/", or "". */
    json_t *wanted;     /* Maps such paths to hashes. */
    json_t *files;      /* The same for what was copied earlier. */
    int volume_fd, state_fd;
    uint32_t uid, gid;
};

/* ---- Reading */

/* Never opens a device or a FIFO. Takes an O_PATH descriptor, which may be negative. */
static bool read_regular(int fd, struct buf *ret_content)
{
    char path[FD_PATH_BYTES_MAX];
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
           file_read(AT_FDCWD, fd_path(fd, path), O_NONBLOCK, COPY_FILE_BYTES_MAX, ret_content,
                     &ERROR_INIT) == 0;
}

static json_t *hash_text(const void *data, size_t size_bytes, uint64_t seed)
{
    return json_sprintf("%016" PRIx64, hash64(data, size_bytes, seed));
}

/* Returns a new hash of the contents and the execute bit, or NULL unless it is a small file. */
static json_t *hash_file(int fd)
{
    buf_auto_t content = BUF_INIT;
    struct stat status;
    if (!read_regular(fd, &content) || fstat(fd, &status) < 0)
        return NULL;
    return hash_text(buf_text(&content), content.size_bytes, status.st_mode & S_IXUSR);
}

static int is_child_entry(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
           strcmp(entry->d_name, FILE_COPY_STATE_NAME) != 0;
}

static int list_wanted(const char *path, const char *key, size_t depth, json_t *wanted)
{
    MEM_AUTO struct dirent **entries = NULL;
    int count = depth < COPY_DEPTH_MAX ? scandir(path, &entries, is_child_entry, alphasort) : -1;
    int result = count < 0 ? -1 : 0;
    for (int i = 0; i < count; i++) {
        buf_auto_t child = BUF_INIT, child_key = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entries[i]->d_name);
        buf_printf(&child_key, "%s%s", key, entries[i]->d_name);
        free(entries[i]);
        fd_auto_t fd = open(buf_text(&child), O_PATH | O_NOFOLLOW | O_CLOEXEC);
        json_t *hash = hash_file(fd);
        if (hash == NULL)
            buf_append_byte(&child_key, '/');
        if ((hash != NULL
                 ? json_object_set_new(wanted, buf_text(&child_key), hash)
                 : list_wanted(buf_text(&child), buf_text(&child_key), depth + 1, wanted)) < 0)
            result = -1;
    }
    return result;
}

/* Returns a new index, which is empty if the volume has no valid one. */
static json_t *read_index(int volume_fd)
{
    buf_auto_t text = BUF_INIT;
    fd_auto_t fd = root_open(volume_fd, FILE_COPY_STATE_NAME "/" COPY_INDEX_NAME, true);
    json_t *index = read_regular(fd, &text) ? json_loads(buf_text(&text), 0, NULL) : NULL;
    if (json_is_object(json_object_get(index, "files")) &&
        json_object_size(json_object_get(index, "files")) <= COPY_FILES_MAX &&
        json_is_object(json_object_get(index, "versions")))
        return index;
    json_decref(index);
    return json_pack("{s:{}, s:{}}", "files", "versions");
}

/* Leaves root as the owner if the image does not have the user. The container then fails anyway. */
static int find_owner(struct copying *copying, struct error *error)
{
    buf_auto_t passwd = BUF_INIT, group = BUF_INIT;
    struct passwd_identity identity;
    const struct runtime_container *container = &copying->copy->container;
    fd_auto_t etc_fd = -1;
    if (container->user[0] == '\0' && container->run_as_uid == RUNTIME_ID_UNSET)
        return 0;
    if (seed_open_in_image(&copying->copy->seed, &etc_fd, error) < 0)
        return -1;
    fd_auto_t passwd_fd = root_open(etc_fd, "passwd", false);
    fd_auto_t group_fd = root_open(etc_fd, "group", false);
    (void)read_regular(passwd_fd, &passwd);
    (void)read_regular(group_fd, &group);
    const struct passwd_files files = {buf_text(&passwd), passwd.size_bytes, buf_text(&group),
                                       group.size_bytes};
    if (passwd_resolve(&files, container, &identity, &ERROR_INIT) == 0) {
        copying->uid = identity.uid;
        copying->gid = identity.gid;
    }
    return 0;
}

/* ---- Writing. These functions return -1 and set errno. */

/* Creates a directory that belongs to the container's user, unless it exists. */
static int open_own_directory(const struct copying *copying, int parent_fd, const char *name,
                              mode_t mode)
{
    const bool is_new = mkdirat(parent_fd, name, 0700) == 0;
    int fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || !is_new || (fchown(fd, copying->uid, copying->gid) == 0 && fchmod(fd, mode) == 0))
        return fd;
    fd_close(fd);
    return -1;
}

/* Opens the directory of `path`, and gets the rest. Like the volume's root, a new directory is
 * writable by all, because services with different users may share it. */
static int open_containing(const struct copying *copying, const char *path, bool creates,
                           const char **ret_name)
{
    const char *slash = strrchr(path, '/'), *name = NULL;
    MEM_AUTO char *head = slash != NULL ? mem_strndup(path, (size_t)(slash - path)) : NULL;
    *ret_name = slash != NULL ? slash + 1 : path;
    int fd = root_open(copying->volume_fd, head != NULL ? head : ".", false);
    if (fd >= 0 || errno != ENOENT || !creates || head == NULL)
        return fd;
    fd_auto_t parent_fd = open_containing(copying, head, true, &name);
    return parent_fd < 0 ? -1 : open_own_directory(copying, parent_fd, name, 0777);
}

/* Writes the file COPY_STAGED_NAME, with the owner and mode of `like`. */
static int stage_file(const struct copying *copying, const void *data, size_t size_bytes,
                      const struct stat *like)
{
    (void)unlinkat(copying->state_fd, COPY_STAGED_NAME, 0);
    fd_auto_t fd =
        openat(copying->state_fd, COPY_STAGED_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd < 0 || fd_write_all(fd, data, size_bytes) < 0 ||
                   fchown(fd, like->st_uid, like->st_gid) < 0 ||
                   fchmod(fd, like->st_mode & 0777) < 0 || fsync(fd) < 0
               ? -1
               : 0;
}

/* Moves away an entry that a container has created or modified, because it may be data. An empty
 * file has none, and may be a former mount point. */
static int rescue(const struct copying *copying, int parent_fd, const char *name, const char *path,
                  const struct stat *status, const json_t *hash)
{
    char kept[NAME_MAX + 1];
    if (S_ISDIR(status->st_mode) || status->st_size == 0 ||
        json_equal(hash, json_object_get(copying->files, path)))
        return 0;
    (void)snprintf(kept, sizeof(kept), "%.200s.%ju~", name, (uintmax_t)status->st_ino);
    fd_auto_t fd = open_own_directory(copying, copying->state_fd, COPY_REPLACED_NAME, 0700);
    return fd < 0 || renameat2(parent_fd, name, fd, kept, RENAME_NOREPLACE) < 0 ? -1 : fsync(fd);
}

/* Syncs a directory that may have been opened with O_PATH. */
static int sync_parent(int fd)
{
    char path[FD_PATH_BYTES_MAX];
    return directory_sync(fd_path(fd, path));
}

static int write_copy(const struct copying *copying, const char *path)
{
    buf_auto_t from = BUF_INIT, content = BUF_INIT;
    struct stat like, old;
    const char *name = NULL;
    buf_printf(&from, "%s/%s", copying->copy->files_dir, path + strlen(copying->prefix));
    fd_auto_t from_fd = open(buf_text(&from), O_PATH | O_NOFOLLOW | O_CLOEXEC);
    fd_auto_t parent_fd = open_containing(copying, path, true, &name);
    if (parent_fd < 0 || !read_regular(from_fd, &content) || fstat(from_fd, &like) < 0)
        return -1;
    fd_auto_t old_fd = openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    json_auto_t *hash = hash_file(old_fd);
    if (json_equal(hash, json_object_get(copying->wanted, path)))
        return 0;
    const bool exists = fstat(old_fd, &old) == 0;
    /* A container may have given the file to another user, who must still be able to write it. */
    const bool keeps_owner = exists && old.st_uid != 0;
    like.st_uid = keeps_owner ? old.st_uid : copying->uid;
    like.st_gid = keeps_owner ? old.st_gid : copying->gid;
    return stage_file(copying, buf_text(&content), content.size_bytes, &like) < 0 ||
                   (exists && rescue(copying, parent_fd, name, path, &old, hash) < 0) ||
                   renameat(copying->state_fd, COPY_STAGED_NAME, parent_fd, name) < 0
               ? -1
               : sync_parent(parent_fd);
}

/* Stops at the directory that the container mounts, and at the first that is not empty. */
static void remove_empty_parents(const struct copying *copying, const char *path)
{
    MEM_AUTO char *rest = mem_strdup(path);
    for (char *slash; (slash = strrchr(rest + strlen(copying->prefix), '/')) != NULL;) {
        const char *name = NULL;
        *slash = '\0';
        fd_auto_t parent_fd = open_containing(copying, rest, false, &name);
        if (unlinkat(parent_fd, name, AT_REMOVEDIR) < 0)
            return;
    }
}

static int delete_copy(const struct copying *copying, const char *path)
{
    struct stat old;
    const char *name = NULL;
    fd_auto_t parent_fd = open_containing(copying, path, false, &name);
    fd_auto_t old_fd = openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fstat(old_fd, &old) < 0 || S_ISDIR(old.st_mode))
        return 0;
    json_auto_t *hash = hash_file(old_fd);
    if (rescue(copying, parent_fd, name, path, &old, hash) < 0 ||
        (unlinkat(parent_fd, name, 0) < 0 && errno != ENOENT) || sync_parent(parent_fd) < 0)
        return -1;
    remove_empty_parents(copying, path);
    return 0;
}

/* Root needs no ownership, so its files go to the first other user who is meant to write them. */
static void hand_over(const struct copying *copying, const char *path)
{
    struct stat status;
    fd_auto_t fd = root_open(copying->volume_fd, path, true);
    if (fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_uid == 0)
        (void)!fchownat(fd, "", copying->uid, copying->gid, AT_EMPTY_PATH);
}

/* ---- The whole */

static int check_canceled(const struct copying *copying, struct error *error)
{
    return atomic_load(copying->copy->seed.is_canceled)
               ? error_set(error, ERROR_UNAVAILABLE, "the pod was stopped")
               : 0;
}

/* Only a forged index has such a path. Removing its parents would take quadratic time. */
static bool is_too_deep(const char *path)
{
    size_t depth = 0;
    for (; *path != '\0'; path++)
        depth += *path == '/';
    return depth >= COPY_DEPTH_MAX;
}

/* Deletions come first, because a file may take the place of a directory, and vice versa. */
static int apply_changes(const struct copying *copying, bool is_new_writer, struct error *error)
{
    json_auto_t *earlier = json_copy(copying->files);
    JSON_OBJECT_FOREACH (path, hash, earlier) {
        if (strncmp(path, copying->prefix, strlen(copying->prefix)) != 0 ||
            json_object_get(copying->wanted, path) != NULL)
            continue;
        if (check_canceled(copying, error) < 0)
            return -1;
        if (!is_too_deep(path + strlen(copying->prefix)) && delete_copy(copying, path) < 0)
            return error_set_errno(error, errno, "cannot delete %.200s", path);
        (void)json_object_del(copying->files, path);
    }
    JSON_OBJECT_FOREACH (path, hash, copying->wanted) {
        if (check_canceled(copying, error) < 0)
            return -1;
        if (!json_equal(hash, json_object_get(earlier, path)) && write_copy(copying, path) < 0)
            return error_set_errno(error, errno, "cannot write %.200s", path);
        if (is_new_writer)
            hand_over(copying, path);
        (void)json_object_set(copying->files, path, hash);
    }
    return 0;
}

static int write_index(const struct copying *copying, const json_t *index, struct error *error)
{
    const struct stat like = {.st_uid = copying->uid, .st_gid = copying->gid, .st_mode = 0644};
    MEM_AUTO char *text = json_dumps(index, JSON_COMPACT);
    if (stage_file(copying, text, strlen(text), &like) < 0 ||
        renameat(copying->state_fd, COPY_STAGED_NAME, copying->state_fd, COPY_INDEX_NAME) < 0 ||
        fsync(copying->state_fd) < 0)
        return error_set_errno(error, errno, "cannot write " FILE_COPY_STATE_NAME);
    return 0;
}

/* The version keeps a pod of an older revision from undoing what another service has copied. */
static int update_directory(struct copying *copying, json_t *index, struct error *error)
{
    const struct file_copy *copy = copying->copy;
    json_t *versions = json_object_get(index, "versions");
    buf_auto_t key = BUF_INIT;
    MEM_AUTO char *text = json_dumps(copying->wanted, JSON_SORT_KEYS);
    json_auto_t *version = hash_text(text, strlen(text), 0);
    buf_printf(&key, "%s:%s", copy->container.name, copy->sub_path);
    const json_t *last = json_object_get(versions, buf_text(&key));
    copying->files = json_object_get(index, "files");
    /* A directory that has never had files stays empty, as a new database requires. */
    if (json_equal(version, last) ||
        json_object_size(copying->wanted) + json_object_size(copying->files) == 0)
        return 0;
    if (find_owner(copying, error) < 0)
        return -1;
    fd_auto_t state_fd =
        open_own_directory(copying, copying->volume_fd, FILE_COPY_STATE_NAME, 0755);
    copying->state_fd = state_fd;
    if (state_fd < 0)
        return error_set_errno(error, errno, "cannot open " FILE_COPY_STATE_NAME);
    if (apply_changes(copying, last == NULL && copy->is_writer && copying->uid != 0, error) < 0) {
        /* The directory matches neither version now, so a return to the last one has work to do. */
        if (last != NULL)
            (void)json_object_set_new(versions, buf_text(&key), json_null());
        (void)write_index(copying, index, &ERROR_INIT);
        return -1;
    }
    (void)json_object_set(versions, buf_text(&key), version);
    return write_index(copying, index, error);
}

int file_copy_run(const struct file_copy *copy, struct error *error)
{
    buf_auto_t prefix = BUF_INIT;
    buf_printf(&prefix, "%s%s", copy->sub_path, copy->sub_path[0] != '\0' ? "/" : "");
    json_auto_t *wanted = json_object();
    if (copy->files_dir[0] != '\0' &&
        list_wanted(copy->files_dir, buf_text(&prefix), 0, wanted) < 0)
        return error_set(error, ERROR_IO, "cannot read the files in %s", copy->files_dir);
    if (json_object_size(wanted) > COPY_FILES_MAX)
        return error_set(error, ERROR_LIMIT, "cannot copy more than %d files into a volume",
                         COPY_FILES_MAX);
    fd_auto_t volume_fd = open(copy->seed.volume_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (volume_fd < 0)
        return error_set_errno(error, errno, "%s", copy->seed.volume_dir);
    json_auto_t *index = read_index(volume_fd);
    struct copying copying = {
        .copy = copy, .prefix = buf_text(&prefix), .wanted = wanted, .volume_fd = volume_fd};
    return update_directory(&copying, index, error) < 0
               ? error_prefix(error, "cannot copy files into the volume")
               : 0;
}
