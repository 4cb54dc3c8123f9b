/* Plans a load before the store is modified: selects the bundle's images for this platform and
 * finds their names, manifests, configurations and layers. */
#ifndef SHOAL_IMAGE_LOAD_PLAN_H
#define SHOAL_IMAGE_LOAD_PLAN_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "image/store.h"
#include "src/node/image/load/bundle.h"

struct plan_layer {
    char diff_id[IMAGE_DIGEST_BYTES_MAX];
    char digest[IMAGE_DIGEST_BYTES_MAX]; /* Digest of the layer as received. */
    uint64_t size_bytes;
    /* NULL if the archive omits the layer, in which case the store must have it. */
    const struct bundle_file *file;
};

/* An image to load. Its manifest is in either `manifest` or `manifest_text`, and has the digest
 * `manifest_digest`. */
struct plan_image {
    char id[IMAGE_DIGEST_BYTES_MAX];
    char manifest_digest[IMAGE_DIGEST_BYTES_MAX];
    /* Digest of the nested index that the image was selected from, or "". */
    char index_digest[IMAGE_DIGEST_BYTES_MAX];
    struct image_strings references; /* Normalized; empty if untagged. */
    const struct bundle_file *config;
    const struct bundle_file *manifest;
    char *manifest_text; /* Generated for a Docker archive, which has no manifest. */
    size_t manifest_bytes;
    struct plan_layer *layers; /* Bottom layer first. */
    size_t layers_count;
};

/* The images to load, at least one. Borrows the files of its bundle. */
struct plan {
    struct plan_image *items;
    size_t count;
};

/* Builds the plan. All limits in `options` must be set. Runs only the cheap checks: document
 * digests and sizes, the presence of layers, and the architecture. */
int plan_create(const struct bundle *bundle, const struct image_load_options *options,
                struct plan *ret_plan, struct image_strings *warnings, struct error *error);
/* Makes the images belong to `options->namespace_name`, which changes their digests and replaces
 * their names. Adds each former name to `tags`, as "NAME:TAG@DIGEST". */
int plan_assign_namespace(struct bundle *bundle, struct plan *plan,
                          const struct image_load_options *options, struct image_strings *tags,
                          struct error *error);
void load_plan_fini(struct plan *plan);

#endif
