/*
 * Where the parts of an image come from: a registry is one source, members that have the image are
 * another. A source only carries bytes; the store verifies every digest and size.
 */
#ifndef SHOAL_IMAGE_SOURCE_H
#define SHOAL_IMAGE_SOURCE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "image/reference.h"
#include "image/store.h"

/* Takes the bytes of a blob in their order. A failure ends the transfer; the source passes it on.
 */
struct image_sink {
    void *context;
    int (*write)(void *context, const void *data, size_t size_bytes, struct error *error);
};

/* Manifests are no larger (OCI distribution spec 1.1, "Pushing Manifests"). */
#define IMAGE_MANIFEST_BYTES_MAX ((size_t)4 << 20)

/*
 * Called by several threads at once; each call blocks until it is done, has failed or was given up.
 * ERROR_UNAVAILABLE, ERROR_TIMEOUT and ERROR_IO may pass: the store asks again for what is missing.
 * ERROR_NOT_FOUND: there is no such image; ERROR_DENIED: not for us.
 */
struct image_source {
    void *context;
    /* Appends the manifest or index that the reference means now: by its digest if it has one, else
     * by its tag. At most IMAGE_MANIFEST_BYTES_MAX. */
    int (*manifest)(void *context, const struct image_reference *reference, struct buf *text,
                    struct error *error);
    /* Hands the blob `digest` of the repository `reference->name`, which should have `size_bytes`,
     * to `sink`, from `offset_bytes` on. */
    int (*blob)(void *context, const struct image_reference *reference, const char *digest,
                uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                struct error *error);
    /* What came for the digest is something else. True: ask again, it will come from elsewhere; at
     * most once for each digest. NULL: there is no elsewhere. */
    bool (*doubt)(void *context, const char *digest);
    /* The source decides who may have the image, so it is asked for each manifest even if the store
     * has one with that digest. */
    bool authorizes;
};

/* How far a pull is, written by its threads; `cancelled` is written by whoever wants its end. */
struct image_progress {
    atomic_uint_fast64_t total_bytes; /* what has to come; 0: not known yet */
    atomic_uint_fast64_t done_bytes;
    atomic_bool cancelled;
};

/*
 * Gets what the store lacks of an image and enters it under its reference: layers in parallel, each
 * unpacked while it comes. All or nothing: the old image keeps the name until the new one is
 * complete. What has come stays in the store until image_store_clean(), so that the next try goes
 * on from there. SLOW (as long as it takes); other calls do not wait for it, and any number of
 * pulls may run: what they share comes once. With `options->name` the image gets that name,
 * whatever the reference is, and counts as loaded by hand. `ret_digest` is that of the manifest or
 * index which the reference means. ERROR_DENIED with "given up" after `cancelled`; otherwise as
 * image_store_load() and struct image_source.
 */
int image_store_pull(struct image_store *store, const char *reference,
                     const struct image_source *source, const struct image_load_options *options,
                     struct image_progress *progress,
                     char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

/* Gets one blob and nothing else, for others who want it: the next image_store_clean() deletes it
 * unless an image needs it. SLOW, as a pull. */
int image_store_fetch(struct image_store *store, const char *reference, const char *digest,
                      uint64_t size_bytes, const struct image_source *source,
                      struct image_progress *progress, struct error *error);

enum image_blob_state {
    IMAGE_BLOB_NONE,
    IMAGE_BLOB_COMING, /* a pull is writing it: what is there so far may still turn out wrong */
    IMAGE_BLOB_COMPLETE,
};

/* Whether the store has a blob; takes microseconds. `ret_fd` (or NULL) is the caller's, -1 for
 * none; while it is coming, the file grows. */
enum image_blob_state image_store_blob(struct image_store *store, const char *digest, int *ret_fd);

/* Deletes what pulls that failed have left behind; those that run lose nothing. SLOW. */
int image_store_clean(struct image_store *store, struct error *error);

#endif
