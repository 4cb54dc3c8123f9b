/* A request and its response, as values: what every handler needs.
 *
 * A handler either fills in the response, or says what it waits for and returns. Neither sends
 * anything. Both put the request on the ready queue, from which server/driver.c takes it after the
 * handler or callback has returned. A request therefore stays valid until then. */
#ifndef SHOAL_API_REQUEST_REQUEST_H
#define SHOAL_API_REQUEST_REQUEST_H

#include "base/status/cause.h"
#include "http1/framing.h"
#include "http1/names.h"
#include "model/load.h"
#include "src/api/api_internal.h"
#include "src/api/request/values.h"

#define PATH_PARTS_MAX 12
/* A streaming response pauses when this much output is queued for a slow client. */
#define WRITE_AHEAD_BYTES ((size_t)256 << 10)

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

/* Who sent a request, as far as its transport can tell. See `struct api_transport`. */
struct api_client {
    bool local, needs_auth;
    bool from_peer; /* Another agent, whose requests are never forwarded a second time. */
    struct address address;
    size_t (*queued_bytes)(void *context); /* NULL for a request within this process. */
    void *context;
};

/* The WebSocket messages in which a response is sent. */
enum message_format { MESSAGES_NONE, MESSAGES_TEXT, MESSAGES_BINARY, MESSAGES_BASE64 };

/* What a handler has produced, and the server has not sent yet. */
struct api_response {
    int status;               /* 0 until it is known, and for a raw response. */
    const char *content_type; /* Static. */
    struct buf headers;       /* Further header lines, such as warnings. */
    struct buf raw;           /* Bytes that are sent as they are, before those of `body`. */
    struct buf body;          /* In the chunked coding if `is_chunked`, without the final chunk. */
    bool is_harmful;          /* See `respond_harm`. */
    bool is_chunked;          /* The body is sent in pieces, as it is produced. */
    bool is_truncated;        /* A chunked body ends without its final chunk. */
    bool is_aborted;          /* The client is disconnected at once. */
    enum message_format messages; /* If set, each chunk is a message. See upgrade.h. */
};

/* How the server continues a request whose handler has returned without a complete response. Each
 * function may be NULL. None is called once the response is complete, except for `release`. */
struct pending {
    void *state; /* See `request_suspend`. */
    /* Frees what `state` holds and stops what it started. Called when the request ends for any
     * reason, or restarts. */
    void (*release)(void *state);
    /* A stream that is generated: appends a piece to the response. Returns true if it has more, and
     * false if it is complete or waits for something, which then calls `request_produce`. The
     * server calls it in time slices, and only while the client keeps up. */
    bool (*produce)(void *state);
    /* A stream that is forwarded: stops its source while the client is behind, and resumes it. */
    void (*pause)(void *state, bool paused);
    /* If set by a route's `begin`, receives the body in pieces. */
    void (*body)(void *state, struct bytes data);
    void (*body_end)(void *state);
    /* Receives all input after a protocol upgrade. */
    void (*input)(void *state, struct bytes data);
    bool times_out;           /* The request fails after REQUEST_TIMEOUT_MS. */
    void (*due)(void *state); /* Called at `due_boot_ms`. */
    boot_ms_t due_boot_ms;
};

/* A task that spans several event loop iterations. See time_slices.c. */
struct work {
    TAILQ_ENTRY(work) link;
    void (*run)(void *state);
    void *state;
    bool waits;
};

/* lifecycle.c has the table of transitions. */
enum request_state {
    REQUEST_RECEIVING, /* Its creator is still filling it in. */
    REQUEST_QUEUED,    /* It waits for the server to call its handler. */
    REQUEST_RUNNING,
    REQUEST_RESPONDED, /* The response is complete or aborted. The server has yet to take it. */
    REQUEST_ENDED,     /* It is empty, and exists only until its callbacks have come. */
};

struct api_request {
    struct api *api;
    enum request_state state;
    LIST_ENTRY(api_request) link;        /* In `api->requests`, until it has ended. */
    TAILQ_ENTRY(api_request) ready_link; /* In `api->ready`, if `is_ready`. */
    bool is_ready;
    uint8_t postponed_count; /* Busy iterations that it has let pass since it last ran. */
    size_t awaited_count;    /* Calls of `request_await` without their `request_resume`. */
    /* The connection to which the server sends the response. If it is NULL, the server calls
     * `on_response` with the complete response instead, and then ends the request. */
    struct api_connection *connection;
    void (*on_response)(void *user, const struct api_request *request);
    void *on_response_user;
    boot_ms_t began_boot_ms;
    struct pending pending;
    struct work work;   /* See `request_yield`. */
    bool has_more;      /* `pending.produce` is to be called. */
    bool pauses_source; /* `pending.pause` has stopped the source. */
    bool pauses_input;
    struct api_response response;

    struct api_client client;
    uint64_t credentials_generation; /* The API's, when the user was last authenticated. */
    struct access_user user;         /* The authenticated user. */
    bool impersonating;              /* True if the client is impersonating `user`. */
    struct access_user caller; /* `user`, before impersonation or ?asEditorOf has changed it. */
    struct error token_error;  /* Why a token of the identity provider was rejected. */
    bool lacks_permission;     /* A handler has denied what the URL alone allowed. */
    struct audit *audit;       /* See audit/record.h; NULL if the request is not audited. */
    struct {
        char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
        unsigned usage;
        json_t *host_ports; /* The set of those to grant, or NULL. */
    } trust;                /* What a Namespace must record first; see auth/trust.h. */
    enum http1_method method;
    char *target; /* The path and query as the client sent them; NULL without a connection. */
    char *path;   /* `parts` joined by slashes. */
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
    const char *unparsed_query; /* The rest of `target`, or NULL. See `request_finish_query`. */
    struct buf content_type, accept, if_none_match, user_agent, host;
    struct buf confirm;       /* MODEL_CONFIRM_HEADER (model/object/harm.h). */
    struct buf authorization; /* The Authorization header. */
    struct buf peer_groups;   /* The groups of `on_behalf`, escaped and separated by commas. */
    struct buf on_behalf;     /* The user of a request forwarded by a peer; otherwise empty. */
    struct buf creators;      /* The creators of the user `on_behalf`. See auth/token_creators.h. */
    struct buf unconfirmed;   /* Not empty if the peer has not confirmed that user's access. */
    struct buf forwarded_for; /* X-Forwarded-For, which the API proxy sets. */
    struct buf audit_id;      /* The Audit-ID of the request's audit records, if it has any. */
    struct buf upgrade, websocket_key;
    struct buf subprotocols;            /* The subprotocols that the client offers for `upgrade`. */
    struct websocket_reader *websocket; /* NULL unless the connection has become a WebSocket. */
    struct buf as_user, as_group;       /* Impersonation headers, from `kubectl --as`. */
    /* The object to name in error details. `kind` is NULL if there is none. */
    struct resource_path subject;
    struct definition *definition; /* Keeps the kind of a custom resource alive; may be NULL. */
    char *subject_name;            /* The name from the body, if the URL has none. */
    struct buf body;
    json_t *duplicates; /* Paths of the duplicate keys in the body; NULL until it is parsed. */
    bool too_large;
    const char *malformed; /* Why the URL is invalid, or NULL. */
    bool keep_alive;
    bool fetched;              /* The object has been fetched from its coordinator. */
    bool is_cached;            /* The cache of an unreplicated kind has what the request reads. */
    bool fetched_definition;   /* The definition of the custom resource has been fetched. */
    struct write *write;       /* See write/stages.h; NULL if it is not writing. */
    size_t held_bytes;         /* An estimate of the objects that it holds while it waits. */
    wall_ms_t arrived_wall_ms; /* The time that the server puts into the object of a write. */
};

/* ---- lifecycle.c */
/* Creates a request for the caller to fill in and pass to `request_start`. The server frees it. */
struct api_request *request_new(struct api *api, const struct api_client *client);
/* Asks the server to handle a request that has been received in full. */
void request_start(struct api_request *request);
/* Asks the server to route the request again. Its timeout keeps running. A write resumes. Any other
 * handler starts over, and must have had no effect. */
void request_restart(struct api_request *request);
/* Returns true from `request_start` until the response is complete. */
bool request_is_running(const struct api_request *request);
/* Returns a zeroed state of this size, which the request owns and passes to the functions of
 * `pending`. An earlier state is released first. */
void *request_suspend(struct api_request *request, size_t state_bytes, struct pending pending);
/* Calls `run` with the request's state in a later slice, unless it has a response by then. */
void request_yield(struct api_request *request, void (*run)(void *state));
/* Asks the server to call `pending.produce`. */
void request_produce(struct api_request *request);
/* Waits for a callback that cannot be canceled, and that may come after the request has ended.
 * Returns `request`, which the callback must pass to `request_resume`. */
struct api_request *request_await(struct api_request *request, bool times_out);
/* Returns the request, or NULL if it has timed out or its client has left. */
struct api_request *request_resume(struct api_request *request);
/* Stops or resumes reading from the client. */
void request_pause_input(struct api_request *request, bool paused);
/* The remaining functions are for respond.c and the server. The first puts the request on the ready
 * queue, and the second also does that. */
void request_make_ready(struct api_request *request);
void request_enter(struct api_request *request, enum request_state state);
/* Releases the handler's state, and cancels what it has scheduled. */
void request_drop_pending(struct api_request *request);
/* Frees the request, or only empties it while callbacks are awaited. */
void request_free(struct api_request *request);

/* ---- time_slices.c */
/* Returns false once requests have used their time budget for this event loop iteration. */
bool work_has_budget(struct api *api);
/* Uses up that budget. */
void work_end_iteration(struct api *api);
/* Starts measuring an activity that has a budget of its own. */
void budget_start(struct api *api, struct budget *budget);
/* Charges the time since the start or the last charge, and returns it in microseconds. */
uint64_t budget_charge(struct api *api, struct budget *budget);
/* Schedules `work` for a later iteration. */
void work_later(struct api *api, struct work *work);
void work_cancel(struct api *api, struct work *work);
/* Runs the oldest task. Returns false if there is none, or no time for it. */
bool work_run_next(struct api *api);

/* ---- request.c */
/* Estimates the memory of a parsed value, which may be NULL. */
size_t request_json_bytes(json_t *value);
/* Frees what was parsed, and the response. */
void request_clear(struct api_request *request);
/* Parses the path and query of a request line. */
void request_parse_target(struct api_request *request, const char *target);
/* Of a client that needs a token, only the first parameters are parsed until this call. */
void request_finish_query(struct api_request *request);
void request_parse_path(struct api_request *request, const char *path, size_t size_bytes);
/* Returns NULL if the parameter is absent. */
const char *request_query(const struct api_request *request, const char *name);
/* Returns the value of a query parameter, or "" if it is absent. */
const char *request_query_text(const struct api_request *request, const char *name);
/* Adds a parameter, which takes precedence over those of the same name. */
void request_override_query(struct api_request *request, const char *name, const char *value);
/* As in Kubernetes, a parameter that is present is true unless it is "false" or "0". */
bool request_flag(const struct api_request *request, const char *name);
/* Accepts only "true" and "1". For Shoal's own parameters that waive a safeguard. */
bool request_strict_flag(const struct api_request *request, const char *name);

enum upgrade_kind { UPGRADE_NONE, UPGRADE_WEBSOCKET, UPGRADE_SPDY };
enum upgrade_kind upgrade_kind(const struct api_request *request);
/* Returns the older API version in the URL, or NULL if the URL uses the current one. */
const struct model_legacy_version *view_old_version(const struct api_request *request,
                                                    const struct model_kind_info *kind);
/* Returns the nonzero ID of the tenant that a request counts against, or 0 for a cluster
 * administrator. */
uint64_t access_tenant(const struct api_request *request);

/* ---- respond.c. Once the response is complete, these functions have no effect. `content_type`
 * must be static. */
void respond(struct api_request *request, int status, const char *content_type, struct bytes body);
/* The same without a copy. Takes ownership of `body`. */
void respond_buf(struct api_request *request, int status, const char *content_type,
                 struct buf *body);
/* Call it before the status is set. */
void respond_header(struct api_request *request, const char *name, const char *value);
/* Both take ownership of `json`. The first responds in protobuf if the client prefers it and the
 * document has that form. */
void respond_json(struct api_request *request, int status, json_t *json);
void respond_json_as(struct api_request *request, int status, const char *content_type,
                     json_t *json);
/* Responds with a Kubernetes Status that names the request's object. Takes ownership of `causes`,
 * which may be NULL. */
void respond_failure(struct api_request *request, int status, const char *reason, json_t *causes,
                     const char *format, ...) __attribute__((format(printf, 5, 6)));
void respond_success(struct api_request *request); /* A Status with no details. */
void respond_error(struct api_request *request, enum error_code code, const char *message);
/* The same for an error that has been filled. It passes the cause on to the client. */
void respond_with_error(struct api_request *request, const struct error *error);
/* Tells the client what the response means, unless `cause` is CAUSE_NONE. Call it before the status
 * is set. */
void respond_cause(struct api_request *request, enum cause cause);
/* Responds with 404 in Kubernetes' wording: `deployments.apps "web" not found`. */
void respond_not_found(struct api_request *request, const struct model_kind_info *kind,
                       const char *name);
/* Starts a chunked response. */
void respond_begin(struct api_request *request, int status, const char *content_type);
void respond_chunk(struct api_request *request, struct bytes data); /* Ignores empty data. */
/* Sends `json` as one line of a chunked response. Takes ownership of it. */
void respond_line(struct api_request *request, json_t *json);
void respond_end(struct api_request *request);
/* Sends raw bytes of a response produced elsewhere. The connection closes after that response. */
void respond_raw(struct api_request *request, struct bytes data);
/* Ends a raw response, or cuts off a chunked one so that the client sees that it is incomplete. */
void respond_raw_end(struct api_request *request);
/* Disconnects the client, and discards what it has not read. */
void respond_abort(struct api_request *request);

/* Returns true if the client is so far behind that a stream must wait. */
bool respond_is_full(const struct api_request *request);

/* ---- body.c. A function that returns false or NULL has responded with an error. */
void respond_issues(struct api_request *request, int status, const char *reason,
                    const struct model_issues *issues);
void respond_warning(struct api_request *request, const char *text);
/* Adds a warning whose text starts with a code from model/object/harm.h. */
void respond_harm(struct api_request *request, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns false if there is such a warning, and the client wants to ask its user first. Call it
 * before the request has any effect. */
bool respond_allows_harm(struct api_request *request);
void respond_warnings(struct api_request *request, const struct model_issues *issues);
struct preconditions {
    uint64_t hlc; /* 0 if there is no version precondition. */
    bool has_uid;
    uint8_t uid[16];
};
/* Parses the body as a single JSON, YAML or protobuf document. Returns a new reference. */
json_t *body_document(struct api_request *request);
/* Removes the field "shoal", which `present_object` adds. The server trusts that field, for example
 * to skip a conversion, so it must not come from a client or a webhook. Accepts NULL. */
void body_drop_marks(json_t *json);
/* Parses the body, JSON or protobuf, within the limits of model/schema/limits.h. Returns a new
 * reference, or NULL with `error`; it does not respond. */
json_t *body_json(struct api_request *request, struct error *error);
/* Reads resourceVersion and uid from metadata or DeleteOptions preconditions. `json` may be
 * NULL. */
bool body_preconditions(struct api_request *request, const json_t *json,
                        struct preconditions *ret_preconditions);

/* ---- relay.c */
/* Forwards the request to another node and relays its response. After a 101 response, it also
 * relays all traffic in both directions. `who` describes the node in errors and must outlive the
 * request. */
void relay(struct api_request *request, uint64_t node, const char *who);
/* Like `relay`, but calls `request_restart` if this node cannot connect to the other one. With
 * `may_repeat`, it also does so if that node may have received the request, but sends no response.
 * If that node responds with RELAY_STATUS_UNCONFIRMED, it calls `on_unconfirmed` instead. */
void relay_or_restart(struct api_request *request, uint64_t node, const char *who, bool may_repeat,
                      void (*on_unconfirmed)(struct api_request *request));
/* A forwarded write had no effect, because its origin must first confirm the user's access. */
#define RELAY_STATUS_UNCONFIRMED 421
/* Like `relay`, but the response ends when the node is declared dead. If the node sends no
 * response, this node calls `fall_back`. Returns false, and does nothing, if the node is not live
 * or the request has been forwarded before. */
bool relay_while_live(struct api_request *request, uint64_t node,
                      void (*fall_back)(struct api_request *request));

#endif
