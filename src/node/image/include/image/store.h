/* The node's image store, a directory that one process at a time owns:
 *
 *   lock                       locked with flock() while open
 *   index.json                 images and their references; replaced atomically
 *   reserve                    space for the next index when the disk is full
 *   blobs/sha256/<hex>         manifests, configurations and layers as received
 *   layers/<diff id>/fs        an unpacked overlay lowerdir, with layer.json next to it
 *   layers/lost-<n>/           layers that a restored index lacks, kept while any pod runs
 *   files/, partial/           the files of source volumes, and unfinished ones (image/tree.h)
 *   pins/<name> -> <image id>  images used by running pods, as dangling symbolic links
 *   tmp/                       unfinished work; emptied on open
 *
 * Everything outside tmp/, files/ and partial/ is complete and verified by its digest. Blobs are
 * synced before they are moved there, and layers before index.json refers to them; other layers are
 * deleted on open. A crash therefore leaves the old or the new state, plus unreferenced blobs that
 * image_store_gc() removes. Image contents are never used as paths outside the layer being
 * unpacked.
 *
 * All functions are thread-safe. Those marked SLOW do file I/O (seconds for a large image) and run
 * one at a time, so call them from a worker and queue at most one. The others take microseconds and
 * never wait for a slow one. */
#ifndef SHOAL_IMAGE_STORE_H
#define SHOAL_IMAGE_STORE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "image/image.h"
#include "image/reference.h"

struct image_store;

/* A field that is 0 selects its default. */
struct image_limits {
    /* Archive size, both compressed and decompressed. Default: 32 GiB. */
    uint64_t archive_bytes_max;
    uint64_t unpacked_bytes_max;  /* Total file size of all layers of one load. Default: 64 GiB. */
    uint64_t file_bytes_max;      /* Apparent size of one file in a layer. Default: 32 GiB. */
    uint32_t archive_entries_max; /* Files in the outer archive. Default: 16,384. */
    uint32_t layer_entries_max;   /* Files in one layer. Default: 2,000,000. */
    /* Decompressed size divided by compressed size, checked after 64 MiB of output. Default:
     * 1,000. */
    uint32_t compression_ratio_max;
    uint32_t path_bytes_max; /* Path length in a layer. Default: 4,095. */
    uint32_t path_depth_max; /* Path components in a layer. Default: 256. */
    uint32_t layers_max;     /* Layers per image. Default: 256. */
    uint32_t images_max;     /* Images per archive. Default: 64. */
};

/* The disk space that the pull of a prefetched image may add to the store. */
struct image_prefetch {
    uint64_t bytes_max; /* 0 for an ordinary pull. */
    uint32_t files_max; /* In each layer. */
};

/* A zeroed struct or a NULL pointer selects the defaults. */
struct image_load_options {
    struct image_limits limits;
    const char *architecture; /* OCI name ("amd64", "arm64"); NULL for the host's. */
    /* Name for untagged images, such as "web" or "shoal.example/web:1"; may be NULL. */
    const char *name;
    /* If not NULL, the loaded images belong to this namespace (image/namespace.h), and the result's
     * references are their tags, as "NAME:TAG@DIGEST". Must outlive the load. */
    const char *namespace_name;
    bool is_trusted; /* An archive for a namespace may omit layers that the store has. */
    /* Makes a load fail with ERROR_DENIED, even if a worker is stuck. May be NULL. A pull uses the
     * flag of its progress instead. */
    const atomic_bool *cancelled;
    struct image_prefetch prefetch; /* Only for image_store_pull(). */
    /* Only for image_store_pull(); may be NULL. Called before an image that is not in the store
     * becomes visible, while no other image can be added or removed. A failure fails the pull. */
    int (*before_add)(void *context, const char *id, struct error *error);
    void *context;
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

/* Loads all images from an OCI layout archive, a `docker save` archive, or Docker's hybrid of both,
 * plain or compressed with gzip or zstd. Reads `fd`, a blocking file, pipe or socket, to EOF and
 * leaves it open. On failure the store is unchanged. SLOW.
 * Errors, besides ERROR_LIMIT, ERROR_NO_SPACE and ERROR_IO:
 * - ERROR_INVALID: not an image archive.
 * - ERROR_CORRUPT: truncated, or the digest named in the message does not match.
 * - ERROR_UNSUPPORTED: media type, digest algorithm, compression or architecture.
 * - ERROR_DENIED: an entry tries to escape its layer. */
int image_store_load_fd(struct image_store *store, int fd, const struct image_load_options *options,
                        struct image_load_result *ret_result, struct error *error);

/* A load whose archive is extracted by a thread while it arrives. Loads may run concurrently, each
 * used by one thread at a time. */
struct image_load;
/* Write the archive to the socket `ret_fd` and close it, then call one of the functions below. A
 * write fails if the archive was already rejected. The strings in `options` must outlive the load.
 */
int image_load_begin(struct image_store *store, const struct image_load_options *options,
                     struct image_load **ret_load, int *ret_fd, struct error *error);
/* Adds the images and fails like image_store_load_fd(). Always frees `load`. SLOW. */
int image_load_finish(struct image_load *load, struct image_load_result *ret_result,
                      struct error *error);
/* Frees `load` without adding its images. SLOW. */
void image_load_abort(struct image_load *load);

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
    bool is_pulled; /* Pulled from a registry or peer, not loaded manually. */
    bool is_prefetched;
    bool is_namespaced;  /* Belongs to a namespace (image/namespace.h). */
    uint32_t pins_count; /* Number of containers that use the image. */
    uint64_t disk_bytes; /* Blobs and unpacked layers, including shared ones. */
};

/* Returns true if an image has this name or digest. Reads no files. */
bool image_store_has(struct image_store *store, const struct image_reference *reference,
                     struct image_known *ret_known);

/* Lists the IDs of the images that have this blob, and also this layer unless `diff_id` is NULL. */
void image_store_list_users(struct image_store *store, const char *digest, const char *diff_id,
                            struct image_strings *ret_ids);

struct image_summary {
    char *id;
    char *manifest_digest;
    struct image_strings references;
    uint64_t size_bytes;    /* Unpacked size. */
    uint64_t loaded_wall_s; /* When the image was loaded, in seconds since the Unix epoch. */
    uint32_t pins_count;
    bool is_pulled;
    bool is_prefetched;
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
/* Removes the pins whose names start with `prefix`, and ignores errors. */
void image_store_unpin_prefix(struct image_store *store, const char *prefix);
/* Gets the pinned image's ID. Returns false if the pin does not exist. */
bool image_store_pinned(struct image_store *store, const char *name,
                        char ret_image_id[static IMAGE_DIGEST_BYTES_MAX]);
/* Lists all pin names in sorted order. After a restart, the agent removes those whose pod is
 * gone. */
void image_store_pins(struct image_store *store, struct image_strings *ret_names);

/* Deletes images that have neither a reference nor a pin, and all unused blobs and layers.
 * `ret_freed_bytes` may be NULL. SLOW. */
int image_store_gc(struct image_store *store, uint64_t *ret_freed_bytes, struct error *error);

/* Deletes each unpinned image that was added before `before_wall_s`, unless `wanted` (canonical and
 * sorted) lists its name or digest. Then collects garbage like image_store_gc(). `ret_removed`, if
 * not NULL, receives the names or IDs of the deleted images. SLOW. */
int image_store_prune(struct image_store *store, const struct image_strings *wanted,
                      uint64_t before_wall_s, struct image_strings *ret_removed,
                      uint64_t *ret_freed_bytes, struct error *error);
/* Returns an upper bound on the size of the images that such a prune would delete. */
uint64_t image_store_prunable_bytes(struct image_store *store, const struct image_strings *wanted,
                                    uint64_t before_wall_s);

/* An image counts as prefetched until it is adopted, loaded, or pulled in the ordinary way.
 * image_store_list_prefetched() lists the manifest digests of these images, and returns the disk
 * space that no other image shares. */
uint64_t image_store_list_prefetched(struct image_store *store, struct image_strings *ret_digests);
/* Makes a prefetched image an ordinary one. SLOW. */
int image_store_adopt_prefetched(struct image_store *store, const char *manifest_digest,
                                 struct error *error);
/* Deletes the image and frees its space, unless it is pinned or no longer counts as prefetched.
 * Deletes no other image. SLOW. */
int image_store_remove_prefetched(struct image_store *store, const char *manifest_digest,
                                  struct error *error);

#endif
