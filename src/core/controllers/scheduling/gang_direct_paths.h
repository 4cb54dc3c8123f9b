/* Keeps pods and volumes that exchange much data on nodes with direct paths (docs/adr/0323). */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_GANG_DIRECT_PATHS_H
#define SHOAL_CONTROLLERS_SCHEDULING_GANG_DIRECT_PATHS_H

#include "src/core/controllers/scheduling/candidates_and_spreading.h"

/* Returns true if the status of `node` says that it has no direct path to `peer`. */
bool relays_separate(const struct control_view *view, uint64_t node, uint64_t peer);
/* Makes a gang's unsorted list prefer one site, a group of nodes with direct paths, by lowering the
 * points of all other nodes. It chooses the site that leaves out the fewest of the gang's pods, and
 * then the one with room for the most of the `pods_count` missing ones. */
void relays_prefer_site(const struct control_view *view, const struct candidates *candidates,
                        uint32_t pods_count, struct preferences *list);

#endif
