/*
 * Members as a source of images: those that run the image, then those whose turn it is for this
 * blob. Of an image from a registry only these go there, so that it sends each blob about once,
 * however many nodes start the image. One that somebody loaded by hand comes from members alone.
 * Digests are verified by the store; a member that fails or lies is not asked again.
 */
#ifndef SHOAL_LOOP_PEERS_H
#define SHOAL_LOOP_PEERS_H

#include <stdatomic.h>

#include "image/source.h"
#include "jobs.h"
#include "loaded.h"

/* For the loop to look at. */
struct peers_news {
    atomic_uint_fast64_t node; /* that sends; 0: the registry */
};

/* All outlive the source. */
struct peers_options {
    struct jobs *jobs;
    const char *image;                   /* for the registry */
    const char *secrets;                 /* its passwords (logins.h), for members that ask it */
    const struct image_source *registry; /* NULL: the image was loaded by hand */
    const char *twin_digest;             /* of a manifest that the pod's version runs already */
    const struct loaded_image *loaded;   /* then: what is known of it */
    bool authorizes;                     /* see struct image_source */
    const atomic_bool *cancelled;
    struct peers_news *news;
};

struct peers;

/* From a job's thread, as everything here. */
struct peers *peers_new(const struct peers_options *options);
void peers_free(struct peers *peers);
const struct image_source *peers_source(struct peers *peers);

/* Does this member have the blob? One that does not answer within a second has not. */
bool peers_has_blob(struct jobs *jobs, uint64_t node, const char *digest,
                    const atomic_bool *cancelled);

#endif
