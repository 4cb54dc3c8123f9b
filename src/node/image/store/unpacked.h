/* Unpacked layers, stored as "<name>/fs" and "<name>/layer.json". Each is created in tmp/,
 * verified, and atomically moved to layers/. */
#ifndef SHOAL_IMAGE_STORE_UNPACKED_H
#define SHOAL_IMAGE_STORE_UNPACKED_H

#include "src/node/image/store/store_internal.h"

/* A layer blob, with its digest and expected diff ID. */
struct unpacked_source {
    int fd;
    const char *digest;
    const char *diff_id;
    const int *below_fds; /* Roots of the lower layers, topmost first. */
    size_t below_count;
};

/* Unpacks the layer into the new directory `name` in `parent_fd`. Fails like layer_unpack(), or
 * with ERROR_CORRUPT if the diff ID does not match. */
int unpacked_create(int parent_fd, const char *name, const struct unpacked_source *source,
                    const struct image_load_options *options, uint64_t *bytes_left,
                    struct layer_info *ret_info, struct image_strings *warnings,
                    struct error *error);
/* Writes layer.json and the checksums of a layer whose "fs" is complete. */
int unpacked_finish(int layer_fd, const struct layer_info *info, const atomic_bool *cancelled,
                    struct error *error);
int unpacked_check_diff_id(const char *wanted, const char *found, struct error *error);
/* Returns true if unpacking the layer on top of the layers `below_fds` would give a different
 * result than unpacking it alone. */
bool unpacked_needs_below(const struct image_store *store, const char *diff_id,
                          const int *below_fds, size_t below_count);
/* Moves the layer into layers/. It must be synced before the index refers to it. Requires `slow`.
 */
int unpacked_publish(struct image_store *store, int parent_fd, const char *name, const char *layer,
                     struct error *error);

#endif
