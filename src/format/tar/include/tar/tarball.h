/* Packs and unpacks a file or directory tree as a tar stream (POSIX.1-2001 pax). Files, directories
 * and symbolic links are copied with their permissions and times. Hard links become separate files,
 * and extended attributes are dropped. Both functions block, use a fixed amount of memory, and
 * trust neither the tree nor the stream. */
#ifndef SHOAL_TAR_TARBALL_H
#define SHOAL_TAR_TARBALL_H

#include "base/error.h"

#define TARBALL_DEPTH_MAX 128 /* Maximum directory nesting. */

/* Receives non-fatal warnings about skipped entries, such as sockets. */
struct tarball_notes {
    void *user;
    void (*warn)(void *user, const char *text);
};

/* Packs `path`, following it if it is a link but preserving links below it. Its name in the stream
 * is the last component of `path`, or "." for "/", "." and "..". If some entries cannot be read,
 * reports them to `notes`, writes the rest and returns -1. */
int tarball_pack(int out_fd, const char *path, const struct tarball_notes *notes,
                 struct error *error);

/* Returns true to leave out an entry and everything below it. `path` is relative to the packed
 * directory, and `user` is that of the notes. */
typedef bool tarball_filter(void *user, const char *path, bool is_directory);
/* Like tarball_pack(), but with a filter, and all or nothing: if an entry cannot be read, the
 * stream has no end marker, so that unpacking it fails too. */
int tarball_pack_all(int out_fd, const char *path, tarball_filter *excludes,
                     const struct tarball_notes *notes, struct error *error);
/* Like tarball_pack_all(), for a tree whose files have other owners. Drops the setuid and setgid
 * bits, which would give those files the rights of the user who unpacks them. */
int tarball_pack_foreign(int out_fd, const char *path, const struct tarball_notes *notes,
                         struct error *error);

struct tarball_target {
    const char *path; /* Its parent directory must exist. */
    /* Applies when a tree is unpacked to an existing directory. If true, the tree becomes a
     * subdirectory; if false, their contents are merged. A single file always goes inside. */
    bool into;
    bool all_mode_bits; /* Keep the setuid, setgid and sticky bits. */
};

/* Unpacks a stream written by tarball_pack(). Touches nothing outside the target, whatever names
 * and links the stream contains, and follows no existing link below the target. After a failure,
 * the entries unpacked so far remain. Links are created as they are, so use this only where a
 * container's root confines them. A workstation uses src/cli/download instead. */
int tarball_unpack(int in_fd, const struct tarball_target *target,
                   const struct tarball_notes *notes, struct error *error);

#endif
