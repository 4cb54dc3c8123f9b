/* Sums the metadata and contents of an image layer. It adds up a hash of each entry, so that the
 * order of a directory does not matter. */
#include "dirtree/checksum.h"

#include <search.h>
#include <string.h>
#include <sys/xattr.h>

#include "base/hash.h"
#include "base/memory.h"
#include "os/file.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

#define SUM_BLOCK_BYTES ((size_t)64 << 10)
#define SUM_DEPTH_MAX   256 /* The names of deeper directories are left out of paths. */

struct summed_file {
    ino_t inode;
    uint64_t hash;
};

struct summing {
    bool reads_contents;
    const atomic_bool *cancelled;
    struct dirtree_sums sums;
    void *linked; /* The files with several links that were read, for tsearch(3). */
    int errnum;
    size_t depth;
    uint64_t parents[SUM_DEPTH_MAX + 1];
    char block[SUM_BLOCK_BYTES];
};

static uint64_t sum_path(const struct summing *summing, const char *name)
{
    const size_t depth = summing->depth < SUM_DEPTH_MAX ? summing->depth : SUM_DEPTH_MAX;
    return hash64_string(name, summing->parents[depth]);
}

static void sum_enter(void *context, const char *name)
{
    struct summing *summing = context;
    if (summing->depth < SUM_DEPTH_MAX)
        summing->parents[summing->depth + 1] = sum_path(summing, name);
    summing->depth++;
}

static void sum_leave(void *context, int dir_fd)
{
    ((struct summing *)context)->depth--;
}

/* Takes the result of a system call, and returns false if the walk must stop. */
static bool sum_continues(struct summing *summing, ssize_t result)
{
    if (result < 0)
        summing->errnum = errno;
    else if (summing->cancelled != NULL && atomic_load(summing->cancelled))
        summing->errnum = ECANCELED;
    return summing->errnum == 0;
}

static int compare_summed(const void *a, const void *b)
{
    const struct summed_file *left = a, *right = b;
    return (left->inode > right->inode) - (left->inode < right->inode);
}

/* Reads each file once, because links cost nothing against the size limit of a layer. */
static bool sum_contents(struct summing *summing, int fd, const struct stat *status, uint64_t seed)
{
    struct summed_file file = {.inode = status->st_ino};
    struct summed_file *const *known = tfind(&file, &summing->linked, compare_summed);
    for (ssize_t size = SUM_BLOCK_BYTES; known == NULL && size == (ssize_t)SUM_BLOCK_BYTES;) {
        size = fd_read_full(fd, summing->block, SUM_BLOCK_BYTES);
        if (!sum_continues(summing, size))
            return false;
        file.hash = hash64(summing->block, (size_t)size, file.hash);
    }
    if (known != NULL)
        file = **known;
    else if (status->st_nlink > 1 && status->st_size > (off_t)SUM_BLOCK_BYTES)
        (void)tsearch(mem_dup(&file, sizeof(file)), &summing->linked, compare_summed);
    summing->sums.contents += hash64(&file.hash, sizeof(file.hash), seed);
    return true;
}

static bool sum_entry(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct summing *summing = context;
    const bool is_file = S_ISREG(status->st_mode);
    const uint64_t facts[] = {status->st_mode,
                              status->st_uid,
                              status->st_gid,
                              status->st_rdev,
                              is_file ? (uint64_t)status->st_size : 0,
                              is_file ? (uint64_t)status->st_mtime : 0};
    const uint64_t hash = hash64(facts, sizeof(facts), sum_path(summing, name));
    fd_auto_t fd = -1;
    ssize_t size = 0;
    if (S_ISLNK(status->st_mode)) {
        size = readlinkat(dir_fd, name, summing->block, SUM_BLOCK_BYTES);
    } else if (is_file || S_ISDIR(status->st_mode)) {
        const char *attribute = is_file ? "security.capability" : "trusted.overlay.opaque";
        fd = open_beneath(dir_fd, name, 0);
        size = fd < 0 ? -1 : fgetxattr(fd, attribute, summing->block, 64);
        if (size < 0 && (errno == ENODATA || errno == ENOTSUP))
            size = 0;
    }
    if (!sum_continues(summing, size))
        return false;
    summing->sums.metadata += hash64(summing->block, (size_t)size, hash);
    return !is_file || !summing->reads_contents || sum_contents(summing, fd, status, hash);
}

int dirtree_checksum(int dir_fd, const char *name, bool reads_contents,
                     const atomic_bool *cancelled, struct dirtree_sums *ret_sums)
{
    const int fd = open_beneath(dir_fd, name, O_DIRECTORY);
    if (fd < 0)
        return -1;
    MEM_AUTO struct summing *summing = MEM_NEW(struct summing);
    const struct tree_visitor visitor = {sum_entry, sum_enter, sum_leave, summing};
    summing->reads_contents = reads_contents;
    summing->cancelled = cancelled;
    const bool is_complete = tree_walk(fd, UINT64_MAX, &visitor);
    if (summing->errnum == 0)
        summing->errnum = errno;
    tdestroy(summing->linked, mem_free);
    *ret_sums = summing->sums;
    errno = summing->errnum != 0 ? summing->errnum : EBUSY;
    return is_complete ? 0 : -1;
}
