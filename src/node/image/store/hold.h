/* Holds on the blobs and layers that running pulls need, but that the index may not list yet. A
 * hold prevents garbage collection and lets concurrent pulls share one download. */
#ifndef SHOAL_IMAGE_STORE_HOLD_H
#define SHOAL_IMAGE_STORE_HOLD_H

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

#include "image/reference.h"

struct hold {
    char digest[IMAGE_DIGEST_BYTES_MAX];
    unsigned int users_count;
    bool busy; /* A pull is downloading it. */
};

/* Invariant: each digest occurs once, with at least one user. */
struct holds {
    pthread_mutex_t lock;
    pthread_cond_t freed;
    struct hold *items;
    size_t count, capacity;
};

void holds_init(struct holds *holds);
void holds_fini(struct holds *holds);

/* Adds a hold. The caller must hold the store's `slow` lock, so that garbage collection cannot run
 * at the same time. */
void holds_add(struct holds *holds, const char *digest);
void holds_drop(struct holds *holds, const char *digest);
/* Return true if the digest is held (holds_has) or being downloaded (holds_is_busy). `hex` is the
 * digest without "sha256:". */
bool holds_has(struct holds *holds, const char *hex);
bool holds_is_busy(struct holds *holds, const char *hex);

/* Waits for the exclusive right to download a digest. The caller must have a hold on the digest.
 * Returns false if `cancelled` was set. */
bool holds_begin(struct holds *holds, const char *digest, const atomic_bool *cancelled);
void holds_end(struct holds *holds, const char *digest);

#endif
