/* Tracks the blobs and layers that running pulls need but the index may not reference. A hold
 * protects them from garbage collection and lets concurrent pulls share one download. */
#ifndef SHOAL_IMAGE_STORE_HOLD_H
#define SHOAL_IMAGE_STORE_HOLD_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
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

/* Adds a hold. The caller must have the store's `slow` lock, which excludes a concurrent sweep. */
void holds_add(struct holds *holds, const char *digest);
void holds_drop(struct holds *holds, const char *digest);
/* Return true if the digest is held (holds_has) or being downloaded (holds_is_busy). `hex` is the
 * digest without "sha256:". */
bool holds_has(struct holds *holds, const char *hex);
bool holds_is_busy(struct holds *holds, const char *hex);

/* Waits for the exclusive right to download a digest that the caller holds. Returns false if
 * `cancelled` was set. */
bool holds_begin(struct holds *holds, const char *digest, const atomic_bool *cancelled);
void holds_end(struct holds *holds, const char *digest);

#endif
