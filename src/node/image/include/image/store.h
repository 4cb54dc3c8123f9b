/* The node's image store, a directory that one process at a time owns:
 *
 *   lock                       locked with flock() while open
 *   index.json                 images and their references; replaced atomically
 *   reserve                    space for the next index when the disk is full
 *   blobs/sha256/<hex>         manifests, configurations and layers as received
 *   layers/<diff id>/fs        an unpacked overlay lowerdir, with layer.json next to it
 *   pins/<name> -> <image id>  images used by running pods, as dangling symbolic links
 *   tmp/                       unfinished work; emptied on open
 *
 * Everything outside tmp/ is complete, synced and verified by its digest, and index.json refers
 * only to objects that were complete before it was written. A crash therefore leaves the old or the
 * new state, plus unreferenced objects that image_store_gc() removes. Image contents are never used
 * as paths outside the layer being unpacked.
 *
 * All functions are thread-safe. Those marked SLOW do file I/O (seconds for a large image) and run
 * one at a time, so call them from a worker and queue at most one. The others take microseconds and
 * never wait for a slow one. */
#ifndef SHOAL_IMAGE_STORE_H
#define SHOAL_IMAGE_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "image/image.h"
#include "image/reference.h"

struct image_store;

/* A field of 0 selects the default shown. */
struct image_limits {
    uint64_t archive_bytes_max;     /* Archive size, compressed and decompressed; 32 GiB. */
    uint64_t unpacked_bytes_max;    /* Total file size of all layers of one load; 64 GiB. */
    uint64_t file_bytes_max;        /* Apparent size of one file in a layer; 16 GiB. */
    uint32_t archive_entries_max;   /* Files in the outer archive; 16,384. */
    uint32_t layer_entries_max;     /* Files in one layer; 2,000,000. */
    uint32_t compression_ratio_max; /* Maximum output/input, after 64 MiB of output; 1,000. */
    uint32_t path_bytes_max;        /* Path length in a layer; 4,095. */
    uint32_t path_depth_max;        /* Path components in a layer; 256. */
    uint32_t layers_max;            /* Layers per image; 256. */
    uint32_t images_max;            /* Images per archive; 64. */
};

/* A zeroed struct or a NULL pointer selects the defaults. */
struct image_load_options {
    struct image_limits limits;
    const char *architecture; /* OCI name ("amd64", "arm64"); NULL for the host's. */
    /* Name for untagged images, such as "web" or "shoal.example/web:1"; may be NULL. */
    const char *name;
    bool discard_layer_blobs; /* Saves space, but peers cannot fetch the image from this node. */
};

struct image_load_result {
    struct image_strings
        references;                /* Normalized and sorted; "sha256:<id>" for an untagged image. */
    struct image_strings warnings; /* Up to 32 notes on skipped entries, such as device nodes. */
};

void image_load_result_fini(struct image_load_result *result);

/* Opens or creates the store and empties tmp/. SLOW only after a crash. Fails with
 * ERROR_UNAVAILABLE if another process has it open, ERROR_CORRUPT (changing nothing) if index.json
 * is damaged or missing, and ERROR_UNSUPPORTED if a newer version wrote it. */
int image_store_open(const char *root_dir, struct image_store **ret_store, struct error *error);
void image_store_close(struct image_store *store); /* Accepts NULL. No other call may be running. */
/* Opens a read-only snapshot of a store that another process owns. Only image_store_find(), _has(),
 * _list() and _blob() may be used, and the owner may delete images at any time. Fails with
 * ERROR_NOT_FOUND if there is no store. */
int image_store_open_readonly(const char *root_dir, struct image_store **ret_store,
                              struct error *error);

/* Loads all images from an OCI layout (directory or tar), a `docker save` archive, or Docker's
 * hybrid of both, plain or compressed with gzip or zstd. On failure the store is unchanged. SLOW.
 * Errors, besides ERROR_LIMIT, ERROR_NO_SPACE and ERROR_IO:
 * - ERROR_INVALID: not an image archive.
 * - ERROR_CORRUPT: truncated, or the digest named in the message does not match.
 * - ERROR_UNSUPPORTED: media type, digest algorithm, compression or architecture.
 * - ERROR_DENIED: an entry tries to escape its layer. */
int image_store_load(struct image_store *store, const char *path,
                     const struct image_load_options *options, struct image_load_result *ret_result,
                     struct error *error);
/* Like image_store_load(), but reads a blocking file, pipe or socket to EOF. `fd` stays open and
 * must not be a directory. */
int image_store_load_fd(struct image_store *store, int fd, const struct image_load_options *options,
                        struct image_load_result *ret_result, struct error *error);

/* An incremental load, for uploads. image_load_begin() and image_load_write() are fast and write to
 * an unlinked file, so a crash leaves nothing behind. image_load_finish() is SLOW and does all
 * validation. Loads may run concurrently, each used by one thread at a time. */
struct image_load;
int image_load_begin(struct image_store *store, const struct image_load_options *options,
                     struct image_load **ret_load, struct error *error);
/* Fails with ERROR_LIMIT beyond `archive_bytes_max`, or ERROR_NO_SPACE. Abort after a failure. */
int image_load_write(struct image_load *load, const void *data, size_t size_bytes,
                     struct error *error);
/* Always frees `load`. */
int image_load_finish(struct image_load *load, struct image_load_result *ret_result,
                      struct error *error);
void image_load_abort(struct image_load *load); /* Accepts NULL. */

/* Finds an image by reference (short or full), by "name@sha256:...", or by the digest of its
 * manifest, index or configuration. Reads and verifies the configuration, which takes about 100 us.
 * Free the result with image_free(). Fails with ERROR_NOT_FOUND, ERROR_INVALID for a bad reference,
 * or ERROR_CORRUPT if a file is damaged or missing and the image must be reloaded. */
int image_store_find(struct image_store *store, const char *reference, struct image **ret_image,
                     struct error *error);

struct image_known {
    char id[IMAGE_DIGEST_BYTES_MAX];
    char manifest_digest[IMAGE_DIGEST_BYTES_MAX];
    /* The multi-platform index that the image was selected from, or "". */
    char index_digest[IMAGE_DIGEST_BYTES_MAX];
    bool is_pulled;      /* See `struct image`. */
    uint32_t pins_count; /* Number of containers that use the image. */
};

/* Returns true if an image has this name or digest. Reads no files. */
bool image_store_has(struct image_store *store, const struct image_reference *reference,
                     struct image_known *ret_known);

struct image_summary {
    char *id;
    char *manifest_digest;
    struct image_strings references;
    uint64_t size_bytes;    /* Unpacked size. */
    uint64_t loaded_wall_s; /* Seconds since the Unix epoch. */
    uint32_t pins_count;
};

struct image_list {
    struct image_summary *items; /* Sorted by first reference, then by ID. */
    size_t count;
};

void image_store_list(struct image_store *store, struct image_list *ret_list);
void image_list_fini(struct image_list *list);

/* Removes a reference or, given a digest, the image and all its references. Space is freed only by
 * image_store_gc(). SLOW. Fails with ERROR_NOT_FOUND or ERROR_INVALID. */
int image_store_remove(struct image_store *store, const char *reference, struct error *error);

/* Protects an image from image_store_gc(), even if it loses its references. `name` identifies the
 * holder, usually a pod's UID: [A-Za-z0-9._-]{1,128}, not starting with a dot. Pinning the same
 * name again moves the pin. Pins survive an agent crash, as pods do. Fails with ERROR_NOT_FOUND for
 * an unknown image ID, or ERROR_INVALID for a bad name. */
int image_store_pin(struct image_store *store, const char *name, const char *image_id,
                    struct error *error);
/* Succeeds even if the pin does not exist. */
int image_store_unpin(struct image_store *store, const char *name, struct error *error);
/* Gets the pinned image's ID. Returns false if the pin does not exist. */
bool image_store_pinned(struct image_store *store, const char *name,
                        char ret_image_id[static IMAGE_DIGEST_BYTES_MAX]);
/* Lists all pin names in sorted order. After a restart, the agent removes those whose pod is
 * gone. */
void image_store_pins(struct image_store *store, struct image_strings *ret_names);

/* Deletes images that have neither a reference nor a pin, and all unused blobs and layers.
 * `ret_freed_bytes` may be NULL. SLOW. */
int image_store_gc(struct image_store *store, uint64_t *ret_freed_bytes, struct error *error);

/* Deletes the unpinned images that were added before `before_wall_s` and have no name or digest in
 * `wanted` (canonical and sorted), then collects garbage like image_store_gc(). `ret_removed`, if
 * not NULL, receives their names or IDs. SLOW. */
int image_store_prune(struct image_store *store, const struct image_strings *wanted,
                      uint64_t before_wall_s, struct image_strings *ret_removed,
                      uint64_t *ret_freed_bytes, struct error *error);

/* Returns the total size of all blobs and unpacked layers, counting shared layers once. */
uint64_t image_store_size_bytes(struct image_store *store);

#endif
