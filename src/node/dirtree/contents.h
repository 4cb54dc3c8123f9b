/* Reads the contents of files for send.c. */
#ifndef SHOAL_DIRTREE_CONTENTS_H
#define SHOAL_DIRTREE_CONTENTS_H

#include <sys/stat.h>

#include "dirtree/delta.h"
#include "src/node/dirtree/record.h"

/* One pass over a tree. */
struct reading {
    enum { READING_DATA, READING_INDEX, READING_METADATA } kind;
    bool is_live, from_disk;           /* See `struct dirtree_scan_options`. */
    const struct dirtree_index *cache; /* May be NULL. */
    uint64_t btrfs_id;
    /* A file whose ctime is before this cannot change without getting another ctime. */
    uint64_t settled_ns;
    uint64_t end_ms; /* The deadline on the monotonic clock, or 0. */
    struct record_writer *out;
    char *bytes; /* A buffer of RECORD_BYTES_MAX. */
};

uint64_t reading_settled_ns(const struct dirtree_scan_options *options);
/* Returns the file's ctime, or 0 if a later scan must read the file even if that stays the same. */
uint64_t reading_stamp(const struct reading *reading, const struct stat *status);
/* Returns true if `errnum` only means that an entry of a live tree has changed. */
bool reading_may_skip(const struct reading *reading, int errnum);
/* Fails with ERROR_TIMEOUT after the deadline. */
int reading_check_time(const struct reading *reading);
/* Writes the data or block hashes of a regular file, and adds its contents to `hash`. */
int reading_contents(const struct reading *reading, int dir_fd, const char *name,
                     const struct stat *status, uint64_t *hash);

#endif
