/* Reports pod resource usage and ingress request rates to the core every 15 s, for autoscalers. */
#ifndef SHOAL_AGENT_SCRAPES_USAGE_REPORTS_H
#define SHOAL_AGENT_SCRAPES_USAGE_REPORTS_H

#include "api/host/metrics.h"

struct agent;
struct request_delta;

/* Call it after the runtime is open. */
void usage_open(struct agent *agent);
/* The `on_usage` callback of the runtime. `user` is the agent. */
void usage_on_samples(void *user);

extern const struct api_host_usage host_usage;

#endif
