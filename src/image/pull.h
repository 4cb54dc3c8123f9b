/* Between the files of a pull: pull.c (which image, and its entry in the index), pull_layer.c (one
 * layer), pull_transfer.c (bytes of a blob, over broken connections). */
#ifndef SHOAL_IMAGE_PULL_H
#define SHOAL_IMAGE_PULL_H

#include "image/source.h"
#include "manifest.h"
#include "store_internal.h"

struct pull_layer {
    const struct descriptor *blob; /* of the manifest */
    const char *diff_id;
    struct layer_info info; /* once it is in the store */
};

struct pull {
    struct image_store *store;
    const struct image_source *source;
    struct image_load_options options; /* with every limit set */
    struct image_progress *progress;
    struct image_reference reference;
    struct image_reference name; /* that it gets */
    /* What the reference means, the manifest that fits this machine, and the outermost index that
     * it was chosen from, or "". */
    char digest[IMAGE_DIGEST_BYTES_MAX];
    char manifest_digest[IMAGE_DIGEST_BYTES_MAX];
    char index_digest[IMAGE_DIGEST_BYTES_MAX];
    struct buf index_text, manifest_text, config_text;
    struct manifest manifest;
    struct image_texts diff_ids;
    struct pull_layer *layers; /* bottom first */
    size_t layers_count;
    /* Shared by the threads that get layers. */
    pthread_mutex_t lock;
    size_t next;
    bool failed;
    struct error error; /* the first */
};

/* Gets the layer into the store, unless it is there. */
int pull_layer(struct pull *pull, struct pull_layer *layer, struct error *error);
/* Gets only the blob; the caller holds its digest. */
int pull_blob(struct pull *pull, const struct descriptor *blob, struct error *error);
/* After a failure: is it worth asking again, because another one will answer? */
bool pull_doubts(const struct pull *pull, const char *digest, const struct error *error);

/* Hands the bytes of `blob` from `offset_bytes` on to `sink`, exactly as many as its descriptor
 * says; after a break it goes on where it was. */
int pull_transfer(struct pull *pull, const struct descriptor *blob, uint64_t offset_bytes,
                  const struct image_sink *sink, struct error *error);

/* With all signals blocked: they are for the threads that expect them. */
int pull_thread_start(pthread_t *thread, void *(*run)(void *context), void *context,
                      struct error *error);

/* Does blobs/ have it? */
bool pull_has_blob(const struct image_store *store, const struct descriptor *blob);

#endif
