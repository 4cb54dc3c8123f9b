/*
 * The Kubernetes HTTP API (a documented subset) of one agent, without any I/O of its own: bytes of
 * a connection come in, bytes go out through the connection's transport. What the agent can do for
 * it stands in `struct api_host`; what the cluster looks like it reads from the brain. Any peer
 * answers everything: what only another node can do (logs of its pods) goes there through `peer_*`.
 * One thread.
 */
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
#include "shoal/brain.h"

#define API_CONNECTIONS_MAX 1024
/* Of them for clients that are not `local`: root on this machine always gets in. */
#define API_CONNECTIONS_REMOTE_MAX (API_CONNECTIONS_MAX - 128)
/* A request's headers and, apart from image uploads, its body. */
#define API_HEADERS_BYTES_MAX ((size_t)32 << 10)
#define API_BODY_BYTES_MAX    ((size_t)3 << 20)

/* In the certificate of every member: for a DNS name that leads to several of them. */
#define API_COMMON_NAME "shoal.internal"

struct api;
struct api_connection;

/* ---- what the agent offers */

struct api_log_options {
    const char *container; /* NULL: the only one */
    bool follow, previous, timestamps;
    int64_t tail_lines;      /* -1: all */
    wall_ms_t since_wall_ms; /* 0: all */
    uint64_t limit_bytes;    /* 0: none */
};

enum api_log_state {
    API_LOG_MORE, /* read again */
    API_LOG_WAIT, /* nothing now; on_more comes */
    API_LOG_END,
};

/* What somebody wants of a container. */
enum api_exec_kind {
    API_EXEC_RUN,      /* a program: argv */
    API_EXEC_ATTACH,   /* its own program */
    API_EXEC_COPY_OUT, /* argv[0], a path, as a tar stream */
    API_EXEC_COPY_IN,  /* a tar stream to that path */
};

struct api_exec_options {
    enum api_exec_kind kind;
    const char *container; /* NULL: the only one */
    const char *const *argv;
    size_t argv_count;
    bool terminal;
    bool input; /* with API_EXEC_ATTACH: what is written is for it */
};

/* From the loop, never from inside a call. */
struct api_exec_callbacks {
    void *user;
    void (*on_output)(void *user, bool is_error, struct bytes data);
    void (*on_input_taken)(void *user);
    /* The last one. `error` NULL: the program ended with `exit_code`. */
    void (*on_ended)(void *user, int exit_code, const struct error *error);
};

struct api_dial_callbacks {
    void *user;
    void (*on_data)(void *user, struct bytes data);
    void (*on_taken)(void *user); /* what was written is on its way */
    /* The last one. `error` NULL: the pod closed the connection. */
    void (*on_ended)(void *user, const struct error *error);
};

/* A part of an image, by its digest. */
struct api_blob_request {
    const char *digest;    /* or the name of an image: its manifest */
    uint64_t offset_bytes; /* from there on */
    /* If it is not here: get it from the registry of this image; NULL: do not. */
    const char *image;
    const char *secrets; /* with `image`: passwords, "NAMESPACE/NAME,..."; NULL: none */
    uint64_t size_bytes; /* with `image`: what it should have */
    /* Not while it is still coming: members that get the same from each other would wait for ever.
     */
    bool complete;
};

struct api_image {
    const char *id; /* "sha256:..." */
    const char *manifest_digest;
    const char *references; /* separated by spaces; "" when it has none */
    uint64_t size_bytes;
    uint64_t loaded_wall_ms;
    uint32_t containers_count; /* that run it here */
};

/* How far a pull is. */
struct api_pull {
    uint64_t done_bytes, total_bytes; /* total 0: not known yet */
    bool ended;
    const struct error *error; /* when it has failed */
};

/* One number of the agent's own accounts, for `gossip status` and /metrics. */
struct api_counter {
    const char *name; /* "datagrams_in": lower case, digits, underscores */
    const char *help; /* a sentence */
    uint64_t value;
    bool gauge; /* it may fall; else it counts up from the start of the agent */
};

/* What was refused at the door, by reason. */
struct api_refused {
    const char *what;   /* "datagrams", "streams" */
    const char *reason; /* "replayed", "unknown key" */
    uint64_t count;
};

/* Requests to a path of an Ingress that this machine has taken. */
#define API_DURATIONS_COUNT 11
struct api_requests {
    const char *ingress; /* "namespace/name" */
    const char *host, *path;
    const char *service;         /* that gets them, "namespace/name" */
    const uint64_t *by_code;     /* 6, by the first digit; 0: without an answer */
    const uint64_t *by_duration; /* API_DURATIONS_COUNT and one for those that took longer */
    const uint32_t *durations_ms;
    uint64_t duration_ms; /* of all */
};
typedef void (*api_requests_visit)(void *user, const struct api_requests *requests);

/* From EFFECT_TRACE. */
struct api_event {
    uint64_t node; /* 0: none */
    enum effect_direction direction;
    const char *what; /* "ping", "dead"; "": a remark */
    const char *text;
};

struct spec_kind_info;

/* Something that happened to an object, for Kubernetes' Events. All texts are copied; "" is none.
 */
struct api_object_event {
    const struct spec_kind_info *kind;
    const char *namespace_name, *name, *uid; /* as the API shows them */
    /* What a pod was made for; NULL: nothing. */
    const struct spec_kind_info *owner_kind;
    const char *owner_name;
    const char *container;
    bool warning;
    bool shared;         /* other nodes tell the same: it is shown once */
    const char *reason;  /* "Started" */
    const char *message; /* for people */
};

struct api_process {
    uint64_t cpu_us; /* user and system */
    uint64_t resident_bytes, virtual_bytes;
    uint64_t files_count, files_max; /* open */
    boot_ms_t started_boot_ms;
};

/* Which volume comes from which node. Texts are copied. */
struct api_volume_copy {
    const char *claim; /* its key */
    const uint8_t *claim_uid;
    const char *volume;
    uint64_t from;
};

struct api_volume_assignment; /* api/adopt.h */

struct api_peer_callbacks {
    void *context;
    void (*on_data)(void *context, struct bytes data);
    void (*on_writable)(void *context);
    void (*on_closed)(void *context,
                      const struct error *error); /* the last one; error NULL: in order */
};

struct api_host {
    void *context;
    struct brain *(*brain)(void *context);
    struct instant (*now)(void *context);
    /* The number of the loop's present turn: what is long is spread over many. */
    uint64_t (*turn)(void *context);
    /* api_deadline has become earlier. */
    void (*wake)(void *context);
    const char *node_name;
    const char *version;    /* "0.1.0" */
    const char *cluster_id; /* 32 hex digits */
    const char *data_dir;

    /* A line for whoever runs the agent. */
    void (*log)(void *context, const char *text);
    /* Appends the certificate by which clients know members, as in kubeconfig files: PEM in base64.
     * False: there is none yet. */
    bool (*authority)(void *context, struct buf *text);
    /* This node is about to leave: its Ingress takes no more connections. `done` is called once,
     * when the requests under way have ended, perhaps before this returns. False: it leaves
     * already. */
    bool (*await_last_requests)(void *context, void (*done)(void *user), void *user);
    /* Its leaving was refused after that: the Ingress takes connections again. */
    void (*stays)(void *context);
    /* This node has left the cluster: its agent ends once that is answered. */
    void (*left)(void *context);
    /* Tries whom this node reaches; `done` comes later from the loop, exactly once, with an array
     * that it takes. */
    void (*net_check)(void *context, void (*done)(void *user, json_t *probes), void *user);
    /* What the volumes of claims take of this node's disk; `done` as above, with an object that it
     * takes:
     * {"node", "volumes": [{"name", "claim", "size", "bytes", "incomplete", "state", "reason",
     * "reclaimPolicy"}], "discarded": [... "since"], "availableBytes"}.
     */
    void (*volumes_measure)(void *context, void (*done)(void *user, json_t *volumes), void *user);
    /* The data of a claim that is being moved to the node `to`, as a stream of a tree; like logs.
     * ERROR_UNAVAILABLE: not yet, because a pod uses it or this node has not heard of the move. */
    int (*volume_open)(void *context, const char *claim, uint64_t to, void (*on_more)(void *user),
                       void *user, void **ret_volume, struct error *error);
    int (*volume_read)(void *context, void *volume, struct buf *out, size_t size_bytes_max,
                       enum api_log_state *ret_state, struct error *error);
    void (*volume_close)(void *context, void *volume);
    /* Gets that stream onto this node; ERROR_LIMIT: it is busy with another volume. `done` comes
     * later from the loop, exactly once, but not after volume_copy_cancel(). `error` NULL: the data
     * is on the disk, and has the sender's `digest`. */
    int (*volume_copy)(void *context, const struct api_volume_copy *wanted,
                       void (*done)(void *user, uint64_t digest, const struct error *error),
                       void *user, void **ret_copy, struct error *error);
    uint64_t (*volume_copied_bytes)(void *context, void *copy);
    void (*volume_copy_cancel)(void *context, void *copy);
    /* Calls `done` exactly once, possibly before it returns; with NULL on success. */
    void (*volume_assign)(void *context, const struct api_volume_assignment *assignment,
                          void (*done)(void *user, const struct error *error), void *user);
    /* Randomness for secrets. */
    void (*random)(void *context, void *ret_data, size_t size_bytes);
    /* ERROR_INVALID says why no server can use this certificate with this key (both PEM). */
    int (*check_certificate)(void *context, const char *chain, const char *key,
                             struct error *error);

    /* From now on this node has the labels, the taints and the cordon of `node`, a checked Node
     * object, also after a restart. */
    void (*mark)(void *context, const json_t *node);

    /* Writes; `reply` comes later from the loop, exactly once: `object` is an encoded wire_object,
     * may be empty. */
    void (*submit)(void *context, const struct brain_request *request,
                   void (*reply)(void *user, enum error_code code, const char *message,
                                 struct bytes object),
                   void *user);

    /* Logs of a pod of this node. */
    int (*log_open)(void *context, const uint8_t pod_uid[static 16],
                    const struct api_log_options *options, void (*on_more)(void *user), void *user,
                    void **ret_log, struct error *error);
    /* The same of one that is gone, and when it went; 0: its logs are not here. */
    int (*log_open_ended)(void *context, const char *namespace_name, const char *name,
                          const struct api_log_options *options, void **ret_log,
                          struct error *error);
    wall_ms_t (*log_ended_when)(void *context, const char *namespace_name, const char *name);
    int (*log_read)(void *context, void *log, struct buf *out, size_t size_bytes_max,
                    enum api_log_state *ret_state, struct error *error);
    void (*log_close)(void *context, void *log);

    /* Runs a program in a container of this node's pod. ERROR_NOT_FOUND, ERROR_INVALID: which
     * container? */
    int (*exec_open)(void *context, const uint8_t pod_uid[static 16],
                     const struct api_exec_options *options,
                     const struct api_exec_callbacks *callbacks, void **ret_exec,
                     struct error *error);
    void (*exec_write)(void *context, void *exec, struct bytes data);
    size_t (*exec_queued_bytes)(void *context, void *exec);
    void (*exec_end_input)(void *context, void *exec);
    void (*exec_pause)(void *context, void *exec, bool paused); /* no on_output meanwhile */
    void (*exec_resize)(void *context, void *exec, uint16_t rows, uint16_t columns);
    void (*exec_close)(void *context, void *exec); /* no callback any more */

    /* Adds a container to this node's running pod: the only one in `body`, a Pod with the volumes
     * of that pod. `text` says what it is in the pod's status. Gets its image first; `done` comes
     * exactly once, now or later. */
    void (*ephemeral_add)(void *context, const uint8_t pod_uid[static 16], const char *key,
                          struct bytes body, const char *target, const char *text,
                          void (*done)(void *user, const struct error *error), void *user);

    /* A connection to a port of this node's pod. */
    int (*dial_open)(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                     const struct api_dial_callbacks *callbacks, void **ret_dial,
                     struct error *error);
    void (*dial_write)(void *context, void *dial, struct bytes data);
    size_t (*dial_queued_bytes)(void *context, void *dial);
    void (*dial_shutdown)(void *context, void *dial);
    void (*dial_pause)(void *context, void *dial, bool paused); /* no on_data meanwhile */
    void (*dial_close)(void *context, void *dial);              /* no callback any more */

    /* Image archives, in pieces; `done` comes later from the loop, exactly once after finish:
     * `references` one a line; error NULL on success. write: -1 ends the load. */
    int (*image_begin)(void *context, void **ret_load, struct error *error);
    int (*image_write)(void *context, void *load, struct bytes data, struct error *error);
    void (*image_finish)(void *context, void *load,
                         void (*done)(void *user, const char *references,
                                      const struct error *error),
                         void *user);
    void (*image_abort)(void *context, void *load);
    void (*image_each)(void *context, void (*each)(void *user, const struct api_image *image),
                       void *user);

    /* Gets an image onto this node. `tell` comes from the loop several times a second, until
     * image_pull_leave(), which must follow the one that says that it has ended. */
    int (*image_pull)(void *context, const char *image,
                      void (*tell)(void *user, const struct api_pull *state), void *user,
                      void **ret_pull, struct error *error);
    void (*image_pull_leave)(void *context, void *pull);

    /* Forgets a name, in the whole cluster if somebody loaded it by hand; or, without a name,
     * deletes the images that no workload names and no container runs here. `done` comes later from
     * the loop, exactly once: `names` one a line, error NULL on success. */
    void (*image_remove)(void *context, const char *name,
                         void (*done)(void *user, const char *names, uint64_t freed_bytes,
                                      const struct error *error),
                         void *user);

    /* Blobs of images, for other members; like logs. ERROR_NOT_FOUND: it is not here. */
    int (*blob_open)(void *context, const struct api_blob_request *request,
                     void (*on_more)(void *user), void *user, void **ret_blob, struct error *error);
    int (*blob_read)(void *context, void *blob, struct buf *out, size_t size_bytes_max,
                     enum api_log_state *ret_state, struct error *error);
    void (*blob_close)(void *context, void *blob);

    void (*measure_limits)(void *context, struct limits *ret_limits);
    void (*counter_each)(void *context, void (*each)(void *user, const struct api_counter *counter),
                         void *user);
    void (*refused_each)(void *context, void (*each)(void *user, const struct api_refused *refused),
                         void *user);
    void (*requests_each)(void *context, api_requests_visit visit, void *user);
    /* A new key for the cluster's ring, from fresh randomness. */
    void (*key_make)(void *context, struct wire_ring_key *ret_key);
    /* The cluster's key with that purpose (proto/keys.md 8) and fingerprint; 0: the one to seal or
     * sign with. False: there is none (yet). */
    bool (*key_secret)(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                       struct wire_ring_key *ret_key);
    /* One that only opens, and that another has replaced; false: there is none. */
    bool (*key_old)(void *context, enum wire_key_purpose purpose, struct wire_ring_key *ret_key);
    /* The cluster's keys by their ids; the primary one seals. */
    void (*key_each)(void *context, void (*each)(void *user, uint8_t key_id, bool primary),
                     void *user);
    void (*process)(void *context, struct api_process *ret_process);
    /* What this node's pods use, and the whole machine. */
    void (*usage_each)(void *context, void (*each)(void *user, const struct pod_usage *usage),
                       void *user);
    struct usage (*usage_machine)(void *context);
    /* The last hour of one pod, or with `name` NULL of the machine: points after `since_s` (wall
     * clock), at most USAGE_POINTS_MAX; returns their number. */
    size_t (*usage_hour)(void *context, const char *namespace_name, const char *name,
                         uint32_t since_s, struct usage_point *ret_points);

    /* A copy of this node's state as it is now, with or without the keys of cluster and node;
     * `done` comes later from the loop, exactly once: `backup`, to be closed, or NULL and the
     * error. read appends; nothing: the end. */
    void (*backup_begin)(void *context, bool with_keys,
                         void (*done)(void *user, void *backup, const struct error *error),
                         void *user);
    int (*backup_read)(void *context, void *backup, struct buf *out, size_t size_bytes_max,
                       struct error *error);
    void (*backup_close)(void *context, void *backup);

    /* A byte stream to another node's API. */
    int (*peer_open)(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                     void **ret_peer, struct error *error);
    int (*peer_write)(void *context, void *peer, struct bytes data, struct error *error);
    /* False: on_writable comes when more should be written. */
    bool (*peer_is_writable)(void *context, void *peer);
    /* No on_data while paused. */
    void (*peer_pause)(void *context, void *peer, bool paused);
    void (*peer_close)(void *context, void *peer); /* no callback any more */
};

struct api *api_new(const struct api_host *host);
void api_free(struct api *api); /* connections must be closed before */

/* Of an EFFECT_NOTIFY: for watches, also those that are yet to come. */
void api_changed(struct api *api, const struct effect *effect);
/* After an EFFECT_SERVICES, once brain_refresh_services is through; also when the agent starts. */
void api_services_changed(struct api *api);
/* Kept among this node's newest; one that repeats is counted. */
void api_object_event(struct api *api, const struct api_object_event *event);
/* So many of the last requests to a path of the Ingress ("namespace/name") have failed here. If it
 * is a canary that allows fewer, this stops it. Fewer than API_CANARY_REQUESTS count as that many,
 * so that a single error stops nothing. Returns true if the canary is stopped, now or before. */
#define API_CANARY_REQUESTS 100
bool api_canary_failed(struct api *api, const char *ingress, uint64_t requests_count,
                       uint64_t failed_count);
/* Tells those who follow the protocol. */
void api_traced(struct api *api, const struct api_event *event);
/* When api_tick is due; BOOT_MS_NEVER: nothing waits. Look again after each step of the brain.
 * O(connections). */
boot_ms_t api_deadline(const struct api *api);
/* Watches are told what changed, traces end, requests that take too long are answered. */
void api_tick(struct api *api);
/* Sets the API's entries of `limits`. */
void api_measure_limits(const struct api *api, struct limits *limits);

/* ---- connections */

struct api_transport {
    void *context;
    bool local;   /* from this machine, by root */
    bool guarded; /* anybody may come in: each request must show an access */
    void (*write)(void *context,
                  struct bytes data); /* copies or queues; may not re-enter the api */
    size_t (*queued_bytes)(void *context);
    /* No api_connection_data while paused, but for what has been read already. */
    void (*pause)(void *context, bool paused);
    void (*close)(
        void *context); /* after what was written is out; api_connection_closed() follows later */
    /* At once, whatever is not out; api_connection_closed() comes now or later. */
    void (*abort)(void *context);
};

/* NULL at API_CONNECTIONS_MAX (the caller closes). `from_peer`: another agent passes a request on;
 * it is then answered here or not at all, never passed on again. */
struct api_connection *api_connection_new(struct api *api, const struct api_transport *transport,
                                          bool from_peer);
void api_connection_data(struct api_connection *connection, struct bytes data);
void api_connection_eof(struct api_connection *connection);
/* The transport's queue has drained. */
void api_connection_writable(struct api_connection *connection);
/* The transport is gone; frees. */
void api_connection_closed(struct api_connection *connection);

#endif
