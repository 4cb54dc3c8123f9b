/* Connections to the API of a simulated node. Like TCP, a connection delivers its bytes in order or
 * fails. Callbacks run only from SIM_CONNECTION events. */
#ifndef SHOAL_SIM_CONNECTIONS_H
#define SHOAL_SIM_CONNECTIONS_H

#include "api/host/peers.h"
#include "tests/sim/src/sim_internal.h"

/* Connects root on the node's own host to its API. The result is valid until `on_closed` or
 * `sim_connection_close`. `on_writable` is never called. */
struct sim_connection *sim_connect_user(struct sim *sim, struct sim_node *node,
                                        const struct api_peer_callbacks *callbacks);
/* Likewise for the agent of `from`, through the simulated network. */
struct sim_connection *sim_connect_peer(struct sim *sim, struct sim_node *from,
                                        const struct core_member *to,
                                        const struct api_peer_callbacks *callbacks);
void sim_connection_write(struct sim_connection *connection, struct bytes data);
/* Suspends `on_data`. */
void sim_connection_pause(struct sim_connection *connection, bool paused);
/* No callbacks follow. */
void sim_connection_close(struct sim_connection *connection);

/* Handles SIM_CONNECTION and SIM_USER_CONNECTION. */
void sim_connection_deliver(struct sim *sim, const struct sim_event *event);
/* Fails all connections to the node's API, whose agent is exiting. */
void sim_connections_reset(struct sim *sim, const struct sim_node *node);
/* Closes the connections to peers that the node's API left open when it was freed. */
void sim_connections_abandon(struct sim *sim, const struct sim_node *node);

#endif
