/* Record types of the stream that transfers a directory tree (proto/placement.md 11.1). Each
 * comment lists the record's numeric fields, then its payload. */
#ifndef SHOAL_DIRTREE_RECORD_H
#define SHOAL_DIRTREE_RECORD_H

#include <limits.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

enum record_type {
    RECORD_ENTRY = 1, /* Mode, device. Payload: name, NUL, symbolic link target. */
    RECORD_LINK,      /* Inode number. Payload: name. */
    RECORD_DATA,      /* Offset. Payload: file contents. */
    RECORD_OWNER,     /* User, group, mode, size. */
    RECORD_ATTRIBUTE, /* Payload: name, NUL, value. */
    RECORD_FINISH,    /* Access time (s, ns), modification time (s, ns), inode or 0. */
    RECORD_END,       /* The digest of the tree. */
    RECORD_ERROR,     /* An error message. */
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

/* Builds a /proc path to `name` in `dir_fd`, because the extended attribute calls do not accept a
 * directory descriptor. */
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
