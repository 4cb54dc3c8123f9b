#include "volume/captures.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/text.h"
#include "dirtree/mirror.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

#define PATH_BYTES 64

/* Formats the path of the capture's directory, relative to the volumes directory. */
static const char *directory_of(uint64_t id, char path[static PATH_BYTES])
{
    snprintf(path, PATH_BYTES, CAPTURES "/%016" PRIx64, id);
    return path;
}

int volume_capture_open(int volumes_fd, uint64_t id, struct error *error)
{
    char path[PATH_BYTES];
    int fd = (mkdirat(volumes_fd, CAPTURES, 0700) < 0 && errno != EEXIST) ||
                     mkdirat(volumes_fd, directory_of(id, path), 0700) < 0
                 ? -1
                 : openat(volumes_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 ? fd : error_set_errno(error, errno, "cannot create a directory for the copy");
}

int volume_capture_create(const char *data_dir, uint64_t id, struct volume_sizing sizing,
                          struct volume_staging *ret_staging, struct error *error)
{
    *ret_staging = (struct volume_staging){.data_fd = -1, .links_fd = -1};
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, true, error);
    fd_auto_t fd = volumes_fd < 0 ? -1 : volume_capture_open(volumes_fd, id, error);
    return fd < 0 ? -1 : volume_stage(data_dir, volumes_fd, fd, sizing, ret_staging, error);
}

int volume_capture_copy(const char *data_dir, uint64_t id, struct volume_sizing sizing, int from_fd,
                        const atomic_bool *cancelled, struct error *error)
{
    struct volume_staging staging;
    struct dirtree_pass_cost cost;
    fd_auto_t fd = volume_capture_create(data_dir, id, sizing, &staging, error) < 0
                       ? -1
                       : volume_open_directory(staging.data_fd, "..", false);
    const struct dirtree_pass pass = {.from_fd = from_fd,
                                      .is_final = true,
                                      .free_level = staging.free_level,
                                      .cancelled = cancelled};
    struct dirtree_mirror *mirror =
        error->code == ERROR_NONE ? dirtree_mirror_new(fd, error) : NULL;
    int result = mirror == NULL ? -1 : dirtree_mirror_update(mirror, &pass, &cost, error);
    dirtree_mirror_free(mirror);
    volume_staging_close(&staging);
    return result;
}

int volume_capture_remove(const char *data_dir, uint64_t id, struct error *error)
{
    char name[FS_ID_BYTES];
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    fd_auto_t fd = volumes_fd < 0 ? -1 : volume_open_directory(volumes_fd, CAPTURES, false);
    if (fd < 0)
        return 0;
    int result = volume_fs_release(volumes_fd, CAPTURES, id == 0 ? NULL : volume_fs_name(id, name));
    if (result == 0)
        result = id == 0 ? dirtree_remove_contents(fd, 0) : dirtree_remove(fd, name);
    return result == 0 ? 0 : error_set_errno(error, errno, "cannot remove a copy of a volume");
}

int volume_capture_accept(const char *data_dir, uint64_t id, const char *name, struct bytes about,
                          struct error *error)
{
    char directory[PATH_BYTES], from[2 * PATH_BYTES];
    TEXT_FORMAT(from, "%s/" DATA, directory_of(id, directory));
    return volume_accept_from(data_dir, from, name, about, error);
}
