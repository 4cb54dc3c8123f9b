/* Checks the paths that users supply, in a child process. */
#include "src/node/runtime/storage/host_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <sys/mman.h>
#include <sys/stat.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "base/utf8.h"
#include "os/file.h"
#include "pool/child.h"
#include "src/node/runtime/common/fs.h"

/* ---- One path */

bool host_path_is_foreign(const struct managed_pod *pod, const struct runtime_volume *volume)
{
    const char *data_dir = pod->runtime->data_dir, *path = volume->host_path;
    return volume->kind == RUNTIME_VOLUME_HOST_PATH && !volume->is_generated &&
           !volume->is_seeded &&
           !(volume->persistent && string_has_prefix(path, data_dir) &&
             path[strlen(data_dir)] == '/');
}

/* Creates a missing hostPath if its type allows that. The kubelet does not check a path without a
 * type, and containerd then creates a directory. */
static int create_host_path(const struct runtime_volume *volume)
{
    switch (volume->host_path_kind) {
    case RUNTIME_HOST_PATH_ANY:
    case RUNTIME_HOST_PATH_DIRECTORY_OR_CREATE:
        return fs_create_dirs(volume->host_path, 0755);
    case RUNTIME_HOST_PATH_FILE_OR_CREATE:
        return mknod(volume->host_path, S_IFREG | 0644, 0) < 0 && errno != EEXIST ? -1 : 0;
    default:
        errno = ENOENT;
        return -1;
    }
}

static int check_host_path(const struct runtime_volume *volume, struct error *error)
{
    static const struct {
        mode_t mode;
        const char *name; /* NULL accepts any type. */
    } kinds[] = {
        [RUNTIME_HOST_PATH_ANY] = {0, NULL},
        [RUNTIME_HOST_PATH_DIRECTORY] = {S_IFDIR, "a directory"},
        [RUNTIME_HOST_PATH_DIRECTORY_OR_CREATE] = {S_IFDIR, "a directory"},
        [RUNTIME_HOST_PATH_FILE] = {S_IFREG, "a file"},
        [RUNTIME_HOST_PATH_FILE_OR_CREATE] = {S_IFREG, "a file"},
        [RUNTIME_HOST_PATH_SOCKET] = {S_IFSOCK, "a socket"},
        [RUNTIME_HOST_PATH_CHAR_DEVICE] = {S_IFCHR, "a character device"},
        [RUNTIME_HOST_PATH_BLOCK_DEVICE] = {S_IFBLK, "a block device"},
    };
    const char *path = volume->host_path;
    struct stat status;
    if (stat(path, &status) < 0 &&
        (errno != ENOENT || create_host_path(volume) < 0 || stat(path, &status) < 0)) {
        error_set_errno(error, errno, "cannot use hostPath %s", path);
        error->cause = CAUSE_CANNOT_MOUNT;
        return -1;
    }
    if (kinds[volume->host_path_kind].name == NULL ||
        (status.st_mode & S_IFMT) == kinds[volume->host_path_kind].mode)
        return 0;
    return error_set_cause(error, ERROR_INVALID, CAUSE_CANNOT_MOUNT, "hostPath %s is not %s", path,
                           kinds[volume->host_path_kind].name);
}

static bool mounts_volume(const struct runtime_container *container, const char *volume)
{
    for (size_t i = 0; i < container->mounts_count; i++)
        if (string_equal(container->mounts[i].volume, volume))
            return true;
    return false;
}

/* Like the kubelet, neither requires nor creates a host path that no container mounts. */
int host_path_prepare(const struct runtime_pod *pod, const struct runtime_volume *volume,
                      struct error *error)
{
    for (size_t i = 0; i < pod->containers_count && volume->kind == RUNTIME_VOLUME_HOST_PATH; i++)
        if (mounts_volume(&pod->containers[i], volume->name))
            return check_host_path(volume, error);
    return 0;
}

/* ---- The child process */

/* Is in memory that the child shares. It writes only `path` and `error`. */
struct host_paths {
    struct managed_pod *pod;
    void (*done)(struct managed_pod *pod, const struct error *error);
    struct pool_child *child;
    struct deadline timer;
    const char *_Atomic path; /* The current one, in the pod's spec. */
    struct error error;
};

/* The CSI module has prepared an external volume. */
static bool needs_child(const struct managed_pod *pod, const struct runtime_volume *volume)
{
    return host_path_is_foreign(pod, volume) && !volume->is_external;
}

static int prepare_foreign_paths(void *context)
{
    struct host_paths *paths = context;
    const struct runtime_pod *spec = &paths->pod->spec;
    for (size_t i = 0; i < spec->volumes_count; i++) {
        const struct runtime_volume *volume = &spec->volumes[i];
        if (!needs_child(paths->pod, volume))
            continue;
        paths->path = volume->host_path;
        if (host_path_prepare(spec, volume, &paths->error) < 0) {
            error_prefix(&paths->error, "volume %s", volume->name);
            return 0;
        }
    }
    /* The worker resolves devices. They are in /dev, but may be links that lead elsewhere. */
    for (size_t i = 0; i < spec->containers_count; i++)
        for (size_t j = 0; j < spec->containers[i].host_devices_count; j++) {
            paths->path = spec->containers[i].host_devices[j].source;
            (void)stat(paths->path, &(struct stat){0});
        }
    return 0;
}

static void on_slow_path(void *user)
{
    struct host_paths *paths = user;
    struct managed_pod *pod = paths->pod;
    char text[sizeof(pod->message)];
    TEXT_FORMAT(text, "waiting for host path %.160s: its file system is slow or does not respond",
                paths->path);
    utf8_repair(text);
    if (!string_equal(text, pod->message))
        managed_pod_mark_dirty(pod);
    memcpy(pod->message, text, sizeof(text));
    pod->cause = CAUSE_NONE;
    deadline_set(&pod->runtime->deadlines, &paths->timer, RUNTIME_SLOW_PATH_MS);
}

void host_paths_cancel(struct managed_pod *pod)
{
    struct host_paths *paths = pod->host_paths;
    if (paths == NULL)
        return;
    if (paths->child != NULL)
        pool_child_cancel(paths->child);
    deadline_cancel(&pod->runtime->deadlines, &paths->timer);
    munmap(paths, sizeof(*paths));
    pod->host_paths = NULL;
}

static void on_paths_prepared(void *context, int errnum)
{
    struct host_paths *paths = context;
    struct managed_pod *pod = paths->pod;
    void (*done)(struct managed_pod *, const struct error *) = paths->done;
    struct error error = paths->error;
    if (errnum != 0)
        error_set_errno(&error, errnum, "cannot check host path %s", paths->path);
    paths->child = NULL;
    host_paths_cancel(pod);
    done(pod, error.code != ERROR_NONE ? &error : NULL);
}

static const char *first_foreign_path(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.volumes_count; i++)
        if (needs_child(pod, &pod->spec.volumes[i]))
            return pod->spec.volumes[i].host_path;
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (pod->spec.containers[i].host_devices_count > 0)
            return pod->spec.containers[i].host_devices[0].source;
    return NULL;
}

void host_paths_begin(struct managed_pod *pod,
                      void (*done)(struct managed_pod *pod, const struct error *error))
{
    struct error error = ERROR_INIT;
    const char *first = first_foreign_path(pod);
    if (first == NULL) {
        done(pod, NULL);
        return;
    }
    struct host_paths *paths =
        mmap(NULL, sizeof(*paths), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (paths == MAP_FAILED) {
        error_set_errno(&error, errno, "cannot check host path %s", first);
        done(pod, &error);
        return;
    }
    *paths = (struct host_paths){.pod = pod, .done = done, .path = first};
    pod->host_paths = paths;
    deadline_init(&paths->timer, on_slow_path, paths);
    deadline_set(&pod->runtime->deadlines, &paths->timer, RUNTIME_SLOW_PATH_MS);
    paths->child =
        pool_child_start(pod->runtime->loop, prepare_foreign_paths, on_paths_prepared, paths);
    if (paths->child == NULL)
        on_paths_prepared(paths, errno);
}

void host_paths_close(const struct runtime *runtime)
{
    pool_children_close(runtime->loop, prepare_foreign_paths);
}

/* ---- Paths that stop responding later */

void host_paths_blame(const struct managed_pod *pod, const struct runtime_container *container,
                      char ret_text[static RUNTIME_MESSAGE_BYTES_MAX])
{
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < pod->spec.volumes_count; i++) {
        const struct runtime_volume *volume = &pod->spec.volumes[i];
        const bool is_remote = volume->kind == RUNTIME_VOLUME_REMOTE;
        if ((is_remote || host_path_is_foreign(pod, volume)) &&
            mounts_volume(container, volume->name))
            buf_printf(&text, "%s %s (%s)",
                       text.size_bytes == 0 ? "a volume may not be responding:" : ",", volume->name,
                       is_remote ? volume->remote.server : volume->host_path);
    }
    snprintf(ret_text, RUNTIME_MESSAGE_BYTES_MAX, "%s", buf_text(&text));
    utf8_repair(ret_text);
}
