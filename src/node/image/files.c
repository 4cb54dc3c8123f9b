#include "src/node/image/files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/memory.h"

/* Large enough for efficient disk requests, and small enough to cover most of an image's bytes. */
#define WRITEBACK_BYTES ((uint64_t)2 << 20)

int files_open_beneath(int dir_fd, const char *path, int flags, mode_t mode)
{
    struct open_how how = {
        .flags = (uint64_t)(unsigned int)(flags | O_CLOEXEC | O_NOFOLLOW),
        .mode = (flags & O_CREAT) != 0 ? mode : 0,
        .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_MAGICLINKS | RESOLVE_NO_XDEV,
    };
    /* The event loop reads here too, and must not wait for the journal to record an access time. */
    if ((flags & O_PATH) == 0)
        how.flags |= O_NOATIME;
    /* Retry on EAGAIN, which means that a rename raced with path resolution (openat2(2)). */
    long fd = -1;
    for (int attempt = 0; attempt < 64; attempt++) {
        fd = syscall(SYS_openat2, dir_fd, path, &how, sizeof(how));
        if (fd < 0 && errno == EPERM && (how.flags & O_NOATIME) != 0) /* It has another owner. */
            how.flags &= ~(uint64_t)O_NOATIME;
        else if (fd >= 0 || (errno != EAGAIN && errno != EINTR))
            break;
    }
    return (int)fd;
}

static int read_open_file(int fd, const char *path, size_t size_bytes_max, struct buf *contents,
                          struct error *error)
{
    struct stat status;
    if (fstat(fd, &status) < 0)
        return error_set_errno(error, errno, "cannot stat %s", path);
    if (!S_ISREG(status.st_mode))
        return error_set(error, ERROR_INVALID, "%s is not a regular file", path);
    if (status.st_size < 0 || (uint64_t)status.st_size > size_bytes_max)
        return error_set(error, ERROR_LIMIT, "%s is larger than %zu bytes", path, size_bytes_max);
    size_t size_bytes = (size_t)status.st_size;
    MEM_AUTO char *data = mem_alloc(size_bytes + 1, 1);
    ssize_t done = fd_read_full(fd, data, size_bytes);
    if (done >= 0)
        buf_append(contents, data, (size_t)done);
    if (done < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    return 0;
}

int files_read(int dir_fd, const char *path, size_t size_bytes_max, struct buf *contents,
               struct error *error)
{
    /* O_NONBLOCK prevents a FIFO from blocking the open. */
    fd_auto_t fd = files_open_beneath(dir_fd, path, O_RDONLY | O_NONBLOCK | O_NOCTTY, 0);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open %s", path);
    return read_open_file(fd, path, size_bytes_max, contents, error);
}

int files_create(int dir_fd, const char *name, const void *data, size_t size_bytes,
                 struct error *error)
{
    int fd = files_open_beneath(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot create %s", name);
    int result = fd_write_all(fd, data, size_bytes);
    if (result == 0)
        result = fsync(fd);
    int errnum = errno;
    if (close(fd) < 0 && result == 0) {
        result = -1;
        errnum = errno;
    }
    if (result < 0) {
        (void)unlinkat(dir_fd, name, 0);
        return error_set_errno(error, errnum, "cannot write %s", name);
    }
    return 0;
}

int files_write_behind(int fd, const void *data, size_t size_bytes, uint64_t offset_bytes)
{
    if (fd_write_all_at(fd, data, size_bytes, offset_bytes) < 0)
        return -1;
    uint64_t end_bytes = (offset_bytes + size_bytes) / WRITEBACK_BYTES * WRITEBACK_BYTES;
    /* This only starts the writeback. The later sync reports its errors. */
    if (end_bytes > offset_bytes)
        (void)sync_file_range(fd, 0, (off_t)end_bytes, SYNC_FILE_RANGE_WRITE);
    return 0;
}

int files_open_dir(int dir_fd, const char *name, mode_t mode)
{
    if (mkdirat(dir_fd, name, mode) < 0 && errno != EEXIST)
        return -1;
    return files_open_beneath(dir_fd, name, O_RDONLY | O_DIRECTORY, 0);
}
