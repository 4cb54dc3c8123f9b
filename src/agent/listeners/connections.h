/* Accepts API connections from the local socket, channels of the API proxy, and tunnels in sealed
 * streams. */
#ifndef SHOAL_AGENT_LISTENERS_CONNECTIONS_H
#define SHOAL_AGENT_LISTENERS_CONNECTIONS_H

#include "transport/net.h"

struct agent;

void listeners_init(struct agent *agent);
/* Creates the API server and binds the local socket. */
int listeners_open(struct agent *agent, struct error *error);
/* Serves the API on the socket `fd` and takes ownership of it. Each request must carry a token.
 * Returns false if there are too many connections. */
bool listeners_adopt(struct agent *agent, int fd);
/* Runs WORK_API_DEADLINE: serves the requests that are ready, and schedules the API's timer. */
void listeners_serve(struct agent *agent);
void listeners_on_tunnel(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer,
                         const struct address *from);
void listeners_close(struct agent *agent);
void listeners_free(struct agent *agent);

#endif
