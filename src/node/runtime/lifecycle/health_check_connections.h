/* Sees the start of each request that reaches a pod, whichever way it came (docs/adr/0120). A
 * *monitor* is a connection whose latest request does not use the server
 * (http1/health_check_requests.h). */
#ifndef SHOAL_RUNTIME_LIFECYCLE_HEALTH_CHECK_CONNECTIONS_H
#define SHOAL_RUNTIME_LIFECYCLE_HEALTH_CHECK_CONNECTIONS_H

#include <stdint.h>
#include <sys/types.h>

#include "base/error.h"

struct request_tap;

/* The client's end of a connection, in network byte order. */
struct tap_client {
    uint32_t ip;
    uint16_t port;
};

/* Returns true if the pod serves this port, which is in host byte order. */
typedef bool tap_port_filter(const void *context, uint16_t port);

/* Returns NULL on failure. The tap keeps the pod's network namespace alive until it is freed. */
struct request_tap *request_tap_new(pid_t pause_pid, const char *pod_id, struct error *error);
void request_tap_free(struct request_tap *tap); /* Accepts NULL. */
/* Returns true if a client has used a served port since the last call, or may have. */
bool request_tap_read(struct request_tap *tap, tap_port_filter *is_served, const void *context);
bool request_tap_is_monitor(const struct request_tap *tap, struct tap_client client);

#endif
