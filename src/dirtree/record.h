/* The records of a tree's stream (proto/placement.md 11.1). */
#ifndef SHOAL_DIRTREE_RECORD_H
#define SHOAL_DIRTREE_RECORD_H

#include <limits.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

enum record_type {
    RECORD_ENTRY = 1, /* mode, device; name, NUL, target of a symbolic link */
    RECORD_LINK,      /* inode; name */
    RECORD_DATA,      /* offset; contents */
    RECORD_OWNER,     /* user, group, mode, size */
    RECORD_ATTRIBUTE, /* name, NUL, value */
    RECORD_FINISH,    /* access time, modification time (each s, ns), inode or 0 */
    RECORD_END,       /* digest */
    RECORD_ERROR,     /* message */
    RECORD_TYPES_END
};

#define RECORD_NUMBERS_MAX 5
/* Holds the largest extended attribute (XATTR_SIZE_MAX) and its name. */
#define RECORD_BYTES_MAX  ((size_t)128 << 10)
#define RECORD_PATH_BYTES (NAME_MAX + 32)

/* Every record has the same header: these numbers, each in 8 bytes, little endian. */
struct record {
    uint64_t type;
    uint64_t size_bytes; /* of what follows the header */
    uint64_t numbers[RECORD_NUMBERS_MAX];
};

/* Extended attributes have no calls that take a directory descriptor. */
static inline const char *record_path(int dir_fd, const char *name,
                                      char ret_path[static RECORD_PATH_BYTES])
{
    (void)snprintf(ret_path, RECORD_PATH_BYTES, "/proc/self/fd/%d/%s", dir_fd, name);
    return ret_path;
}

/* Returns -1. Names are arbitrary bytes, but messages must be printable. */
static inline int record_fail(struct error *error, int errnum, const char *action, const char *name)
{
    char text[NAME_MAX + 1] = "";
    for (size_t i = 0; i < NAME_MAX && name[i] != '\0'; i++)
        text[i] = name[i] >= ' ' && name[i] <= '~' ? name[i] : '?';
    return error_set_errno(error, errnum, "cannot %s \"%s\"", action, text);
}

#endif
