/* Creates, tidies and frees a mirror: a private copy of a tree that mirror_pass.c keeps up to
 * date. */
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/random.h>

#include "base/memory.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "src/node/dirtree/mirror_internal.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

TREE_GENERATE_BY(mirror_entries, mirror_entry, by_inode,
                 (a->inode > b->inode) - (a->inode < b->inode))

struct mirror_entry *mirror_find(struct dirtree_mirror *mirror, ino_t inode)
{
    return RB_FIND(mirror_entries, &mirror->entries, &(struct mirror_entry){.inode = inode});
}

struct mirror_entry *mirror_add(struct dirtree_mirror *mirror, ino_t inode,
                                const struct stat *source)
{
    struct mirror_entry *entry = mirror_find(mirror, inode);
    if (entry == NULL && mirror->entries_count == DIRTREE_MIRROR_FILES_MAX) {
        errno = EMLINK;
        return NULL;
    }
    if (entry == NULL) {
        entry = MEM_NEW(struct mirror_entry);
        entry->inode = inode;
        (void)RB_INSERT(mirror_entries, &mirror->entries, entry);
        mirror->entries_count++;
    }
    mem_free(entry->hashes);
    entry->hashes = NULL;
    entry->source_device = source->st_dev;
    entry->source_inode = source->st_ino;
    entry->settled_ctime_ns = entry->pass_number = 0;
    return entry;
}

static void forget_entries_before(struct dirtree_mirror *mirror, uint64_t pass_number)
{
    struct mirror_entry *entry, *next;
    RB_FOREACH_SAFE (entry, mirror_entries, &mirror->entries, next) {
        if (entry->pass_number >= pass_number)
            continue;
        RB_REMOVE(mirror_entries, &mirror->entries, entry);
        mirror->entries_count--;
        mem_free(entry->hashes);
        mem_free(entry);
    }
}

static int create_directory(int dir_fd, const char *name)
{
    return mkdirat(dir_fd, name, 0700) < 0 && errno != EEXIST
               ? -1
               : open_beneath(dir_fd, name, O_DIRECTORY);
}

static bool supports_reflinks(int dir_fd)
{
    fd_auto_t from_fd = openat(dir_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    fd_auto_t to_fd = openat(dir_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    return from_fd >= 0 && to_fd >= 0 && ioctl(to_fd, FICLONE, from_fd) == 0;
}

struct dirtree_mirror *dirtree_mirror_new(int dir_fd, struct error *error)
{
    struct dirtree_mirror *mirror = MEM_NEW(struct dirtree_mirror);
    mirror->has_reflinks = supports_reflinks(dir_fd);
    mirror->copy_fd = create_directory(dir_fd, DIRTREE_MIRROR_COPY);
    mirror->links_fd = mirror->copy_fd < 0 ? -1 : create_directory(dir_fd, "links");
    mirror->spare_fd = mirror->links_fd < 0 ? -1 : create_directory(dir_fd, "spare");
    if (mirror->spare_fd >= 0 && getrandom(&mirror->hash_seed, sizeof(mirror->hash_seed), 0) > 0)
        return mirror;
    error_set_errno(error, errno, "cannot create a directory for the copy");
    dirtree_mirror_free(mirror);
    return NULL;
}

void dirtree_mirror_free(struct dirtree_mirror *mirror)
{
    if (mirror == NULL)
        return;
    forget_entries_before(mirror, UINT64_MAX);
    fd_close(mirror->copy_fd);
    fd_close(mirror->links_fd);
    fd_close(mirror->spare_fd);
    mem_free(mirror);
}

int dirtree_mirror_fd(const struct dirtree_mirror *mirror)
{
    return mirror->copy_fd;
}

bool dirtree_mirror_has_reflinks(const struct dirtree_mirror *mirror)
{
    return mirror->has_reflinks;
}

/* Removes the extra link to a file that no longer has several names in the copy. */
static bool drop_link(void *context, int dir_fd, const char *name, const struct stat *status)
{
    return status->st_nlink > 2 || unlinkat(dir_fd, name, 0) == 0;
}

int dirtree_mirror_tidy(struct dirtree_mirror *mirror, struct error *error)
{
    const struct tree_visitor visitor = {.visit = drop_link};
    if (mirror->was_complete)
        forget_entries_before(mirror, mirror->pass_number);
    int fd = dirtree_remove_contents(mirror->spare_fd, 0) < 0
                 ? -1
                 : open_beneath(mirror->links_fd, ".", O_DIRECTORY);
    return fd >= 0 && tree_walk(fd, UINT64_MAX, &visitor)
               ? 0
               : error_set_errno(error, errno, "cannot remove old files from the copy");
}
