/* Looks up the devices of the host that a container names by their path. */
#ifndef SHOAL_RUNTIME_HOST_DEVICES_H
#define SHOAL_RUNTIME_HOST_DEVICES_H

#include "base/arena.h"
#include "runtime/pod.h"

/* Moves the container's `host_devices` to its `devices`, which are then in `arena`. Fails if a path
 * is missing or has no device, or with ERROR_LIMIT. Worker thread only. */
int host_devices_resolve(struct runtime_container *container, struct arena *arena,
                         struct error *error);

#endif
