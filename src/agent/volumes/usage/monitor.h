/* Measures this node's volumes in the background, and reports those that use too much space as
 * problems, Events and metrics (docs/adr/0194). */
#ifndef SHOAL_AGENT_VOLUMES_USAGE_MONITOR_H
#define SHOAL_AGENT_VOLUMES_USAGE_MONITOR_H

#include "api/host/metrics.h"

struct agent;

void volume_monitor_init(struct agent *agent);
void volume_monitor_free(struct agent *agent);
/* Measures at once, because disk pressure has begun. Until the result is known, the runtime assumes
 * that the volumes are the cause. */
void volume_monitor_on_pressure(struct agent *agent);
/* Implements `api_host_metrics.each_volume`. */
void volume_monitor_each(void *agent,
                         void (*each)(void *user, const struct api_volume_stats *stats),
                         void *user);

#endif
