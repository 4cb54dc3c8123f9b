/* Archives the logs of removed pods and earlier attempts. */
#include "src/node/runtime/logs/log_archive.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <jansson.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/logs/cri_format.h"
#include "src/node/runtime/logs/log_layout.h"

/* A container's name has no dot, so these names cannot collide with its directory. */
#define DESCRIPTION_NAME      "pod.json"
#define STAGING_NAME          ".archive"
#define DESCRIPTION_BYTES_MAX 16384
#define MEASURE_MS_MAX        1000

/* Gets one of the directories that hold archives. Returns false if it is not configured. */
static bool root_at(const struct runtime *runtime, enum log_root root,
                    char path[static RUNTIME_PATH_BYTES_MAX])
{
    const char *parent = root == LOG_ROOT_LOG_DIR ? runtime->log_dir : runtime->data_dir;
    snprintf(path, RUNTIME_PATH_BYTES_MAX, "%s/%s", parent,
             root == LOG_ROOT_LOG_DIR ? "shoal" : "ended");
    return parent[0] != '\0';
}

/* Splits an absolute path. Returns a descriptor of its parent directory, or -1. */
static int open_parent(const char *path, const char **ret_name)
{
    *ret_name = strrchr(path, '/') + 1;
    MEM_AUTO char *parent = mem_strndup(path, (size_t)(*ret_name - path));
    return open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void remove_tree(const char *path)
{
    const char *name = NULL;
    fd_auto_t fd = open_parent(path, &name);
    if (fd >= 0)
        (void)dirtree_remove(fd, name);
}

/* ---- Descriptions */

/* Copies `source` and `path` into one allocation. The archive's ID is the last part of `path`. */
static struct log_archive *archive_new(const struct log_source *source, const char *path)
{
    struct log_archive head = {.source = *source, .path = path};
    const char **strings[] = {&head.path,
                              &head.source.namespace_name,
                              &head.source.pod_name,
                              &head.source.pod_uid,
                              &head.source.origin,
                              &head.source.containers,
                              &head.source.other_containers};
    const size_t count = ARRAY_LENGTH(strings);
    size_t size_bytes = sizeof(head);
    for (size_t i = 0; i < count; i++)
        size_bytes += strlen(*strings[i]) + 1;
    struct log_archive *archive = mem_alloc(1, size_bytes);
    char *at = archive->strings;
    for (size_t i = 0; i < count; i++) {
        size_t string_bytes = strlen(*strings[i]) + 1;
        *strings[i] = memcpy(at, *strings[i], string_bytes);
        at += string_bytes;
    }
    head.source.archive = strrchr(head.path, '/') + 1;
    memcpy(archive, &head, offsetof(struct log_archive, strings));
    return archive;
}

static struct log_archive *archive_measure(const struct log_source *source, const char *path)
{
    struct log_archive *archive = archive_new(source, path);
    struct dirtree_size size = {.bytes = 0};
    const char *name = NULL;
    fd_auto_t fd = open_parent(path, &name);
    if (fd >= 0)
        dirtree_measure(fd, name, MEASURE_MS_MAX, &size);
    archive->size_bytes = size.bytes;
    return archive;
}

static bool is_main(const struct runtime_container *container)
{
    return !container->init_container && container->ephemeral == NULL;
}

/* Lists the containers that may have a log. */
static void append_names(const struct managed_pod *pod, bool wants_main, struct buf *names)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        const struct container_record *record = &pod->record.containers[i];
        if (is_main(&pod->spec.containers[i]) == wants_main &&
            (record->begun || record->attempt > 0))
            buf_printf(names, "%s ", pod->spec.containers[i].name);
    }
}

static const char *or_empty(const char *text)
{
    return string_or_empty(text);
}

void log_source_of_pod(const struct managed_pod *pod, struct buf *names,
                       struct log_source *ret_source)
{
    buf_clear(names);
    append_names(pod, true, names);
    buf_append_byte(names, '\0');
    size_t others_at = names->size_bytes;
    append_names(pod, false, names);
    *ret_source = (struct log_source){.archive = "",
                                      .namespace_name = or_empty(pod->spec.namespace_name),
                                      .pod_name = pod->spec.name,
                                      .pod_uid = or_empty(pod->spec.uid),
                                      .origin = or_empty(pod->spec.log_origin),
                                      .containers = buf_text(names),
                                      .other_containers = buf_text(names) + others_at,
                                      .started_wall_ms = pod->record.started_wall_ms};
}

struct log_archive *log_archive_describe(const struct managed_pod *pod)
{
    buf_auto_t names = BUF_INIT;
    struct log_source source;
    log_source_of_pod(pod, &names, &source);
    return archive_new(&source, "/");
}

static int write_description(const char *directory, const struct log_source *source)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *json = json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s, s:b, s:I, s:I}", "namespace", source->namespace_name,
        "name", source->pod_name, "uid", source->pod_uid, "origin", source->origin, "containers",
        source->containers, "otherContainers", source->other_containers, "removed",
        (int)source->is_removed, "started", (json_int_t)source->started_wall_ms, "archived",
        (json_int_t)source->archived_wall_ms);
    buf_printf(&path, "%s/" DESCRIPTION_NAME, directory);
    fd_auto_t fd =
        open(buf_text(&path), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    char text[DESCRIPTION_BYTES_MAX];
    size_t size_bytes = json != NULL ? json_dumpb(json, text, sizeof(text), JSON_COMPACT) : 0;
    return fd < 0 || size_bytes == 0 || size_bytes > sizeof(text)
               ? -1
               : fd_write_all(fd, text, size_bytes);
}

/* ---- Archiving */

static bool move_to_root(const char *directory, const char *root, const char *id, struct buf *path)
{
    buf_clear(path);
    buf_printf(path, "%s/%s", root, id);
    return fs_create_dirs(root, 0700) == 0 && rename(directory, buf_text(path)) == 0;
}

/* Turns `directory` into an archive, or deletes it. */
static void publish(const struct managed_pod *pod, struct log_source source, const char *directory,
                    struct log_archives *archives)
{
    char root[RUNTIME_PATH_BYTES_MAX], id[RUNTIME_POD_ID_CHARS + 24];
    buf_auto_t path = BUF_INIT;
    uint64_t now_ns = clock_ns(CLOCK_REALTIME);
    struct log_archive *archive = NULL;
    source.archived_wall_ms = now_ns / 1000000 + 1;
    TEXT_FORMAT(id, "%" PRIu64 "-%s", now_ns, pod->spec.id);
    bool is_wanted = pod->runtime->log_retention_ms > 0 &&
                     (source.containers[0] != '\0' || source.other_containers[0] != '\0');
    bool is_described = is_wanted && write_description(directory, &source) == 0;
    for (enum log_root i = 0; is_described && i < LOG_ROOT_ANY && archive == NULL; i++) {
        if (!root_at(pod->runtime, i, root) || !move_to_root(directory, root, id, &path))
            continue;
        archive = archive_measure(&source, buf_text(&path));
        archive->root = i;
        TAILQ_INSERT_TAIL(archives, archive, link);
    }
    if (archive == NULL)
        remove_tree(directory);
}

void log_archive_pod(const struct managed_pod *pod, const struct log_source *source,
                     struct log_archives *archives)
{
    char directory[RUNTIME_PATH_BYTES_MAX];
    struct log_source last = *source;
    last.is_removed = true;
    log_layout_find(pod, directory);
    publish(pod, last, directory, archives);
    log_layout_unlink_pod(pod);
}

/* Returns the time of a log file's first record, or UINT64_MAX. */
static wall_ms_t first_record_ms(int dir_fd, const char *name)
{
    char stamp[LOG_STAMP_CHARS + 1];
    uint64_t wall_ns = 0;
    ssize_t count = file_read_string(dir_fd, name, stamp, sizeof(stamp));
    return count > 0 && log_stamp_parse(stamp, (size_t)count, &wall_ns) ? wall_ns / 1000000
                                                                        : UINT64_MAX;
}

/* Moves the logs of the attempts before `attempt` from one directory to another, or deletes them.
 * Returns the time of their first record, or UINT64_MAX if they have none. */
static wall_ms_t move_attempts(const char *from, const char *to, uint32_t attempt)
{
    wall_ms_t first_wall_ms = UINT64_MAX;
    const struct dirent *entry = NULL;
    DIR *dir = opendir(from);
    if (dir == NULL)
        return first_wall_ms;
    int to_fd = fs_create_dirs(to, 0750) == 0 ? open(to, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
    while ((entry = readdir(dir)) != NULL) {
        char *end = NULL;
        unsigned long number = strtoul(entry->d_name, &end, 10);
        if (end == entry->d_name || *end != '.' || number >= attempt)
            continue;
        wall_ms_t wall_ms = first_record_ms(dirfd(dir), entry->d_name);
        if (renameat(dirfd(dir), entry->d_name, to_fd, entry->d_name) < 0)
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
        else if (wall_ms < first_wall_ms)
            first_wall_ms = wall_ms;
    }
    fd_close(to_fd);
    closedir(dir);
    return first_wall_ms;
}

void log_archive_attempts(const struct managed_pod *pod, const struct log_source *source,
                          const struct runtime_container *container, uint32_t attempt,
                          struct log_archives *archives)
{
    char directory[RUNTIME_PATH_BYTES_MAX], name[RUNTIME_NAME_CHARS_MAX + 2];
    buf_auto_t from = BUF_INIT, staging = BUF_INIT, to = BUF_INIT;
    struct log_source part = *source;
    log_layout_find(pod, directory);
    buf_printf(&from, "%s/%s", directory, container->name);
    buf_printf(&staging, "%s/" STAGING_NAME, directory);
    buf_printf(&to, "%s/%s", buf_text(&staging), container->name);
    TEXT_FORMAT(name, "%s ", container->name);
    part.containers = is_main(container) ? name : "";
    part.other_containers = is_main(container) ? "" : name;
    part.started_wall_ms = move_attempts(buf_text(&from), buf_text(&to), attempt);
    if (part.started_wall_ms != UINT64_MAX)
        publish(pod, part, buf_text(&staging), archives);
    else
        remove_tree(buf_text(&staging));
    log_layout_unlink(pod, container->name, attempt);
}

/* ---- Loading */

/* Sets `*failed` after an error that may be temporary, and otherwise leaves it unchanged. */
static bool read_text(int dir_fd, const char *name, char *ret_text, size_t size_bytes, bool *failed)
{
    ssize_t count = file_read_string(dir_fd, name, ret_text, size_bytes);
    *failed = *failed || (count < 0 && errno != ENOENT);
    return count > 0;
}

static struct log_archive *read_description(int dir_fd, const char *path, bool *failed)
{
    char text[DESCRIPTION_BYTES_MAX + 1];
    (void)read_text(dir_fd, DESCRIPTION_NAME, text, sizeof(text), failed);
    json_auto_t *json = json_loads(text, 0, NULL);
    const struct log_source source = {
        .namespace_name = json_text(json_object_get(json, "namespace")),
        .pod_name = json_text(json_object_get(json, "name")),
        .pod_uid = json_text(json_object_get(json, "uid")),
        .origin = json_text(json_object_get(json, "origin")),
        .containers = json_text(json_object_get(json, "containers")),
        .other_containers = json_text(json_object_get(json, "otherContainers")),
        .is_removed = json_is_true(json_object_get(json, "removed")),
        .started_wall_ms = (wall_ms_t)json_integer_value(json_object_get(json, "started")),
        .archived_wall_ms = (wall_ms_t)json_integer_value(json_object_get(json, "archived"))};
    return json != NULL ? archive_measure(&source, path) : NULL;
}

static struct log_archive *load_archive(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return NULL;
    bool failed = false;
    struct log_archive *archive = read_description(fd, path, &failed);
    close(fd);
    if (archive == NULL && !failed)
        remove_tree(path);
    return archive;
}

/* Returns true for the names that archives have, so that no other files are ever deleted. */
static bool is_archive_id(const char *name)
{
    size_t length = strlen(name);
    return length >= RUNTIME_POD_ID_CHARS && strspn(name, "0123456789abcdef-") == length;
}

static int compare_ages(const void *a, const void *b)
{
    const struct log_source *left = &(*(struct log_archive *const *)a)->source;
    const struct log_source *right = &(*(struct log_archive *const *)b)->source;
    if (left->archived_wall_ms != right->archived_wall_ms)
        return left->archived_wall_ms < right->archived_wall_ms ? -1 : 1;
    return strcmp(left->archive, right->archive);
}

void log_archives_load(const struct runtime *runtime, struct log_archives *archives)
{
    char root[RUNTIME_PATH_BYTES_MAX];
    buf_auto_t path = BUF_INIT;
    MEM_AUTO struct log_archive **found = NULL;
    size_t count = 0, capacity = 0;
    for (enum log_root i = 0; i < LOG_ROOT_ANY; i++) {
        DIR *dir = root_at(runtime, i, root) ? opendir(root) : NULL;
        const struct dirent *entry = NULL;
        while (dir != NULL && (entry = readdir(dir)) != NULL) {
            buf_clear(&path);
            buf_printf(&path, "%s/%s", root, entry->d_name);
            MEM_GROW(found, count, capacity);
            found[count] = is_archive_id(entry->d_name) ? load_archive(buf_text(&path)) : NULL;
            if (found[count] != NULL)
                found[count++]->root = i;
        }
        if (dir != NULL)
            closedir(dir);
    }
    if (count > 1)
        ARRAY_SORT(found, count, compare_ages);
    for (size_t i = 0; i < count; i++)
        TAILQ_INSERT_TAIL(archives, found[i], link);
}

void log_archive_delete(const struct log_archive *archive)
{
    remove_tree(archive->path);
}

void log_archives_free(struct log_archives *archives)
{
    struct log_archive *archive = NULL;
    while ((archive = TAILQ_FIRST(archives)) != NULL) {
        TAILQ_REMOVE(archives, archive, link);
        mem_free(archive);
    }
}
