/* Internals of the store, shared by store.c (open, find, list), pin.c, load/load.c and
 * load/commit.c (adding images) and gc.c (removing them). */
#ifndef SHOAL_IMAGE_STORE_INTERNAL_H
#define SHOAL_IMAGE_STORE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "image/store.h"
#include "src/node/image/layer/layer.h"
#include "src/node/image/load/plan.h"
#include "src/node/image/store/hold.h"
#include "src/node/image/store/index.h"

#define PART_PREFIX      "part-" /* tmp/part-<download ID> is a partial blob. */
#define LOST_PREFIX      "lost-" /* A damaged or unindexed layer, kept while any pod runs. */
#define LAYER_FILE       "layer.json"
#define LAYER_FILE_BYTES ((size_t)4096)
#define LAYER_EMPTY                                                                                \
    "empty" /* layers/empty/fs is the root file system of images without layers.                   \
             */

struct pin {
    char *name;
    char image_id[IMAGE_DIGEST_BYTES_MAX];
};

/* `index` always matches index.json. The `slow` mutex protects changes to blobs/, layers/ and
 * index.json. The `fast` mutex protects `index` and `pins`, and is never held during a disk sync.
 * Every pull needs `slow`, so it is not held while a layer is unpacked or collected. Loads hold
 * `loading`, because each may use all free space. Lock `loading`, then `slow`, then `fast`. */
struct image_store {
    char *root_path, *layers_path;
    int lock_fd, root_fd, blobs_fd, layers_fd, pins_fd, tmp_fd, files_fd, partial_fd;
    pthread_mutex_t loading, slow, fast;
    struct index index;
    bool has_unsynced_layers; /* Protected by `slow`. */
    /* Some layers are damaged, and could not be deleted after a failed sync. Protected by
     * `slow`. */
    bool has_damaged_layers;
    /* The layers in tmp/ for store_unlock() to delete. Protected by `slow`. */
    struct image_strings swept;
    atomic_uint sync_failures_count;
    struct pin *pins; /* Sorted by name. */
    size_t pins_count, pins_capacity;
    struct holds holds;              /* Has its own lock. Take that lock after `slow` and `fast`. */
    atomic_uint_fast64_t tmp_number; /* Counter for names in tmp/, which is emptied on open. */
};

/* Returns the options with all default limits filled in. */
struct image_load_options store_options(const struct image_load_options *options);
/* Generates a unique name in tmp/. */
void store_tmp_name(struct image_store *store, const char *what, char name[static 48]);
/* The caller must hold the `fast` lock. */
bool store_is_pinned(const struct image_store *store, const char *image_id);

/* Writes and installs a new index, taking ownership of `index` even on failure. Requires `slow`.
 * After a failure, `ret_installed` (may be NULL) is false if nothing changed, and true if the new
 * index is in place but may not be durable. */
int store_replace_index(struct image_store *store, struct index *index, bool *ret_installed,
                        struct error *error);

/* Returns true if the index references the layer, which is then on disk. Requires `slow`. */
bool store_is_indexed(const struct image_store *store, const char *diff_id);
/* Writes the store's file system to disk. After a failure, the layers that may be damaged are
 * deleted, because the next sync would succeed without writing them. Requires `slow`. */
int store_sync(struct image_store *store, struct error *error);
/* Fails if a sync has failed since `sync_failures_count` was `count_before`. The kernel reports a
 * write error only once, so the files that the caller wrote to tmp/ may be damaged even though its
 * own sync succeeds. Requires `slow`. */
int store_check_syncs(const struct image_store *store, unsigned count_before, struct error *error);

/* Reserves disk space for a second copy of index.json, so that images can be removed even when the
 * disk is full. */
void store_keep_reserve(const struct image_store *store);

/* find.c: returns an index with a copy of the image's entry, or an empty one. */
struct index store_copy_entry(struct image_store *store, const struct image_reference *reference);

/* Defined in pin.c. */
int store_read_pins(struct image_store *store, struct error *error);
/* Returns true if a pod uses an image that the index lacks, because an older index was restored. */
bool store_has_unindexed_pin(struct image_store *store);
void store_free_pins(struct image_store *store);

/* load/commit.c: adds the plan's images to the store. `dir_fd` is the bundle's
 * temporary directory, and `sync_failures_count` is from before it was written. */
int store_commit(struct image_store *store, int dir_fd, const struct bundle *bundle,
                 const struct plan *plan, const struct image_load_options *options,
                 unsigned sync_failures_count, struct image_strings *warnings, struct error *error);
/* unpacked.c: reads a stored layer's layer.json. Fails with ERROR_NOT_FOUND if the layer is
 * absent. */
int store_layer_info(const struct image_store *store, const char *diff_id,
                     struct layer_info *ret_info, struct error *error);

/* gc.c: deletes blobs and layers that the index does not reference. Requires `slow`, which
 * store_unlock() must release. */
int store_sweep(struct image_store *store, uint64_t *freed_bytes, struct error *error);
/* gc.c: releases `slow`, and then deletes the files of the layers that were swept. */
int store_unlock(struct image_store *store, struct error *error);
/* gc.c: keeps a blob or layer while `slow` is released, and adds it to `held`. Requires `slow`. */
void store_hold(struct image_store *store, struct image_strings *held, const char *digest);
/* gc.c: ends these holds, and frees the list. */
void store_drop_holds(struct image_store *store, struct image_strings *held);
/* gc.c: deletes the layers that the index does not reference, even those of running pulls. Only
 * these layers can be missing from the disk. If pods may be using them, they are only renamed.
 * Requires `slow`. */
int store_sweep_unsynced(struct image_store *store, struct error *error);

#endif
