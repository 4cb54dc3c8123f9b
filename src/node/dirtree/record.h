/* The records of a tree's stream (proto/placement.md 11.1). Each type's comment lists its numbers,
 * then its payload. */
#ifndef SHOAL_DIRTREE_RECORD_H
#define SHOAL_DIRTREE_RECORD_H

#include <limits.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

enum record_type {
    RECORD_ENTRY = 1, /* Mode, device; name, NUL, symbolic link target. */
    RECORD_LINK,      /* Inode; name. */
    RECORD_DATA,      /* Offset; contents. */
    RECORD_OWNER,     /* User, group, mode, size. */
    RECORD_ATTRIBUTE, /* Name, NUL, value. */
    RECORD_FINISH,    /* Access and modification time (each s, ns), inode or 0. */
    RECORD_END,       /* Digest. */
    RECORD_ERROR,     /* Message. */
    RECORD_TYPES_END
};

#define RECORD_NUMBERS_MAX 5
/* Maximum payload. Fits the largest extended attribute (XATTR_SIZE_MAX) and its name. */
#define RECORD_BYTES_MAX  ((size_t)128 << 10)
#define RECORD_PATH_BYTES (NAME_MAX + 32)

/* The header of every record. Each field is 8 bytes, little-endian. */
struct record {
    uint64_t type;
    uint64_t size_bytes; /* Size of the payload after the header. */
    uint64_t numbers[RECORD_NUMBERS_MAX];
};

/* Builds a /proc path, because no extended attribute call takes a directory descriptor. */
static inline const char *record_path(int dir_fd, const char *name,
                                      char ret_path[static RECORD_PATH_BYTES])
{
    (void)snprintf(ret_path, RECORD_PATH_BYTES, "/proc/self/fd/%d/%s", dir_fd, name);
    return ret_path;
}

/* Sets the error and returns -1. Replaces unprintable bytes in the name. */
static inline int record_fail(struct error *error, int errnum, const char *action, const char *name)
{
    char text[NAME_MAX + 1] = "";
    for (size_t i = 0; i < NAME_MAX && name[i] != '\0'; i++)
        text[i] = name[i] >= ' ' && name[i] <= '~' ? name[i] : '?';
    return error_set_errno(error, errnum, "cannot %s \"%s\"", action, text);
}

#endif
