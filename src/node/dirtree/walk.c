/* Walks a tree with only one directory open. Before it enters a subdirectory, it saves the parent's
 * identity and read position. To return, it opens ".." and resumes at that position. */
#include "src/node/dirtree/walk.h"

#include <dirent.h>
#include <limits.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/dirtree/open.h"

/* Maximum directory depth. Real trees stay below it: at one block per level, the directories alone
 * would take 256 MiB. */
#define LEVELS_MAX 65536
/* Entries to visit between two checks of the deadline. */
#define ENTRIES_PER_CHECK 64

struct level {
    dev_t device;
    ino_t inode;
    long position; /* From telldir(). */
};

struct walk {
    DIR *dir;
    struct level *levels; /* Ancestors of the open directory. */
    size_t levels_count, levels_capacity;
    uint64_t entries_count;
    const struct tree_visitor *visitor;
    int errnum; /* Of the last failure. `tree_walk` leaves it in errno. */
    bool is_incomplete;
};

/* Makes `fd` the open directory, and takes ownership of it. */
static bool enter(struct walk *walk, int fd)
{
    DIR *dir = fdopendir(fd);
    if (dir == NULL) {
        close(fd);
        return false;
    }
    if (walk->dir != NULL)
        closedir(walk->dir);
    walk->dir = dir;
    return true;
}

/* Marks the walk incomplete, unless errno means that the entry was removed, was replaced or is a
 * mount point. */
static void note_failure(struct walk *walk)
{
    if (errno != ENOENT && errno != ENOTDIR && errno != ELOOP && errno != EXDEV) {
        walk->is_incomplete = true;
        walk->errnum = errno;
    }
}

static void go_down(struct walk *walk, const char *entry_name)
{
    struct stat status;
    /* Copy the name, because closing the current directory frees `entry_name`. */
    char name[NAME_MAX + 1];
    TEXT_COPY(name, entry_name);
    if (walk->levels_count == LEVELS_MAX) {
        walk->is_incomplete = true;
        return;
    }
    int fd = open_beneath(dirfd(walk->dir), name, O_DIRECTORY);
    if (fd < 0 || fstat(dirfd(walk->dir), &status) < 0) {
        note_failure(walk);
        fd_close(fd);
        return;
    }
    const struct level level = {status.st_dev, status.st_ino, telldir(walk->dir)};
    if (!enter(walk, fd)) {
        walk->is_incomplete = true;
        return;
    }
    MEM_GROW(walk->levels, walk->levels_count, walk->levels_capacity);
    walk->levels[walk->levels_count++] = level;
    if (walk->visitor->enter != NULL)
        walk->visitor->enter(walk->visitor->context, name);
}

/* Returns to the parent directory. Returns false at the top, or if the directory was moved during
 * the walk. */
static bool go_up(struct walk *walk)
{
    struct stat status;
    if (walk->levels_count == 0)
        return false;
    if (walk->visitor->leave != NULL)
        walk->visitor->leave(walk->visitor->context, dirfd(walk->dir));
    const struct level *level = &walk->levels[--walk->levels_count];
    int fd = openat(dirfd(walk->dir), "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_parent = fd >= 0 && fstat(fd, &status) == 0 && status.st_dev == level->device &&
                     status.st_ino == level->inode;
    if (fd >= 0 && !is_parent)
        close(fd);
    if (!is_parent || !enter(walk, fd)) {
        walk->is_incomplete = true;
        return false;
    }
    seekdir(walk->dir, level->position);
    return true;
}

/* Returns false if the visitor stops the walk. */
static bool visit_entry(struct walk *walk, const char *name)
{
    struct stat status;
    if (STRING_IS_ONE_OF(name, ".", ".."))
        return true;
    if (fstatat(dirfd(walk->dir), name, &status, AT_SYMLINK_NOFOLLOW) < 0) {
        note_failure(walk);
        return true;
    }
    if (!walk->visitor->visit(walk->visitor->context, dirfd(walk->dir), name, &status))
        return false;
    if (S_ISDIR(status.st_mode))
        go_down(walk, name);
    return true;
}

bool tree_walk(int fd, uint64_t end_ms, const struct tree_visitor *visitor)
{
    struct walk walk = {.visitor = visitor};
    if (!enter(&walk, fd))
        return false;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(walk.dir);
        if (entry == NULL && errno != 0)
            note_failure(&walk);
        if (entry == NULL && !go_up(&walk))
            break;
        bool ends = entry != NULL && !visit_entry(&walk, entry->d_name);
        if (ends || (++walk.entries_count % ENTRIES_PER_CHECK == 0 && monotonic_ms() >= end_ms)) {
            walk.is_incomplete = true;
            break;
        }
    }
    closedir(walk.dir);
    mem_free(walk.levels);
    errno = walk.errnum;
    return !walk.is_incomplete;
}
