/* A file or link that is being received. It has a temporary name next to its final one, so a failed
 * transfer leaves the old file alone, and nothing is written through a link or a hard link. */
#ifndef SHOAL_CLI_DOWNLOAD_PARTIAL_H
#define SHOAL_CLI_DOWNLOAD_PARTIAL_H

#include <sys/types.h>

struct partial {
    int parent_fd; /* The directory that has it, or -1 if there is no partial file. */
    int fd;        /* -1 for a link. */
    char name[64];
};

#define PARTIAL_INIT ((struct partial){.parent_fd = -1, .fd = -1})

/* Creates a link to `link`, or a file with `mode` less the umask if that is NULL. Takes ownership
 * of `parent_fd`, which may be the -1 of a failed call. Returns -1 and sets errno on failure. */
int partial_create(struct partial *partial, int parent_fd, const char *link, mode_t mode);
/* Deletes the temporary name if it still exists, and closes the descriptors. Preserves errno. */
void partial_discard(struct partial *partial);

/* Returns the part of a path after its last slash. */
const char *path_last_name(const char *path);
/* Returns a new string with the part before that slash, which is "" if there is none. */
char *path_directory(const char *path);
/* Opens that directory below `dir_fd`, without following links. Returns -1 and sets errno on
 * failure. */
int path_open_directory(int dir_fd, const char *path);

#endif
