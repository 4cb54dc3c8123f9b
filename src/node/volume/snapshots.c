#include "volume/snapshots.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>

#include "os/file.h"
#include "src/node/volume/volume_internal.h"

#define LIST           "list"
#define LIST_BYTES_MAX ((size_t)1 << 20)

int volume_snapshots_directory(const char *data_dir, const char *name, struct buf *path,
                               struct error *error)
{
    if (!volume_is_name(name))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s", name);
    buf_printf(path, "%s/" VOLUMES "/%s/" SNAPSHOTS, data_dir, name);
    return mkdir(buf_text(path), 0700) == 0 || errno == EEXIST
               ? 0
               : error_set_errno(error, errno, "cannot create a directory for the snapshots");
}

void volume_snapshots_read_list(const char *data_dir, const char *name, struct buf *list)
{
    buf_auto_t path = BUF_INIT;
    struct error ignored = ERROR_INIT;
    buf_printf(&path, "%s/" VOLUMES "/%s/" SNAPSHOTS "/" LIST, data_dir, name);
    if (volume_is_name(name))
        (void)file_read_optional(buf_text(&path), LIST_BYTES_MAX, list, &ignored);
}

/* Looks into the repository, because the list is written after a snapshot and may be lost. */
bool volume_has_snapshots(const char *data_dir, const char *name)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/" VOLUMES "/%s/" SNAPSHOTS "/" VOLUME_REPOSITORY "/snapshots", data_dir,
               name);
    DIR *dir = opendir(buf_text(&path));
    bool found = dir == NULL && errno != ENOENT;
    for (const struct dirent *entry; dir != NULL && !found && (entry = readdir(dir)) != NULL;)
        found = entry->d_name[0] != '.';
    if (dir != NULL)
        closedir(dir);
    return found;
}

int volume_snapshots_write_list(const char *data_dir, const char *name, struct bytes list,
                                struct error *error)
{
    buf_auto_t path = BUF_INIT;
    int result = volume_snapshots_directory(data_dir, name, &path, error);
    fd_auto_t fd = result < 0 ? -1 : open(buf_text(&path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (result == 0 && (fd < 0 || volume_write_file(fd, LIST, list) < 0))
        result = error_set_errno(error, errno, "cannot write the list of snapshots");
    return result;
}
