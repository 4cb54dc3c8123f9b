/* Writes an OCI layout tar that the store can load. New layers are appended as they are built, and
 * layers that the store already has may be omitted. */
#ifndef SHOAL_IMAGE_ARCHIVE_H
#define SHOAL_IMAGE_ARCHIVE_H

#include <jansson.h>

#include "base/error.h"
#include "image/pack.h"
#include "image/reference.h"

/* An archive being written. The struct must not move in memory while it is open. */
struct image_archive {
    int fd;
    int layer_fd; /* Holds a new layer until its size and digest are known. */
    struct tar_writer *writer;
    json_t *manifests; /* The entries of index.json. */
};

/* Creates the archive as an unnamed file in `dir_fd`. Close it even after a failure. */
int image_archive_open(struct image_archive *archive, int dir_fd, struct error *error);
void image_archive_close(struct image_archive *archive);
/* Adds a directory as a layer; see image_create_layer(). */
int image_archive_add_layer(struct image_archive *archive, const char *directory,
                            struct image_created_layer *ret_layer, struct error *error);
/* Adds an image with these layers, under any number of names. */
int image_archive_add_image(struct image_archive *archive, const json_t *config,
                            const json_t *layers, const char *const *names, size_t names_count,
                            char ret_id[static IMAGE_DIGEST_BYTES_MAX], struct error *error);
/* Completes the archive and rewinds its descriptor. */
int image_archive_finish(struct image_archive *archive, struct error *error);

#endif
