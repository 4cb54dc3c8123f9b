/* Where what comes out of an archive goes. Invariant: everything below the target is reached from
 * its own directory, without following any link (openat2(2)). */
#ifndef SHOAL_TARBALL_PLACE_H
#define SHOAL_TARBALL_PLACE_H

#include <sys/types.h>

#include "header.h"
#include "tarball/tarball.h"

struct place {
    int parent_fd; /* of the target itself; -1: not open */
    char name[256];
    int root_fd; /* of a tree, its directory; -1: none yet */
};

/* Finds out where the first entry goes, and makes the folders that lead there. */
int place_open(struct place *place, const struct tarball_target *target,
               const struct tar_entry *root, struct error *error);
void place_close(struct place *place);

/* Paths are those below the root; "" is the root itself. -1 and errno; ENOTDIR, ELOOP or EXDEV: a
 * link is in the way, or the path leads out. */
int place_directory(struct place *place, const char *path);
int place_file(const struct place *place, const char *path); /* open for writing, and empty */
int place_link(const struct place *place, const char *path, const char *to);

/* What an entry has beside its contents. */
struct place_look {
    uint32_t mode;
    int64_t mtime_s;
};
/* The owner stays whoever unpacks, so set-ID bits are dropped. */
void place_finish_file(int fd, const struct place_look *look);
/* Last: a directory may be closed to its owner. */
void place_finish_directory(const struct place *place, const char *path,
                            const struct place_look *look);

#endif
