/* The directories of captures (docs/adr/0082): DATA_DIR/volumes/.captures/ID, each of which holds a
 * mirror (dirtree/mirror.h). A capture is only a temporary copy, so removing it needs no proof. */
#ifndef SHOAL_VOLUME_CAPTURES_H
#define SHOAL_VOLUME_CAPTURES_H

#include "base/time.h"
#include "volume/volume.h"

/* A tree that equals a volume at one instant, and what its readers may skip. */
struct volume_capture {
    int fd; /* The top directory. Reopen it to list it, since others share it. */
    /* In the next capture of the tree, a file has not changed if it has the same inode number, size
     * and ctime, and that ctime is not later than this. 0 if any ctime will do. */
    wall_ms_t settled_wall_ms;
    uint64_t filesystem_id; /* Set if the tree is a snapshot (volume/filesystem.h). */
};

/* Creates the capture's directories. Its data can be the copy of a mirror in the parent directory
 * of `data_fd`. Call `volume_staging_close` also after a failure. */
int volume_capture_create(const char *data_dir, uint64_t id, struct volume_sizing sizing,
                          struct volume_staging *ret_staging, struct error *error);
/* Like `volume_capture_create`, and copies the directory `from_fd`, which must not change. */
int volume_capture_copy(const char *data_dir, uint64_t id, struct volume_sizing sizing, int from_fd,
                        const atomic_bool *cancelled, struct error *error);
/* Removes a capture, or all of them if `id` is 0. May take minutes. */
int volume_capture_remove(const char *data_dir, uint64_t id, struct error *error);
/* Durably turns the capture's copy into the volume `name`, like `volume_accept`. */
int volume_capture_accept(const char *data_dir, uint64_t id, const char *name, struct bytes about,
                          struct error *error);

#endif
