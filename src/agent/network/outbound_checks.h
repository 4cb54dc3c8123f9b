/* Checks connections that the agent opens on behalf of a namespace (service/tenant_request.h). */
#ifndef SHOAL_AGENT_NETWORK_OUTBOUND_CHECKS_H
#define SHOAL_AGENT_NETWORK_OUTBOUND_CHECKS_H

#include "api/servers.h"
#include "base/address.h"
#include "base/error.h"

struct agent;

/* Checks that a pod with the same namespace and labels as the object `key` could connect to `to`,
 * and replaces `to` with the address to use. Do not resolve the host name again afterward. Call it
 * on the event loop. Fails with ERROR_DENIED, or with ERROR_NOT_FOUND if the object is gone. */
int outbound_route(struct agent *agent, const char *key, struct address *to, struct error *error);
/* Checks the endpoint of a Service that the API is about to call. Its owner must not gain access to
 * an address that no pod can reach. Call it on the event loop. Fails with ERROR_DENIED. */
int outbound_check_endpoint(struct agent *agent, const struct address *to, struct error *error);
/* Completes a server from its address. Call it on the event loop. */
void outbound_locate_server(struct agent *agent, struct api_server *server);

#endif
