/* The private state of images/: pulls, prefetching, pruning and source volumes. */
#ifndef SHOAL_AGENT_IMAGES_INTERNAL_H
#define SHOAL_AGENT_IMAGES_INTERNAL_H

#include <jansson.h>

#include "base/time.h"
#include "image/image.h"

struct images {
    struct pulls *pulls;
    struct blobs *blobs;
    struct blob_proofs *proofs;
    struct prefetch *prefetch;
    struct scrub *scrub;
    boot_ms_t prune_boot_ms; /* Earliest time to prune images to free space. */
    bool lacks_space; /* A pull has failed for lack of space since the last automatic prune. */
    uint64_t missing_bytes; /* The least that would let one of those pulls succeed, or 0. */
    bool is_pruning_copies;
    json_t *fetch_pods;   /* The keys of the pods that download sources (sources/fetch_pod.c). */
    json_t *used_sources; /* See `source_copy_note_use`. */

    /* The state of namespace_image_gc.c: when its next pass begins, and its place in the current
     * one. */
    boot_ms_t gc_boot_ms;
    struct image_strings gc_names;
    size_t gc_next;
    json_t *gc_unclaimed; /* Maps the stored names without an object to when that was noticed. */
};

/* Defined in layer_scrub.c. Call `jobs_close` between the last two. */
struct agent;
void scrub_open(struct agent *agent);
void scrub_close(struct agent *agent);
void scrub_free(struct agent *agent);

#endif
