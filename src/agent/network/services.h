/* Installs the core's Service table as frontends of the pod network. Changes are applied
 * immediately. Blocking operations run in a worker, one at a time. */
#ifndef SHOAL_AGENT_NETWORK_SERVICES_H
#define SHOAL_AGENT_NETWORK_SERVICES_H

#include <stdint.h>

struct agent;

/* Call it after `network_start_reconciling`. */
void services_open(struct agent *agent);
/* Schedules an update. Called for EFFECT_SERVICES, and when the agent has synchronized with its
 * peers. */
void services_changed(struct agent *agent);
/* Call it when an autoscaler has changed, or an object that one may refer to. */
void services_autoscaling_changed(struct agent *agent, const char *namespace_name);
/* Handles a change to a member's record, which may change the API's endpoints. */
void services_member_changed(struct agent *agent);
/* Call it when terminating pods up to this `core_routing_sequence` need not wait for the proxy. */
void services_proxy_updated(struct agent *agent, uint64_t routing_sequence);
/* Returns true once the kernel has had this agent's Services. */
bool services_are_installed(const struct agent *agent);
/* Returns the cluster IP that leads to this node's DNS server in host byte order, or 0. */
uint32_t services_dns_ip(const struct agent *agent);
/* Schedules an update of all Services, because the host's own addresses have changed. */
void services_reinstall(struct agent *agent);
/* The labels of a Namespace decide which ports of the node its Services may use. */
void services_namespace_changed(struct agent *agent, const char *name);
/* So do the ClusterRoles and their bindings, which grant host ports. */
void services_grants_changed(struct agent *agent);
/* Call `services_release` after the event loop has stopped, and before the pod network is closed.
 */
void services_close(struct agent *agent);
void services_release(struct agent *agent);
/* Retries soon, because a host port that a Service needs may have become free. */
void services_try_again(struct agent *agent);

#endif
