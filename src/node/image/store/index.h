/* Reads and writes index.json, which lists the store's images with their references, blobs and
 * layers. It is the only file in the store that is ever replaced; the others are named by
 * digest. */
#ifndef SHOAL_IMAGE_STORE_INDEX_H
#define SHOAL_IMAGE_STORE_INDEX_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "image/image.h"
#include "image/reference.h"

#define INDEX_FILE      "index.json"
#define INDEX_VERSION   1
#define INDEX_BYTES_MAX ((size_t)64 << 20)

/* A layer or blob and its size. */
struct index_object {
    char digest[IMAGE_DIGEST_BYTES_MAX]; /* A blob's digest, or a layer's diff ID. */
    uint64_t size_bytes;
    bool is_root_opaque; /* Used only for layers. */
};

/* An image in the index. `references` is sorted and valid; an untagged image has its own ID as a
 * placeholder. No two images share a reference or a manifest. */
struct index_image {
    char id[IMAGE_DIGEST_BYTES_MAX];
    char manifest_digest[IMAGE_DIGEST_BYTES_MAX];
    char index_digest[IMAGE_DIGEST_BYTES_MAX]; /* Digest of the multi-platform index, or "". */
    uint64_t loaded_wall_s;
    bool is_pulled; /* False if loaded manually. */
    bool is_prefetched;
    struct image_strings references;
    struct index_object *layers; /* Bottom layer first. */
    size_t layers_count;
    /* The manifest, the configuration and the layer blobs. */
    struct index_object *blobs;
    size_t blobs_count;
};

struct index {
    struct index_image *items;
    size_t count, capacity;
};

struct index_object index_object_of(const char *digest, uint64_t size_bytes);
void image_index_fini(struct index *index);
void index_image_fini(struct index_image *image);
void image_index_copy(const struct index *from, struct index *ret_index);

/* Parses index.json. Fails with ERROR_CORRUPT, or ERROR_UNSUPPORTED for a newer version. */
int image_index_parse(const char *text, size_t size_bytes, struct index *ret_index,
                      struct error *error);
/* Serializes the index. Free the result with mem_free(). */
char *image_index_write(const struct index *index);

/* Adds the image, or merges it into an identical one. Other images lose any references that this
 * one has. */
void image_index_add(struct index *index, struct index_image *image);
void image_index_drop(struct index *index, size_t position);
/* Returns the position of the image with this canonical reference or digest, or -1. Of several
 * images with one ID, prefers one that belongs to no namespace. */
long image_index_find(const struct index *index, const struct image_reference *reference);
bool index_image_is_namespaced(const struct index_image *image);
uint64_t index_image_bytes(const struct index_image *image);

#endif
