/* Keeps a directory of a volume up to date with a set of files, as though a user edited them in
 * place (docs/adr/0092). Only what has changed in the set is written or deleted, and
 * never what a container has written or opened for writing. */
#ifndef SHOAL_RUNTIME_STORAGE_FILE_COPY_H
#define SHOAL_RUNTIME_STORAGE_FILE_COPY_H

#include "base/buf.h"
#include "src/node/runtime/storage/seed.h"

struct file_copy {
    const char *files_dir;       /* "" if there are no files. */
    struct runtime_volume image; /* If it has layers, they replace `files_dir`. */
    const char *sub_path;        /* Where they belong in the volume; "" for its root. */
    struct seed seed;            /* The volume, and the /etc of the image. */
    /* Only the name and the user are set. That user owns the new files. */
    struct runtime_container container;
    struct runtime_file_options options;
    bool is_writer;   /* The container's mount is writable. */
    struct buf *kept; /* Gets the first paths that were not updated, separated by commas. */
};

/* Does nothing if the last call for this container name and path had the same files and stamp.
 * Blocks. Calls for one volume must not overlap, but containers may write to it meanwhile. After a
 * failure or a crash, the next call completes the work. */
int file_copy_run(const struct file_copy *copy, struct error *error);

#endif
