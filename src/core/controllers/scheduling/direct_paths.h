/* Keeps pods and volumes that exchange much data on nodes with direct paths (docs/adr/0323). */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_DIRECT_PATHS_H
#define SHOAL_CONTROLLERS_SCHEDULING_DIRECT_PATHS_H

#include "src/core/controllers/scheduling/candidates.h"

/* Returns true if the status of `node` says that it has no direct path to `peer`. */
bool relays_separate(const struct control_view *view, uint64_t node, uint64_t peer);
/* Moves the nodes of one site to the front of a gang's list, which needs `pods_count` places. */
void relays_prefer_site(const struct control_view *view, const struct candidates *candidates,
                        uint32_t pods_count, struct preferences *list);

#endif
