/* The private state of listeners/: the API's sockets and connections, and the audit log. */
#ifndef SHOAL_AGENT_LISTENERS_INTERNAL_H
#define SHOAL_AGENT_LISTENERS_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

struct listeners {
    uv_pipe_t socket;
    struct api_port *api_port;   /* Listeners for Kubernetes clients. */
    LIST_HEAD(, local) locals;   /* Connections to the local socket. */
    LIST_HEAD(, remote) remotes; /* Tunnels that carry API requests. */
    struct audit_log *audit_log; /* NULL if auditing is off. */
    uv_timer_t api_timer;
};

#endif
