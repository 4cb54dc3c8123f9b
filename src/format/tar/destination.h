/* Creates unpacked entries at their destination. Everything below the target is opened relative to
 * its directory, without following links (openat2(2)). */
#ifndef SHOAL_TAR_DESTINATION_H
#define SHOAL_TAR_DESTINATION_H

#include <sys/types.h>

#include "src/format/tar/header.h"
#include "tar/tarball.h"

struct place {
    int parent_fd; /* The target's parent directory, or -1. */
    char name[256];
    int root_fd; /* The root of an unpacked tree, or -1. */
};

/* Determines where the first entry goes. */
int place_open(struct place *place, const struct tarball_target *target,
               const struct tar_entry *root, struct error *error);
void place_close(struct place *place);

/* Paths are relative to the root; "" is the root itself. These return -1 with errno. ENOTDIR, ELOOP
 * or EXDEV means that the path crosses a link or escapes the root. */
int place_directory(struct place *place, const char *path);
/* Creates or truncates a file and opens it for writing. */
int place_file(const struct place *place, const char *path);
int place_link(const struct place *place, const char *path, const char *to);

struct place_metadata {
    uint32_t mode;
    int64_t mtime_s;
};
/* Applies the metadata. The unpacking user stays the owner, so set-ID bits are dropped. */
void place_finish_file(int fd, const struct place_metadata *metadata);
/* Applies a directory's metadata. Call it last, because the mode may deny the owner access. */
void place_finish_directory(const struct place *place, const char *path,
                            const struct place_metadata *metadata);

#endif
