/* The agent's side of the ingress proxy (ingress/process.h). Has the shim start the process, and
 * sends it the table built from Services and Ingresses. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_INGRESS_PROXY_H
#define SHOAL_AGENT_INGRESS_PROXY_INGRESS_PROXY_H

#include "api/host/ingress.h"
#include "model/kind.h"
#include "src/agent/ingress_proxy/request_counts.h"

struct agent;

/* Call it after the runtime is open. */
void ingress_proxy_open(struct agent *agent);
/* Sends the current pod gateway address and Ingress ports to the shim. */
void ingress_proxy_update_listeners(struct agent *agent);
/* Handles the shim's report that the proxy is running or was restarted. `problem` describes what
 * cannot be served, or is NULL. */
void ingress_proxy_serving(struct agent *agent, const char *problem);
/* Returns the usage of LIMIT_NAMESPACE_DNS_BYTES. */
struct limit_usage ingress_proxy_largest_namespace(const struct agent *agent);
/* Handles a change to Services or their endpoints. */
void ingress_proxy_services_changed(struct agent *agent);
/* Handles a pod of this node gaining or losing the address `ip`. Ignores 0. */
void ingress_proxy_client_changed(struct agent *agent, uint32_t ip);
/* Specifies which Ingresses have table entries that depend on an object. */
enum ingress_scope {
    INGRESS_SCOPE_NONE,
    INGRESS_SCOPE_OBJECT,
    INGRESS_SCOPE_ON_DEMAND, /* Only whether the routes of the namespace hold requests. */
    INGRESS_SCOPE_NAMESPACE,
    INGRESS_SCOPE_ALL
};
/* Schedules an update of the entries that depend on a changed object. */
void ingress_proxy_object_changed(struct agent *agent, const struct model_key *key,
                                  enum ingress_scope scope);
/* Handles a write of a Service. The core's table does not follow all of its annotations. */
void ingress_proxy_service_changed(struct agent *agent, const struct model_key *key);
/* Handles a change to the members. */
void ingress_proxy_peers_changed(struct agent *agent);
/* Handles a change to the keys that decrypt Secrets. */
void ingress_proxy_keys_changed(struct agent *agent);
/* Closes the Ingress ports once `agent->leaves` is set. The old process finishes its requests.
 * Returns a descriptor, owned by the caller, that polls POLLHUP when that process exits, or -1 if
 * there is nothing to wait for. */
int ingress_proxy_close_ports(struct agent *agent);
/* Disconnects and leaves the process running. Call `ingress_proxy_free` after the event loop has
 * stopped. */
void ingress_proxy_close(struct agent *agent);
void ingress_proxy_free(struct agent *agent);

/* Visits the requests that this node has forwarded since the last call (request_counts.h). */
void ingress_proxy_each_request_delta(struct agent *agent, request_delta_visit visit, void *user);

extern const struct api_host_ingress host_ingress;

#endif
