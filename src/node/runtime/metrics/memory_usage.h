/* Reads the memory signals for eviction (docs/adr/0161), with cgroup v1 or v2. A cgroup's name is
 * relative to the root of the hierarchy, which is "". */
#ifndef SHOAL_RUNTIME_METRICS_MEMORY_USAGE_H
#define SHOAL_RUNTIME_METRICS_MEMORY_USAGE_H

#include <stdint.h>

/* Returns a cgroup's usage without caches, or 0 if it does not exist. */
uint64_t memory_usage_unreclaimable_bytes(const char *name);
/* Compute that usage from the text of memory.stat (the kernel's admin-guide/cgroup-v2.rst and
 * cgroup-v1/memory.rst). v1 does not say how much of memory.kmem.usage_in_bytes is cache, so only
 * the part that exceeds all reclaimable slabs in /proc/meminfo counts. */
uint64_t memory_usage_parse_v1_bytes(const char *stat, const char *kmem_usage, const char *meminfo);
uint64_t memory_usage_parse_v2_bytes(const char *stat);
/* Returns how far that usage is below the cgroup's limit, or UINT64_MAX without a limit. */
uint64_t memory_usage_available_bytes(const char *name);
/* Returns true if the root cgroup is only a part of the host, as in a container. */
bool memory_usage_is_nested(void);
/* Returns MemAvailable of proc_meminfo(5), or UINT64_MAX if it cannot be read. */
uint64_t memory_usage_host_available_bytes(void);

#endif
