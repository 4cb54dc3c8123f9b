/* Fills an empty volume with the files that an image has at the volume's mount path, as Docker does
 * (docs/adr/0092). These functions block. */
#ifndef SHOAL_RUNTIME_STORAGE_SEED_H
#define SHOAL_RUNTIME_STORAGE_SEED_H

#include "runtime/pod.h"

struct seed {
    /* The copy is staged in "<volume_dir>.seed", so only Shoal may write to the parent. */
    const char *volume_dir;
    const char *image_path;      /* Absolute. Symbolic links are resolved inside the image. */
    struct runtime_volume image; /* Only the layers are set. */
    const char *empty_dir;       /* Any empty directory. */
};

/* Opens the directory `image_path`, or sets `ret_fd` to -1 if the image has none. Does not use
 * `volume_dir`. */
int seed_open_in_image(const struct seed *seed, int *ret_fd, struct error *error);

/* Finishes an interrupted call. Then, if the volume is empty and `image_path` is a directory, gives
 * the volume that directory's owner, mode and contents. Never replaces a file, although other pods
 * may write to the volume meanwhile. Calls for one volume must not overlap. */
int seed_volume(const struct seed *seed, struct error *error);

#endif
