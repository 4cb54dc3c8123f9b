/* Names and descriptions of the statistics in `struct core_stats`. */
#ifndef SHOAL_API_METRICS_CORE_STATS_H
#define SHOAL_API_METRICS_CORE_STATS_H

#include "src/api/api_internal.h"

struct stat_info {
    const char *name; /* Such as "probes_sent". The JSON key is the same in camel case. */
    const char *help; /* A complete sentence. */
    bool gauge;       /* True if the value can decrease. */
    size_t offset_bytes, size_bytes;
};

size_t stat_infos_count(void);
const struct stat_info *stat_infos_at(size_t index);
uint64_t stat_info_value(const struct stat_info *stat_info, const struct core_stats *stats);

#endif
