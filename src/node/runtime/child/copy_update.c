/* Applies the changes of `shoal up --watch` (tar/update.h), with the container's root and user.
 * Each file appears at once and with the current time, so that a program that reloads it sees no
 * half of it and misses no version. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "src/node/runtime/child/sent_mark.h"
#include "src/node/runtime/child/setup.h"
#include "tar/members.h"
#include "tar/update.h"

struct copy_update {
    char path[PATH_MAX];        /* The entry that the current member changes. */
    char staged[PATH_MAX + 32]; /* The new version, next to it. */
    int fd;                     /* Of a staged file, or -1. */
    bool is_incomplete;
};

static void report_skipped(struct copy_update *update, const char *reason)
{
    (void)dprintf(STDERR_FILENO, "shoal: %s was not updated: %s\n", update->path, reason);
    update->is_incomplete = true;
}

static void report_errno(struct copy_update *update)
{
    report_skipped(update, errno == EACCES ? "the container's user must be able to write to its "
                                             "directory; use COPY --chown"
                                           : strerror(errno));
}

/* The kernel grants a read lease only if no process has the file open for writing. */
static bool is_open_for_writing(const char *path)
{
    fd_auto_t fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) < 0 &&
           errno == EAGAIN;
}

/* A fetch creates local files, which --watch sees as new. The container knows the record only if it
 * mounts the volume's root. */
static bool was_fetched(const char *path)
{
    char directory[PATH_MAX];
    TEXT_COPY(directory, path);
    for (char *slash; (slash = strrchr(directory, '/')) != NULL;) {
        *slash = '\0';
        fd_auto_t fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
        fd_auto_t record_fd = service_files_open(fd);
        if (record_fd >= 0)
            return service_files_has(record_fd, path + (slash - directory) + 1);
    }
    return false;
}

/* As in `shoal up`, even the files that the database has only read so far are its own. */
static bool is_in_database(const char *path)
{
    char directory[PATH_MAX];
    TEXT_COPY(directory, path);
    for (char *slash; (slash = strrchr(directory, '/')) != NULL;) {
        *slash = '\0';
        fd_auto_t fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (service_files_is_database(fd))
            return true;
    }
    return false;
}

static bool is_foreign_file(const char *path)
{
    struct stat status;
    if (service_files_is_journaled(AT_FDCWD, path) || is_in_database(path))
        return true;
    if (lstat(path, &status) < 0 || S_ISLNK(status.st_mode))
        return was_fetched(path);
    return S_ISREG(status.st_mode) &&
           (sent_mark_of(path, &status) == SENT_NEVER || is_open_for_writing(path));
}

/* Errors show when the entry itself is created. */
static void create_directories_above(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0755);
        *slash = '/';
    }
}

static int create_directory(const char *path)
{
    struct stat status;
    if (stat(path, &status) == 0 && S_ISDIR(status.st_mode))
        return 0;
    (void)unlink(path);
    return mkdir(path, 0755);
}

/* An empty directory gives way. Errors show in the rename. */
static int replace_entry(const struct copy_update *update)
{
    (void)rmdir(update->path);
    return rename(update->staged, update->path);
}

static void delete_entry(struct copy_update *update)
{
    if (remove(update->path) < 0 && errno != ENOENT && errno != ENOTDIR && errno != ENOTEMPTY)
        report_errno(update);
}

static int create_entry(struct copy_update *update, const struct tar_member *member)
{
    create_directories_above(update->path);
    if (member->type == TAR_DIRECTORY)
        return create_directory(update->path);
    (void)unlink(update->staged);
    if (member->type == TAR_LINK)
        return symlink(member->link, update->staged) < 0 ? -1 : replace_entry(update);
    update->fd = open(update->staged, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return update->fd;
}

static int begin_member(void *user, const struct tar_member *member, int *ret_fd,
                        struct error *error)
{
    struct copy_update *update = user;
    const char *slash = strrchr(member->path, '/'),
               *name = slash != NULL ? slash + 1 : member->path;
    const int head = (int)(name - member->path);
    const bool deletes = string_has_prefix(name, TAR_UPDATE_DELETED_PREFIX);
    if (member->path[0] == '\0')
        return error_set(error, ERROR_CORRUPT, "the archive has a member without a name");
    TEXT_FORMAT(update->path, "%.*s%s", head, member->path,
                deletes ? name + strlen(TAR_UPDATE_DELETED_PREFIX) : name);
    TEXT_FORMAT(update->staged, "%.*s.shoal-%d~", head, member->path, (int)getpid());
    for (size_t end = strlen(update->path); end > 1 && update->path[end - 1] == '/';)
        update->path[--end] = '\0';
    if ((member->mode & TAR_UPDATE_ONLY_OWN) && is_foreign_file(update->path)) {
        if (!deletes)
            report_skipped(update, "the service has written that file; for a bind mount, `shoal "
                                   "restart --overwrite` replaces it");
    } else if (deletes) {
        delete_entry(update);
    } else if (create_entry(update, member) < 0) {
        report_errno(update);
        (void)unlink(update->staged);
    }
    *ret_fd = update->fd;
    return 0;
}

static int end_member(void *user, const struct tar_member *member, struct error *error)
{
    struct copy_update *update = user;
    struct stat status;
    fd_auto_t fd = update->fd;
    update->fd = -1;
    if (fd < 0)
        return 0;
    sent_mark_set(fd, SENT_BY_WATCH);
    const int result = fchmod(fd, member->mode & 0777);
    if (lstat(update->path, &status) == 0) /* An entrypoint may have given it to another user. */
        (void)!fchown(fd, status.st_uid, status.st_gid);
    if (result < 0 || replace_entry(update) < 0) {
        report_errno(update);
        (void)unlink(update->staged);
    }
    return 0;
}

int child_update_files(struct error *error)
{
    struct copy_update update = {.fd = -1};
    const struct tar_visitor visitor = {.user = &update, .begin = begin_member, .end = end_member};
    if (tar_members_read(STDIN_FILENO, &visitor, error) == 0)
        return update.is_incomplete ? TAR_UPDATE_INCOMPLETE : 0;
    (void)unlink(update.staged);
    return -1;
}
