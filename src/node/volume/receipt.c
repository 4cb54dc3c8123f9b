/* Records that a volume was sent to another node. A receipt is stored as the target of a symbolic
 * link, which is written atomically and needs no free block. A full disk is a common reason to move
 * a volume. */
#include "volume/receipt.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/text.h"
#include "os/file.h"

#define RECEIPT    "receipt"
#define TEXT_BYTES 48

static int open_volume(const char *data_dir, const char *name)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/volumes/%s", data_dir, name);
    errno = ENOENT;
    int fd = name[0] == '.' || strchr(name, '/') != NULL
                 ? -1
                 : open(buf_text(&path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int errnum = errno;
    errno = errnum;
    return fd;
}

static int finish(int fd, bool succeeded, const char *name, struct error *error)
{
    int result =
        succeeded
            ? 0
            : error_set_errno(error, errno, "cannot update the transfer record of volume %s", name);
    fd_close(fd);
    return result;
}

int volume_receipt_write(const char *data_dir, const char *name,
                         const struct volume_receipt *receipt, struct error *error)
{
    char text[TEXT_BYTES];
    TEXT_FORMAT(text, "%016" PRIx64 "-%" PRIu32 "-%" PRIx64, receipt->digest, receipt->revision,
                receipt->claim_created_wall_ms);
    int fd = open_volume(data_dir, name);
    return finish(fd, fd >= 0 && symlinkat(text, fd, RECEIPT) == 0 && fsync(fd) == 0, name, error);
}

bool volume_receipt_read(const char *data_dir, const char *name, struct volume_receipt *ret_receipt)
{
    char text[TEXT_BYTES] = "", *end = NULL;
    int fd = open_volume(data_dir, name);
    if (fd < 0)
        return false;
    bool found = readlinkat(fd, RECEIPT, text, sizeof(text) - 1) > 0;
    close(fd);
    ret_receipt->digest = strtoull(text, &end, 16);
    if (!found || *end != '-')
        return false;
    ret_receipt->revision = (uint32_t)strtoul(end + 1, &end, 10);
    if (*end != '-')
        return false;
    ret_receipt->claim_created_wall_ms = strtoull(end + 1, &end, 16);
    return *end == '\0';
}

int volume_receipt_revoke(const char *data_dir, const char *name, struct error *error)
{
    int fd = open_volume(data_dir, name);
    bool removed = fd >= 0 && unlinkat(fd, RECEIPT, 0) == 0;
    return finish(fd, removed ? fsync(fd) == 0 : errno == ENOENT || errno == ENOTDIR, name, error);
}
