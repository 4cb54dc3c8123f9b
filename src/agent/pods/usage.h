/* Reports pod resource usage and ingress request rates to the core every 15 s, for autoscalers. */
#ifndef SHOAL_AGENT_PODS_USAGE_H
#define SHOAL_AGENT_PODS_USAGE_H

struct agent;

/* Requires the runtime. */
void usage_open(struct agent *agent);

#endif
