/* Fetches the images of the pods that this node would take over, so that a failover does not wait
 * for them (docs/adr/0088). */
#ifndef SHOAL_AGENT_IMAGES_PREFETCH_LOOP_H
#define SHOAL_AGENT_IMAGES_PREFETCH_LOOP_H

#include "api/host/images.h"
#include "image/image.h"

struct agent;

void prefetch_open(struct agent *agent);
/* Cancels the download in progress, and waits for its thread. */
void prefetch_close(struct agent *agent);

/* Adds the digests of the images that this node expects to need to `digests`. */
void prefetch_add_wanted(const struct agent *agent, struct image_strings *digests);
/* Implements `struct api_host_images`. `context` is the agent. */
void prefetch_measure(void *context, struct api_prefetch *ret_prefetch);

#endif
