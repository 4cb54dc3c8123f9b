/* Decides when a build or its pod has taken too long. */
#ifndef SHOAL_BUILDS_AGENT_BUILD_DEADLINES_H
#define SHOAL_BUILDS_AGENT_BUILD_DEADLINES_H

#include "runtime/pod.h"

/* Limits how long a namespace's build holds one of the node's builders. */
#define BUILD_HOURS_MAX 2

/* `namespace_name` is NULL for a build for the whole cluster, which has no limit. */
bool build_is_overdue(const char *namespace_name, uint64_t running_ms);
/* Returns true if the client of a build pod should have connected by now. */
bool build_client_is_overdue(const struct runtime_status *pod, wall_ms_t now_wall_ms);

#endif
