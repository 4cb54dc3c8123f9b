#include "src/node/runtime/logs/log_layout.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/bytes.h"
#include "base/status/container_id.h"
#include "base/text.h"
#include "os/space.h"
#include "src/node/runtime/common/fs.h"

/* With the longest namespace and container names, this still fits a file name. */
#define POD_NAME_CHARS_MIN 32
/* A container has two links, unless crashes have interrupted their removal. */
#define LINKED_ATTEMPTS_MAX 16

static bool is_published(const struct managed_pod *pod)
{
    return pod->runtime->log_dir[0] != '\0' && pod->spec.namespace_name != NULL &&
           pod->spec.uid != NULL;
}

/* Returns how much of the pod's name fits in a file name with `other_chars` other characters. */
static int name_chars(size_t other_chars)
{
    return other_chars < NAME_MAX - POD_NAME_CHARS_MIN ? NAME_MAX - (int)other_chars
                                                       : POD_NAME_CHARS_MIN;
}

static void format_directory(const struct managed_pod *pod, const char *uid,
                             char path[static RUNTIME_PATH_BYTES_MAX])
{
    const struct runtime_pod *spec = &pod->spec;
    snprintf(path, RUNTIME_PATH_BYTES_MAX, "%s/pods/%s_%.*s_%s", pod->runtime->log_dir,
             spec->namespace_name, name_chars(strlen(spec->namespace_name) + strlen(uid) + 2),
             spec->name, uid);
}

static bool read_link(int dir_fd, const char *name, char target[static RUNTIME_PATH_BYTES_MAX])
{
    ssize_t length = readlinkat(dir_fd, name, target, RUNTIME_PATH_BYTES_MAX - 1);
    target[length > 0 ? length : 0] = '\0';
    return length > 0;
}

/* Gets the pod's path in LOG_DIR/pods. Returns true if that is the directory itself, and false if
 * it is a link to `own`. */
static bool find_published(const struct managed_pod *pod, const char *own,
                           char path[static RUNTIME_PATH_BYTES_MAX])
{
    if (read_link(AT_FDCWD, own, path))
        return true;
    if (is_published(pod))
        format_directory(pod, pod->spec.uid, path);
    return false;
}

static int create_parents(const struct runtime *runtime)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s/containers", runtime->log_dir);
    if (fs_create_dirs(path, 0755) < 0)
        return -1;
    TEXT_FORMAT(path, "%s/pods", runtime->log_dir);
    return fs_create_dirs(path, 0755);
}

static bool has_room(const struct runtime *runtime)
{
    struct space disk;
    return space_of_path(runtime->log_dir, &disk) == 0 && space_keeps_bytes(&disk, SPACE_LAST, 0) &&
           space_keeps_files(&disk, SPACE_LAST);
}

/* Creates the directory in LOG_DIR. The link comes first, so that a crash leaves no directory
 * without an owner. */
static int create_published(const struct managed_pod *pod, const char *own)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    struct stat status;
    format_directory(pod, pod->spec.uid, path);
    if (lstat(path, &status) == 0) /* An earlier instance of this Pod is still stopping. */
        format_directory(pod, pod->spec.id, path);
    if (create_parents(pod->runtime) < 0 || !has_room(pod->runtime) || symlink(path, own) < 0)
        return -1;
    if (mkdir(path, 0750) == 0 || errno == EEXIST)
        return 0;
    (void)unlink(own);
    return -1;
}

int log_layout_create(const struct managed_pod *pod, struct error *error)
{
    char own[RUNTIME_PATH_BYTES_MAX], path[RUNTIME_PATH_BYTES_MAX];
    managed_pod_path(pod, own, "logs");
    bool is_link = find_published(pod, own, path);
    if (access(own, F_OK) == 0) {
        if (!is_link && is_published(pod) && create_parents(pod->runtime) == 0)
            (void)!symlink(own, path);
        return 0;
    }
    (void)unlink(own); /* A dangling link: LOG_DIR was emptied. */
    if (is_published(pod) && create_published(pod, own) == 0)
        return 0;
    return mkdir(own, 0750) < 0 ? error_set_errno(error, errno, "%s", own) : 0;
}

/* Returns false if the pod has no links in LOG_DIR/containers. */
static bool format_link(const struct managed_pod *pod, const char *container, uint32_t attempt,
                        char path[static RUNTIME_PATH_BYTES_MAX])
{
    const struct runtime_pod *spec = &pod->spec;
    char id[CONTAINER_ID_CHARS + 1];
    uint64_t halves[2];
    if (!is_published(pod) ||
        sscanf(spec->id, "%16" SCNx64 "%16" SCNx64, &halves[0], &halves[1]) != 2)
        return false;
    container_id_format(halves, bytes_of_string(container), attempt, id);
    size_t other_chars =
        strlen(spec->namespace_name) + strlen(container) + strlen(id) + strlen("__-.log");
    snprintf(path, RUNTIME_PATH_BYTES_MAX, "%s/containers/%.*s_%s_%s-%s.log", pod->runtime->log_dir,
             name_chars(other_chars), spec->name, spec->namespace_name, container, id);
    return true;
}

void log_layout_link(const struct managed_pod *pod, const char *container, uint32_t attempt)
{
    char own[RUNTIME_PATH_BYTES_MAX], directory[RUNTIME_PATH_BYTES_MAX];
    char link[RUNTIME_PATH_BYTES_MAX];
    buf_auto_t target = BUF_INIT;
    if (!format_link(pod, container, attempt, link))
        return;
    managed_pod_path(pod, own, "logs");
    (void)find_published(pod, own, directory);
    buf_printf(&target, "%s/%s/%" PRIu32 ".log", directory, container, attempt);
    (void)!symlink(buf_text(&target), link);
}

void log_layout_find(const struct managed_pod *pod, char path[static RUNTIME_PATH_BYTES_MAX])
{
    char own[RUNTIME_PATH_BYTES_MAX];
    managed_pod_path(pod, own, "logs");
    if (!read_link(AT_FDCWD, own, path))
        memcpy(path, own, sizeof(own));
}

/* Computes the names, because the directory also has the links of all finished pods. */
void log_layout_unlink(const struct managed_pod *pod, const char *container, uint32_t attempt)
{
    char link[RUNTIME_PATH_BYTES_MAX];
    for (uint32_t i = 1; i <= attempt && i <= LINKED_ATTEMPTS_MAX; i++)
        if (format_link(pod, container, attempt - i, link))
            (void)unlink(link);
}

void log_layout_unlink_pod(const struct managed_pod *pod)
{
    char own[RUNTIME_PATH_BYTES_MAX], directory[RUNTIME_PATH_BYTES_MAX];
    if (!is_published(pod))
        return;
    managed_pod_path(pod, own, "logs");
    if (!find_published(pod, own, directory))
        (void)unlink(directory);
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        log_layout_unlink(pod, pod->spec.containers[i].name, pod->record.containers[i].attempt + 1);
}
