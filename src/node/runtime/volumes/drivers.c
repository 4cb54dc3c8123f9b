/* The volume drivers, which validate, prepare and mount each kind of volume (docs/adr/0177). The
 * table is at the end. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/node/runtime/volumes/driver.h"

#define SHM_BYTES (UINT64_C(64) << 20) /* Default size of /dev/shm in Docker and Kubernetes. */

/* ---- Empty directories, on disk and in memory */

static int prepare_empty_dir(const struct runtime_pod *pod, const struct runtime_volume *volume,
                             const char *path, struct error *error)
{
    bool is_new = mkdir(path, 0777) == 0;
    if (!is_new && errno != EEXIST)
        return error_set_errno(error, errno, "volume %s", volume->name);
    if (!is_new && volume->is_seeded)
        return 0; /* It keeps the owner and mode from the image. */
    /* An emptyDir is writable by every user, as in Kubernetes. With an fsGroup, new files inherit
     * that group. */
    if ((pod->has_fs_group && chown(path, (uid_t)-1, pod->fs_group) < 0) ||
        chmod(path, pod->has_fs_group ? 02777 : 0777) < 0)
        return error_set_errno(error, errno, "volume %s", volume->name);
    return 0;
}

/* `size_bytes` is 0 for the kernel's default. */
static int mount_tmpfs(const char *path, uint64_t size_bytes, mode_t mode, uid_t uid, gid_t gid,
                       unsigned long flags, struct step_failure *failure)
{
    char options[96];
    int chars = snprintf(options, sizeof(options), "mode=%o,uid=%u,gid=%u", mode, uid, gid);
    if (size_bytes > 0)
        snprintf(options + chars, sizeof(options) - (size_t)chars, ",size=%llu",
                 (unsigned long long)size_bytes);
    if (mount("tmpfs", path, "tmpfs", flags | MS_NOSUID | MS_NODEV, options) < 0)
        return step_fail(failure, STEP_TMPFS, errno, "%s", path);
    return 0;
}

int volume_mount_shm(const struct launch_pod *launch, struct step_failure *failure)
{
    return mount_tmpfs(launch->shm_dir, SHM_BYTES, 01777, launch->users_base, launch->users_base,
                       MS_NOEXEC, failure);
}

static int mount_memory(const struct volume_mount *request, struct step_failure *failure)
{
    const struct launch_pod *launch = request->launch;
    return mount_tmpfs(request->target, request->volume->size_limit_bytes,
                       launch->has_fs_group ? 03777 : 01777, launch->users_base,
                       launch->users_base + launch->fs_group, 0, failure);
}

static int mount_huge_pages(const struct volume_mount *request, struct step_failure *failure)
{
    const struct launch_pod *launch = request->launch;
    char options[160];
    TEXT_FORMAT(options, "mode=777,uid=%u,gid=%u,pagesize=%llu,size=%llu", launch->users_base,
                launch->users_base + launch->fs_group,
                (unsigned long long)request->volume->page_bytes,
                (unsigned long long)request->volume->size_limit_bytes);
    if (mount("nodev", request->target, "hugetlbfs", MS_NOSUID | MS_NODEV, options) < 0)
        return step_fail(failure, STEP_VOLUME, errno, "cannot mount hugetlbfs for %s",
                         request->volume->name);
    return 0;
}

/* ---- Host paths */

static int validate_host_path(const struct runtime_volume *volume, struct error *error)
{
    if (!podrules_is_path(volume->host_path))
        return error_set_cause(error, ERROR_INVALID, CAUSE_CANNOT_MOUNT,
                               "hostPath must be an absolute path");
    return 0;
}

/* ---- Images */

int volume_validate_layers(const char *const *layers, size_t count, struct error *error)
{
    if (count == 0 || count > RUNTIME_LAYERS_MAX)
        return error_set(error, ERROR_INVALID, "the image must have 1 to %d layers",
                         RUNTIME_LAYERS_MAX);
    for (size_t i = 0; i < count; i++)
        if (!podrules_is_path(layers[i]))
            return error_set(error, ERROR_INVALID, "the path of layer %zu is not absolute", i);
    return 0;
}

static int validate_image(const struct runtime_volume *volume, struct error *error)
{
    return volume_validate_layers(volume->layers, volume->layers_count, error);
}

/* ---- Network file systems */

static int validate_remote(const struct runtime_volume *volume, struct error *error)
{
    const struct runtime_remote *remote = &volume->remote;
    if (remote->server == NULL || remote->address == NULL || !podrules_is_path(remote->path))
        return error_set(error, ERROR_INVALID,
                         "a remote volume requires a server, an address and an absolute path");
    return 0;
}

const struct runtime_volume *volume_find_remote(const struct runtime_volume *volumes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (volumes[i].kind == RUNTIME_VOLUME_REMOTE)
            return &volumes[i];
    return NULL;
}

/* ---- The table */

static const struct volume_driver drivers[] = {
    {RUNTIME_VOLUME_EMPTY_DIR, .prepare = prepare_empty_dir},
    {RUNTIME_VOLUME_MEMORY, .prepare = prepare_empty_dir, .mount = mount_memory,
     .has_node_ids = true},
    {RUNTIME_VOLUME_HUGE_PAGES, .prepare = prepare_empty_dir, .mount = mount_huge_pages,
     .has_node_ids = true},
    {RUNTIME_VOLUME_HOST_PATH, .validate = validate_host_path},
    {RUNTIME_VOLUME_IMAGE, .validate = validate_image, .mount = volume_mount_image,
     .has_node_ids = true},
    {RUNTIME_VOLUME_REMOTE, "nfs", "NFS", .validate = validate_remote, .mount = volume_mount_nfs},
};

const struct volume_driver *volume_driver_of(const struct runtime_volume *volume)
{
    const char *type = string_or_empty(volume->remote.type);
    for (size_t i = 0; i < ARRAY_LENGTH(drivers); i++)
        if (drivers[i].kind == volume->kind &&
            (drivers[i].type == NULL || string_equal(drivers[i].type, type)))
            return &drivers[i];
    return NULL;
}
