/* Marks the files that `shoal up` has sent, so that they are not taken for a container's own. The
 * mark is an extended attribute. It has the file's size and time, which a write makes stale. */
#ifndef SHOAL_RUNTIME_CHILD_SENT_MARK_H
#define SHOAL_RUNTIME_CHILD_SENT_MARK_H

#include <errno.h>
#include <stdint.h>
#include <stdio.h>

#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/text.h"

#define SENT_MARK_NAME      "user.shoal.sent"
#define SENT_MARK_BYTES_MAX 64

enum sent_mark {
    SENT_NEVER,   /* Or the file has been written since. */
    SENT_UNKNOWN, /* The mark is the empty one of 0.4.0, or the file system has none. */
    SENT_BY_NODE, /* The volume's index has its hash, which is the better evidence. */
    SENT_BY_WATCH,
};

static inline size_t sent_mark_format(const struct stat *status, enum sent_mark sender,
                                      char ret[static SENT_MARK_BYTES_MAX])
{
    return (size_t)snprintf(ret, SENT_MARK_BYTES_MAX, "%s%jd-%jd.%ld",
                            sender == SENT_BY_NODE ? "=" : "", (intmax_t)status->st_size,
                            (intmax_t)status->st_mtime, status->st_mtim.tv_nsec);
}

/* Call it after the last write. */
static inline void sent_mark_set(int fd, enum sent_mark sender)
{
    char mark[SENT_MARK_BYTES_MAX];
    struct stat status;
    if (fstat(fd, &status) == 0)
        (void)fsetxattr(fd, SENT_MARK_NAME, mark, sent_mark_format(&status, sender, mark), 0);
}

static inline enum sent_mark sent_mark_of(const char *path, const struct stat *status)
{
    char found[SENT_MARK_BYTES_MAX] = "", expected[SENT_MARK_BYTES_MAX];
    if (!S_ISREG(status->st_mode))
        return SENT_UNKNOWN;
    const ssize_t size = getxattr(path, SENT_MARK_NAME, found, sizeof(found) - 1);
    if (size == 0 || (size < 0 && errno == ENOTSUP))
        return SENT_UNKNOWN;
    const enum sent_mark sender = found[0] == '=' ? SENT_BY_NODE : SENT_BY_WATCH;
    (void)sent_mark_format(status, sender, expected);
    return string_equal(found, expected) ? sender : SENT_NEVER;
}

#endif
