/*
 * A file or a tree of files as a tar stream (POSIX.1-2001 pax), packed on one machine and unpacked
 * on another. Files, directories and symbolic links travel, with their permissions and times. A
 * file with several names arrives as several
 * files, without extended attributes. Both functions block, use a fixed amount of memory, and trust
 * neither the tree nor the stream.
 */
#ifndef SHOAL_TARBALL_TARBALL_H
#define SHOAL_TARBALL_TARBALL_H

#include <stdbool.h>

#include "base/error.h"

#define TARBALL_DEPTH_MAX 128 /* directories in each other */

/* Something is left out, which is no reason to stop: a socket, a link that leads out. */
struct tarball_notes {
    void *user;
    void (*say)(void *user, const char *text);
};

/* Writes what `path` leads to; below it links stay links. Its name in the stream is the last part
 * of `path`, or "." for "/", "." and "..". -1 also if something could not be read, which `notes`
 * named; the rest has been written then. */
int tarball_pack(int out_fd, const char *path, const struct tarball_notes *notes,
                 struct error *error);

struct tarball_target {
    const char *path; /* folders that lead to it are made */
    const char *name; /* of what comes, whatever the stream says; NULL: as it says */
    /* What to do with a tree when `path` is a directory: put it there under its own name, or its
     * contents among those of `path`. A file always goes in there under its name. */
    bool into;
    /* Also links that lead out of the tree: for a container, whose links lead nowhere else. */
    bool all_links;
};

/* Reads a stream as tarball_pack() writes it. Nothing outside of the target is touched, whatever
 * names and links the stream has: no existing link below the target is followed. -1: what the
 * stream brought before is there. */
int tarball_unpack(int in_fd, const struct tarball_target *target,
                   const struct tarball_notes *notes, struct error *error);

#endif
