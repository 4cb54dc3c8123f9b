/* Converts the request counters of the ingress proxy to rates for autoscaling. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_REQUEST_RATES_H
#define SHOAL_AGENT_INGRESS_PROXY_REQUEST_RATES_H

#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/request_counts.h"
#include "wire/wire.h"

struct agent;

struct request_rates {
    struct agent *agent;
    uint64_t elapsed_ms; /* Time since the last report. */
    struct wire_request_rate *items;
    size_t count, capacity;
};
/* Tells the core at once that routes of one namespace have requests, which may wake a workload. */
void usage_report_early(struct agent *agent, const struct request_delta *deltas, size_t count);
void request_rates_add(void *user, const struct request_delta *delta);
/* Connections to a Service keep one pod running, but add no load: most of them may be idle. */
void request_rates_add_connections(void *user, const uint8_t *counted_uid, bool is_active);
/* Sums the rates per object. An Ingress has several routes, and a Service may be behind several
 * Ingresses. */
void request_rates_add_up(struct request_rates *rates);

#endif
