/* The records of streams, indexes and deltas (proto/volumes.md 2). */
#ifndef SHOAL_DIRTREE_RECORD_H
#define SHOAL_DIRTREE_RECORD_H

#include <limits.h>
#include <stdint.h>
#include <stdio.h>

#include "dirtree/stream.h"

/* Each comment describes the record's payload. */
enum record_type {
    RECORD_ENTRY = 1, /* A name, NUL, and the target of a symbolic link. */
    RECORD_LINK,      /* The name of a hard link. */
    RECORD_DATA,      /* A range of the file's contents. */
    RECORD_OWNER,
    RECORD_ATTRIBUTE, /* A name, NUL, and the value. */
    RECORD_FINISH,
    RECORD_END,
    RECORD_ERROR,    /* A message. */
    RECORD_CHECKSUM, /* None. It covers the records since the previous checksum. */
    /* Only in indexes: */
    RECORD_BLOCKS, /* A hash for each block. */
    /* Only in the journals of deltas: */
    RECORD_ENTER,   /* The name of a directory. */
    RECORD_LEAVE,   /* None. It returns to the parent directory. */
    RECORD_KEEP,    /* The name of a staged file in the old tree. */
    RECORD_CHANGES, /* None. It follows the last RECORD_KEEP. */
    RECORD_PATCH,
    RECORD_HOLE,
    RECORD_REMOVE, /* A name. */
    RECORD_PLACE,  /* The name of a staged file in the new tree. */
    RECORD_TYPES_END
};

/* Indexes into `numbers`, for each type of record. */
enum { ENTRY_MODE, ENTRY_DEVICE, ENTRY_INODE, ENTRY_CTIME_NS };
enum { LINK_INODE };
enum { RANGE_OFFSET, RANGE_SIZE }; /* RECORD_HOLE. RECORD_DATA has only the offset. */
enum { OWNER_USER, OWNER_GROUP, OWNER_MODE, OWNER_SIZE };
enum { FINISH_ATIME_S, FINISH_ATIME_NS, FINISH_MTIME_S, FINISH_MTIME_NS, FINISH_INODE };
enum { END_DIGEST, END_METADATA_DIGEST, END_NAMES };
enum { CHECKSUM_VALUE };
enum { BLOCKS_FIRST, BLOCKS_EXTENTS_HASH }; /* The hash is 0 if the extents are unknown. */
enum { STAGED_NUMBER };                     /* RECORD_KEEP, RECORD_PATCH and RECORD_PLACE. */

#define RECORD_NUMBERS_MAX 5
/* Maximum payload. Fits the largest extended attribute (XATTR_SIZE_MAX) and its name. */
#define RECORD_BYTES_MAX  ((size_t)128 << 10)
#define RECORD_PATH_BYTES (NAME_MAX + 32)
/* Contents are hashed in aligned blocks of this size. */
#define BLOCK_BYTES     4096
#define ATTRIBUTE_BYTES ((size_t)64 << 10) /* The kernel's XATTR_LIST_MAX and XATTR_SIZE_MAX. */

/* Returns true for an attribute that is specific to a node or to its type of file system. It is
 * neither copied nor removed. */
bool record_attribute_is_local(const char *name);

/* The header of every record. Each field is 8 bytes, little-endian. */
struct record {
    uint64_t type;
    uint64_t size_bytes; /* Size of the payload after the header. */
    uint64_t numbers[RECORD_NUMBERS_MAX];
};

struct record record_decode(const void *data);
void record_append(struct buf *out, struct record record, const void *payload);
uint64_t record_add_checksum(uint64_t checksum, const struct record *record, const void *payload);
/* Returns the hash of a block of a file. It is 0 for zeros, because file systems place holes
 * differently. */
uint64_t record_hash_block(const char *bytes, size_t size_bytes, uint64_t offset_bytes);

/* ---- Writing. Start with `checksum` and `out` zeroed. */

struct record_writer {
    int fd;                       /* -1 discards the records. */
    const atomic_bool *cancelled; /* May be NULL. */
    struct error *error;
    uint64_t checksum;
    struct buf out;
};

int record_put(struct record_writer *writer, struct record record, const void *payload);
int record_put_checksum(struct record_writer *writer);
/* Writes what is buffered and frees the buffer. If `writer->error` is set, adds an error record
 * and fails. */
int record_finish(struct record_writer *writer);

/* ---- Reading */

struct record_reader {
    struct dirtree_source source;
    struct error *error;
    struct bytes piece; /* Bytes from the last read that are not yet consumed. */
    uint64_t checksum;
    struct record record;
    char bytes[RECORD_BYTES_MAX + 1]; /* The record's payload, followed by NUL. */
};

/* Reads the next record. Fails for a wrong checksum. An error record gives ERROR_IO without an
 * errno. */
int record_get(struct record_reader *reader);
/* Like `record_get`, but also fails if the record has another type. */
int record_expect(struct record_reader *reader, enum record_type type);
/* Returns true if `name` can only refer to an entry of the current directory. */
bool record_is_name(const char *name);
/* Sets ERROR_CORRUPT and returns -1. */
int record_malformed(struct error *error);

/* Builds a /proc path to `name` in `dir_fd`, because the extended attribute calls do not accept a
 * directory descriptor. */
static inline const char *record_path(int dir_fd, const char *name,
                                      char ret_path[static RECORD_PATH_BYTES])
{
    snprintf(ret_path, RECORD_PATH_BYTES, "/proc/self/fd/%d/%s", dir_fd, name);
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
