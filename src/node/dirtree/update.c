/* Files are compared with pread(2). A mapping would be faster, but raises SIGBUS if a container
 * truncates the file. */
#include "src/node/dirtree/update.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/space.h"
#include "os/thread.h"
#include "src/node/dirtree/record.h"

#define BLOCK_BYTES 4096
/* The least data that is worth starting a thread for. */
#define SHARE_BYTES_MIN ((off_t)2 << 20)
#define ATTRIBUTE_BYTES ((size_t)64 << 10) /* The kernel's XATTR_LIST_MAX and XATTR_SIZE_MAX. */

void updater_init(struct updater *updater, const struct dirtree_pass *pass, uint64_t hash_seed)
{
    cpu_set_t cpus;
    int cpus_count = sched_getaffinity(0, sizeof(cpus), &cpus) == 0 ? CPU_COUNT(&cpus) : 1;
    unsigned count = cpus_count < UPDATE_THREADS_MAX ? (unsigned)cpus_count : UPDATE_THREADS_MAX;
    *updater = (struct updater){.pass = pass,
                                .threads_count = count,
                                .hash_seed = hash_seed,
                                .buffers = mem_alloc(count, 2 * UPDATE_PIECE_BYTES)};
}

void updater_fini(struct updater *updater)
{
    mem_free(updater->buffers);
}

int update_check_time(const struct dirtree_pass *pass)
{
    if (pass->cancelled != NULL && atomic_load(pass->cancelled))
        errno = ECANCELED;
    else if (pass->deadline_boot_ms != 0 && clock_ms(CLOCK_BOOTTIME) >= pass->deadline_boot_ms)
        errno = ETIMEDOUT;
    else
        return 0;
    return -1;
}

int update_check_space(const struct dirtree_pass *pass, int fd)
{
    struct space disk;
    if (space_of_fd(fd, &disk) < 0)
        return -1;
    errno = ENOSPC;
    return space_keeps_bytes(&disk, pass->free_level, 0) ? 0 : -1;
}

/* ---- Contents */

/* The limit by allocated blocks keeps a huge sparse file from taking memory. */
struct piece_hashes *piece_hashes_resize(struct piece_hashes *hashes, const struct stat *source)
{
    const size_t count =
        min_u64((uint64_t)source->st_size, (uint64_t)source->st_blocks * 512) / UPDATE_PIECE_BYTES;
    const size_t kept_count = hashes != NULL ? min_u64(hashes->count, count) : 0;
    if (count == 0) {
        mem_free(hashes);
        return NULL;
    }
    hashes = mem_realloc(hashes, 1, sizeof(*hashes) + count * sizeof(hashes->values[0]));
    hashes->count = count;
    memset(hashes->values + kept_count, 0, (count - kept_count) * sizeof(hashes->values[0]));
    return hashes;
}

/* Forgets the hash of each piece that overlaps the range. */
static void forget_hashes(struct piece_hashes *hashes, off_t at, off_t end)
{
    for (size_t i = (size_t)at / UPDATE_PIECE_BYTES;
         hashes != NULL && i < hashes->count && i * UPDATE_PIECE_BYTES < (size_t)end; i++)
        hashes->values[i] = 0;
}

/* The part of a file that one thread updates. */
struct share {
    const struct dirtree_pass *pass;
    struct piece_hashes *hashes; /* No two shares have parts of the same piece. */
    uint64_t hash_seed;
    int from_fd, to_fd;
    off_t at, end;
    char *wanted, *present;
    uint64_t written_bytes;
    int errnum;
    pthread_t thread;
    bool has_thread;
};

static size_t block_end(size_t at, size_t size_bytes)
{
    return size_bytes - at < BLOCK_BYTES ? size_bytes : at + BLOCK_BYTES;
}

/* Writes each run of blocks that differ. */
static int write_differences(struct share *share, size_t size_bytes)
{
    for (size_t at = 0, end = 0; at < size_bytes; at = block_end(end, size_bytes)) {
        for (end = at; end < size_bytes; end = block_end(end, size_bytes))
            if (memcmp(share->wanted + end, share->present + end,
                       block_end(end, size_bytes) - end) == 0)
                break;
        if (end > at && (update_check_space(share->pass, share->to_fd) < 0 ||
                         fd_write_all_at(share->to_fd, share->wanted + at, end - at,
                                         (uint64_t)share->at + at) < 0))
            return -1;
        share->written_bytes += end - at;
    }
    return 0;
}

/* Updates the share up to the next boundary between pieces. */
static int update_piece(struct share *share)
{
    const off_t at = share->at;
    const size_t index = (size_t)at / UPDATE_PIECE_BYTES;
    const size_t size_bytes =
        min_u64((uint64_t)share->end, (index + 1) * UPDATE_PIECE_BYTES) - (size_t)at;
    const bool is_hashed =
        share->hashes != NULL && index < share->hashes->count && size_bytes == UPDATE_PIECE_BYTES;
    if (update_check_time(share->pass) < 0)
        return -1;
    errno = ESTALE; /* Reported for a short read, which means that the file was truncated. */
    if (pread(share->from_fd, share->wanted, size_bytes, at) != (ssize_t)size_bytes)
        return -1;
    const uint64_t hash = is_hashed ? hash64(share->wanted, size_bytes, share->hash_seed) : 0;
    if (hash == 0 || hash != share->hashes->values[index]) {
        forget_hashes(share->hashes, at, at + (off_t)size_bytes);
        if (pread(share->to_fd, share->present, size_bytes, at) != (ssize_t)size_bytes ||
            write_differences(share, size_bytes) < 0)
            return -1;
        if (is_hashed)
            share->hashes->values[index] = hash;
    }
    share->at += (off_t)size_bytes;
    return 0;
}

static void *update_share(void *context)
{
    struct share *share = context;
    while (share->at < share->end && share->errnum == 0)
        if (update_piece(share) < 0)
            share->errnum = errno;
    return NULL;
}

/* Divides the extent evenly among the threads. */
static int update_extent(struct updater *updater, int from_fd, int to_fd, off_t at, off_t end)
{
    struct share shares[UPDATE_THREADS_MAX];
    unsigned count = end - at < 2 * SHARE_BYTES_MIN ? 1 : updater->threads_count;
    const off_t piece_bytes = (off_t)UPDATE_PIECE_BYTES, first = at - at % piece_bytes;
    const off_t share_bytes = (end - first) / count / piece_bytes * piece_bytes;
    int errnum = 0;
    for (unsigned i = 0; i < count; i++) {
        char *buffers = updater->buffers + (size_t)i * 2 * UPDATE_PIECE_BYTES;
        shares[i] = (struct share){.pass = updater->pass,
                                   .hashes = updater->hashes,
                                   .hash_seed = updater->hash_seed,
                                   .from_fd = from_fd,
                                   .to_fd = to_fd,
                                   .at = i == 0 ? at : first + i * share_bytes,
                                   .end = i + 1 == count ? end : first + (i + 1) * share_bytes,
                                   .wanted = buffers,
                                   .present = buffers + UPDATE_PIECE_BYTES};
        shares[i].has_thread =
            i > 0 && thread_start(&shares[i].thread, 0, update_share, &shares[i], &ERROR_INIT) == 0;
    }
    for (unsigned i = 0; i < count; i++) {
        if (shares[i].has_thread)
            pthread_join(shares[i].thread, NULL);
        else
            (void)update_share(&shares[i]);
        updater->cost.written_bytes += shares[i].written_bytes;
        errnum = errnum != 0 ? errnum : shares[i].errnum;
    }
    updater->cost.compared_bytes += (uint64_t)(end - at);
    errno = errnum;
    return errnum == 0 ? 0 : -1;
}

/* Returns the next offset of data or of a hole, but no more than `end`. */
static off_t seek(int fd, off_t at, int whence, off_t end)
{
    off_t found = lseek(fd, at, whence);
    return (found < 0 && errno == ENXIO) || found > end ? end : found;
}

/* Makes the range a hole in the copy, unless it is one already. */
static int update_hole(struct updater *updater, int from_fd, int to_fd, off_t at, off_t end)
{
    at = at < end ? seek(to_fd, at, SEEK_DATA, end) : end;
    if (at < 0)
        return -1;
    if (at == end)
        return 0;
    forget_hashes(updater->hashes, at, end);
    if (fallocate(to_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, end - at) == 0)
        return 0;
    return errno == EOPNOTSUPP ? update_extent(updater, from_fd, to_fd, at, end) : -1;
}

int update_contents(struct updater *updater, int from_fd, int to_fd, off_t size_bytes,
                    struct piece_hashes *hashes)
{
    updater->hashes = hashes;
    for (off_t at = 0, end = 0; at < size_bytes; at = end) {
        off_t data = seek(from_fd, at, SEEK_DATA, size_bytes);
        end = data < 0 ? -1 : seek(from_fd, data, SEEK_HOLE, size_bytes);
        if (end < 0 || update_check_time(updater->pass) < 0 ||
            update_hole(updater, from_fd, to_fd, at, data) < 0 ||
            update_extent(updater, from_fd, to_fd, data, end) < 0)
            return -1;
    }
    return 0;
}

/* ---- Metadata */

/* Returns the size of the list, which is empty if the file system has no extended attributes. */
static ssize_t list_attributes(const char *path, char *names)
{
    ssize_t names_bytes = llistxattr(path, names, ATTRIBUTE_BYTES);
    return names_bytes < 0 && errno == ENOTSUP ? 0 : names_bytes;
}

static int update_attribute(const char *from, const char *to, const char *key, char *buffers)
{
    char *wanted = buffers, *present = buffers + ATTRIBUTE_BYTES;
    if (record_attribute_is_local(key))
        return 0;
    ssize_t size_bytes = lgetxattr(from, key, wanted, ATTRIBUTE_BYTES);
    if (size_bytes < 0)
        return errno == ENODATA ? lremovexattr(to, key) : -1;
    if (lgetxattr(to, key, present, ATTRIBUTE_BYTES) == size_bytes &&
        memcmp(wanted, present, (size_t)size_bytes) == 0)
        return 0;
    return lsetxattr(to, key, wanted, (size_t)size_bytes, 0);
}

/* Updates every attribute that `listed`, which is one of the two files, has. */
static int update_attributes(const char *listed, const char *from, const char *to, char *buffers)
{
    ssize_t names_bytes = list_attributes(listed, buffers);
    for (ssize_t at = 0; at < names_bytes; at += (ssize_t)strlen(buffers + at) + 1)
        if (update_attribute(from, to, buffers + at, buffers + ATTRIBUTE_BYTES) < 0)
            return -1;
    return names_bytes < 0 ? -1 : 0;
}

/* Copies the attributes of the source that `status` describes. The copy can reject those of a file
 * of another type that has taken the name since; that fails with ESTALE. */
static int copy_attributes(struct updater *updater, int from_fd, int to_fd, const char *name,
                           const struct stat *status)
{
    char from[RECORD_PATH_BYTES], to[RECORD_PATH_BYTES];
    struct stat now;
    (void)record_path(from_fd, name, from);
    (void)record_path(to_fd, name, to);
    if (update_attributes(to, from, to, updater->buffers) == 0 &&
        update_attributes(from, from, to, updater->buffers) == 0)
        return 0;
    int errnum = errno;
    bool is_same = fstatat(from_fd, name, &now, AT_SYMLINK_NOFOLLOW) == 0 &&
                   now.st_ino == status->st_ino && now.st_mode == status->st_mode &&
                   now.st_ctim.tv_sec == status->st_ctim.tv_sec &&
                   now.st_ctim.tv_nsec == status->st_ctim.tv_nsec;
    errno = is_same || errnum == ENOSPC ? errnum : ESTALE;
    return -1;
}

/* The order matters: a new owner clears set-ID bits and capabilities, and an ACL changes the
 * mode. */
int update_metadata(struct updater *updater, int from_fd, int to_fd, const char *name,
                    const struct stat *status)
{
    const struct timespec times[2] = {status->st_atim, status->st_mtim};
    struct stat copy;
    if (fstatat(to_fd, name, &copy, AT_SYMLINK_NOFOLLOW) < 0 ||
        ((copy.st_uid != status->st_uid || copy.st_gid != status->st_gid) &&
         fchownat(to_fd, name, status->st_uid, status->st_gid, AT_SYMLINK_NOFOLLOW) < 0) ||
        copy_attributes(updater, from_fd, to_fd, name, status) < 0 ||
        fstatat(to_fd, name, &copy, AT_SYMLINK_NOFOLLOW) < 0)
        return -1;
    if (copy.st_mode != status->st_mode && !S_ISLNK(copy.st_mode) &&
        fchmodat(to_fd, name, status->st_mode & 07777, 0) < 0)
        return -1;
    return copy.st_mtim.tv_sec == times[1].tv_sec && copy.st_mtim.tv_nsec == times[1].tv_nsec
               ? 0
               : utimensat(to_fd, name, times, AT_SYMLINK_NOFOLLOW);
}
