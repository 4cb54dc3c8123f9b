/* Stores the data of a source volume as an image with one layer (docs/adr/0201). The layer is an
 * uncompressed tar whose digest is known only at its end. Until then, peers read the growing blob
 * under a temporary digest. */
#ifndef SHOAL_IMAGE_STREAM_H
#define SHOAL_IMAGE_STREAM_H

#include "image/source.h"

/* The first member of such a layer, and the directory that holds all of its files. It identifies
 * the layer in any image that names its digest. */
#define IMAGE_STREAM_DIRECTORY ".shoal-source"

struct image_stream {
    const char *name;             /* Of the image, with a tag. */
    const char *temporary_digest; /* Must be unique. */
    uint64_t size_bytes_max;
    void *context;
    /* Passes the whole layer to `sink`. */
    int (*read)(void *context, const struct image_sink *sink, struct error *error);
    /* Called after `read`. A failure discards the layer. */
    int (*verify)(void *context, const char *digest, uint64_t size_bytes, struct error *error);
};

/* Unpacks the layer while it arrives, and adds the image once it is verified and on disk. A failure
 * leaves no image. SLOW, and fails, like image_store_pull(). */
int image_store_receive(struct image_store *store, const struct image_stream *stream,
                        struct image_progress *progress, struct error *error);

/* Return true if the image has such a layer, or if the blob is one. */
bool image_has_stream(const struct image *image);
bool image_blob_is_stream(struct image_store *store, const char *digest);

#endif
