/* Fetches one image from its registry and peers, or from peers only. */
#ifndef SHOAL_LOOP_OBTAIN_H
#define SHOAL_LOOP_OBTAIN_H

#include "loaded.h"
#include "peers.h"

/* Specifies which image to fetch for a name. */
struct obtain_order {
    const char *image; /* As written in the pod spec. */
    /* The digest that the pod's version already runs (twin.h), or "". */
    char twin_digest[IMAGE_DIGEST_BYTES_MAX];
    /* Otherwise, the image loaded under this name. Its digest is empty if there is none. */
    struct loaded_image loaded;
    const char *secrets; /* Pull secrets in the format of logins.h, or "". */
};

bool obtain_order_equal(const struct obtain_order *a, const struct obtain_order *b);

/* Fetches the image and returns like image_store_pull(). Call it from a job's thread. */
int obtain(struct agent *agent, const struct obtain_order *order, struct image_progress *progress,
           struct peers_news *news, struct error *error);

#endif
