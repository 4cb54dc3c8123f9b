/* Stores the data of a source volume as a tree of links to files that are named by their checksums
 * (docs/adr/0276). The finished tree is the only layer of an image, and has no blob.
 *
 * A tree's *listing* has the entry "CHECKSUM SIZE PATH\0" for each file. CHECKSUM is "sha256:HEX",
 * "git:HEX" for the ID of a Git blob, or "tag:HEX", which identifies a version of a file but cannot
 * verify it. The store trusts neither the listing nor the data. */
#ifndef SHOAL_IMAGE_TREE_H
#define SHOAL_IMAGE_TREE_H

#include "image/source.h"

/* The directory of the layer that holds all files. It identifies the layer in any image. */
#define IMAGE_TREE_DIRECTORY ".shoal-source"

#define IMAGE_TREE_FILES_MAX         100000
#define IMAGE_TREE_BYTES_MAX         ((uint64_t)2 << 40)
#define IMAGE_TREE_LISTING_BYTES_MAX ((size_t)32 << 20)
/* Concurrent transfers, as in huggingface_hub. */
#define IMAGE_TREE_LANES   8
#define IMAGE_TREE_POLL_MS 200

/* The transfer of the rest of one file. */
struct image_tree_transfer {
    size_t lane;  /* A lane has one transfer at a time. */
    size_t index; /* In the listing. */
    /* For image_tree_open() on a peer: the file, and its `checksum` or "" if that is not needed. */
    char id[IMAGE_DIGEST_BYTES_MAX], checksum_id[IMAGE_DIGEST_BYTES_MAX];
    uint64_t size_bytes, have_bytes;
    struct image_sink sink; /* Advances `have_bytes`. */
    const atomic_bool *stopped;
    uint64_t node; /* The result of `locate`. */
    /* For a file with a tag, a peer must supply this. The origin may supply "md5:HEX". */
    char checksum[IMAGE_DIGEST_BYTES_MAX];
};

struct image_tree {
    /* The image's canonical name. Trees share files if their names are equal up to the last dot. */
    const char *name;
    struct bytes listing;
    void *context;
    /* These two run on the lanes' threads. `locate` returns a peer, or 0 for the origin. */
    uint64_t (*locate)(void *context, const struct image_tree_transfer *transfer);
    int (*read)(void *context, struct image_tree_transfer *transfer, struct error *error);
    /* Runs on the caller's thread once peers can read the listing, and then every
     * IMAGE_TREE_POLL_MS. A failure stops the transfers. */
    int (*poll)(void *context, struct error *error);
};

/* Gets the missing files, and adds the image once all are verified and on disk. After a failure or
 * a crash, the next call resumes the partial tree. image_store_remove() and image_store_prune()
 * delete that. SLOW, like a pull. ERROR_CORRUPT means wrong data or an invalid listing. */
int image_tree_receive(struct image_store *store, const struct image_tree *request,
                       struct image_progress *progress, struct error *error);

/* Computes the ID of a listing, which has the form of a digest. */
void image_tree_id(const char *name, struct bytes text, char ret_id[static IMAGE_DIGEST_BYTES_MAX]);
/* Like image_store_blob(), for a listing, a file or a checksum. Only peers may read these. */
enum image_blob_state image_tree_open(struct image_store *store, const char *name, const char *id,
                                      int *ret_fd);
/* Adds the names of the partial trees that are idle, and have been since `before_wall_s`. */
void image_tree_list_partial(struct image_store *store, uint64_t before_wall_s,
                             struct image_strings *names);

bool image_has_tree(const struct image *image);

#endif
