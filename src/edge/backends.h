/*
 * The pods behind each route, and connections to them that wait for their next request. A pod that
 * has left the table gets no request any more; those that it has are finished.
 */
#ifndef SHOAL_EDGE_BACKENDS_H
#define SHOAL_EDGE_BACKENDS_H

#include <uv.h>

#include "proxy/balance.h"
#include "stream.h"

struct backends;
struct backend;
struct pod;

/* `seed`: else all machines would begin with the same pod. */
struct backends *backends_new(uv_loop_t *loop, uint64_t seed);
/* Value as EDGE_BACKEND has it; empty: no pods. */
bool backends_set(struct backends *backends, struct bytes key, struct bytes value);
/* The pods of that key, which may come later. Kept until backend_release. */
struct backend *backends_hold(struct backends *backends, const char *key);
void backend_hold(struct backend *backend); /* once more */
void backend_release(struct backends *backends, struct backend *backend);
/* Closes connections that nobody has used for a while. Once a second. */
void backends_sweep(struct backends *backends);

size_t backend_pods_count(const struct backend *backend);
/* The pod for a request, which counts as open there until pod_leave. NULL: there is none, or all
 * are busy or were tried by this request (a number that is not 0). */
struct pod *backend_choose(struct backends *backends, struct backend *backend, uint32_t request);
void pod_leave(struct backends *backends, struct pod *pod);
/* The table does not name it any more. */
bool pod_has_ended(const struct pod *pod);
/* It took no connection: others come first for some seconds. */
void pod_refused(struct backends *backends, struct pod *pod);

/* A connection that waits for a request, or NULL. `idle_ms_max`: not one that has waited longer. */
struct stream *pod_take_idle(struct backends *backends, struct pod *pod, uint64_t idle_ms_max);
/* `h2`: the pod speaks HTTP/2 (h2_pod.h). */
struct stream *pod_connect(struct backends *backends, struct pod *pod, bool h2,
                           const struct stream_events *events);
/* Nothing is under way on it: keeps it for the next request, if the pod is still in the table. */
void pod_keep_idle(struct backends *backends, struct pod *pod, struct stream *stream);

#endif
