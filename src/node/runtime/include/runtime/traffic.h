/* Finds out whether clients use a pod, whichever way they reach it. */
#ifndef SHOAL_RUNTIME_TRAFFIC_H
#define SHOAL_RUNTIME_TRAFFIC_H

#include <stdint.h>

struct runtime;

struct runtime_traffic {
    bool listens, is_busy;
};

/* A pod is busy if it owes a response, or has had a request since the last call. Health checks,
 * scrapes and listings are not requests (http1/health_check_requests.h). For a pod that has left
 * its Services, `drain_idle_ms` is not 0. It is then busy while it has an open request as for its
 * `idle_connection_ms`, with that default. A pod whose sockets cannot be read is busy. */
struct runtime_traffic runtime_pod_traffic(struct runtime *runtime, const char *id,
                                           uint32_t drain_idle_ms);

#endif
