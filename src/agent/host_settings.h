/* Replaces settings that would otherwise depend on the host (docs/reference/host-settings.md). */
#ifndef SHOAL_AGENT_HOST_SETTINGS_H
#define SHOAL_AGENT_HOST_SETTINGS_H

#include <stdint.h>

#include "base/limit.h"

/* Resets the umask, signals and resource limits, which the shim and its containers inherit. Call it
 * before starting a thread. */
void host_reset_process(void);
/* Returns false in a container or a network namespace, which shares its kernel with others. */
bool host_owns_kernel(void);
/* Raises the limits below `sysctl_dir` that are too low for a node. */
void host_raise_kernel_limits(const char *sysctl_dir, uint64_t cpus_count);
/* The maximum is 0 until the kernel has loaded nf_conntrack. */
struct limit_usage host_tracked_connections(const char *sysctl_dir);

#endif
