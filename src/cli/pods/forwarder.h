/* Forwards local TCP ports to a pod while the client's event loop runs. Each connection is one
 * WebSocket (src/api/streams/port_forward_websocket.c). */
#ifndef SHOAL_CLI_PODS_FORWARDER_H
#define SHOAL_CLI_PODS_FORWARDER_H

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

struct forwarder;

/* `namespace_name` must outlive the forwarder. */
struct forwarder *forwarder_new(struct cli *cli, struct client *client, const char *namespace_name);
/* Closes all connections. Call it before client_free(). Accepts NULL. */
void forwarder_free(struct forwarder *forwarder);
/* Chooses the pod for new connections. Until the first call, they are closed. */
void forwarder_set_pod(struct forwarder *forwarder, const char *pod);
/* Listens on an IPv4 address, and prints it. A `local` port of 0 selects any free one. */
int forwarder_listen(struct forwarder *forwarder, const char *ip, uint16_t local, uint16_t remote,
                     struct error *error);

#endif
