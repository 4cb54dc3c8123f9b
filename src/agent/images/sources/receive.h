/* Gets the data of a source volume. The node joins the source's queue, and then does what the core
 * plans for it: it downloads the source, or reads from a peer while that is still receiving. */
#ifndef SHOAL_AGENT_IMAGES_SOURCES_RECEIVE_H
#define SHOAL_AGENT_IMAGES_SOURCES_RECEIVE_H

#include "src/agent/images/fetch.h"

/* Implements fetch_image() for a request with `source`. */
int source_receive(struct agent *agent, const struct fetch_request *request,
                   struct image_progress *progress, struct peers_progress *peer_progress,
                   struct error *error);
/* Returns how much space must be freed before the rest of a source fits. */
uint64_t source_missing_bytes(const struct agent *agent, const struct image_progress *progress);

#endif
