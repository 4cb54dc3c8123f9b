/* Connections, requests and responses: what every request handler needs. */
#ifndef SHOAL_API_SERVER_SERVER_H
#define SHOAL_API_SERVER_SERVER_H

#include "api_internal.h"
#include "http1/framing.h"
#include "http1/names.h"
#include "model/load.h"

#define PATH_PARTS_MAX 12
/* A streaming response pauses when this much output is queued for a slow client. */
#define WRITE_AHEAD_BYTES ((size_t)256 << 10)
/* Limit for pipelined input that arrives during a request. Clients that exceed it are
 * disconnected. */
#define PIPELINE_BYTES_MAX ((size_t)4 << 20)
/* A request fails if the disk or a peer takes longer than this to respond. */
#define REQUEST_TIMEOUT_MS 30000

struct query {
    char *name;
    char *value;
};

/* The resource that a path under /api or /apis refers to. */
struct resource_path {
    const struct model_kind_info *kind;
    const char *namespace_name; /* "" for all namespaces or a cluster-scoped kind. */
    const char *name;           /* NULL for the whole collection. */
    const char *subresource;    /* NULL for the object itself. */
};

/* A parsed path under /api/VERSION or /apis/GROUP/VERSION, whether or not it is served.
 * Authorization and handlers both use it, so they cannot disagree. Missing parts are "". */
struct resource_url {
    const char *resource; /* For example "pods". If NULL, the other fields are unset. */
    const char *group, *version, *namespace_name, *name, *subresource;
};

/* The state of a request that makes more than one write, or builds its own response. */
struct write_chain {
    /* If set, a successful `write_submit` calls this function instead of responding. */
    void (*then)(struct api_connection *connection);
    bool has_written; /* The first write has succeeded. */
    json_t *response;
};

/* What one run of a request's handler has found. A restart clears it. */
struct attempt {
    bool charges_quota;      /* The write raises the usage of a ResourceQuota. */
    bool has_checked_fields; /* The client's unknown and duplicate fields have been reported. */
    bool is_admitted;        /* See admission/admit.h. */
    bool has_new_uid;        /* Admission has seen a new object, which must get `new_uid`. */
    uint8_t new_uid[16];
    bool is_harmful; /* See `respond_harm`. */
};

/* The request that a connection is processing. */
struct request {
    enum http1_method method;
    char *path; /* `parts` joined by slashes. */
    /* Decoded path segments. None is empty, "." or "..", or contains a slash or control
     * character. */
    char *parts[PATH_PARTS_MAX];
    size_t parts_count;
    /* For a proxy subresource, the rest of the URL as the client sent it, with its query. Otherwise
     * NULL. `fields` then holds the header lines that the pod may see. */
    char *tail;
    struct buf fields;
    bool resolved; /* The following fields, through `name`, are set. */
    struct resource_url url;
    const struct route *route; /* NULL for a resource or an unknown path. */
    bool other_method;         /* A route matches the path but not the method. */
    enum access_rule rule;
    const char *name; /* The segment that matches {name} in the route; may be NULL. */
    struct query *queries;
    size_t queries_count, queries_capacity;
    struct buf content_type, accept, user_agent, host;
    struct buf confirm;       /* MODEL_CONFIRM_HEADER (model/object/harm.h). */
    struct buf authorization; /* The Authorization header. */
    struct buf on_behalf;     /* The user of a request forwarded by a peer; otherwise empty. */
    struct buf upgrade, websocket_key;
    struct buf subprotocols;      /* The subprotocols that the client offers for `upgrade`. */
    struct buf as_user, as_group; /* Impersonation headers, from `kubectl --as`. */
    /* The object to name in error details. `kind` is NULL if there is none. */
    struct resource_path subject;
    struct definition *definition; /* Keeps the kind of a custom resource alive; may be NULL. */
    char *subject_name;            /* The name from the body, if the URL has none. */
    struct buf body;
    json_t *duplicates; /* Paths of the duplicate keys in the body; NULL until it is parsed. */
    bool too_large;
    const char *malformed; /* Why the URL is invalid, or NULL. */
    bool keep_alive;
    struct write_chain chain;
    bool fetched; /* The object was missing, and its coordinator has been asked for it. */
    bool fetched_definition; /* Likewise, for the definition of a custom resource. */
    bool relay_failed;       /* The node that should have handled the request did not respond. */
    bool skips_schema;       /* The write of a custom object has schemaValidation=Ignore. */
    struct attempt attempt;
    struct answers *answers; /* See answers.h; NULL until the request waits for one. */
    size_t held_bytes;       /* An estimate of the objects and answers that it holds meanwhile. */
    /* The time and the randomness for the values that the server puts into an object. Every attempt
     * must produce the same object, or webhooks would be asked about it without end. */
    wall_ms_t arrived_wall_ms;
    uint64_t seed;
};

/* State of a request that continues after its handler returns. `cancel` is called if the connection
 * closes before the request finishes. */
struct pending {
    void *state;
    void (*cancel)(void *state);
    void (*writable)(void *state); /* May be NULL. */
    /* If set by `route_headers`, receives the body in pieces. */
    void (*body)(void *state, struct bytes data);
    void (*body_end)(void *state);
    /* Receives all input after a protocol upgrade. */
    void (*input)(void *state, struct bytes data);
    bool times_out;           /* The request fails after REQUEST_TIMEOUT_MS. */
    void (*due)(void *state); /* Called at `due_boot_ms`; may be NULL. */
    boot_ms_t due_boot_ms;
};

/* What a connection is waiting for. See server/limits.c. */
enum phase {
    PHASE_IDLE,     /* Waiting for the next request. */
    PHASE_HEAD,     /* Waiting for the rest of the headers. */
    PHASE_BODY,     /* Waiting for the rest of the body. */
    PHASE_RESPONSE, /* Waiting for the server's response. */
};

struct api_connection {
    struct api *api;
    struct api_connection *next, **link;
    struct api_transport transport;
    bool from_peer;
    bool closing;
    bool busy;                 /* True from the end of a request to the end of its response. */
    bool chunked;              /* The current response uses chunked encoding. */
    bool in_parser;            /* True while `connection_feed` is running. */
    struct http1_framing body; /* Framing of the request body during PHASE_BODY. */
    struct request request;
    struct access_user user; /* The authenticated user. */
    bool impersonating;      /* True if the client is impersonating `user`. */
    struct buf waiting;      /* Input that arrived while busy. */
    struct buf warnings;     /* Warning headers for the response. */
    struct pending pending;
    boot_ms_t busy_since_boot_ms;
    enum phase phase;
    uint64_t received_bytes, written_bytes;
    /* When the client last made progress, and how many bytes had been transferred by then. */
    boot_ms_t checked_boot_ms;
    uint64_t checked_bytes;
};

/* ---- work.c */
/* A task that spans several event loop iterations. See server/work.c. */
struct work {
    TAILQ_ENTRY(work) link;
    void (*run)(void *state);
    void *state;
    bool waits;
};
/* Returns false once requests have used their time budget for this event loop iteration. */
bool work_has_budget(struct api *api);
/* Starts measuring an activity that has a budget of its own. */
void budget_start(struct api *api, struct budget *budget);
/* Charges the time since the start or the last charge, and returns it in microseconds. */
uint64_t budget_charge(struct api *api, struct budget *budget);
/* Schedules `work` for a later iteration. */
void work_later(struct api *api, struct work *work);
void work_cancel(struct api *api, struct work *work);
void work_tick(struct api *api);

/* ---- connections.c */
/* Parses the next buffered request, unless one is in progress. */
void connection_feed(struct api_connection *connection);
/* Closes the connection after flushing its output. */
void connection_close(struct api_connection *connection);
/* Stops or resumes reading from the client, unless `*state` shows that this is already done. */
void connection_pause_input(struct api_connection *connection, bool *state, bool paused);

/* ---- limits.c */
void limits_enter(struct api_connection *connection, enum phase phase);
/* Sends data to the client. All output goes through this function. */
void connection_send(struct api_connection *connection, struct bytes data);
/* Returns the time by which the client must make progress, or BOOT_MS_NEVER if the server is not
 * waiting for the client. */
boot_ms_t limits_due(const struct api_connection *connection);
/* Returns true if the client missed its deadline. */
bool limits_expired(struct api_connection *connection);
/* Returns the connection that uses the most memory if the total exceeds the limit, otherwise NULL.
 * O(connections). */
struct api_connection *limits_largest_connection(struct api *api);
/* Returns false if the connection's user has too many open requests. O(connections). */
bool limits_admit(const struct api_connection *connection);
/* Routes a complete request. That of a tenant waits while other work does, or while this iteration
 * of the event loop has no time left, because a handler can take 100 ms to run CEL rules. Other
 * requests wait only after they have used a second of the iteration. */
void limits_route(struct api_connection *connection);
/* Returns the nonzero ID of the tenant that a connection's requests count against, or 0 for a
 * cluster administrator. */
uint64_t limits_tenant(const struct api_connection *connection);
/* Estimates the memory of a parsed value, which may be NULL. */
size_t limits_json_bytes(json_t *value);

/* ---- request.c */
void request_clear(struct request *request);
/* Percent-decodes text (RFC 3986 2.1); in a query, '+' is a space. The caller frees the result,
 * which may contain any bytes and is followed by a NUL. */
char *percent_decode(const char *text, size_t size_bytes, bool query, size_t *ret_size_bytes);
/* Parses the path and query of a request line. */
void request_parse_target(struct request *request, const char *target);
void request_parse_path(struct request *request, const char *path, size_t size_bytes);
const char *request_query(const struct request *request, const char *name); /* NULL if absent. */
bool request_flag(const struct request *request, const char *name); /* Accepts true, True and 1. */

/* ---- respond.c */
void respond(struct api_connection *connection, int status, const char *content_type,
             struct bytes body);
void respond_header(struct api_connection *connection, const char *name,
                    const char *value); /* Call before `respond`. */
/* Both take ownership of `json`. The first responds in protobuf if the client prefers it and the
 * document has that form. */
void respond_json(struct api_connection *connection, int status, json_t *json);
void respond_json_as(struct api_connection *connection, int status, const char *content_type,
                     json_t *json);
/* Responds with a Kubernetes Status that names the request's object. Takes ownership of `causes`,
 * which may be NULL. */
void respond_failure(struct api_connection *connection, int status, const char *reason,
                     json_t *causes, const char *format, ...) __attribute__((format(printf, 5, 6)));
void respond_success(struct api_connection *connection); /* A Status with no details. */
void respond_error(struct api_connection *connection, enum error_code code, const char *message);
/* Responds with 404 in Kubernetes' wording: `deployments.apps "web" not found`. */
void respond_not_found(struct api_connection *connection, const struct model_kind_info *kind,
                       const char *name);
void respond_begin(struct api_connection *connection, int status,
                   const char *content_type); /* Starts a chunked response. */
void respond_chunk(struct api_connection *connection, struct bytes data);
/* Sends `json` as one line of a chunked response. Takes ownership of it. */
void respond_line(struct api_connection *connection, json_t *json);
void respond_end(struct api_connection *connection);
/* Sends raw bytes of a response produced elsewhere. The connection closes after that response. */
void respond_raw(struct api_connection *connection, struct bytes data);
void respond_raw_end(struct api_connection *connection);

/* ---- route.c */
/* Resolves the route once the headers are complete. May set `connection->pending.body` to stream
 * the body. */
void route_headers(struct api_connection *connection);
void route(struct api_connection *connection);

/* ---- body.c. A function that returns false or NULL has already sent an error response. */
void respond_issues(struct api_connection *connection, int status, const char *reason,
                    const struct model_issues *issues);
void respond_warning(struct api_connection *connection, const char *text);
/* Adds a warning whose text starts with a code from model/object/harm.h. */
void respond_harm(struct api_connection *connection, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns false if there is such a warning, and the client wants to ask its user first. Call it
 * before the request has any effect. */
bool respond_allows_harm(struct api_connection *connection);
void respond_warnings(struct api_connection *connection, const struct model_issues *issues);
struct preconditions {
    uint64_t hlc; /* 0 if there is no version precondition. */
    bool has_uid;
    uint8_t uid[16];
};
/* Parses the body as a single JSON, YAML or protobuf document. Returns a new reference. */
json_t *body_document(struct api_connection *connection);
/* Removes the field "shoal", which `present_object` adds. The server trusts that field, for example
 * to skip a conversion, so it must not come from a client or a webhook. Accepts NULL. */
void body_drop_marks(json_t *json);
/* Parses the body, JSON or protobuf, within the limits of model/schema/limits.h. Returns a new
 * reference, or NULL with `error`; it does not respond. */
json_t *body_json(struct api_connection *connection, struct error *error);
/* Fills in fields that clients omit because the URL implies them (client-go sends neither kind nor
 * apiVersion), and generates a name for generateName. */
void body_complete(const struct api_connection *connection, const struct resource_path *path,
                   json_t *json);
/* Checks that the completed document names the object in the URL. */
bool body_matches_url(struct api_connection *connection, const struct resource_path *path,
                      const json_t *json);
/* Applies defaults to `json` and validates it. */
bool body_check(struct api_connection *connection, const struct resource_path *path, json_t *json,
                struct model_object *ret_object);
/* Reads resourceVersion and uid from metadata or DeleteOptions preconditions. `json` may be
 * NULL. */
bool body_preconditions(struct api_connection *connection, const json_t *json,
                        struct preconditions *ret_preconditions);

/* ---- relay.c */
/* Forwards the request to another node and relays its response. After a 101 response, it also
 * relays all traffic in both directions. `who` describes the node in errors and must outlive the
 * request. */
void relay(struct api_connection *connection, uint64_t node, const char *who);
/* Like `relay`, for a request that may be repeated. If the node sends no response, this node runs
 * the request again with `relay_failed` set. */
void relay_or_restart(struct api_connection *connection, uint64_t node, const char *who);
uint64_t relay_self(struct api *api);

#endif
