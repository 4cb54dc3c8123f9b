/* The blobs of a repository, for the duration of one operation: the index in memory, and reading
 * and writing through it. A blob can have several copies. */
#ifndef SHOAL_REPOSITORY_STORE_H
#define SHOAL_REPOSITORY_STORE_H

#include "src/node/repository/files.h"
#include "src/node/repository/format/pack.h"

/* Each takes 64 bytes of memory. */
#define BLOBS_MAX ((size_t)1 << 23)
/* New packs are about this large. A failed upload repeats one pack. */
#define PACK_TARGET_BYTES  ((size_t)8 << 20)
#define TREE_WINDOWS_COUNT 16

enum pack_state {
    PACK_UNINDEXED, /* In the storage, but not in the index. */
    PACK_OPEN,      /* Being filled. */
    PACK_INTACT,    /* Indexed, and not known to be damaged. */
    PACK_DAMAGED,   /* Indexed, but some blobs may not be readable. */
    PACK_DROPPED,   /* About to be removed from the index. Its blobs are no longer found. */
};

struct pack {
    struct id id;
    uint64_t size_bytes;
    uint32_t first_blob, last_blob, blobs_count;
    enum pack_state state;
    bool needs_saving; /* No index file that will be kept lists it. */
};

struct open_pack {
    struct buf data;
    uint32_t position; /* Valid if `data` is not empty. */
};

/* A cached part of a pack of trees. */
struct tree_window {
    struct id pack;
    uint64_t offset_bytes, used_at;
    struct buf data;
};

struct blob_store {
    struct repository *repository;

    /* The first `listed_count` packs come from the storage's listing, and are sorted by ID. */
    struct pack *packs;
    size_t packs_count, packs_capacity, listed_count;
    struct blob *blobs;
    size_t blobs_count, blobs_capacity;
    /* A hash table with open addressing. Each slot is 0, or a position in `blobs` plus 1. */
    uint32_t *slots;
    size_t slots_count;
    uint64_t seed;

    struct stored_files index_files; /* As of loading. */
    /* Index files that are damaged, and packs that they list but the storage does not. */
    size_t lost_files_count;
    bool has_repeated_packs;

    struct open_pack open[BLOB_TYPES_COUNT];
    size_t unsaved_packs_count, unsaved_blobs_count;
    bool verifies_packs; /* Read each new pack back, because an old one will be deleted. */

    struct tree_window windows[TREE_WINDOWS_COUNT];
    uint64_t window_uses_count;
    /* How often a failed read may still reload the index. That finds blobs that a concurrent prune
     * has moved, and those in packs that the index has lost. */
    unsigned int reloads_left;
};

/* ---- index.c. Pointers to blobs and packs are valid until one is added, or the index reloads. */

/* Loads the index, skipping what is damaged. The caller finishes the store even after a failure. */
int blob_store_load(struct blob_store *store, struct repository *repository, struct error *error);
/* Loads the index again, and also the headers of the packs that it lacks. */
int blob_store_reload(struct blob_store *store, struct error *error);
void blob_store_fini(struct blob_store *store);

/* Returns the next copy of a blob, or NULL. `cursor` starts at 0. */
struct blob *blob_store_find(const struct blob_store *store, enum blob_type type,
                             const struct id *id, size_t *cursor);
/* Returns a copy that is not in a damaged pack, or NULL. */
struct blob *blob_store_find_intact(const struct blob_store *store, enum blob_type type,
                                    const struct id *id);
/* Add blobs to the pack at `position`. They fail with ERROR_LIMIT above BLOBS_MAX. */
int blob_store_index(struct blob_store *store, size_t position, const struct blob *blob,
                     struct error *error);
int blob_store_index_all(struct blob_store *store, size_t position, const struct pack_blobs *blobs,
                         struct error *error);
/* Replaces `blobs` with those of a pack. */
void blob_store_list_pack(const struct blob_store *store, const struct pack *pack,
                          struct pack_blobs *blobs);

/* Writes index files for the packs that need saving. */
int blob_store_save_index(struct blob_store *store, struct error *error);
/* Writes index files for all intact packs, then removes those that were loaded. Needs the exclusive
 * lock, and that nothing was saved before. */
int blob_store_replace_index(struct blob_store *store, struct error *error);

/* ---- read.c */

/* Returns a copy of a blob. Fails with ERROR_CORRUPT if there is none. */
int blob_store_locate(struct blob_store *store, enum blob_type type, const struct id *id,
                      struct blob **ret_blob, struct error *error);
/* Replaces the contents of `out` with the first copy that verifies, and returns that copy in
 * `ret_blob` unless it is NULL. Marks the packs of the others as damaged. */
int blob_store_read(struct blob_store *store, enum blob_type type, const struct id *id,
                    struct buf *out, struct blob **ret_blob, struct error *error);

/* Data blobs that are downloaded together, in few requests, and then read in any order. */
struct blob_batch {
    struct batch_item *items;
    size_t count, capacity;
    size_t stored_bytes;
    struct buf sealed;
};

int blob_batch_add(struct blob_batch *batch, struct blob_store *store, const struct id *id,
                   uint32_t *ret_plain_bytes, struct error *error);
bool blob_batch_is_full(const struct blob_batch *batch);
int blob_batch_fetch(struct blob_batch *batch, struct blob_store *store, struct error *error);
const struct id *blob_batch_id(const struct blob_batch *batch, size_t position);
/* Replaces the contents of `out` with the verified blob. */
int blob_batch_read(const struct blob_batch *batch, struct blob_store *store, size_t position,
                    struct buf *out, struct error *error);
void blob_batch_clear(struct blob_batch *batch);
void blob_batch_fini(struct blob_batch *batch);

/* ---- write.c. After a failure, the store can only be finished. */

/* Stores a blob, unless an intact copy exists. */
int blob_store_add(struct blob_store *store, enum blob_type type, struct bytes plain,
                   struct id *ret_id, struct error *error);
/* Stores another copy of `blob`, which the caller has verified in the contents of its `pack`. */
int blob_store_copy(struct blob_store *store, const struct blob *blob, struct bytes pack,
                    struct error *error);
/* Writes the open packs. */
int blob_store_flush(struct blob_store *store, struct error *error);

/* ---- usage.c */

/* Sets `is_used` on one copy of each blob that a snapshot needs. Verifies trees, and data blobs
 * that have several copies. Fails with ERROR_CORRUPT if the snapshot is incomplete; all marks are
 * then cleared. */
int blob_store_mark_snapshot(struct blob_store *store, const struct id *snapshot,
                             struct error *error);
void blob_store_clear_marks(struct blob_store *store);
/* Returns true if the contents of a pack hold a good copy of `blob`. */
bool blob_store_verify(struct blob_store *store, const struct blob *blob, struct bytes pack);

#endif
