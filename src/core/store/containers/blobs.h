/* A size-class allocator for short byte strings. Each takes its size rounded up to 8, whereas
 * malloc adds a header and rounds up to 16. Strings above `BLOBS_SHARE_BYTES_MAX` use malloc. Freed
 * space is reused for the same size, and released only by `blobs_fini`. */
#ifndef SHOAL_STORE_CONTAINERS_BLOBS_H
#define SHOAL_STORE_CONTAINERS_BLOBS_H

#include "base/buf.h"

#define BLOBS_STEP_BYTES      8
#define BLOBS_SHARE_BYTES_MAX 128
#define BLOBS_CLASSES         (BLOBS_SHARE_BYTES_MAX / BLOBS_STEP_BYTES)

struct blob_unused {
    struct blob_unused *next;
};

/* A zeroed struct is empty. Invariant: no allocated blob is on a free list. */
struct blobs {
    struct blob_unused *unused[BLOBS_CLASSES]; /* Free lists, stored in the freed blobs. */
    uint8_t **blocks;
    size_t blocks_count, blocks_capacity;
    size_t free_bytes; /* Free space at the end of the last block. */
};

/* All blobs above `BLOBS_SHARE_BYTES_MAX` must have been removed. */
void blobs_fini(struct blobs *blobs);
/* Returns a copy of `run`. */
const uint8_t *blobs_add(struct blobs *blobs, struct bytes run);
/* Frees a result of `blobs_add`, given with its size. Accepts an empty value. */
void blobs_remove(struct blobs *blobs, struct bytes run);

#endif
