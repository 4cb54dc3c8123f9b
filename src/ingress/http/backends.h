/* The pods behind each route, and pools of idle connections to them. A pod that leaves the table
 * gets no new requests but finishes its current ones. */
#ifndef SHOAL_INGRESS_HTTP_BACKENDS_H
#define SHOAL_INGRESS_HTTP_BACKENDS_H

#include <uv.h>

#include "routing/load_balancing.h"
#include "src/ingress/http/stream.h"

struct backends;
struct backend;
struct pod;

/* `seed` randomizes the first pod, so that nodes do not all start with the same pod. Idle
 * connections are charged to `idle_account`. */
struct backends *backends_new(uv_loop_t *loop, struct account *idle_account, uint64_t seed);
/* Applies an INGRESS_BACKEND entry. An empty value means no pods. */
bool backends_set(struct backends *backends, struct bytes key, struct bytes value);
/* Returns the backend for `key`, whose pods may be added later. It is kept until
 * `backend_release`. */
struct backend *backends_hold(struct backends *backends, const char *key);
void backend_hold(struct backend *backend); /* Adds a reference. */
void backend_release(struct backends *backends, struct backend *backend);
/* Closes connections that have been idle too long. Call it once a second. */
void backends_sweep(struct backends *backends);

/* Count the pods that get new requests, with and without those that are terminating. */
size_t backend_pods_count(const struct backend *backend);
size_t backend_ready_count(const struct backend *backend);
/* Returns true if those pods are on unreachable nodes. */
bool backend_is_silent(const struct backend *backend);
/* Chooses a pod and counts the request as open there until `pod_leave`. Returns NULL if there is no
 * pod, or all were already tried. `request` must not be 0. `affinity` is the `pod_hash`
 * of the pod to prefer, or 0. */
struct pod *backend_choose(struct backends *backends, struct backend *backend, uint32_t request,
                           uint64_t affinity);
/* Returns true if a pod with this hash gets new requests. */
bool backend_has_pod(const struct backend *backend, uint64_t hash);
/* Returns the next round-robin turn, which a request keeps for as long as it waits. */
size_t backend_take_turn(struct backend *backend);
/* Appends the IPs of the pods that `request` has not tried. Those that keep failing, or are
 * deprioritized at `time_ms`, are listed only if there are no others. A preferred pod is listed
 * alone. */
void backend_list_pods(const struct backend *backend, uint32_t request, size_t turn,
                       uint64_t affinity, uint64_t time_ms, struct buf *ips);
/* Like `backend_choose`, for the pod with this IP. */
struct pod *backend_take_pod(struct backend *backend, uint32_t ip, uint32_t request);
/* Returns where concurrency_tickets.c keeps the backend's limit, which is NULL at first. */
struct pod_limit **backend_limit(struct backend *backend);
/* Returns a hash of the pod's address that is the same on every node, and never 0. */
uint64_t pod_hash(const struct pod *pod);
void pod_leave(struct backends *backends, struct pod *pod);
/* Returns true if the pod is removed, terminating, not Ready or on an unreachable node. */
bool pod_is_leaving(const struct pod *pod);
/* Deprioritizes the pod for a few seconds after a failed connection attempt. */
void pod_connect_failed(struct backends *backends, struct pod *pod);
/* Records whether the pod has failed a request, which gives it fewer of them
 * (routing/load_balancing.h). */
void pod_note_response(struct pod *pod, bool has_failed);

/* Two routes may use one port of a pod in different ways, so each has its own connections. */
struct pod_protocol {
    bool h2; /* See h2_pod.h. */
    bool tls;
};

/* Returns an HTTP/1.1 connection that has been idle for at most `idle_ms_max`, or NULL. */
struct stream *pod_take_idle(struct backends *backends, struct pod *pod, bool tls,
                             uint64_t idle_ms_max);
struct stream *pod_connect(struct backends *backends, struct pod *pod, struct pod_protocol protocol,
                           struct charge *charge, const struct stream_events *events);
/* Pools an idle connection for reuse, if the pod still gets requests. */
void pod_keep_idle(struct backends *backends, struct pod *pod, struct stream *stream);

#endif
