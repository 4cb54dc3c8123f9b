/* Reads the memory signals for eviction (docs/adr/0161), with cgroup v1 or v2. A cgroup's name is
 * relative to the root of the hierarchy, which is "". */
#ifndef SHOAL_RUNTIME_METRICS_MEMORY_USAGE_H
#define SHOAL_RUNTIME_METRICS_MEMORY_USAGE_H

#include <stdint.h>

/* Returns a cgroup's usage without caches, or 0 if it does not exist. */
uint64_t memory_usage_unreclaimable_bytes(const char *name);
/* Returns how far that usage is below the cgroup's limit, or UINT64_MAX without a limit. */
uint64_t memory_usage_available_bytes(const char *name);
/* Returns MemAvailable of proc_meminfo(5), or UINT64_MAX if it cannot be read. */
uint64_t memory_usage_host_available_bytes(void);

#endif
