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

#include "dirtree/dirtree.h"

#define VOLUMES  "volumes"
#define MADE     "volumes-made"
#define TRASH    ".trash"
#define INCOMING ".incoming"
#define ABOUT    "about"
#define DATA     "data"

static void close_fd(int fd)
{
    if (fd >= 0)
        (void)close(fd);
}

static int open_folder(int dir_fd, const char *name, bool make)
{
    if (make && mkdirat(dir_fd, name, 0700) < 0 && errno != EEXIST)
        return -1;
    return openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* The descriptor of `volumes`, or of what is below it. */
static int open_below(const char *data_dir, const char *name, bool make, struct error *error)
{
    int data_fd = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = data_fd < 0 ? -1 : open_folder(data_fd, name, make);
    int errnum = errno;
    close_fd(data_fd);
    return fd >= 0 ? fd : error_set_errno(error, errnum, "%s/%s", data_dir, name);
}

static bool is_name(const char *name)
{
    return name[0] != '\0' && name[0] != '.' && strchr(name, '/') == NULL &&
           strlen(name) < VOLUME_NAME_BYTES_MAX;
}

/* ---- making */

static int write_about(int volume_fd, struct bytes about)
{
    int fd = openat(volume_fd, ABOUT ".new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool written = fd >= 0 &&
                   write(fd, about.data, about.size_bytes) == (ssize_t)about.size_bytes &&
                   fsync(fd) == 0;
    close_fd(fd);
    return written && renameat(volume_fd, ABOUT ".new", volume_fd, ABOUT) == 0 ? 0 : -1;
}

/* True: the volume was made here at some time. */
static bool was_made(const char *data_dir, const char *name)
{
    struct error ignored = ERROR_INIT;
    struct stat status;
    int fd = open_below(data_dir, MADE, false, &ignored);
    bool made = fd >= 0 && fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0;
    close_fd(fd);
    return made;
}

static int note_made(const char *data_dir, const char *name, struct error *error)
{
    int made_fd = open_below(data_dir, MADE, true, error);
    if (made_fd < 0)
        return -1;
    int fd = openat(made_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int result = fd >= 0 && fsync(made_fd) == 0 ? 0 : error_set_errno(error, errno, MADE);
    close_fd(fd);
    close_fd(made_fd);
    return result;
}

static int make_data(int volume_fd)
{
    /* The mode is set apart from the umask. */
    return mkdirat(volume_fd, DATA, 0777) == 0 && fchmodat(volume_fd, DATA, 0777, 0) == 0 ? 0 : -1;
}

static int make(int volumes_fd, const char *name, struct bytes about, bool made,
                struct error *error)
{
    struct stat status;
    int fd = open_folder(volumes_fd, name, !made);
    bool there = fd >= 0 && fstatat(fd, DATA, &status, AT_SYMLINK_NOFOLLOW) == 0;
    int result = 0;
    if (!there && made)
        result = error_set(error, ERROR_NOT_FOUND,
                           "the data of volume %s is missing, though it was here: is the disk "
                           "mounted that has the folder " VOLUMES "?",
                           name);
    else if (fd < 0 || (!there && make_data(fd) < 0) || write_about(fd, about) < 0 ||
             fsync(fd) < 0 || fsync(volumes_fd) < 0)
        result = error_set_errno(error, errno, "volume %s", name);
    close_fd(fd);
    return result;
}

int volume_make(const char *data_dir, const char *name, struct bytes about, struct error *error)
{
    if (!is_name(name))
        return error_set(error, ERROR_INVALID, "no name for a volume: %s", name);
    int fd = open_below(data_dir, VOLUMES, true, error);
    bool made = was_made(data_dir, name);
    int result = fd < 0 ? -1 : make(fd, name, about, made, error);
    close_fd(fd);
    return result < 0 || made ? result : note_made(data_dir, name, error);
}

bool volume_find(const char *data_dir, const char *name, struct buf *path)
{
    struct stat status;
    struct buf text = BUF_INIT;
    buf_printf(&text, "%s/" VOLUMES "/%s/" DATA, data_dir, name);
    bool there = is_name(name) && stat(buf_text(&text), &status) == 0 && S_ISDIR(status.st_mode);
    if (there)
        buf_append(path, text.data, text.size_bytes);
    buf_fini(&text);
    return there;
}

/* ---- looking */

static struct bytes read_about(int volumes_fd, const char *name,
                               uint8_t data[static VOLUME_ABOUT_BYTES_MAX])
{
    struct bytes about = {.data = data};
    int volume_fd = open_folder(volumes_fd, name, false);
    int fd = volume_fd < 0 ? -1 : openat(volume_fd, ABOUT, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    ssize_t size_bytes = fd < 0 ? 0 : read(fd, data, VOLUME_ABOUT_BYTES_MAX);
    if (size_bytes > 0)
        about.size_bytes = (size_t)size_bytes;
    close_fd(fd);
    close_fd(volume_fd);
    return about;
}

struct bytes volume_about(const char *data_dir, const char *name,
                          uint8_t data[static VOLUME_ABOUT_BYTES_MAX])
{
    struct error missing = ERROR_INIT;
    int fd = is_name(name) ? open_below(data_dir, VOLUMES, false, &missing) : -1;
    struct bytes about = fd >= 0 ? read_about(fd, name, data) : (struct bytes){.data = data};
    close_fd(fd);
    return about;
}

/* Takes the descriptor over. */
static DIR *list(int fd, struct error *error)
{
    DIR *dir = fdopendir(fd);
    if (dir == NULL) {
        (void)error_set_errno(error, errno, VOLUMES);
        close_fd(fd);
    }
    return dir;
}

int volume_each(const char *data_dir, volume_visit visit, void *context, struct error *error)
{
    struct error missing = ERROR_INIT;
    int fd = open_below(data_dir, VOLUMES, false, &missing);
    if (fd < 0)
        return 0;
    DIR *dir = list(fd, error);
    if (dir == NULL)
        return -1;
    const struct dirent *entry = NULL;
    bool goes_on = true;
    while (goes_on && (entry = readdir(dir)) != NULL) {
        uint8_t data[VOLUME_ABOUT_BYTES_MAX];
        if (!is_name(entry->d_name) || strcmp(entry->d_name, "lost+found") == 0)
            continue;
        goes_on = visit(context, entry->d_name, read_about(dirfd(dir), entry->d_name, data));
    }
    (void)closedir(dir);
    return 0;
}

/* ---- giving up */

int volume_discard(const char *data_dir, const char *name, uint64_t now_seconds,
                   struct error *error)
{
    char place[VOLUME_NAME_BYTES_MAX + 32];
    struct error missing = ERROR_INIT;
    if (!is_name(name))
        return error_set(error, ERROR_INVALID, "no name for a volume: %s", name);
    int fd = open_below(data_dir, VOLUMES, false, &missing);
    if (fd < 0)
        return 0;
    int trash_fd = open_folder(fd, TRASH, true);
    (void)snprintf(place, sizeof(place), "%" PRIu64 "-%s", now_seconds, name);
    int result = trash_fd < 0 || (renameat(fd, name, trash_fd, place) < 0 && errno != ENOENT)
                     ? error_set_errno(error, errno, "volume %s", name)
                     : 0;
    close_fd(trash_fd);
    close_fd(fd);
    int made_fd = result < 0 ? -1 : open_below(data_dir, MADE, false, &missing);
    if (made_fd >= 0)
        (void)unlinkat(made_fd, name, 0);
    close_fd(made_fd);
    return result;
}

/* ---- from machine to machine */

/* The data alone: what else the volume has is linked there, for people. */
static int put_data_away(int volumes_fd, const char *name, uint64_t now_seconds)
{
    char place[VOLUME_NAME_BYTES_MAX + 32];
    (void)snprintf(place, sizeof(place), "%" PRIu64 "-%s", now_seconds, name);
    int volume_fd = open_folder(volumes_fd, name, false);
    int trash_fd = volume_fd < 0 ? -1 : open_folder(volumes_fd, TRASH, true);
    int place_fd = trash_fd < 0 ? -1 : open_folder(trash_fd, place, true);
    int result = volume_fd < 0 && errno == ENOENT ? 0 : -1;
    if (place_fd >= 0) {
        (void)!linkat(volume_fd, ABOUT, place_fd, ABOUT, 0);
        result = renameat(volume_fd, DATA, place_fd, DATA) == 0 || errno == ENOENT ? 0 : -1;
    }
    int errnum = errno;
    close_fd(place_fd);
    close_fd(trash_fd);
    close_fd(volume_fd);
    errno = errnum;
    return result;
}

int volume_release(const char *data_dir, const char *name, uint64_t now_seconds,
                   struct error *error)
{
    struct error missing = ERROR_INIT;
    if (!is_name(name))
        return error_set(error, ERROR_INVALID, "no name for a volume: %s", name);
    int fd = open_below(data_dir, VOLUMES, false, &missing);
    int result = fd < 0 ? 0 : put_data_away(fd, name, now_seconds);
    if (result < 0)
        (void)error_set_errno(error, errno, "volume %s", name);
    close_fd(fd);
    return result;
}

int volume_receive(const char *data_dir, const char *name, struct buf *path, struct error *error)
{
    if (!is_name(name))
        return error_set(error, ERROR_INVALID, "no name for a volume: %s", name);
    int fd = open_below(data_dir, VOLUMES, true, error);
    int incoming_fd = fd < 0 ? -1 : open_folder(fd, INCOMING, true);
    int place_fd = incoming_fd < 0 || dirtree_remove(incoming_fd, name) < 0
                       ? -1
                       : open_folder(incoming_fd, name, true);
    if (fd >= 0 && place_fd < 0)
        (void)error_set_errno(error, errno, "volume %s", name);
    if (place_fd >= 0)
        buf_printf(path, "%s/" VOLUMES "/" INCOMING "/%s/" DATA, data_dir, name);
    int result = place_fd < 0 ? -1 : 0;
    close_fd(place_fd);
    close_fd(incoming_fd);
    close_fd(fd);
    return result;
}

/* Everything that came is on the disk before it gets its name. */
static int accept(int volumes_fd, const char *name, struct bytes about, uint64_t now_seconds)
{
    char from[VOLUME_NAME_BYTES_MAX + 32];
    (void)snprintf(from, sizeof(from), INCOMING "/%s/" DATA, name);
    if (syncfs(volumes_fd) < 0 || put_data_away(volumes_fd, name, now_seconds) < 0)
        return -1;
    int volume_fd = open_folder(volumes_fd, name, true);
    int result = volume_fd >= 0 && write_about(volume_fd, about) == 0 &&
                         renameat(volumes_fd, from, volume_fd, DATA) == 0 &&
                         fsync(volume_fd) == 0 && fsync(volumes_fd) == 0
                     ? 0
                     : -1;
    int errnum = errno;
    close_fd(volume_fd);
    errno = errnum;
    return result;
}

int volume_accept(const char *data_dir, const char *name, struct bytes about, uint64_t now_seconds,
                  struct error *error)
{
    if (!is_name(name))
        return error_set(error, ERROR_INVALID, "no name for a volume: %s", name);
    int fd = open_below(data_dir, VOLUMES, false, error);
    int result = fd < 0 ? -1 : accept(fd, name, about, now_seconds);
    if (fd >= 0 && result < 0)
        (void)error_set_errno(error, errno, "volume %s", name);
    close_fd(fd);
    return result < 0 ? -1 : note_made(data_dir, name, error);
}

void volume_forget_received(const char *data_dir)
{
    struct error missing = ERROR_INIT;
    int fd = open_below(data_dir, VOLUMES, false, &missing);
    if (fd >= 0)
        (void)dirtree_remove(fd, INCOMING); /* what stays is removed the next time */
    close_fd(fd);
}

/* ---- the trash */

/* The name of the volume in an entry "TIME-NAME" of the trash; NULL: it is none. */
static const char *parse_discarded(const char *entry, uint64_t *ret_since_seconds)
{
    char *end = NULL;
    *ret_since_seconds = strtoull(entry, &end, 10);
    return end != entry && *end == '-' && is_name(end + 1) ? end + 1 : NULL;
}

int volume_each_discarded(const char *data_dir, volume_trash_visit visit, void *context,
                          struct error *error)
{
    struct error missing = ERROR_INIT;
    int fd = open_below(data_dir, VOLUMES "/" TRASH, false, &missing);
    DIR *dir = fd < 0 ? NULL : list(fd, error);
    const struct dirent *entry = NULL;
    if (dir == NULL)
        return fd < 0 ? 0 : -1;
    while ((entry = readdir(dir)) != NULL) {
        uint8_t data[VOLUME_ABOUT_BYTES_MAX];
        uint64_t since_seconds = 0;
        const char *name = parse_discarded(entry->d_name, &since_seconds);
        if (name != NULL)
            visit(context, name, since_seconds, read_about(dirfd(dir), entry->d_name, data));
    }
    (void)closedir(dir);
    return 0;
}

struct dirtree_size volume_measure(const char *data_dir, const char *name, uint64_t since_seconds,
                                   uint32_t time_ms_max)
{
    struct dirtree_size size = {.bytes = 0};
    struct error missing = ERROR_INIT;
    char place[VOLUME_NAME_BYTES_MAX + 64];
    (void)snprintf(place, sizeof(place), VOLUMES "/%s", name);
    if (since_seconds > 0)
        (void)snprintf(place, sizeof(place), VOLUMES "/" TRASH "/%" PRIu64 "-%s", since_seconds,
                       name);
    int fd = is_name(name) ? open_below(data_dir, place, false, &missing) : -1;
    if (fd >= 0)
        dirtree_measure(fd, DATA, time_ms_max, &size);
    close_fd(fd);
    return size;
}

int volume_empty_trash(const char *data_dir, uint64_t now_seconds, struct error *error)
{
    struct error missing = ERROR_INIT;
    int fd = open_below(data_dir, VOLUMES "/" TRASH, false, &missing);
    DIR *dir = fd < 0 ? NULL : list(fd, error);
    const struct dirent *entry = NULL;
    int result = fd >= 0 && dir == NULL ? -1 : 0;
    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        uint64_t since_seconds = 0;
        if (parse_discarded(entry->d_name, &since_seconds) == NULL ||
            now_seconds < since_seconds + VOLUME_TRASH_SECONDS)
            continue;
        if (dirtree_remove(dirfd(dir), entry->d_name) < 0)
            result = error_set_errno(error, errno, "volume %s in the trash", entry->d_name);
    }
    if (dir != NULL)
        (void)closedir(dir);
    return result;
}
