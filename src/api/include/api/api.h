/* The Kubernetes HTTP API (a documented subset) served by each agent. This module is
 * single-threaded and does no I/O: the caller feeds in the bytes of a connection, and responses
 * leave through the connection's transport. The module reads cluster state from the core and calls
 * the agent through `struct api_host`. Any node accepts any request. Requests that only another
 * node can serve, such as those for pod logs, are forwarded through `api_host.peers`. */
#ifndef SHOAL_API_API_H
#define SHOAL_API_API_H

#include <stddef.h>
#include <stdint.h>

#include <jansson.h>

#include "api/host.h"
#include "base/buf.h"
#include "base/limit.h"
#include "base/time.h"
#include "shoal/core.h"

#define API_CONNECTIONS_MAX 1024
/* Maximum connections that are not `local`. The rest are reserved for root on this node. */
#define API_CONNECTIONS_REMOTE_MAX (API_CONNECTIONS_MAX - 128)
/* Size limits for the headers and body of a request. Image uploads are exempt from the body
 * limit. */
#define API_HEADERS_BYTES_MAX ((size_t)32 << 10)
#define API_BODY_BYTES_MAX    ((size_t)3 << 20)

/* A name in every node's certificate, for clients that use one DNS name for several nodes. */
#define API_COMMON_NAME "shoal.internal"

struct api;
struct api_connection;

/* A protocol event from EFFECT_TRACE. */
struct api_event {
    uint64_t node; /* The peer's node ID, or 0 if there is none. */
    enum effect_direction direction;
    const char *what; /* For example "ping" or "dead"; "" for a plain note. */
    const char *text;
};

struct model_kind_info;

/* The input for a Kubernetes Event about an object. All strings are copied, and "" means unset. */
struct api_object_event {
    const struct model_kind_info *kind;
    /* The object's namespace, name and UID as the API shows them. */
    const char *namespace_name, *name, *uid;
    /* The owner of a pod, or NULL if it has none. */
    const struct model_kind_info *owner_kind;
    const char *owner_name;
    const char *container;
    bool warning;
    bool shared;         /* Other nodes report the same event, so it is deduplicated. */
    const char *reason;  /* "Started" */
    const char *message; /* Human-readable. */
};

struct api *api_new(const struct api_host *host);
void api_free(struct api *api); /* All connections must be closed first. */

/* Records an EFFECT_NOTIFY for current and future watches. */
void api_changed(struct api *api, const struct effect *effect);
/* Logs the recorded changes and sends them to watches. Call it after the effects of each step of
 * the core, before its replies are delivered. */
void api_stepped(struct api *api);
/* Handles an EFFECT_ADMIT. Reports the result from a later `api_tick`. */
void api_admit(struct api *api, const struct effect *effect);
/* Records the Event of an EFFECT_OBJECT_EVENT. */
void api_record_event(struct api *api, const struct effect *effect);
/* Tells the API that Services changed. Call it at agent start, and after each EFFECT_SERVICES once
 * `core_refresh_services` is done. */
void api_services_changed(struct api *api);
/* Adds an Event to this node's recent Events. A repeated Event only increments its count. */
void api_object_event(struct api *api, const struct api_object_event *event);
/* Returns true if a client is tracing, so that events need `traces_messages`. */
bool api_is_tracing(const struct api *api);
/* Sends a protocol event to all clients that are tracing. */
void api_traced(struct api *api, const struct api_event *event);
/* Runs the requests that are ready, and sends their output. Call it from the event loop after
 * `api_host.wake`, and never from a function of the host. `api_tick`, `api_connection_data` and
 * `api_connection_writable` also do this. */
void api_flush(struct api *api);
/* Returns when `api_tick` is due, or BOOT_MS_NEVER. Call it again after each step of the core.
 * O(connections). */
boot_ms_t api_deadline(const struct api *api);
/* Sends changes to watches, finishes expired traces and times out slow requests. */
void api_tick(struct api *api);
/* Fills in the entries of `limits` that belong to the API. */
void api_measure_limits(const struct api *api, struct limits *limits);

/* ---- Connections */

struct api_transport {
    void *context;
    bool local;             /* The client is root on this node. */
    bool needs_auth;        /* Anyone can connect, so each request must present a credential. */
    struct address address; /* The client's; unset for root's socket and for the API proxy. */
    void (*write)(void *context,
                  struct bytes data); /* Copies or queues the data; must not reenter the API. */
    size_t (*queued_bytes)(void *context);
    /* Suspends `api_connection_data`, except for data that has already been read. */
    void (*pause)(void *context, bool paused);
    void (*close)(void *context); /* Flushes, then closes; `api_connection_closed` follows later. */
    /* Closes without flushing. `api_connection_closed` follows, possibly before this returns. */
    void (*abort)(void *context);
};

/* Creates a connection. Returns NULL at API_CONNECTIONS_MAX; the caller must then close the
 * transport. `from_peer` means that the client is another agent, whose requests are never forwarded
 * a second time. */
struct api_connection *api_connection_new(struct api *api, const struct api_transport *transport,
                                          bool from_peer);
void api_connection_data(struct api_connection *connection, struct bytes data);
void api_connection_eof(struct api_connection *connection);
/* Signals that the transport's send queue has drained. */
void api_connection_writable(struct api_connection *connection);
/* Signals that the transport has closed, and frees the connection. */
void api_connection_closed(struct api_connection *connection);

#endif
