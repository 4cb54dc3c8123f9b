/* Removes trees without a stack. Only the top directory is walked. For each of its subdirectories,
 * the direct entries are unlinked, and non-empty subdirectories are renamed into the top directory
 * to be processed later. The tree thus becomes flatter with every step, whatever its depth. The top
 * directory itself is the work list, so it survives a crash. */
#include "dirtree/dirtree.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/dirtree/open.h"

/* chattr(1) flags that block removal. Immutable and append-only prevent unlinking. Project
 * inheritance prevents renaming into the directory (EXDEV). */
#define BLOCKING_FLAGS (FS_IMMUTABLE_FL | FS_APPEND_FL | FS_PROJINHERIT_FL)
/* Buffer size for a numeric file name. */
#define NUMBER_BYTES 24

struct removal {
    int top_fd;
    uint64_t end_ms; /* Monotonic deadline, or 0. */
    /* Numeric name of the first subdirectory that was moved into the top directory. */
    uint64_t first_moved;
    uint64_t next_moved; /* Numeric name for the next moved directory. */
    uint64_t removed_count;
    int errnum; /* The last removal error. */
};

static bool is_time_up(const struct removal *removal)
{
    return removal->end_ms != 0 && clock_ns(CLOCK_MONOTONIC) / 1000000 >= removal->end_ms;
}

/* Clears BLOCKING_FLAGS. The ioctl fails harmlessly on file systems without these flags. */
static void clear_flags(int fd)
{
    unsigned flags = 0;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0 || (flags & BLOCKING_FLAGS) == 0)
        return;
    flags &= ~(unsigned)BLOCKING_FLAGS;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

static int open_directory(int dir_fd, const char *name)
{
    int fd = open_beneath(dir_fd, name, O_DIRECTORY);
    if (fd >= 0)
        clear_flags(fd);
    return fd;
}

/* Clears the flags of a file or directory. Other types have no flags, and opening a device could
 * have side effects. */
static void clear_flags_of(int dir_fd, const char *name)
{
    struct stat status;
    int fd = open_file_or_directory(dir_fd, name, &status);
    if (fd < 0)
        return;
    clear_flags(fd);
    close(fd);
}

/* Removes one entry of any type. Fails with ENOTEMPTY for a non-empty directory. */
static int remove_one(int dir_fd, const char *name)
{
    for (int attempt = 0;; attempt++) {
        if (unlinkat(dir_fd, name, 0) == 0 || errno == ENOENT)
            return 0;
        if (errno == EISDIR && (unlinkat(dir_fd, name, AT_REMOVEDIR) == 0 || errno == ENOENT))
            return 0;
        if (errno == EEXIST) /* rmdir(2) may use EEXIST for ENOTEMPTY. */
            errno = ENOTEMPTY;
        if (errno != EPERM || attempt > 0)
            return -1;
        clear_flags_of(dir_fd, name);
    }
}

/* Moves a nested directory to the top under the next free numeric name. An empty directory of that
 * name is replaced. */
static int move_to_top(struct removal *removal, int dir_fd, const char *name)
{
    for (int rejected_count = 0; rejected_count < 2;) {
        char number[NUMBER_BYTES];
        TEXT_FORMAT(number, "%" PRIu64, removal->next_moved);
        if (renameat(dir_fd, name, removal->top_fd, number) == 0) {
            removal->next_moved++;
            return 0;
        }
        if (errno == ENOTEMPTY || errno == EEXIST || errno == ENOTDIR) {
            removal->next_moved++;
        } else {
            if (errno != EPERM)
                return -1;
            clear_flags_of(dir_fd, name);
            rejected_count++;
        }
    }
    return -1;
}

typedef int remove_entry_fn(struct removal *removal, int dir_fd, const char *name);

/* Calls `remove_entry` for each entry of a directory. Takes ownership of `fd`. Returns 1 if time
 * ran out. */
static int each_entry(struct removal *removal, int fd, remove_entry_fn *remove_entry)
{
    DIR *dir = fdopendir(fd);
    if (dir == NULL) {
        fd_close(fd);
        return -1;
    }
    const struct dirent *entry = NULL;
    int result = 0;
    while (result == 0 && (entry = readdir(dir)) != NULL) {
        if (STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            continue;
        if (is_time_up(removal))
            result = 1;
        else if (remove_entry(removal, fd, entry->d_name) == 0)
            removal->removed_count++;
        else
            removal->errnum = errno;
    }
    closedir(dir);
    return result;
}

static int remove_or_move(struct removal *removal, int dir_fd, const char *name)
{
    if (remove_one(dir_fd, name) == 0)
        return 0;
    return errno == ENOTEMPTY ? move_to_top(removal, dir_fd, name) : -1;
}

static int remove_from_top(struct removal *removal, int top_fd, const char *name)
{
    if (remove_one(top_fd, name) == 0)
        return 0;
    if (errno != ENOTEMPTY)
        return -1;
    int fd = open_directory(top_fd, name);
    if (fd < 0 || each_entry(removal, fd, remove_or_move) < 0)
        return -1;
    return remove_one(top_fd, name);
}

static int remove_with_moved(struct removal *removal, int top_fd, const char *name)
{
    int result = remove_from_top(removal, top_fd, name);
    int errnum = errno;
    while (removal->first_moved < removal->next_moved && !is_time_up(removal)) {
        char number[NUMBER_BYTES];
        TEXT_FORMAT(number, "%" PRIu64, removal->first_moved++);
        if (remove_from_top(removal, top_fd, number) < 0)
            removal->errnum = errno;
    }
    errno = errnum;
    return result;
}

int dirtree_remove_contents(int dir_fd, uint32_t time_ms_max)
{
    /* Start the numeric names at the current time, so that they do not collide with names left by
     * an earlier call. */
    uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);
    struct removal removal = {.top_fd = dir_fd, .first_moved = now_ns, .next_moved = now_ns};
    if (time_ms_max > 0)
        removal.end_ms = now_ns / 1000000 + time_ms_max;
    clear_flags(dir_fd);
    /* Repeat until a pass removes nothing. A removal that failed because the disk was full may work
     * later, and readdir() may miss entries of a changing directory. */
    do {
        removal.removed_count = 0;
        removal.errnum = 0;
        int fd = open_beneath(dir_fd, ".", O_DIRECTORY);
        int result = fd < 0 ? -1 : each_entry(&removal, fd, remove_with_moved);
        if (result != 0)
            return result;
    } while (removal.removed_count > 0);
    if (removal.errnum != 0 && is_time_up(&removal))
        return 1; /* Time ran out, which may have caused the failure, so let the caller continue. */
    errno = removal.errnum;
    return removal.errnum == 0 ? 0 : -1;
}

int dirtree_remove(int dir_fd, const char *name)
{
    if (remove_one(dir_fd, name) == 0)
        return 0;
    if (errno != ENOTEMPTY)
        return -1;
    int fd = open_directory(dir_fd, name);
    if (fd < 0)
        return -1;
    int result = dirtree_remove_contents(fd, 0);
    fd_close(fd);
    return result < 0 ? -1 : remove_one(dir_fd, name);
}
