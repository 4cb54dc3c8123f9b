/* Reports pod resource usage and ingress request rates to the core every 15 s, for autoscalers. */
#ifndef SHOAL_AGENT_PODS_USAGE_H
#define SHOAL_AGENT_PODS_USAGE_H

#include "api/host/metrics.h"

struct agent;
struct request_delta;

/* Call it after the runtime is open. */
void usage_open(struct agent *agent);
/* Tells the core at once that routes of one namespace have requests, which may wake a workload. */
void usage_report_early(struct agent *agent, const struct request_delta *deltas, size_t count);

extern const struct api_host_usage host_usage;

#endif
