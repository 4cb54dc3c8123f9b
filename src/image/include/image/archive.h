/*
 * Images as an archive that a store loads: an OCI layout as a tar, written from front to back. New
 * layers are written into it as they are made; what the store has already may be left out.
 */
#ifndef SHOAL_IMAGE_ARCHIVE_H
#define SHOAL_IMAGE_ARCHIVE_H

#include <jansson.h>
#include <sys/types.h>

#include "base/error.h"
#include "image/make.h"
#include "image/reference.h"

struct image_archive {
    int fd;
    json_t *manifests; /* of index.json */
    off_t begun_bytes; /* where the entry that is being written began */
};

/* A file without a name in the directory. Close it also after a failure. */
int image_archive_open(struct image_archive *archive, int dir_fd, struct error *error);
void image_archive_close(struct image_archive *archive);
/* A folder as image_make_layer() takes it. */
int image_archive_add_layer(struct image_archive *archive, const char *folder,
                            struct image_made_layer *ret_layer, struct error *error);
/* An image of these layers; `name` may be NULL. */
int image_archive_add_image(struct image_archive *archive, const json_t *config,
                            const json_t *layers, const char *name,
                            char ret_id[static IMAGE_DIGEST_BYTES_MAX], struct error *error);
/* Then the descriptor is at the beginning of a whole archive. */
int image_archive_finish(struct image_archive *archive, struct error *error);

#endif
