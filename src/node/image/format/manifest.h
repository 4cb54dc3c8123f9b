/* Parses OCI image indexes and manifests (image-spec 1.1), their Docker schema 2 equivalents, and
 * the manifest.json of `docker save`. */
#ifndef SHOAL_IMAGE_FORMAT_MANIFEST_H
#define SHOAL_IMAGE_FORMAT_MANIFEST_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "image/image.h"
#include "image/reference.h"

/* Absent strings are "", never NULL. */
struct descriptor {
    char *media_type;
    char digest[IMAGE_DIGEST_BYTES_MAX];
    uint64_t size_bytes;
    char *architecture, *os, *variant; /* The image's platform. */
    char *name;                        /* io.containerd.image.name, a full reference. */
    char *ref_name;      /* org.opencontainers.image.ref.name, a tag or a reference. */
    bool is_attestation; /* A buildx attestation, not an image. */
};

struct descriptors {
    struct descriptor *items;
    size_t count;
};

struct manifest {
    bool is_index;
    struct descriptors manifests; /* Set for an index. */
    struct descriptor config;     /* Set for an image manifest. */
    struct descriptors layers;    /* Bottom layer first. */
};

void manifest_fini(struct manifest *manifest);

/* Parses an index or an image manifest, rejecting a document that is both (CVE-2021-41190).
 * `media_type` comes from the descriptor and may be "". Fails with ERROR_UNSUPPORTED for other
 * media types, schema 1 and artifacts. */
int manifest_parse(const char *text, size_t size_bytes, const char *media_type,
                   struct manifest *ret_manifest, struct error *error);

/* One entry of the manifest.json of `docker save`. */
struct docker_image {
    char *config;                /* File name in the archive. */
    struct image_strings tags;   /* Such as "nginx:latest". */
    struct image_strings layers; /* File names in the archive, bottom layer first. */
};

struct docker_images {
    struct docker_image *items;
    size_t count;
};

int docker_images_parse(const char *text, size_t size_bytes, struct docker_images *ret_images,
                        struct error *error);
void docker_images_fini(struct docker_images *images);

/* Input to manifest_write(), which deterministically builds an OCI manifest for an image that has
 * none. Free its result with mem_free(). */
struct manifest_layer {
    const char *media_type;
    const char *digest;
    uint64_t size_bytes;
};
char *manifest_write(const char *config_digest, uint64_t config_bytes,
                     const struct manifest_layer *layers, size_t layers_count,
                     size_t *ret_size_bytes);

#endif
