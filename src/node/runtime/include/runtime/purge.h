/* Stops everything that the runtime left running on a host, without an agent. */
#ifndef SHOAL_RUNTIME_PURGE_H
#define SHOAL_RUNTIME_PURGE_H

#include <stdint.h>

#include "base/error.h"

/* Sends SIGTERM to all containers and kills whatever remains after `grace_ms`, including the shim
 * and the ingress proxy. Then removes their cgroups and the shim's directory in `run_dir`. Does not
 * open the data directory, so a later agent recovers as it does after a reboot. No agent may be
 * running. Blocks. Fails with ERROR_UNAVAILABLE if a process survives SIGKILL. */
int runtime_purge(const char *cgroup_parent, const char *run_dir, uint32_t grace_ms,
                  struct error *error);

#endif
