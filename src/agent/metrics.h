/* The agent's own counters, for `gossip status` and /metrics. */
#ifndef SHOAL_AGENT_METRICS_H
#define SHOAL_AGENT_METRICS_H

#include "api/host/metrics.h"

extern const struct api_host_metrics host_metrics;

#endif
