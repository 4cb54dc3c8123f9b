/* Writes a tar stream (POSIX.1-2001 pax) with libarchive. The output depends only on the arguments,
 * provided that the process is in the "C" locale. Names are copied as bytes, whatever their length
 * or encoding. Once a write has failed, all later ones fail too. */
#ifndef SHOAL_TAR_WRITER_H
#define SHOAL_TAR_WRITER_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum tar_type {
    TAR_FILE = '0',
    TAR_HARD_LINK = '1',
    TAR_LINK = '2',
    TAR_DIRECTORY = '5',
    TAR_FIFO = '6',
};

struct tar_member {
    enum tar_type type;
    const char *path;
    const char *link; /* The target of a hard or symbolic link. */
    uint32_t mode;    /* Only the permission bits are used. */
    uint32_t uid, gid;
    int64_t mtime_s;     /* A negative time is written as 0. */
    uint64_t size_bytes; /* 0 unless the type is TAR_FILE. */
};

struct tar_writer;

/* Receives the stream. Returns 0, or -1 with errno. */
typedef int tar_sink_fn(void *user, const void *data, size_t size_bytes);
/* A sink for a blocking descriptor. `fd` points to an int. */
int tar_sink_fd(void *fd, const void *data, size_t size_bytes);

/* Call this before changing to an untrusted root in which a writer will be used. libarchive calls
 * iconv_open(), and the first such call reads a configuration file that can name modules to load.
 */
void tar_writer_preload(void);

struct tar_writer *tar_writer_new(tar_sink_fn *sink, void *user);
void tar_writer_free(struct tar_writer *writer); /* Does not finish the archive. Accepts NULL. */

/* Adds an extended attribute to the next member. Fails with ERROR_UNSUPPORTED if the name has a
 * space, '%', '=' or a byte that is not printable ASCII, because libarchive would alter it. */
int tar_writer_add_xattr(struct tar_writer *writer, const char *name, const void *value,
                         size_t size_bytes, struct error *error);
/* Writes a member's header. Exactly `size_bytes` of contents must follow. */
int tar_writer_begin(struct tar_writer *writer, const struct tar_member *member,
                     struct error *error);
int tar_writer_write(struct tar_writer *writer, const void *data, size_t size_bytes,
                     struct error *error);
/* Writes the rest of the member's contents from `fd`. Fails if the file ends early. */
int tar_writer_copy(struct tar_writer *writer, int fd, struct error *error);
/* Writes a regular file with mode 0644, owner 0 and time 0. */
int tar_writer_add_text(struct tar_writer *writer, const char *path, const char *text,
                        struct error *error);
/* Writes the end-of-archive marker. */
int tar_writer_finish(struct tar_writer *writer, struct error *error);

#endif
