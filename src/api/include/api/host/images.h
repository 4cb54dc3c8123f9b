/* This node's image store. */
#ifndef SHOAL_API_HOST_IMAGES_H
#define SHOAL_API_HOST_IMAGES_H

#include "api/host.h"

/* A peer that downloads a blob from several nodes requests every Nth stripe from each. A stripe
 * fits in the buffers of a connection. The response confirms with the header that it is striped. */
#define API_BLOB_STRIPE_BYTES  ((uint64_t)256 << 10)
#define API_BLOB_STRIDE_MAX    16
#define API_BLOB_STRIDE_HEADER "shoal-stride"

/* A request for an image blob, identified by its digest. */
struct api_blob_request {
    const char *digest;    /* May also be an image name, to request its manifest. */
    uint64_t offset_bytes; /* Where to start reading. */
    uint64_t stride;       /* Sends every Nth stripe, counted from the offset; 0 or 1 sends all. */
    /* If not NULL, a missing blob is pulled from the registry of this image. */
    const char *image;
    const char *secrets; /* Pull secrets for `image`, as "NAMESPACE/NAME,...", or NULL. */
    uint64_t size_bytes; /* Expected size; used with `image`. */
    /* Serve the blob only if it is fully downloaded. This prevents a deadlock between nodes that
     * fetch the same blob from each other. */
    bool complete;
    /* If not NULL, pods of this namespace must be allowed to use `image`, or `digest` if that is an
     * image name. The blob must be part of that image. */
    const char *namespace_name;
};

struct api_image {
    const char *id; /* "sha256:..." */
    const char *manifest_digest;
    const char *references; /* The image's names, separated by spaces; "" if it has none. */
    uint64_t size_bytes;
    uint64_t loaded_wall_ms;
    uint32_t containers_count; /* Containers on this node that run the image. */
    bool is_prefetched;
};

/* The images that this node holds in case it takes over the pods of a failed node. */
struct api_prefetch {
    uint64_t used_bytes, budget_bytes;
    uint64_t stored_count, missing_count;
    uint64_t fetches_count, failures_count; /* Since the agent started. */
};

/* The progress of an image pull. */
struct api_pull {
    uint64_t done_bytes, total_bytes; /* The total is 0 until it is known. */
    bool ended;
    const struct error *error; /* Set if the pull failed. */
    const char *digest;        /* Of a pulled image, as in a pod's imageID. May be NULL. */
};

/* Where `namespace_name` is optional, NULL stands for a cluster administrator. */
struct api_host_images {
    /* Loads an image archive in pieces. `load_write` always takes the data. If it returns false,
     * the caller should pause until `on_writable`, which the next call cancels. After
     * `load_finish`, `done` is called exactly once, from the event loop, with one reference per
     * line and a NULL `error` on success. */
    int (*load_begin)(void *context, const char *namespace_name, void **ret_load,
                      struct error *error);
    bool (*load_write)(void *context, void *load, struct bytes data,
                       void (*on_writable)(void *user), void *user);
    void (*load_finish)(void *context, void *load,
                        void (*done)(void *user, const char *references, const struct error *error),
                        void *user);
    void (*load_abort)(void *context, void *load);
    void (*each)(void *context, void (*each)(void *user, const struct api_image *image),
                 void *user);
    /* Visits the images that belong to a namespace, on whichever nodes they are. */
    void (*each_in_namespace)(void *context, const char *namespace_name,
                              void (*each)(void *user, const struct api_image *image), void *user);
    /* Removes the name of such an image. Calls `reply` exactly once, possibly before returning. */
    void (*remove_in_namespace)(void *context, const char *namespace_name, const char *name,
                                void (*reply)(void *user, enum error_code code, const char *message,
                                              struct bytes object),
                                void *user);
    /* Pulls an image to this node. The event loop calls `on_progress` several times per second
     * until `pull_leave`, which must be called after the final progress report. */
    int (*pull)(void *context, const char *namespace_name, const char *image,
                void (*on_progress)(void *user, const struct api_pull *state), void *user,
                void **ret_pull, struct error *error);
    void (*pull_leave)(void *context, void *pull);
    /* Removes an image name, cluster-wide if the image was loaded manually. Without a name, deletes
     * the images that no workload references and no local container runs. Calls `done` exactly
     * once, from the event loop, with one name per line and a NULL `error` on success. */
    void (*remove)(void *context, const char *name,
                   void (*done)(void *user, const char *names, uint64_t freed_bytes,
                                const struct error *error),
                   void *user);
    void (*measure_prefetch)(void *context, struct api_prefetch *ret_prefetch);
    /* Returns true if a pull with the secrets "NAMESPACE/", or "/" for none, may use the blob. */
    bool (*blob_is_proven)(void *context, const char *digest, const char *secrets);
    /* Opens an image blob for a peer. The blob is read in the same way as a log. Fails with
     * ERROR_NOT_FOUND if this node does not have it. */
    int (*blob_open)(void *context, const struct api_blob_request *request,
                     void (*on_more)(void *user), void *user, void **ret_blob, struct error *error);
    int (*blob_read)(void *context, void *blob, struct buf *out, size_t size_bytes_max,
                     enum api_log_state *ret_state, struct error *error);
    void (*blob_close)(void *context, void *blob);
};

#endif
