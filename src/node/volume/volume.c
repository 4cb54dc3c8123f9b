/* Creates, lists and measures volumes, and stages incoming data. */
#include "volume/volume.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

/* Name of the file that marks the volume creation records as incomplete. It is not a valid volume
 * name. */
#define INCOMPLETE ".incomplete"

int volume_open_directory(int dir_fd, const char *name, bool create)
{
    if (create && mkdirat(dir_fd, name, 0700) < 0 && errno != EEXIST)
        return -1;
    return openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

int volume_open_data(int dir_fd)
{
    return openat(dir_fd, DATA, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void volume_each_entry(int dir_fd, const char *path,
                       bool (*visit)(void *context, int dir_fd, const char *name), void *context)
{
    int fd = volume_open_directory(dir_fd, path, false);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        fd_close(fd);
        return;
    }
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (!STRING_IS_ONE_OF(entry->d_name, ".", "..") && !visit(context, fd, entry->d_name))
            break;
    closedir(dir);
}

int volume_open_below(const char *data_dir, const char *name, bool create, struct error *error)
{
    fd_auto_t data_fd = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = data_fd < 0 ? -1 : volume_open_directory(data_fd, name, create);
    return fd >= 0 ? fd : error_set_errno(error, errno, "%s/%s", data_dir, name);
}

bool volume_is_name(const char *name)
{
    return name[0] != '\0' && name[0] != '.' && strchr(name, '/') == NULL &&
           strlen(name) < VOLUME_NAME_BYTES_MAX;
}

/* ---- Creating */

int volume_write_file(int dir_fd, const char *name, struct bytes contents)
{
    char temporary[NAME_MAX + 1];
    TEXT_FORMAT(temporary, "%s.new", name);
    int fd = openat(dir_fd, temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool written =
        fd >= 0 && fd_write_all(fd, contents.data, contents.size_bytes) == 0 && fsync(fd) == 0;
    fd_close(fd);
    return written && renameat(dir_fd, temporary, dir_fd, name) == 0 ? fsync(dir_fd) : -1;
}

int volume_set_about(const char *data_dir, const char *name, struct bytes about,
                     struct error *error)
{
    if (!volume_is_name(name))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s", name);
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, error);
    if (volumes_fd < 0)
        return -1;
    fd_auto_t fd = volume_open_directory(volumes_fd, name, false);
    return fd < 0 || volume_write_file(fd, ABOUT, about) < 0
               ? error_set_errno(error, errno, "cannot write the manifest of volume %s", name)
               : 0;
}

bool volume_records_exist(const char *data_dir, bool create)
{
    struct error ignored = ERROR_INIT;
    fd_auto_t fd = volume_open_below(data_dir, CREATED_DIR, create, &ignored);
    if (fd >= 0 && create)
        (void)unlinkat(fd, INCOMPLETE, 0);
    return fd >= 0 && faccessat(fd, INCOMPLETE, F_OK, 0) < 0;
}

int volume_distrust_records(const char *data_dir, struct error *error)
{
    return volume_records_exist(data_dir, false) ? volume_note_created(data_dir, INCOMPLETE, error)
                                                 : 0;
}

bool volume_was_created(const char *data_dir, const char *name)
{
    struct error ignored = ERROR_INIT;
    struct stat status;
    fd_auto_t fd = volume_open_below(data_dir, CREATED_DIR, false, &ignored);
    return fd >= 0 && fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

int volume_note_created(const char *data_dir, const char *name, struct error *error)
{
    fd_auto_t created_fd = volume_open_below(data_dir, CREATED_DIR, true, error);
    if (created_fd < 0)
        return -1;
    fd_auto_t fd = openat(created_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    return fd >= 0 && fsync(created_fd) == 0 ? 0 : error_set_errno(error, errno, CREATED_DIR);
}

static int create_data(int volumes_fd, int volume_fd, uint64_t dedicated_bytes)
{
    fd_auto_t fd = volume_create_data(volumes_fd, volume_fd, dedicated_bytes);
    return fd < 0 || fchmod(fd, 0777) < 0 ? -1 : fsync(fd);
}

/* The data of a file system that is not mounted is missing, whatever the records say. */
static int create(int volumes_fd, const char *name, struct bytes about, bool created,
                  uint64_t dedicated_bytes, struct error *error)
{
    fd_auto_t fd = volume_open_directory(volumes_fd, name, !created);
    bool exists = fd >= 0 && faccessat(fd, DATA, F_OK, 0) == 0;
    if (!exists && (created || volume_has_data(volumes_fd, name)))
        return error_set(error, ERROR_NOT_FOUND, VOLUME_MISSING, name);
    /* The manifest comes first, because others update it as soon as the data exists. */
    if (fd < 0 || volume_write_file(fd, ABOUT, about) < 0 ||
        (!exists && create_data(volumes_fd, fd, dedicated_bytes) < 0) || fsync(fd) < 0 ||
        fsync(volumes_fd) < 0)
        return error_set_errno(error, errno, "volume %s", name);
    return 0;
}

int volume_create(const char *data_dir, const char *name, struct bytes about,
                  uint64_t dedicated_bytes, struct error *error)
{
    if (!volume_is_name(name))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s", name);
    int fd = volume_open_below(data_dir, VOLUMES, true, error);
    bool created = volume_was_created(data_dir, name);
    int result = fd < 0 ? -1 : create(fd, name, about, created, dedicated_bytes, error);
    fd_close(fd);
    return result < 0 || created ? result : volume_note_created(data_dir, name, error);
}

void volume_data_path(const char *data_dir, const char *name, struct buf *path)
{
    buf_printf(path, "%s/" VOLUMES "/%s/" DATA, data_dir, name);
}

bool volume_find(const char *data_dir, const char *name, struct buf *path)
{
    struct stat status;
    buf_auto_t text = BUF_INIT;
    volume_data_path(data_dir, name, &text);
    bool exists =
        volume_is_name(name) && stat(buf_text(&text), &status) == 0 && S_ISDIR(status.st_mode);
    if (exists)
        buf_append(path, text.data, text.size_bytes);
    return exists;
}

bool volume_is_data_path(const char *data_dir, const char *path)
{
    if (!string_has_prefix(path, data_dir) ||
        !string_has_prefix(path + strlen(data_dir), "/" VOLUMES "/"))
        return false;
    const char *name = path + strlen(data_dir) + strlen("/" VOLUMES "/");
    size_t name_chars = strcspn(name, "/");
    return name_chars > 0 && name[0] != '.' && string_equal(name + name_chars, "/" DATA);
}

/* ---- Listing */

static struct bytes read_about(int volumes_fd, const char *name,
                               uint8_t data[static VOLUME_ABOUT_BYTES_MAX])
{
    struct bytes about = {.data = data};
    fd_auto_t volume_fd = volume_open_directory(volumes_fd, name, false);
    fd_auto_t fd = volume_fd < 0 ? -1 : openat(volume_fd, ABOUT, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    ssize_t size_bytes = fd < 0 ? 0 : read(fd, data, VOLUME_ABOUT_BYTES_MAX);
    if (size_bytes > 0)
        about.size_bytes = (size_t)size_bytes;
    return about;
}

struct bytes volume_about(const char *data_dir, const char *name,
                          uint8_t data[static VOLUME_ABOUT_BYTES_MAX])
{
    struct error missing = ERROR_INIT;
    fd_auto_t fd =
        volume_is_name(name) ? volume_open_below(data_dir, VOLUMES, false, &missing) : -1;
    return fd >= 0 ? read_about(fd, name, data) : (struct bytes){.data = data};
}

/* Opens a directory stream and takes ownership of `fd`. */
static DIR *list(int fd, struct error *error)
{
    DIR *dir = fdopendir(fd);
    if (dir == NULL) {
        error_set_errno(error, errno, VOLUMES);
        fd_close(fd);
    }
    return dir;
}

int volume_each(const char *data_dir, volume_visit visit, void *context, struct error *error)
{
    struct error missing = ERROR_INIT;
    int fd = volume_open_below(data_dir, VOLUMES, false, &missing);
    if (fd < 0)
        return 0;
    DIR *dir = list(fd, error);
    if (dir == NULL)
        return -1;
    const struct dirent *entry = NULL;
    bool more = true;
    while (more && (entry = readdir(dir)) != NULL) {
        uint8_t data[VOLUME_ABOUT_BYTES_MAX];
        if (!volume_is_name(entry->d_name) || !volume_has_data(dirfd(dir), entry->d_name))
            continue;
        more = visit(context, entry->d_name, read_about(dirfd(dir), entry->d_name, data));
    }
    closedir(dir);
    return 0;
}

/* ---- Receiving from another node */

int volume_stage(const char *data_dir, int volumes_fd, int dir_fd, struct volume_sizing sizing,
                 struct volume_staging *ret_staging, struct error *error)
{
    ret_staging->data_fd = volume_fs_create_replacement(data_dir, volumes_fd, dir_fd, sizing)
                               ? volume_open_data(dir_fd)
                               : volume_create_data(volumes_fd, dir_fd, sizing.dedicated_bytes);
    ret_staging->free_level = volume_fs_of(dir_fd, DATA) != 0 ? SPACE_LAST : SPACE_COPIES;
    if (ret_staging->data_fd >= 0)
        ret_staging->links_fd = volume_open_directory(ret_staging->data_fd, "../data-links", true);
    return ret_staging->links_fd >= 0
               ? 0
               : error_set_errno(error, errno, "cannot create a directory for the volume");
}

void volume_staging_close(struct volume_staging *staging)
{
    fd_close(staging->data_fd);
    fd_close(staging->links_fd);
}

int volume_receive(const char *data_dir, const char *name, struct volume_sizing sizing,
                   struct volume_staging *ret_staging, struct error *error)
{
    *ret_staging = (struct volume_staging){.data_fd = -1, .links_fd = -1};
    if (!volume_is_name(name))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s", name);
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, true, error);
    if (fd < 0)
        return -1;
    fd_auto_t incoming_fd = volume_open_directory(fd, INCOMING, true);
    fd_auto_t staging_fd = incoming_fd < 0 || volume_fs_release(fd, INCOMING, name) < 0 ||
                                   dirtree_remove(incoming_fd, name) < 0
                               ? -1
                               : volume_open_directory(incoming_fd, name, true);
    return staging_fd < 0 ? error_set_errno(error, errno, "volume %s", name)
                          : volume_stage(data_dir, fd, staging_fd, sizing, ret_staging, error);
}

static int accept(int volumes_fd, const char *from, const char *name, struct bytes about)
{
    if (volume_vacate(volumes_fd, name) < 0)
        return -1;
    fd_auto_t volume_fd = volume_open_directory(volumes_fd, name, true);
    return volume_fd >= 0 && volume_write_file(volume_fd, ABOUT, about) == 0 &&
                   renameat(volumes_fd, from, volume_fd, DATA) == 0 && fsync(volume_fd) == 0 &&
                   fsync(volumes_fd) == 0
               ? 0
               : -1;
}

int volume_install(const char *data_dir, const char *from, const char *name, struct bytes about,
                   struct error *error)
{
    if (!volume_is_name(name))
        return error_set(error, ERROR_INVALID, "invalid volume name: %s", name);
    int fd = volume_open_below(data_dir, VOLUMES, false, error);
    int result = fd < 0 ? -1 : accept(fd, from, name, about);
    if (fd >= 0 && result < 0)
        error_set_errno(error, errno, "volume %s", name);
    fd_close(fd);
    return result < 0 ? -1 : volume_note_created(data_dir, name, error);
}

int volume_accept_from(const char *data_dir, const char *from, const char *name, struct bytes about,
                       struct error *error)
{
    int fd = volume_open_below(data_dir, VOLUMES, false, error);
    int result = fd < 0 ? -1 : volume_finish_data(fd, from);
    if (fd >= 0 && result < 0)
        error_set_errno(error, errno, "volume %s", name);
    fd_close(fd);
    return result < 0 ? -1 : volume_install(data_dir, from, name, about, error);
}

int volume_accept(const char *data_dir, const char *name, struct bytes about, struct error *error)
{
    char from[VOLUME_NAME_BYTES_MAX + 32];
    TEXT_FORMAT(from, INCOMING "/%s/" DATA, name);
    return volume_accept_from(data_dir, from, name, about, error);
}

void volume_forget_received(const char *data_dir)
{
    struct error missing = ERROR_INIT;
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, &missing);
    /* Ignore errors; the next call removes any leftovers. */
    if (fd >= 0 && volume_fs_release(fd, INCOMING, NULL) == 0)
        (void)dirtree_remove(fd, INCOMING);
}

/* ---- The trash */

const char *volume_parse_discarded(const char *entry, uint64_t *ret_since_seconds)
{
    char *end = NULL;
    *ret_since_seconds = strtoull(entry, &end, 10);
    return end != entry && *end == '-' && volume_is_name(end + 1) ? end + 1 : NULL;
}

int volume_each_discarded(const char *data_dir, volume_trash_visit visit, void *context,
                          struct error *error)
{
    struct error missing = ERROR_INIT;
    int fd = volume_open_below(data_dir, VOLUMES "/" TRASH, false, &missing);
    DIR *dir = fd < 0 ? NULL : list(fd, error);
    const struct dirent *entry = NULL;
    if (dir == NULL)
        return fd < 0 ? 0 : -1;
    while ((entry = readdir(dir)) != NULL) {
        uint8_t data[VOLUME_ABOUT_BYTES_MAX];
        uint64_t since_seconds = 0;
        const char *name = volume_parse_discarded(entry->d_name, &since_seconds);
        if (name != NULL)
            visit(context, name, since_seconds, read_about(dirfd(dir), entry->d_name, data));
    }
    closedir(dir);
    return 0;
}

struct dirtree_size volume_measure(const char *data_dir, const char *name, uint64_t since_seconds,
                                   uint32_t time_ms_max)
{
    struct dirtree_size size = {.bytes = 0};
    struct error missing = ERROR_INIT;
    struct stat image;
    char path[VOLUME_NAME_BYTES_MAX + 64];
    TEXT_FORMAT(path, VOLUMES "/%s", name);
    if (since_seconds > 0)
        TEXT_FORMAT(path, VOLUMES "/" TRASH "/%" PRIu64 "-%s", since_seconds, name);
    fd_auto_t fd = volume_is_name(name) ? volume_open_below(data_dir, path, false, &missing) : -1;
    fd_auto_t data_fd = fd < 0 ? -1 : volume_open_data(fd);
    if (data_fd >= 0)
        dirtree_measure(data_fd, ".", time_ms_max, &size);
    fd_auto_t volumes_fd =
        fd >= 0 && data_fd < 0 ? volume_open_below(data_dir, VOLUMES, false, &missing) : -1;
    if (volumes_fd >= 0 && (fstatat(fd, FS_IMAGE, &image, 0) == 0 ||
                            volume_fs_stat_image(volumes_fd, volume_fs_of(fd, DATA), &image) == 0))
        size.bytes = (uint64_t)image.st_blocks * 512; /* It is not mounted, as in the trash. */
    return size;
}

uint64_t volume_disk_bytes(const char *data_dir, const char *name, uint64_t files_bytes,
                           uint32_t time_ms_max)
{
    struct dirtree_size size = {.bytes = files_bytes};
    struct stat image;
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    fd_auto_t fd = volume_open_directory(volumes_fd, name, false);
    if (volume_fs_stat_image(volumes_fd, volume_fs_of(fd, DATA), &image) == 0)
        size.bytes = (uint64_t)image.st_blocks * 512;
    dirtree_measure(fd, SNAPSHOTS, time_ms_max, &size);
    return size.bytes;
}
