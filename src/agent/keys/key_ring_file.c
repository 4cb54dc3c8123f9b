#include "src/agent/keys/key_ring_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"

/* Maximum size of the file; larger than any key ring with its tombstones. */
#define FILE_BYTES_MAX ((size_t)64 << 10)
#define PATH_BYTES_MAX 4096

static int write_whole(int fd, const uint8_t *data, size_t size_bytes)
{
    return fd_write_all(fd, data, size_bytes) == 0 && fsync(fd) == 0 ? 0 : errno;
}

int ring_file_write(const char *data_dir, const uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES],
                    struct bytes ring, struct error *error)
{
    char path[PATH_BYTES_MAX], new_path[PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%.4000s/ring", data_dir);
    TEXT_FORMAT(new_path, "%.4000s/ring.new", data_dir);
    (void)unlink(new_path); /* May be left over from an earlier attempt. */
    int fd = open(new_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int errnum = fd < 0 ? errno : write_whole(fd, cluster_id, SEAL_CLUSTER_ID_BYTES);
    if (errnum == 0)
        errnum = write_whole(fd, ring.data, ring.size_bytes);
    if (fd >= 0 && close(fd) != 0 && errnum == 0)
        errnum = errno;
    if (errnum == 0 && rename(new_path, path) != 0)
        errnum = errno;
    if (errnum == 0 && directory_sync(data_dir) != 0)
        errnum = errno;
    if (errnum == 0)
        return 0;
    (void)unlink(new_path);
    return error_set_errno(error, errnum, "cannot write the cluster's keys to %s", path);
}

int ring_file_read(const char *data_dir, uint8_t ret_cluster_id[static SEAL_CLUSTER_ID_BYTES],
                   struct buf *ret_ring, struct error *error)
{
    char path[PATH_BYTES_MAX];
    uint8_t data[FILE_BYTES_MAX];
    size_t size_bytes = 0;
    ssize_t got = 0;
    TEXT_FORMAT(path, "%.4000s/ring", data_dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 && errno == ENOENT)
        return error_set(error, ERROR_NOT_FOUND, "%s does not exist", path);
    while (fd >= 0 && size_bytes < sizeof(data) &&
           (got = read(fd, data + size_bytes, sizeof(data) - size_bytes)) > 0)
        size_bytes += (size_t)got;
    int errnum = fd < 0 || got < 0 ? errno : 0;
    fd_close(fd);
    if (errnum != 0)
        return error_set_errno(error, errnum, "cannot read the cluster's keys from %s", path);
    if (size_bytes <= SEAL_CLUSTER_ID_BYTES || size_bytes == sizeof(data))
        return error_set(error, ERROR_CORRUPT,
                         "%s is damaged: move it away, and start the agent with --join and a "
                         "token. If this is the only node, restore a backup that has the keys: "
                         "Secrets cannot be decrypted without them",
                         path);
    memcpy(ret_cluster_id, data, SEAL_CLUSTER_ID_BYTES);
    buf_clear(ret_ring);
    buf_append(ret_ring, data + SEAL_CLUSTER_ID_BYTES, size_bytes - SEAL_CLUSTER_ID_BYTES);
    explicit_bzero(data, sizeof(data));
    return 0;
}

void ring_file_remove(const char *data_dir)
{
    char path[PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%.4000s/ring", data_dir);
    (void)unlink(path);
}
