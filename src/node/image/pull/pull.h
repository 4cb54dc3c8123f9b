/* Internals of a pull, shared by pull.c (manifests and the index entry), pull_layer.c (one layer)
 * and pull_retries.c (resumable blob transfers). */
#ifndef SHOAL_IMAGE_PULL_H
#define SHOAL_IMAGE_PULL_H

#include "image/source.h"
#include "src/node/image/format/manifest.h"
#include "src/node/image/store/store_internal.h"

struct pull_layer {
    const struct descriptor *blob; /* Points into the manifest. */
    const char *diff_id;
    struct layer_info info; /* Set once the layer is in the store. */
};

struct pull {
    struct image_store *store;
    const struct image_source *source;
    struct image_load_options options; /* Default limits are already filled in. */
    struct image_progress *progress;
    struct image_reference reference;
    struct image_reference name; /* The name to store the image under. */
    /* Three digests: `digest` for the document that the reference resolved to, `manifest_digest`
     * for this platform's manifest, and `index_digest` for the outermost index (or ""). */
    char digest[IMAGE_DIGEST_BYTES_MAX];
    char manifest_digest[IMAGE_DIGEST_BYTES_MAX];
    char index_digest[IMAGE_DIGEST_BYTES_MAX];
    struct buf index_text, manifest_text, config_text;
    struct manifest manifest;
    struct image_strings diff_ids;
    struct pull_layer *layers; /* Bottom layer first. */
    size_t layers_count;
    uint64_t spare_bytes; /* For a prefetch, the space that is left for unpacked layers. */
    /* Shared by the download threads. */
    pthread_mutex_t lock;
    size_t next;
    bool failed;
    struct error error; /* The first error. */
};

/* Returns true if `pull_layer` would download the layer's blob. The store may have the layer from a
 * differently compressed blob. A manually loaded image needs its own blob even then, because its
 * peers have no registry to get it from. */
bool pull_needs_blob(const struct pull *pull, struct pull_layer *layer);
/* Downloads and unpacks the layer, unless the store already has it. */
int pull_layer(struct pull *pull, struct pull_layer *layer, struct error *error);
/* Moves a layer from tmp/ to layers/. `sync_failures_count` is the store's count from before the
 * layer was written. Requires `slow`. */
int pull_publish_layer(struct image_store *store, const char *dir_name, const char *diff_id,
                       unsigned sync_failures_count, struct error *error);
/* Identifies the download of a blob from an origin, which may be NULL. The ID names the partial
 * blob, and the hold that gives the right to write it. */
void pull_download_id(const char *origin, const char *digest,
                      char ret_id[static IMAGE_DIGEST_BYTES_MAX]);
/* Takes a hold on a digest. */
void pull_hold(struct image_store *store, const char *digest);
/* Downloads a blob without unpacking it. The caller must hold its digest and its download ID. */
int pull_blob(struct pull *pull, const struct descriptor *blob, struct error *error);
/* Fails with ERROR_NO_SPACE, because a prefetch needs more space than it was given. */
int pull_exceeds_room(const struct pull *pull, struct error *error);
/* Reports a corrupt download to the image source. Returns true if a retry will download from
 * another server. */
bool pull_try_other_origin(const struct pull *pull, const char *digest, const struct error *error);

/* Streams `blob` to `sink` from `offset_bytes` up to the size in its descriptor, resuming after
 * interruptions. */
int pull_transfer(struct pull *pull, const struct descriptor *blob, uint64_t offset_bytes,
                  const struct image_sink *sink, struct error *error);
bool pull_is_relayed(const struct pull *pull, const char *digest);
/* Calls `image_source.authorize`, if the pull has a source with that callback. */
int pull_authorize(const struct pull *pull, const struct descriptor *blob, const char *diff_id,
                   bool is_received, struct error *error);

/* Returns true if the store has the complete blob. */
bool pull_has_blob(const struct image_store *store, const struct descriptor *blob);

#endif
