/* Reviews the owners of this node's ports periodically, and saves them for the next agent. */
#ifndef SHOAL_AGENT_NETWORK_PORT_WATCH_POLLING_H
#define SHOAL_AGENT_NETWORK_PORT_WATCH_POLLING_H

#include "api/host/node.h"

struct agent;
struct model_pod;

/* Call it before pods are adopted. `on_proxy_ports` follows `podnet_is_proxy_port_taken`. */
void port_watch_open(struct agent *agent, void (*on_lost_frontends)(struct agent *agent),
                     void (*on_proxy_ports)(struct agent *agent));
/* Call it when an object has changed. */
void port_watch_changed(struct agent *agent, const char *key);
/* Returns true if the namespace is trusted with the nodes. Any thread may call it. */
bool port_watch_trusts(const struct agent *agent, const char *namespace_name);
/* Returns true if the namespace is trusted, or if only an administrator can have asked for the host
 * ports of its pods. */
bool port_watch_approves_pods(const struct agent *agent, const char *namespace_name);
/* Fails if the pod lacks that approval, and one of its host ports has another owner. */
int port_watch_check(struct agent *agent, const struct model_pod *spec, struct error *error);
/* For `struct api_host_node`. */
enum api_port_owner port_watch_owner(void *context, const char *namespace_name,
                                     enum model_protocol protocol, uint16_t port);
void port_watch_close(struct agent *agent);
void port_watch_free(struct agent *agent);

#endif
