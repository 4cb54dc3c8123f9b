/* An image source that fetches blobs from peers: first from nodes that run the image, then from the
 * blob's coordinators. Only coordinators contact the registry, so it serves each blob about once,
 * however many nodes start the image. Manually loaded images come only from peers. The store
 * verifies digests. A peer that fails or sends bad data is not used again. */
#ifndef SHOAL_AGENT_IMAGES_PEER_SOURCE_H
#define SHOAL_AGENT_IMAGES_PEER_SOURCE_H

#include <stdatomic.h>

#include "image/source.h"
#include "src/agent/images/loaded_images.h"
#include "src/agent/jobs.h"

/* Progress that the event loop reads. */
struct peers_progress {
    atomic_uint_fast64_t node; /* The node that is sending the blob, or 0 if it is the registry. */
    atomic_bool is_limited;    /* A source waits for the end of a rate limit. */
};

/* Everything referenced must outlive the source. */
struct peers_options {
    struct jobs *jobs;
    const char *image;   /* The name in the registry. */
    const char *secrets; /* Pull secrets (pull_secrets.h) for peers that contact the registry. */
    const struct image_source *registry; /* NULL for a manually loaded image. */
    const char *pinned_digest; /* Manifest digest that other pods of this workload version run. */
    const struct loaded_image *loaded; /* Set for a manually loaded image. */
    bool authorizes;                   /* See `struct image_source`. */
    /* Required with `registry`. If it `authorizes`, every blob needs a proof. */
    struct blob_proofs *proofs;
    bool is_coordinator; /* This node fetches for a peer, so it uses only the registry. */
    const atomic_bool *cancelled;
    struct peers_progress *progress;
};

struct peers;

/* Gets the origin (image/source.h) of a pull from a registry: its host, and the namespace of the
 * secrets. It is "" if `image` is NULL or invalid. Both `image` and `secrets` may be NULL. */
void peers_origin(const char *image, const char *secrets,
                  char ret_origin[static IMAGE_REFERENCE_BYTES_MAX]);

/* The following functions must be called from a job's thread. */
struct peers *peers_new(const struct peers_options *options);
void peers_free(struct peers *peers);
const struct image_source *peers_source(struct peers *peers);

/* Reads the blobs of images and the files of sources from peers. */
struct peer_transfer {
    struct jobs *jobs;
    const atomic_bool *cancelled;
    struct peers_progress *progress;
    uint32_t head_ms_max;
    /* The connection stays open for the next blob. The caller closes it with http_end(). */
    uint64_t node;
    struct http_exchange *exchange; /* NULL unless the node has accepted the last request. */
    bool begun, rejected; /* Whether any bytes reached the sink, and whether the sink failed. */
};
struct peer_target;
int peers_transfer(struct peer_transfer *transfer, uint64_t node, const struct peer_target *target,
                   const struct image_sink *sink, struct error *error);

/* Returns true if the node has the blob. Returns false if it does not respond within a second. */
bool peers_has_blob(struct jobs *jobs, uint64_t node, const char *digest,
                    const atomic_bool *cancelled);

#endif
