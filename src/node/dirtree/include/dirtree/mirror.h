/* Keeps a private copy of an untrusted directory tree up to date (docs/adr/0082). A mirror
 * preserves what dirtree/stream.h lists. It writes only the blocks that differ, or uses reflinks,
 * and does not touch files that are unchanged. Nothing is synced to disk.
 *
 * These functions block. Only one thread may use a mirror at a time. */
#ifndef SHOAL_DIRTREE_MIRROR_H
#define SHOAL_DIRTREE_MIRROR_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/error.h"
#include "os/space.h"

/* Maximum number of inodes in a mirror. Each takes 96 bytes of memory, and 64 bytes for each MiB of
 * a large file. */
#define DIRTREE_MIRROR_FILES_MAX ((size_t)1 << 21)
/* A file's ctime proves that it is unchanged only if it was this old when the file was read. This
 * exceeds the coarsest timestamps (1 s), and the time that a direct write is normally in flight. */
#define DIRTREE_MIRROR_SETTLE_MS 2000

struct dirtree_mirror;

struct dirtree_pass {
    int from_fd; /* The source directory. */
    /* Nothing writes to the source, so the result must be exact. Other passes skip whatever changes
     * under them, and only shorten the final one. */
    bool is_final;
    /* Fails with ERROR_TIMEOUT at this time of CLOCK_BOOTTIME; 0 for no limit. A pass with a
     * deadline never waits for the source to be written to disk, except to create a reflink. */
    uint64_t deadline_boot_ms;
    /* Fails with ERROR_NO_SPACE if less than this much of the disk is free. */
    enum space_level free_level;
    const atomic_bool *cancelled; /* Fails the pass with ERROR_UNAVAILABLE. May be NULL. */
};

struct dirtree_pass_cost {
    uint64_t compared_bytes, written_bytes;
    /* The CPU time of the calling thread, which is a lower bound of the duration on an idle host.
     */
    uint64_t cpu_ms;
};

/* Creates an empty mirror in `dir_fd`, which nothing else may write to. DIRTREE_MIRROR_COPY may
 * exist if it is empty. The caller removes its contents after dirtree_mirror_free(). Returns NULL
 * on failure. */
struct dirtree_mirror *dirtree_mirror_new(int dir_fd, struct error *error);
void dirtree_mirror_free(struct dirtree_mirror *mirror); /* Accepts NULL. */

/* The name of the copy in the mirror's directory. */
#define DIRTREE_MIRROR_COPY "data"
/* Returns the copy's top directory, which the mirror owns. */
int dirtree_mirror_fd(const struct dirtree_mirror *mirror);
/* Returns true if the file system supports reflinks, so that the copy needs almost no space. */
bool dirtree_mirror_has_reflinks(const struct dirtree_mirror *mirror);

/* Makes the copy equal to the source. After a failure, the copy is partly updated, and the next
 * pass repairs it. */
int dirtree_mirror_update(struct dirtree_mirror *mirror, const struct dirtree_pass *pass,
                          struct dirtree_pass_cost *ret_cost, struct error *error);
/* Frees the space of the files that passes removed from the copy. This is a separate step because
 * it can be slow. Call it before reading the copy, since it can change link counts. */
int dirtree_mirror_tidy(struct dirtree_mirror *mirror, struct error *error);

#endif
