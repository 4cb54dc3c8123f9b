/* The TCP ports on which a pod listens. They are read from the kernel, so the pod sees no
 * connection. */
#ifndef SHOAL_RUNTIME_LISTENING_H
#define SHOAL_RUNTIME_LISTENING_H

#include <stdint.h>

#include "base/buf.h"

struct runtime;

struct listening_ports {
    uint8_t exposed[65536 / 8], loopback[65536 / 8]; /* A bit for each port. */
    bool is_host_network;
};

/* Returns false if the pod is not running, if its sockets cannot be read, or if it may redirect
 * connections with its own firewall rules. */
bool listening_ports_read(struct runtime *runtime, const char *pod_id,
                          struct listening_ports *ret_ports);
/* Returns true if the port is open on an address other than loopback. */
bool listening_ports_has(const struct listening_ports *ports, uint16_t port);
/* Appends the first few ports, as in " (open: 8080, 9000 on localhost only)", or nothing. */
void listening_ports_describe(const struct listening_ports *ports, struct buf *text);

#endif
