/* Keeps the links to dedicated file systems. A link is made before its file system and removed
 * after it, so that a crash leaks none. It is called UNFINISHED until the file system is usable. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

#define UNFINISHED  DATA ".new"
#define LINK_PREFIX "/" FILESYSTEMS "/"
#define LINK_SUFFIX "/" FS_MOUNT "/" DATA
#define LINK_CHARS  (sizeof(LINK_PREFIX LINK_SUFFIX) - 1 + FS_ID_BYTES - 1)

/* ---- Links */

uint64_t volume_fs_of(int dir_fd, const char *path)
{
    char target[PATH_MAX], *end = NULL;
    ssize_t chars = readlinkat(dir_fd, path, target, sizeof(target) - 1);
    if (chars < (ssize_t)LINK_CHARS)
        return 0;
    target[chars] = '\0';
    const char *tail = target + chars - LINK_CHARS;
    uint64_t id = strtoull(tail + strlen(LINK_PREFIX), &end, 16);
    return string_has_prefix(tail, LINK_PREFIX) && string_equal(end, LINK_SUFFIX) ? id : 0;
}

/* The target is absolute, because a link is renamed between directories of different depths. */
static int format_target(int volumes_fd, uint64_t id, char ret_target[static PATH_MAX])
{
    char path[32], name[FS_ID_BYTES];
    TEXT_FORMAT(path, "/proc/self/fd/%d", volumes_fd);
    ssize_t chars = readlink(path, ret_target, PATH_MAX - LINK_CHARS - 1);
    if (chars < 0)
        return -1;
    snprintf(ret_target + chars, LINK_CHARS + 1, LINK_PREFIX "%s" LINK_SUFFIX,
             volume_fs_name(id, name));
    return 0;
}

static int begin_link(int volumes_fd, int dir_fd, uint64_t id)
{
    char target[PATH_MAX];
    return format_target(volumes_fd, id, target) < 0 || symlinkat(target, dir_fd, UNFINISHED) < 0
               ? -1
               : fsync(dir_fd);
}

static int finish_link(int dir_fd)
{
    return renameat(dir_fd, UNFINISHED, dir_fd, DATA) < 0 ? -1 : fsync(dir_fd);
}

/* ---- Finding links */

static const struct {
    const char *parent;
    enum volume_fs_role role;
} places[] = {{".", VOLUME_FS_VOLUME},
              {REPLICAS, VOLUME_FS_REPLICA},
              {INCOMING, VOLUME_FS_STAGED},
              {CAPTURES, VOLUME_FS_STAGED},
              {TRASH, VOLUME_FS_TRASHED}};

struct link_search {
    int volumes_fd;
    /* Visits a directory that may have a link. `fs.id` is 0 if it has none. */
    void (*visit)(struct link_search *search, int dir_fd);
    struct volume_fs fs;
    void *context;
};

static bool visit_directory(void *context, int parent_fd, const char *name)
{
    struct link_search *search = context;
    fd_auto_t fd = name[0] != '.' ? volume_open_directory(parent_fd, name, false) : -1;
    if (fd >= 0) {
        search->fs.id = volume_fs_of(fd, DATA);
        search->fs.name = name;
        search->visit(search, fd);
    }
    return true;
}

static void search_links(int volumes_fd, void (*visit)(struct link_search *, int), void *context)
{
    for (size_t i = 0; i < ARRAY_LENGTH(places); i++) {
        struct link_search search = {volumes_fd, visit, {.role = places[i].role}, context};
        volume_each_entry(volumes_fd, places[i].parent, visit_directory, &search);
    }
}

struct link_count {
    uint64_t id;
    size_t count;
};

static void count_link(struct link_search *search, int dir_fd)
{
    struct link_count *links = search->context;
    links->count += search->fs.id == links->id;
}

size_t volume_fs_count_links(int volumes_fd, uint64_t id)
{
    struct link_count links = {.id = id};
    search_links(volumes_fd, count_link, &links);
    return links.count;
}

/* Undoes the last step of `volume_fs_retire`. */
static void take_back_image(const struct link_search *search, int dir_fd)
{
    char name[FS_ID_BYTES];
    if (search->fs.id == 0 || search->fs.role == VOLUME_FS_TRASHED ||
        faccessat(dir_fd, FS_IMAGE, F_OK, 0) < 0)
        return;
    fd_auto_t parent_fd = volume_open_directory(search->volumes_fd, FILESYSTEMS, true);
    fd_auto_t fs_fd = volume_open_directory(parent_fd, volume_fs_name(search->fs.id, name), true);
    if (fsync(parent_fd) == 0 &&
        renameat2(dir_fd, FS_IMAGE, fs_fd, FS_IMAGE, RENAME_NOREPLACE) == 0)
        (void)fsync(fs_fd);
}

struct fs_visitor {
    void (*visit)(void *context, const struct volume_fs *fs);
    void *context;
};

static void report_link(struct link_search *search, int dir_fd)
{
    const struct fs_visitor *visitor = search->context;
    take_back_image(search, dir_fd);
    if (search->fs.id != 0)
        visitor->visit(visitor->context, &search->fs);
}

void volume_fs_each(const char *data_dir, void (*visit)(void *context, const struct volume_fs *fs),
                    void *context)
{
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    if (fd >= 0 && faccessat(fd, FILESYSTEMS, F_OK, 0) == 0)
        search_links(fd, report_link, &(struct fs_visitor){visit, context});
}

/* ---- Removing */

static int destroy_filesystem(int volumes_fd, uint64_t id)
{
    char name[FS_ID_BYTES];
    int fs_fd = volume_fs_lock(volumes_fd, id, true, &ERROR_INIT);
    if (fs_fd < 0)
        return errno == ENOENT ? 0 : -1;
    volume_fs_unmount(fs_fd);
    fd_auto_t parent_fd = volume_open_directory(fs_fd, "..", false);
    int result = dirtree_remove(parent_fd, volume_fs_name(id, name)) < 0 ? -1 : fsync(parent_fd);
    volume_fs_unlock(fs_fd);
    return result;
}

static int remove_unfinished(int volumes_fd, int dir_fd)
{
    uint64_t id = volume_fs_of(dir_fd, UNFINISHED);
    if (id == 0)
        return 0;
    return volume_fs_count_links(volumes_fd, id) == 0 && destroy_filesystem(volumes_fd, id) < 0
               ? -1
               : unlinkat(dir_fd, UNFINISHED, 0);
}

/* An administrator who copies a volume's directory makes a second link, not a second volume. */
static void release_link(struct link_search *search, int dir_fd)
{
    int *errnum = search->context;
    if (remove_unfinished(search->volumes_fd, dir_fd) < 0 ||
        (search->fs.id != 0 && volume_fs_count_links(search->volumes_fd, search->fs.id) == 1 &&
         destroy_filesystem(search->volumes_fd, search->fs.id) < 0))
        *errnum = errno;
}

int volume_fs_release(int volumes_fd, const char *parent, const char *name)
{
    int errnum = 0;
    struct link_search search = {volumes_fd, release_link, .context = &errnum};
    fd_auto_t parent_fd = volume_open_directory(volumes_fd, parent, false);
    if (name == NULL)
        volume_each_entry(volumes_fd, parent, visit_directory, &search);
    else if (parent_fd >= 0)
        (void)visit_directory(&search, parent_fd, name);
    errno = errnum;
    return errnum == 0 ? 0 : -1;
}

/* ---- Creating */

static int fill_root(int fs_fd, uint64_t id)
{
    fd_auto_t fd = volume_open_directory(fs_fd, FS_MOUNT, false);
    return fd < 0 || mkdirat(fd, DATA, 0700) < 0 || mkdirat(fd, FS_SNAPSHOTS, 0700) < 0 ||
                   volume_set_origin(fd, id) < 0 || syncfs(fd) < 0
               ? -1
               : fsync(fs_fd);
}

static int create_filesystem(int volumes_fd, int dir_fd, uint64_t size_bytes, struct error *error)
{
    char name[FS_ID_BYTES];
    uint64_t id = 0;
    if (getrandom(&id, sizeof(id), 0) < 0 || begin_link(volumes_fd, dir_fd, id |= 1) < 0)
        return error_set_errno(error, errno, "cannot link to it");
    fd_auto_t parent_fd = volume_open_directory(volumes_fd, FILESYSTEMS, true);
    fd_auto_t fs_fd =
        parent_fd < 0 ? -1 : volume_open_directory(parent_fd, volume_fs_name(id, name), true);
    if (fs_fd >= 0 && volume_fs_format(fs_fd, size_bytes, error) < 0)
        return -1;
    return fs_fd < 0 || fill_root(fs_fd, id) < 0 || fsync(parent_fd) < 0 || fsync(volumes_fd) < 0 ||
                   finish_link(dir_fd) < 0
               ? error_set_errno(error, errno, "cannot create its directories")
               : 0;
}

int volume_fs_create(int volumes_fd, int dir_fd, uint64_t size_bytes, struct error *error)
{
    (void)remove_unfinished(volumes_fd, dir_fd);
    if (create_filesystem(volumes_fd, dir_fd, size_bytes, error) == 0)
        return 0;
    (void)remove_unfinished(volumes_fd, dir_fd);
    return error_prefix(error, "cannot create a file system");
}

int volume_create_data(int volumes_fd, int dir_fd, uint64_t dedicated_bytes)
{
    uint64_t size_bytes =
        dedicated_bytes > 0 ? volume_fs_first_size(volumes_fd, dedicated_bytes, 0) : 0;
    if ((size_bytes == 0 || volume_fs_create(volumes_fd, dir_fd, size_bytes, &ERROR_INIT) < 0) &&
        mkdirat(dir_fd, DATA, 0700) < 0)
        return -1;
    return volume_open_data(dir_fd);
}

static bool remove_temporary(void *context, int root_fd, const char *name)
{
    int *errnum = context;
    if (!STRING_IS_ONE_OF(name, DATA, FS_SNAPSHOTS, ORIGIN) && dirtree_remove(root_fd, name) < 0)
        *errnum = errno;
    return true;
}

int volume_finish_data(int dir_fd, const char *path)
{
    int errnum = 0;
    fd_auto_t fd = openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    if (volume_fs_of(dir_fd, path) != 0)
        volume_each_entry(fd, "..", remove_temporary, &errnum);
    errno = errnum;
    return errnum != 0 ? -1 : syncfs(fd);
}

/* ---- Startup and shutdown */

/* Recreates a volume's data link if it has the wrong target, which happens when the volumes
 * directory has been moved to another path. */
static int repair_link(int volumes_fd, int dir_fd, uint64_t id)
{
    char wanted[PATH_MAX], target[PATH_MAX] = "";
    if (format_target(volumes_fd, id, wanted) < 0 ||
        readlinkat(dir_fd, DATA, target, sizeof(target) - 1) < 0)
        return -1;
    return string_equal(target, wanted)             ? 0
           : begin_link(volumes_fd, dir_fd, id) < 0 ? -1
                                                    : finish_link(dir_fd);
}

static void open_link(struct link_search *search, int dir_fd)
{
    struct error *error = search->context;
    take_back_image(search, dir_fd);
    if (remove_unfinished(search->volumes_fd, dir_fd) < 0 ||
        (search->fs.id != 0 && repair_link(search->volumes_fd, dir_fd, search->fs.id) < 0))
        error_set_errno(error, errno, "cannot repair the link of volume %s", search->fs.name);
}

static int adopt_filesystem(int volumes_fd, uint64_t id, const char *fs_name)
{
    char name[FS_ID_BYTES + 16];
    TEXT_FORMAT(name, "found-%.16s", fs_name);
    fd_auto_t fd = volume_open_directory(volumes_fd, name, true);
    char target[PATH_MAX];
    return fd < 0 || format_target(volumes_fd, id, target) < 0 ? -1 : symlinkat(target, fd, DATA);
}

static bool open_filesystem(void *context, int parent_fd, const char *name)
{
    struct error *error = context;
    uint64_t id = strtoull(name, NULL, 16);
    fd_auto_t volumes_fd = volume_open_directory(parent_fd, "..", false);
    fd_auto_t fs_fd = id != 0 ? volume_open_directory(parent_fd, name, false) : -1;
    /* The directory is empty if the image is in the trash, or was removed from there. */
    if (fs_fd < 0 || unlinkat(parent_fd, name, AT_REMOVEDIR) == 0)
        return true;
    if (volume_fs_mount(fs_fd, error) < 0) {
        error_prefix(error, "file system %s", name);
        return true;
    }
    volume_fs_remove_snapshots(fs_fd);
    if (volume_fs_count_links(volumes_fd, id) == 0 && adopt_filesystem(volumes_fd, id, name) < 0)
        error_set_errno(error, errno, "cannot link to file system %s", name);
    return true;
}

int volume_fs_open_all(const char *data_dir, struct error *error)
{
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    if (fd < 0 || faccessat(fd, FILESYSTEMS, F_OK, 0) < 0)
        return 0;
    search_links(fd, open_link, error);
    volume_each_entry(fd, FILESYSTEMS, open_filesystem, error);
    return error->code == ERROR_NONE ? 0 : -1;
}

static bool close_filesystem(void *context, int parent_fd, const char *name)
{
    fd_auto_t fs_fd = volume_open_directory(parent_fd, name, false);
    if (fs_fd >= 0)
        volume_fs_unmount(fs_fd);
    return true;
}

void volume_fs_close_all(const char *data_dir)
{
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    if (fd >= 0)
        volume_each_entry(fd, FILESYSTEMS, close_filesystem, NULL);
}
