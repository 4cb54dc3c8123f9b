/* Removes unused images: those that no workload or rollback revision refers to, that were not
 * loaded manually, that no container runs, and that no failover would need. */
#ifndef SHOAL_AGENT_IMAGES_PRUNE_H
#define SHOAL_AGENT_IMAGES_PRUNE_H

#include <stdint.h>

#include "base/error.h"
#include "image/image.h"

struct agent;

/* Removes the image `name`, or all unused images if it is NULL. Implements `struct
 * api_host_images`. */
void prune_or_remove(void *context, const char *name,
                     void (*done)(void *user, const char *names, uint64_t freed_bytes,
                                  const struct error *error),
                     void *user);

/* Removes these names from this node's store only, and frees the space. Takes ownership of `names`.
 * Does nothing while an earlier call is in progress. */
void prune_copies(struct agent *agent, struct image_strings *names);

/* Removes unused images when less than SPACE_IMAGES is free, or after a pull has lacked space. */
void prune_if_full(struct agent *agent);

#endif
