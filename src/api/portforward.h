#ifndef SHOAL_API_PORTFORWARD_H
#define SHOAL_API_PORTFORWARD_H

#include "upgrade.h"

/* Forwards connections to the ports in the URL (portforward_ports.c), and sends the response. */
void portforward_ports(struct api_connection *connection, const struct wire_assignment *assignment,
                       const char *protocol);

#endif
