/* The directory of a partial tree, partial/NAME, has these entries:
 *
 *   ID                 the first bytes of a file
 *   ID.EPOCH.direct    exists if all of them came from the origin
 *   ID.EPOCH           a link to files/ID, which has been verified
 *
 * Nothing is synced before the tree is complete. Instead, EPOCH changes when unsynced data may have
 * been lost, and files are then verified again. */
#ifndef SHOAL_IMAGE_TREE_INTERNAL_H
#define SHOAL_IMAGE_TREE_INTERNAL_H

#include <jansson.h>

#include "image/tree.h"
#include "src/node/image/store/tree_files.h"

#define TREE_ENTRY_BYTES 128

struct tree_file {
    const char *checksum, *path; /* In the listing, so `checksum` ends with a space. */
    char id[IMAGE_DIGEST_BYTES_MAX];
    uint64_t size_bytes, counted_bytes; /* The latter is its part of the progress. */
    bool is_repeated;                   /* An earlier file has the same ID. */
};

struct partial_tree {
    struct image_store *store;
    const struct image_tree *request;
    struct image_progress *progress;
    char listing_id[IMAGE_DIGEST_BYTES_MAX], epoch[48];
    unsigned sync_failures_count;
    int fd;
    struct tree_file *files;
    size_t count, capacity;
    json_t *ids;         /* The set of the files' IDs, in hex. */
    uint64_t size_bytes; /* Of all paths. */
    /* Shared by the lanes. */
    atomic_size_t next, lanes_count, finished_count;
    atomic_bool failed, stopped;
    struct error error; /* Written by the lane that sets `failed`. */
};

/* tree_listing.c: fills `files`, `ids` and `size_bytes`. */
int tree_parse_listing(struct partial_tree *tree, struct error *error);

/* tree_file.c. The first function formats the name of a verified file's link, and returns it. */
const char *tree_verified_name(const struct partial_tree *tree, const char *id,
                               char ret_name[static TREE_ENTRY_BYTES]);
int tree_store_listing(const struct partial_tree *tree, struct error *error);
void tree_count_bytes(const struct partial_tree *tree, struct tree_file *file, uint64_t have_bytes);
int tree_get_file(struct partial_tree *tree, size_t index, size_t lane, struct error *error);

/* tree_image.c */
int tree_add_image(const struct partial_tree *tree, struct error *error);

#endif
