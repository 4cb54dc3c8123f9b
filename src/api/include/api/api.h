/* The Kubernetes HTTP API (a documented subset) served by each agent. This module is
 * single-threaded and does no I/O: the caller feeds in the bytes of a connection, and responses
 * leave through the connection's transport. The module reads cluster state from the core and calls
 * the agent through `struct api_host`. Any node accepts any request. Requests that only another
 * node can serve, such as those for pod logs, are forwarded through the `peer_*` callbacks. */
#ifndef SHOAL_API_API_H
#define SHOAL_API_API_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/limit.h"
#include "base/time.h"
#include "base/usage.h"
#include "shoal/core.h"

#define API_CONNECTIONS_MAX 1024
/* Limit for clients that are not `local`, so that root on this node can always connect. */
#define API_CONNECTIONS_REMOTE_MAX (API_CONNECTIONS_MAX - 128)
/* Size limits for the headers and body of a request. Image uploads are exempt from the body
 * limit. */
#define API_HEADERS_BYTES_MAX ((size_t)32 << 10)
#define API_BODY_BYTES_MAX    ((size_t)3 << 20)

/* A name in every node's certificate, for clients that use one DNS name for several nodes. */
#define API_COMMON_NAME "shoal.internal"

struct api;
struct api_connection;

/* ---- Services provided by the agent */

struct api_log_options {
    const char *container; /* NULL selects the pod's only container. */
    bool follow, previous, timestamps;
    int64_t tail_lines;      /* -1 for all lines. */
    wall_ms_t since_wall_ms; /* 0 for the whole log. */
    uint64_t limit_bytes;    /* 0 for no limit. */
};

enum api_log_state {
    API_LOG_MORE, /* More data is ready; read again. */
    API_LOG_WAIT, /* No data yet; `on_more` is called when there is. */
    API_LOG_END,
};

/* The operation to perform in a container. */
enum api_exec_kind {
    API_EXEC_RUN,      /* Runs the program in `argv`. */
    API_EXEC_ATTACH,   /* Attaches to the container's main process. */
    API_EXEC_COPY_OUT, /* Reads the path `argv[0]` as a tar stream. */
    API_EXEC_COPY_IN,  /* Extracts a tar stream to the path `argv[0]`. */
};

struct api_exec_options {
    enum api_exec_kind kind;
    const char *container; /* NULL selects the pod's only container. */
    const char *const *argv;
    size_t argv_count;
    bool terminal;
    bool input; /* With API_EXEC_ATTACH, forwards writes to the process's stdin. */
};

/* These callbacks run from the event loop, never from inside an `exec_*` call. */
struct api_exec_callbacks {
    void *user;
    void (*on_output)(void *user, bool is_error, struct bytes data);
    void (*on_input_sent)(void *user);
    /* The final callback. If `error` is NULL, the program exited with `exit_code`. */
    void (*on_ended)(void *user, int exit_code, const struct error *error);
};

struct api_dial_callbacks {
    void *user;
    void (*on_data)(void *user, struct bytes data);
    void (*on_sent)(void *user); /* The written data has been sent. */
    /* The final callback. If `error` is NULL, the pod closed the connection. */
    void (*on_ended)(void *user, const struct error *error);
};

/* A request for an image blob, identified by its digest. */
struct api_blob_request {
    const char *digest;    /* May also be an image name, to request its manifest. */
    uint64_t offset_bytes; /* Where to start reading. */
    /* If not NULL, a missing blob is pulled from the registry of this image. */
    const char *image;
    const char *secrets; /* Pull secrets for `image`, as "NAMESPACE/NAME,...", or NULL. */
    uint64_t size_bytes; /* Expected size; used with `image`. */
    /* Rejects a blob that is still downloading. Otherwise, nodes that fetch the same blob from each
     * other would deadlock. */
    bool complete;
};

struct api_image {
    const char *id; /* "sha256:..." */
    const char *manifest_digest;
    const char *references; /* Space-separated; "" if there are none. */
    uint64_t size_bytes;
    uint64_t loaded_wall_ms;
    uint32_t containers_count; /* Containers on this node that run the image. */
};

/* The progress of an image pull. */
struct api_pull {
    uint64_t done_bytes, total_bytes; /* The total is 0 until it is known. */
    bool ended;
    const struct error *error; /* Set if the pull failed. */
};

/* One of the agent's statistics, shown by `gossip status` and /metrics. */
struct api_counter {
    const char *name; /* Lowercase letters, digits and underscores: "datagrams_in". */
    const char *help; /* A complete sentence. */
    uint64_t value;
    bool gauge; /* True if the value can decrease; otherwise it counts since agent start. */
};

/* The number of inbound datagrams or streams that were rejected for one reason. */
struct api_rejections {
    const char *what;   /* "datagrams", "streams" */
    const char *reason; /* "replayed", "unknown key" */
    uint64_t count;
};

/* Statistics of the requests that this node has received for one Ingress path. */
#define API_DURATIONS_COUNT 11
struct api_requests {
    const char *ingress; /* "namespace/name" */
    const char *host, *path;
    const char *service;         /* The backend, as "namespace/name". */
    const uint64_t *by_code;     /* 6 counts, by first status digit; index 0 means no response. */
    const uint64_t *by_duration; /* API_DURATIONS_COUNT buckets and an overflow bucket. */
    const uint32_t *durations_ms;
    uint64_t duration_ms; /* Sum over all requests. */
};
typedef void (*api_requests_visit)(void *user, const struct api_requests *requests);

/* A protocol event from EFFECT_TRACE. */
struct api_event {
    uint64_t node; /* 0 for no limit. */
    enum effect_direction direction;
    const char *what; /* For example "ping" or "dead"; "" for a plain note. */
    const char *text;
};

struct model_kind_info;

/* The input for a Kubernetes Event about an object. All strings are copied, and "" means unset. */
struct api_object_event {
    const struct model_kind_info *kind;
    const char *namespace_name, *name, *uid; /* As they appear in the API. */
    /* The owner of a pod, or NULL if it has none. */
    const struct model_kind_info *owner_kind;
    const char *owner_name;
    const char *container;
    bool warning;
    bool shared;         /* Other nodes report the same event, so it is deduplicated. */
    const char *reason;  /* "Started" */
    const char *message; /* Human-readable. */
};

struct api_process {
    uint64_t cpu_us; /* User plus system time. */
    uint64_t resident_bytes, virtual_bytes;
    uint64_t files_count, files_max; /* Open file descriptors. */
    boot_ms_t started_boot_ms;
};

/* Identifies a volume and the node to copy it from. Strings are copied. */
struct api_volume_copy {
    const char *pvc; /* Key of the PVC. */
    const uint8_t *pvc_uid;
    const char *volume;
    uint64_t from;
};

struct api_volume_assignment; /* See api/adopt.h. */

struct api_peer_callbacks {
    void *context;
    void (*on_data)(void *context, struct bytes data);
    void (*on_writable)(void *context);
    void (*on_closed)(void *context,
                      /* The final callback; `error` is NULL on a clean close. */
                      const struct error *error);
};

struct api_host {
    void *context;
    struct core *(*core)(void *context);
    struct instant (*now)(void *context);
    /* Returns the number of the current event loop iteration. Long work spans many iterations. */
    uint64_t (*turn)(void *context);
    /* Signals that `api_deadline` has moved earlier. */
    void (*wake)(void *context);
    const char *node_name;
    const char *version;    /* "0.1.0" */
    const char *cluster_id; /* 32 hex digits. */
    const char *data_dir;

    /* Writes a line to the agent's log. */
    void (*log)(void *context, const char *text);
    /* Appends the cluster's CA certificate as base64-encoded PEM, the kubeconfig format. Returns
     * false if there is none yet. */
    bool (*authority)(void *context, struct buf *text);
    /* Drains the ingress proxy before this node leaves the cluster. Calls `done` once, possibly
     * before returning, when the requests in progress have finished. Returns false if the node is
     * already leaving. */
    bool (*drain_ingress)(void *context, void (*done)(void *user), void *user);
    /* Undoes the drain after the leave was rejected: the ingress proxy accepts connections
     * again. */
    void (*resume_ingress)(void *context);
    /* Signals that this node has left the cluster. The agent exits after the response is sent. */
    void (*left)(void *context);
    /* Probes the network connectivity of this node. Calls `done` exactly once, from the event loop,
     * and passes it ownership of the array. */
    void (*net_check)(void *context, void (*done)(void *user, json_t *probes), void *user);
    /* Measures the disk usage of the PVC volumes on this node. Calls `done` exactly once, from the
     * event loop, and passes it ownership of this object: {"node", "volumes": [{"name", "claim",
     * "size", "bytes", "incomplete", "state", "reason", "reclaimPolicy"}], "discarded": [...
     * "since"], "availableBytes"}. */
    void (*volumes_measure)(void *context, void (*done)(void *user, json_t *volumes), void *user);
    /* Opens the data of a PVC that is moving to node `to` as a directory tree stream, which is read
     * like a log. Fails with ERROR_UNAVAILABLE while a pod uses the volume or this node does not
     * know about the move yet. */
    int (*volume_open)(void *context, const char *pvc, uint64_t to, void (*on_more)(void *user),
                       void *user, void **ret_volume, struct error *error);
    int (*volume_read)(void *context, void *volume, struct buf *out, size_t size_bytes_max,
                       enum api_log_state *ret_state, struct error *error);
    void (*volume_close)(void *context, void *volume);
    /* Copies a volume to this node. Fails with ERROR_LIMIT if another copy is in progress. Calls
     * `done` exactly once, from the event loop, unless `volume_copy_cancel` is called first. If
     * `error` is NULL, the data is on disk and matches the sender's `digest`. */
    int (*volume_copy)(void *context, const struct api_volume_copy *wanted,
                       void (*done)(void *user, uint64_t digest, const struct error *error),
                       void *user, void **ret_copy, struct error *error);
    uint64_t (*volume_copied_bytes)(void *context, void *copy);
    void (*volume_copy_cancel)(void *context, void *copy);
    /* Calls `done` exactly once, possibly before returning, with a NULL `error` on success. */
    void (*volume_assign)(void *context, const struct api_volume_assignment *assignment,
                          void (*done)(void *user, const struct error *error), void *user);
    /* Generates cryptographically secure random bytes. */
    void (*random)(void *context, void *ret_data, size_t size_bytes);
    /* Checks that a server can use this certificate and key (both PEM). Fails with
     * ERROR_INVALID. */
    int (*check_certificate)(void *context, const char *chain, const char *key,
                             struct error *error);

    /* Persistently sets this node's labels, taints and cordon state from `node`, a validated Node
     * object. */
    void (*set_node_metadata)(void *context, const json_t *node);

    /* Submits a write. Calls `reply` exactly once, from the event loop. `object` is an encoded
     * `wire_object` and may be empty. */
    void (*submit)(void *context, const struct core_request *request,
                   void (*reply)(void *user, enum error_code code, const char *message,
                                 struct bytes object),
                   void *user);

    /* Opens the logs of a pod on this node. */
    int (*log_open)(void *context, const uint8_t pod_uid[static 16],
                    const struct api_log_options *options, void (*on_more)(void *user), void *user,
                    void **ret_log, struct error *error);
    /* Opens the logs of a deleted pod. The next callback returns the time when that pod terminated,
     * or 0 if this node does not have its logs. */
    int (*log_open_terminated)(void *context, const char *namespace_name, const char *name,
                               const struct api_log_options *options, void **ret_log,
                               struct error *error);
    wall_ms_t (*log_terminated_at)(void *context, const char *namespace_name, const char *name);
    int (*log_read)(void *context, void *log, struct buf *out, size_t size_bytes_max,
                    enum api_log_state *ret_state, struct error *error);
    void (*log_close)(void *context, void *log);

    /* Runs a program in a container of a local pod. Fails with ERROR_NOT_FOUND or ERROR_INVALID if
     * the container is unknown or ambiguous. */
    int (*exec_open)(void *context, const uint8_t pod_uid[static 16],
                     const struct api_exec_options *options,
                     const struct api_exec_callbacks *callbacks, void **ret_exec,
                     struct error *error);
    void (*exec_write)(void *context, void *exec, struct bytes data);
    size_t (*exec_queued_bytes)(void *context, void *exec);
    void (*exec_end_input)(void *context, void *exec);
    void (*exec_pause)(void *context, void *exec, bool paused); /* Suspends `on_output`. */
    void (*exec_resize)(void *context, void *exec, uint16_t rows, uint16_t columns);
    void (*exec_close)(void *context, void *exec); /* No callbacks follow. */

    /* Adds an ephemeral container to a running local pod, after pulling its image. `body` is a Pod
     * that holds only that container and the running pod's volumes. `text` describes the container
     * in the pod's status. Calls `done` exactly once, possibly before returning. */
    void (*ephemeral_add)(void *context, const uint8_t pod_uid[static 16], const char *key,
                          struct bytes body, const char *target, const char *text,
                          void (*done)(void *user, const struct error *error), void *user);

    /* Connects to a port of a local pod. */
    int (*dial_open)(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                     const struct api_dial_callbacks *callbacks, void **ret_dial,
                     struct error *error);
    void (*dial_write)(void *context, void *dial, struct bytes data);
    size_t (*dial_queued_bytes)(void *context, void *dial);
    void (*dial_shutdown)(void *context, void *dial);
    void (*dial_pause)(void *context, void *dial, bool paused); /* Suspends `on_data`. */
    void (*dial_close)(void *context, void *dial);              /* No callbacks follow. */

    /* Loads an image archive in pieces. If `image_write` returns -1, the load is over. After
     * `image_finish`, `done` is called exactly once, from the event loop, with one reference per
     * line and a NULL `error` on success. */
    int (*image_begin)(void *context, void **ret_load, struct error *error);
    int (*image_write)(void *context, void *load, struct bytes data, struct error *error);
    void (*image_finish)(void *context, void *load,
                         void (*done)(void *user, const char *references,
                                      const struct error *error),
                         void *user);
    void (*image_abort)(void *context, void *load);
    void (*image_each)(void *context, void (*each)(void *user, const struct api_image *image),
                       void *user);

    /* Pulls an image to this node. The event loop calls `on_progress` several times per second
     * until `image_pull_leave`, which must be called after the final progress report. */
    int (*image_pull)(void *context, const char *image,
                      void (*on_progress)(void *user, const struct api_pull *state), void *user,
                      void **ret_pull, struct error *error);
    void (*image_pull_leave)(void *context, void *pull);

    /* Removes an image name, cluster-wide if the image was loaded manually. Without a name, deletes
     * the images that no workload references and no local container runs. Calls `done` exactly
     * once, from the event loop, with one name per line and a NULL `error` on success. */
    void (*image_remove)(void *context, const char *name,
                         void (*done)(void *user, const char *names, uint64_t freed_bytes,
                                      const struct error *error),
                         void *user);

    /* Opens an image blob for a peer; it is read like a log. Fails with ERROR_NOT_FOUND if this
     * node does not have the blob. */
    int (*blob_open)(void *context, const struct api_blob_request *request,
                     void (*on_more)(void *user), void *user, void **ret_blob, struct error *error);
    int (*blob_read)(void *context, void *blob, struct buf *out, size_t size_bytes_max,
                     enum api_log_state *ret_state, struct error *error);
    void (*blob_close)(void *context, void *blob);

    void (*measure_limits)(void *context, struct limits *ret_limits);
    void (*counter_each)(void *context, void (*each)(void *user, const struct api_counter *counter),
                         void *user);
    void (*rejected_each)(void *context,
                          void (*each)(void *user, const struct api_rejections *rejected),
                          void *user);
    void (*requests_each)(void *context, api_requests_visit visit, void *user);
    /* Generates a random key for the cluster's keyring. */
    void (*key_generate)(void *context, struct wire_ring_key *ret_key);
    /* Finds the cluster key with this purpose (proto/keys.md 8) and fingerprint. Fingerprint 0
     * selects the current sealing or signing key. Returns false if there is no such key yet. */
    bool (*key_secret)(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                       struct wire_ring_key *ret_key);
    /* Finds a superseded key that is only used for decryption. Returns false if there is none. */
    bool (*key_old)(void *context, enum wire_key_purpose purpose, struct wire_ring_key *ret_key);
    /* Visits the IDs of the cluster's keys. The primary key is used for sealing. */
    void (*key_each)(void *context, void (*each)(void *user, uint8_t key_id, bool primary),
                     void *user);
    void (*process)(void *context, struct api_process *ret_process);
    /* Reports the resource usage of each local pod, and of the whole node. */
    void (*usage_each)(void *context, void (*each)(void *user, const struct pod_usage *usage),
                       void *user);
    struct usage (*usage_node)(void *context);
    /* Gets the last hour of usage for a pod, or for the node if `name` is NULL. Stores at most
     * USAGE_POINTS_MAX points after `since_s` (wall clock) and returns their number. */
    size_t (*usage_hour)(void *context, const char *namespace_name, const char *name,
                         uint32_t since_s, struct usage_point *ret_points);

    /* Takes a snapshot of this node's state, optionally with the cluster and node keys. Calls
     * `done` exactly once, from the event loop, with either a `backup` that the caller must close,
     * or NULL and an error. `backup_read` appends to `out`, and appends nothing at the end of the
     * data. */
    void (*backup_begin)(void *context, bool with_keys,
                         void (*done)(void *user, void *backup, const struct error *error),
                         void *user);
    int (*backup_read)(void *context, void *backup, struct buf *out, size_t size_bytes_max,
                       struct error *error);
    void (*backup_close)(void *context, void *backup);

    /* Opens a byte stream to another node's API. */
    int (*peer_open)(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                     void **ret_peer, struct error *error);
    int (*peer_write)(void *context, void *peer, struct bytes data, struct error *error);
    /* If this returns false, `on_writable` is called when the stream can take more data. */
    bool (*peer_is_writable)(void *context, void *peer);
    /* Suspends `on_data`. */
    void (*peer_pause)(void *context, void *peer, bool paused);
    void (*peer_close)(void *context, void *peer); /* No callbacks follow. */
};

struct api *api_new(const struct api_host *host);
void api_free(struct api *api); /* All connections must be closed first. */

/* Records an EFFECT_NOTIFY for current and future watches. */
void api_changed(struct api *api, const struct effect *effect);
/* Call this at agent start, and after each EFFECT_SERVICES once `core_refresh_services` is done. */
void api_services_changed(struct api *api);
/* Adds an Event to this node's recent Events. A repeated Event only increments its count. */
void api_object_event(struct api *api, const struct api_object_event *event);
/* Reports how many recent requests to a path of the Ingress ("namespace/name") failed on this node.
 * Stops the Ingress if it is a canary that exceeds its error limit. The request count is rounded up
 * to API_CANARY_REQUESTS, so that a single error cannot stop a canary. Returns true if the canary
 * is stopped, by this call or an earlier one. */
#define API_CANARY_REQUESTS 100
bool api_canary_failed(struct api *api, const char *ingress, uint64_t requests_count,
                       uint64_t failed_count);
/* Sends a protocol event to all clients that are tracing. */
void api_traced(struct api *api, const struct api_event *event);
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
    bool local;      /* The client is root on this node. */
    bool needs_auth; /* Anyone can connect, so each request must present a credential. */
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
