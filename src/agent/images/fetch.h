/* Fetches one image from its registry and peers, or from peers only. */
#ifndef SHOAL_AGENT_IMAGES_FETCH_H
#define SHOAL_AGENT_IMAGES_FETCH_H

#include "src/agent/images/loaded_images.h"
#include "src/agent/images/peer_source.h"

/* The image to fetch, and where it may come from. */
struct fetch_request {
    const char *image; /* As written in the pod spec. */
    /* The digest that other pods of this workload version run (pinned_digest.h), or "". */
    char pinned_digest[IMAGE_DIGEST_BYTES_MAX];
    /* The manually loaded image with this name, used if no digest is pinned. Its digest is "" if
     * there is no such image. */
    struct loaded_image loaded;
    const char *secrets; /* Pull secrets in the format of pull_secrets.h, or "". */
    struct image_prefetch prefetch;
    /* If not NULL, `image` is the copy of a source volume with this description. */
    const char *source;
    bool checks_layers; /* Replaces damaged layers. Pods do not wait for this. */
};

bool fetch_request_equal(const struct fetch_request *a, const struct fetch_request *b);

/* Fetches the image and returns like image_store_pull(). Call it from a job's thread. */
int fetch_image(struct agent *agent, const struct fetch_request *request,
                struct image_progress *progress, struct peers_progress *peer_progress,
                struct error *error);

#endif
