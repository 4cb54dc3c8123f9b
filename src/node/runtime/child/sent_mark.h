/* Marks the files that `shoal up` has sent, so that they are not taken for a container's own. The
 * mark is an extended attribute. That of --watch has the file's size and time, which a write makes
 * stale. That of a node's copy is empty, because the volume's index has its version. */
#ifndef SHOAL_RUNTIME_CHILD_SENT_MARK_H
#define SHOAL_RUNTIME_CHILD_SENT_MARK_H

#include <stdint.h>
#include <stdio.h>

#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/text.h"

#define SENT_MARK_NAME      "user.shoal.sent"
#define SENT_MARK_BYTES_MAX 64

static inline size_t sent_mark_format(const struct stat *status,
                                      char ret[static SENT_MARK_BYTES_MAX])
{
    return (size_t)snprintf(ret, SENT_MARK_BYTES_MAX, "%jd-%jd.%ld", (intmax_t)status->st_size,
                            (intmax_t)status->st_mtime, status->st_mtim.tv_nsec);
}

/* Returns true if the file was sent, and has not been written since. */
static inline bool sent_mark_is_current(const char *path, const struct stat *status)
{
    char found[SENT_MARK_BYTES_MAX] = "", expected[SENT_MARK_BYTES_MAX];
    (void)sent_mark_format(status, expected);
    return S_ISREG(status->st_mode) &&
           getxattr(path, SENT_MARK_NAME, found, sizeof(found) - 1) > 0 &&
           string_equal(found, expected);
}

#endif
