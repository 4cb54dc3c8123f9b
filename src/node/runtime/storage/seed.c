/* The files are copied to a staging directory and synced. Renaming that copy to READY commits it.
 * Its entries are then moved into the volume, also after a crash. Renaming the copy over the volume
 * would be a single step, but pods that already mount the volume would keep the old directory. */
#include "src/node/runtime/storage/seed.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/stat.h>

#include "base/text.h"
#include "dirtree/dirtree.h"
#include "dirtree/mirror.h"
#include "os/file.h"
#include "os/thread.h"
#include "runtime/root.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/volumes/driver.h"

#define READY           "ready"
#define DIRECTORY_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

static DIR *list(int dir_fd, const char *name)
{
    int fd = openat(dir_fd, name, DIRECTORY_FLAGS);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (dir == NULL)
        fd_close(fd);
    return dir;
}

/* Returns NULL at the end, and then sets errno to 0. */
static const char *next_name(DIR *dir)
{
    const struct dirent *entry;
    while (errno = 0, (entry = readdir(dir)) != NULL)
        if (!STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            return entry->d_name;
    return NULL;
}

/* Returns false if the directory cannot be read. */
static bool is_empty(int dir_fd, const char *name)
{
    DIR *dir = list(dir_fd, name);
    if (dir == NULL)
        return false;
    bool has_nothing = next_name(dir) == NULL && errno == 0;
    closedir(dir);
    return has_nothing;
}

/* The volume may be a link to another file system, and the copy is renamed into it. */
static const char *staging_path(const char *volume_dir, char path[static RUNTIME_PATH_BYTES_MAX])
{
    snprintf(path, RUNTIME_PATH_BYTES_MAX, "%s/../%s.seed", volume_dir,
             strrchr(volume_dir, '/') + 1);
    return path;
}

/* ---- Opening the image */

struct source {
    const struct seed *seed;
    int fd; /* The directory in the image; -1 if there is none. */
    struct step_failure failure;
};

static int mount_privately(const struct seed *seed, struct step_failure *failure)
{
    const struct launch_pod launch = {.empty_dir = seed->empty_dir};
    const struct volume_mount request = {&launch, &seed->image, seed->empty_dir, .users_fd = -1};
    if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
        return step_fail(failure, STEP_NAMESPACES, errno, "cannot create a mount namespace");
    return volume_mount_image(&request, failure);
}

/* Runs on a thread of its own, whose mount namespace ends with it. The descriptor stays usable. */
static void *open_source(void *context)
{
    struct source *source = context;
    if (mount_privately(source->seed, &source->failure) < 0)
        return NULL;
    fd_auto_t root_fd = open(source->seed->empty_dir, DIRECTORY_FLAGS);
    fd_auto_t path_fd = root_fd < 0 ? -1 : root_open(root_fd, source->seed->image_path, false);
    source->fd = path_fd < 0 ? -1 : openat(path_fd, ".", DIRECTORY_FLAGS);
    if (source->fd < 0 && (root_fd < 0 || (errno != ENOENT && errno != ENOTDIR)))
        step_fail(&source->failure, STEP_VOLUME, errno, "cannot open the directory");
    return NULL;
}

int seed_open_in_image(const struct seed *seed, int *ret_fd, struct error *error)
{
    struct source source = {.seed = seed, .fd = -1};
    pthread_t thread;
    if (thread_start(&thread, 0, open_source, &source, error) < 0)
        return -1;
    pthread_join(thread, NULL);
    *ret_fd = source.fd;
    return source.failure.step == STEP_NONE ? 0
                                            : error_set(error, ERROR_IO, "%s", source.failure.text);
}

/* ---- Copying */

static int stage(int source_fd, int staging_fd, struct error *error)
{
    const struct dirtree_pass pass = {
        .from_fd = source_fd, .is_final = true, .free_level = SPACE_COPIES};
    struct dirtree_pass_cost cost;
    struct dirtree_mirror *mirror = dirtree_mirror_new(staging_fd, error);
    int result = mirror == NULL ? -1 : dirtree_mirror_update(mirror, &pass, &cost, error);
    dirtree_mirror_free(mirror);
    if (result == 0 && syncfs(staging_fd) < 0)
        return error_set_errno(error, errno, "cannot sync the copy");
    return result;
}

static int copy_owner_and_mode(int source_fd, int volume_fd)
{
    struct stat status;
    return fstat(source_fd, &status) < 0 || fchown(volume_fd, status.st_uid, status.st_gid) < 0 ||
                   fchmod(volume_fd, status.st_mode & 07777) < 0
               ? -1
               : fsync(volume_fd);
}

/* `staging_fd` is -1 if the image's directory is empty. */
static int commit(int source_fd, int staging_fd, int volume_fd, struct error *error)
{
    if (!is_empty(volume_fd, "."))
        return 0; /* Another pod wrote to it during the copy. */
    if (copy_owner_and_mode(source_fd, volume_fd) < 0 ||
        (staging_fd >= 0 && (renameat(staging_fd, DIRTREE_MIRROR_COPY, staging_fd, READY) < 0 ||
                             fsync(staging_fd) < 0)))
        return error_set_errno(error, errno, "cannot commit the copy");
    return 0;
}

static int copy_directory(int source_fd, const char *staging, int volume_fd, struct error *error)
{
    if (is_empty(source_fd, "."))
        return commit(source_fd, -1, volume_fd, error);
    fd_auto_t staging_fd = mkdir(staging, 0700) < 0 ? -1 : open(staging, DIRECTORY_FLAGS);
    if (staging_fd < 0)
        return error_set_errno(error, errno, "%s", staging);
    int result = stage(source_fd, staging_fd, error);
    if (result == 0)
        result = commit(source_fd, staging_fd, volume_fd, error);
    return result;
}

/* An entry that a pod has created meanwhile is kept. */
static int move_entries(DIR *ready, int volume_fd)
{
    for (const char *name; (name = next_name(ready)) != NULL;)
        if (renameat2(dirfd(ready), name, volume_fd, name, RENAME_NOREPLACE) < 0 && errno != EEXIST)
            return -1;
    return errno == 0 ? fsync(volume_fd) : -1;
}

/* Moves a committed copy into the volume, and removes the staging directory if there is one. */
static int finish(const char *staging, int volume_fd, struct error *error)
{
    fd_auto_t staging_fd = open(staging, DIRECTORY_FLAGS);
    if (staging_fd < 0)
        return errno == ENOENT ? 0 : error_set_errno(error, errno, "%s", staging);
    DIR *ready = list(staging_fd, READY);
    int result = ready != NULL ? move_entries(ready, volume_fd) : errno == ENOENT ? 0 : -1;
    if (result < 0 || dirtree_remove_contents(staging_fd, 0) < 0 || rmdir(staging) < 0)
        result = error_set_errno(error, errno, "cannot move the copy into the volume");
    if (ready != NULL)
        closedir(ready);
    return result;
}

static int fill(const struct seed *seed, int volume_fd, struct error *error)
{
    char staging[RUNTIME_PATH_BYTES_MAX];
    struct error ignored = ERROR_INIT;
    int source_fd = -1;
    if (finish(staging_path(seed->volume_dir, staging), volume_fd, error) < 0)
        return -1;
    if (!is_empty(volume_fd, "."))
        return 0;
    int result = seed_open_in_image(seed, &source_fd, error);
    if (source_fd >= 0)
        result = copy_directory(source_fd, staging, volume_fd, error);
    fd_close(source_fd);
    return finish(staging, volume_fd, result < 0 ? &ignored : error) < 0 ? -1 : result;
}

int seed_volume(const struct seed *seed, struct error *error)
{
    fd_auto_t volume_fd = open(seed->volume_dir, DIRECTORY_FLAGS & ~O_NOFOLLOW);
    int result = volume_fd < 0 ? error_set_errno(error, errno, "%s", seed->volume_dir)
                               : fill(seed, volume_fd, error);
    return result < 0 ? error_prefix(error, "cannot copy %.100s from the image to its volume",
                                     seed->image_path)
                      : 0;
}
