/* Lets the ranks of a gang wait for each other's downloads (docs/adr/0208). */
#ifndef SHOAL_GANGS_H
#define SHOAL_GANGS_H

#include "shoal/core.h"

/* Call it for a local pod once the node has its images and source volumes. Returns NULL if the pod
 * may create containers. Otherwise returns a static message, which the pod must report while it
 * waits, so that the other ranks know that it is ready. O(ranks). */
const char *core_gang_wait(const struct core *core, const uint8_t pod_uid[static 16]);

#endif
