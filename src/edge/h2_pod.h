/*
 * Pods that speak HTTP/2 alone, as gRPC servers do: one connection to each carries all requests.
 * Each request gets a stream on which HTTP/1.1 is spoken, as if it had a connection of its own.
 */
#ifndef SHOAL_EDGE_H2_POD_H
#define SHOAL_EDGE_H2_POD_H

#include "stream.h"

struct h2_pod;

/* As stream_connect. `link`: of the pod, NULL at first; it is set to NULL again when the connection
 * takes no more requests. */
struct stream *h2_pod_connect(struct h2_pod **link, uv_loop_t *loop, uint32_t ip, uint16_t port,
                              const struct stream_events *events);
/* The pod's struct goes away; no stream is left. NULL is fine. */
void h2_pod_free(struct h2_pod *pod);

#endif
