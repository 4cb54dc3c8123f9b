/* Pulls images from a source, which is a registry or the peers that have the image. A source only
 * transfers bytes; the store verifies every digest and size. */
#ifndef SHOAL_IMAGE_SOURCE_H
#define SHOAL_IMAGE_SOURCE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "image/reference.h"
#include "image/store.h"

/* Receives the bytes of a blob in order. If `write` fails, the source aborts the transfer and
 * returns that error. */
struct image_sink {
    void *context;
    int (*write)(void *context, const void *data, size_t size_bytes, struct error *error);
};

/* The manifest size limit (OCI distribution spec 1.1, "Pushing Manifests"). */
#define IMAGE_MANIFEST_BYTES_MAX ((size_t)4 << 20)

struct image_verified_blob {
    const char *digest;
    const char *diff_id; /* What it unpacks to, or NULL if it was not unpacked. */
    uint64_t size_bytes;
    /* The origin has just sent it, or the rest of what it sent before. Otherwise the store had it,
     * or it was relayed. */
    bool is_received;
};

/* The callbacks block and are called from several threads at once. ERROR_UNAVAILABLE, ERROR_TIMEOUT
 * and ERROR_IO are transient, and the store retries the missing part. ERROR_NOT_FOUND means that
 * the image does not exist, and ERROR_DENIED that access is denied. */
struct image_source {
    void *context;
    /* Names who controls the speed and the contents of the downloads. Pulls wait for each other's
     * downloads, and resume them, only if they have the same origin. NULL is the same as "". */
    const char *origin;
    /* Appends the manifest or index for the reference's digest, or else for its tag. The size is at
     * most IMAGE_MANIFEST_BYTES_MAX. */
    int (*manifest)(void *context, const struct image_reference *reference, struct buf *text,
                    struct error *error);
    /* Streams blob `digest` of repository `reference->name` to `sink`, starting at `offset_bytes`.
     * `size_bytes` is the expected total size. */
    int (*blob)(void *context, const struct image_reference *reference, const char *digest,
                uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                struct error *error);
    /* Reports that a blob failed verification. Returns true, at most twice per digest, if a retry
     * will download from another server. The callback is NULL if the source has only one server. */
    bool (*report_corrupt)(void *context, const char *digest);
    /* Returns true if a server other than the origin has sent a part of the blob. May be NULL. */
    bool (*is_relayed)(void *context, const char *digest);
    /* True if the source controls access to the image. The store then requests every manifest from
     * the source, even one that it already has. */
    bool authorizes;
    /* With these two, the source decides which of the node's blobs an image may have. Either both
     * or neither are NULL. Unless `may_reuse` returns true, a stored layer is unpacked again to
     * check its diff ID. `authorize` sees each verified blob before it is used, and can fail the
     * pull. */
    bool (*may_reuse)(void *context, const char *digest, const char *diff_id);
    int (*authorize)(void *context, const struct image_reference *reference,
                     const struct image_verified_blob *blob, struct error *error);
};

/* The progress of a pull, updated by its threads. The caller sets `cancelled` to abort it. */
struct image_progress {
    atomic_uint_fast64_t total_bytes; /* Bytes to download, or 0 if not yet known. */
    atomic_uint_fast64_t done_bytes;
    atomic_bool cancelled;
};

/* Downloads the missing parts of an image and records it under its reference. Layers are downloaded
 * in parallel and unpacked as they arrive. The old image keeps the name until the new one is
 * complete. Downloaded data stays until image_store_clean(), so a retry resumes. With
 * `options->name`, the image gets that name instead and counts as manually loaded. `ret_digest` is
 * the digest of the manifest or index that the reference resolved to.
 *
 * With `options->prefetch`, layers are downloaded one at a time, and the pull fails with
 * ERROR_NO_SPACE before it exceeds the given space.
 *
 * SLOW, but does not block other calls. Pulls from one origin download shared blobs once. Fails
 * with ERROR_DENIED if canceled; see image_store_load_fd() and `struct image_source` for other
 * errors.
 */
int image_store_pull(struct image_store *store, const char *reference,
                     const struct image_source *source, const struct image_load_options *options,
                     struct image_progress *progress,
                     char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

/* Downloads one blob so that this node can serve it to peers. The next image_store_clean() deletes
 * it unless an image needs it. SLOW, like a pull. */
int image_store_fetch(struct image_store *store, const char *reference, const char *digest,
                      uint64_t size_bytes, const struct image_source *source,
                      struct image_progress *progress, struct error *error);

enum image_blob_state {
    IMAGE_BLOB_NONE,
    IMAGE_BLOB_DOWNLOADING, /* A pull is writing it, and the data is not yet verified. */
    IMAGE_BLOB_COMPLETE,
};

/* Returns the state of a blob without blocking. If `ret_fd` is not NULL, it receives a descriptor
 * that the caller owns, or -1. The file grows while the blob is downloading from `origin`. */
enum image_blob_state image_store_blob_from(struct image_store *store, const char *origin,
                                            const char *digest, int *ret_fd);
/* The same for the origin "". */
enum image_blob_state image_store_blob(struct image_store *store, const char *digest, int *ret_fd);

/* Deletes the leftovers of failed pulls without affecting running pulls. SLOW. */
int image_store_clean(struct image_store *store, struct error *error);

#endif
