/* HTTP/2 connections to pods, such as gRPC servers. One connection per pod carries all requests.
 * Each request is presented to the proxy as a virtual HTTP/1.1 connection. */
#ifndef SHOAL_INGRESS_HTTP2_H2_POD_H
#define SHOAL_INGRESS_HTTP2_H2_POD_H

#include "src/ingress/http/stream.h"

struct h2_pod;

/* Works like `stream_connect`. `link` is the pod's slot for its connection. It starts as NULL and
 * is reset to NULL when the connection accepts no more requests.
 *
 * The requests pay equally for the connection, so `charge` must stay open as long as the stream. A
 * connection without requests is charged to `idle_account`, and closes if that is evicted. */
struct stream *h2_pod_connect(struct h2_pod **link, uv_loop_t *loop, struct stream_pod to,
                              struct charge *charge, struct account *idle_account,
                              const struct stream_events *events);
/* Resets the link. The connection closes once no stream remains. Accepts NULL. */
void h2_pod_free(struct h2_pod *pod);
/* Adds the memory of each connection to the charges that pay for it. */
void h2_pod_measure(void);

#endif
