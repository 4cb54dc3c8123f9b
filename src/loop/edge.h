/* The agent's side of the edge process (edge/process.h): has it started, and tells it what Services
 * and Ingresses come to. */
#ifndef SHOAL_LOOP_EDGE_H
#define SHOAL_LOOP_EDGE_H

#include "agent_internal.h"
#include "edge_counts.h"

/* Once there is a runtime. */
void edge_open(struct agent *agent);
/* The address of this node's pods' gateway is another one now. */
void edge_serve_here(struct agent *agent);
/* The keeper runs the process, or has started another; `trouble`: what it cannot serve, or NULL. */
void edge_serving(struct agent *agent, const char *trouble);
/* The usage of LIMIT_NAMESPACE_DNS_BYTES. */
struct limit_usage edge_largest_namespace(const struct agent *agent);
/* What Services come to has changed. */
void edge_services_changed(struct agent *agent);
/* An object of the cluster has changed. */
void edge_object_changed(struct agent *agent, struct bytes key);
/* The keys with which Secrets are opened have. */
void edge_keys_changed(struct agent *agent);
/* Closes the ports of the Ingresses, once agent->leaves is set. The process that had them finishes
 * its requests. Returns a descriptor, the caller's, that polls POLLHUP when that process has ended;
 * -1 if there is none to wait for. */
int edge_close_ports(struct agent *agent);
/* Returns true if the cluster has an Ingress. */
bool edge_serves_http(const struct agent *agent);
/* For struct api_host: what has become of the requests to each route. `context`: the agent. */
void edge_requests_each(void *context, api_requests_visit visit, void *user);
/* Before the loop's last turns; the process goes on. edge_free after them. */
void edge_close(struct agent *agent);
void edge_free(struct agent *agent);

/* Requests that this machine has passed on since the last call (edge_counts.h). */
void edge_requests_growth(struct agent *agent, edge_growth_visit visit, void *user);

#endif
