/* Declarations shared by the files of this module. */
#ifndef SHOAL_API_INTERNAL_H
#define SHOAL_API_INTERNAL_H

#include <jansson.h>

#include "api/api.h"
#include "auth/roles.h"
#include "http1/framing.h"
#include "http1/names.h"
#include "model/kind.h"
#include "model/load.h"
#include "model/object/owner.h"
#include "model/object/selectors.h"
#include "read/journal.h"
#include "read/keyset.h"

#define PATH_PARTS_MAX 12
/* A streaming response pauses when this much output is queued for a slow client. */
#define WRITE_AHEAD_BYTES ((size_t)256 << 10)
/* Limit for pipelined input that arrives during a request. Clients that exceed it are
 * disconnected. */
#define PIPELINE_BYTES_MAX ((size_t)4 << 20)
/* A request fails if the disk or a peer takes longer than this to respond. */
#define REQUEST_TIMEOUT_MS 30000
/* Maximum ackTimeout. It must be shorter than REQUEST_TIMEOUT_MS. */
#define ACK_TIMEOUT_S_MAX 25

TAILQ_HEAD(watches, watch);
TAILQ_HEAD(works, work);

/* A task that spans several event loop iterations. See server/work.c. */
struct work {
    TAILQ_ENTRY(work) link;
    void (*run)(void *state);
    void *state;
    bool waits;
};

/* A cache of serialized objects that were recently sent to watches. */
#define WATCH_CACHE_COUNT 32
struct watch_cache {
    uint64_t changed; /* Revision of the journal entry; unique. */
    char *text;       /* NULL if the cache entry is unused. */
};

/* A dead member and its generation at the time. */
struct absent {
    uint64_t node, generation;
};

/* A pod whose eviction this node allowed under a PodDisruptionBudget. See
 * write/disruption_budgets.c. */
struct evicted {
    char pod_uid[MODEL_UID_TEXT_BYTES];
    boot_ms_t until_boot_ms; /* After this time, the pod counts as healthy again. */
};

/* All issued credentials, indexed by token hash. */
struct credentials {
    struct access_user *users;
    size_t count, capacity;
    bool known;   /* If false, the table is reloaded on the next lookup. */
    bool changed; /* Requests in progress must be authorized again. */
};

struct api {
    struct api_host host;
    struct api_connection *connections;
    size_t connections_count;
    struct watches watches;
    size_t watches_count;
    struct watch_cache watch_cache[WATCH_CACHE_COUNT];
    size_t watch_cache_next;
    struct event_ring *events;
    struct recorder *recorder;
    struct volumes_review *volumes_review;
    struct trace *traces;
    size_t traces_count;
    uint64_t generated_names_count; /* For metadata.generateName. */
    struct credentials credentials;
    struct journal *journal;
    struct wire_arena arena;    /* For temporary decoding. */
    uint64_t peer;              /* Identifies this run of the agent in revisions; 0 until known. */
    uint64_t services_revision; /* The journal has all Service changes up to this revision. */
    bool services_known;
    struct keyset endpoints; /* Key hashes of the existing Endpoints and EndpointSlices. */
    struct absent *absent;
    size_t absent_count, absent_capacity;
    struct evicted *evicted;
    size_t evicted_count, evicted_capacity;
    bool changed;              /* There are changes that watches have not received. */
    boot_ms_t watches_boot_ms; /* Earliest time to update the watches. */
    struct works work;
    uint64_t turn, turn_began_us; /* The loop iteration, and when work first ran in it. */
    json_t *rights;               /* Roles and bindings by key (auth/rbac.c); NULL until needed. */
};

struct query {
    char *name;
    char *value;
};

/* The resource that a path under /api or /apis refers to. */
struct resource_path {
    const struct model_kind_info *kind;
    const char *namespace_name; /* "" for all namespaces or a cluster-scoped kind. */
    const char *name;           /* NULL for the whole collection. */
    const char *subresource;    /* NULL if the cache entry is unused. */
};

/* A parsed path under /api/VERSION or /apis/GROUP/VERSION, whether or not it is served.
 * Authorization and handlers both use it, so they cannot disagree. Missing parts are "". */
struct resource_url {
    const char *resource; /* For example "pods". If NULL, the other fields are unset. */
    const char *group, *version, *namespace_name, *name, *subresource;
};

/* The request that a connection is processing. */
struct request {
    enum http1_method method;
    char *path; /* `parts` joined by slashes. */
    /* Decoded path segments. None is empty, "." or "..", or contains a slash or control
     * character. */
    char *parts[PATH_PARTS_MAX];
    size_t parts_count;
    bool resolved; /* The following fields, through `name`, are set. */
    struct resource_url url;
    const struct route *route; /* NULL for a resource or an unknown path. */
    bool other_method;         /* A route matches the path but not the method. */
    enum access_rule rule;
    const char *name; /* The segment that matches {name} in the route; may be NULL. */
    struct query *queries;
    size_t queries_count, queries_capacity;
    struct buf content_type, accept, user_agent;
    struct buf authorization; /* The Authorization header. */
    struct buf on_behalf;     /* The user of a request forwarded by a peer; otherwise empty. */
    struct buf upgrade, websocket_key;
    struct buf subprotocols;      /* Offered for the protocol in `upgrade`. */
    struct buf as_user, as_group; /* Impersonation headers, from `kubectl --as`. */
    /* The object to name in error details. `kind` is NULL if there is none. */
    struct resource_path subject;
    char *subject_name; /* The name from the body, if the URL has none. */
    struct buf body;
    bool too_large;
    const char *malformed; /* Why the URL is invalid, or NULL. */
    bool keep_alive;
};

/* State of a request that continues after its handler returns. `cancel` is called if the connection
 * closes before the request finishes. */
struct pending {
    void *state;
    void (*cancel)(void *state);
    void (*writable)(void *state);                /* May be NULL. */
    void (*body)(void *state, struct bytes data); /* Streams the body, if set in time. */
    void (*body_end)(void *state);
    /* Receives all input after a protocol upgrade. */
    void (*input)(void *state, struct bytes data);
    bool times_out;           /* The request fails after REQUEST_TIMEOUT_MS. */
    void (*due)(void *state); /* Called at `due_boot_ms`; may be NULL. */
    boot_ms_t due_boot_ms;
};

/* What a connection is waiting for. See server/limits.c. */
enum turn {
    TURN_IDLE,     /* The next request. */
    TURN_HEAD,     /* The rest of the headers. */
    TURN_BODY,     /* The rest of the body. */
    TURN_RESPONSE, /* The server's response. */
};

struct api_connection {
    struct api *api;
    struct api_connection *next, **link;
    struct api_transport transport;
    bool from_peer;
    bool closing;
    bool busy;                 /* True from the end of a request to the end of its response. */
    bool chunked;              /* The current response uses chunked encoding. */
    bool in_parser;            /* `connection_feed` is on the stack. */
    struct http1_framing body; /* Framing of the request body during TURN_BODY. */
    struct request request;
    struct access_user user; /* The authenticated user. */
    bool impersonating;      /* `user` is impersonated by the client. */
    struct buf waiting;      /* Input that arrived while busy. */
    struct buf warnings;     /* Warning headers for the response. */
    struct pending pending;
    boot_ms_t busy_since_boot_ms;
    enum turn turn;
    uint64_t received_bytes, written_bytes;
    boot_ms_t checked_boot_ms; /* Time and byte count of the client's last progress. */
    uint64_t checked_bytes;
};

/* ---- server/connections.c */
/* Parses the next buffered request, unless one is in progress. */
void connection_feed(struct api_connection *connection);
/* Closes the connection after flushing its output. */
void connection_close(struct api_connection *connection);

/* ---- server/limits.c */
void limits_enter(struct api_connection *connection, enum turn turn);
/* Sends data to the client. All output goes through this function. */
void connection_send(struct api_connection *connection, struct bytes data);
/* Returns the client's deadline for progress, or BOOT_MS_NEVER if the server is not waiting for
 * it. */
boot_ms_t limits_due(const struct api_connection *connection);
/* Returns true if the client missed its deadline. */
bool limits_expired(struct api_connection *connection);
/* Returns the connection that uses the most memory if the total exceeds the limit, otherwise NULL.
 * O(connections). */
struct api_connection *limits_largest_connection(struct api *api);
/* Returns false if the connection's user has too many open requests. O(connections). */
bool limits_admit(const struct api_connection *connection);

/* ---- server/request.c */
void request_clear(struct request *request);
void request_parse_path(struct request *request, const char *path, size_t size_bytes);
void request_parse_query(struct request *request, const char *query, size_t size_bytes);
const char *request_query(const struct request *request, const char *name); /* NULL if absent. */
bool request_flag(const struct request *request, const char *name); /* Accepts true, True and 1. */

/* ---- server/respond.c */
void respond(struct api_connection *connection, int status, const char *content_type,
             struct bytes body);
void respond_header(struct api_connection *connection, const char *name,
                    const char *value); /* Call before `respond`. */
/* Takes ownership of `json`. */
void respond_json(struct api_connection *connection, int status, json_t *json);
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
void respond_end(struct api_connection *connection);
/* Sends raw bytes of a response produced elsewhere. The connection closes after that response. */
void respond_raw(struct api_connection *connection, struct bytes data);
void respond_raw_end(struct api_connection *connection);

/* ---- server/route.c */
/* Resolves the route once the headers are complete. May set `connection->pending.body` to stream
 * the body. */
void route_headers(struct api_connection *connection);
void route(struct api_connection *connection);

/* ---- read/objects.c: validation errors and warnings */
void respond_issues(struct api_connection *connection, int status, const char *reason,
                    const struct model_issues *issues);
void respond_warning(struct api_connection *connection, const char *text);
void respond_warnings(struct api_connection *connection, const struct model_issues *issues);

/* ---- write/limit_ranges.c */
/* Applies the defaults of the namespace's LimitRanges to a document before validation. */
void limitranges_complete(struct api *api, const struct resource_path *path, json_t *json);
/* Checks the object against the LimitRanges. Sends an error response and returns false if it
 * fails. */
bool limitranges_allow(struct api_connection *connection, const struct model_object *object);

/* ---- write/quotas.c */
/* Checks the object against the ResourceQuotas of its namespace. Sends an error response and
 * returns false if it does not fit. */
bool quotas_allow(struct api_connection *connection, const char *key,
                  const struct model_object *object);
json_t *quota_status(struct api *api, const struct core_object *object);

/* ---- write/disruption_budgets.c */
json_t *budget_status(struct api *api, const struct core_object *object);

/* ---- write/admission.c: runs the admission checks. Sends an error response and returns false on
 * denial. */
bool admission_allows(struct api_connection *connection, const char *key,
                      const struct model_object *object);

/* ---- write/ack.c: parses the ack parameters. A timeout of 0 selects the default. Sends an error
 * response and returns false if they are invalid. */
bool ack_parse(struct api_connection *connection, enum core_ack *ret_ack, uint32_t *ret_timeout_ms);

/* ---- Request handlers */
void objects_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- server/body.c. A function that returns false or NULL has already sent an error response. */
struct preconditions {
    uint64_t hlc; /* 0 if there is no version precondition. */
    bool has_uid;
    uint8_t uid[16];
};
/* Parses the body as a single JSON, YAML or protobuf document. Returns a new reference. */
json_t *body_document(struct api_connection *connection);
/* Parses the body, JSON or protobuf, within the limits of model/schema/limits.h. Returns a new
 * reference, or NULL with `error`; it does not respond. */
json_t *body_json(const struct api_connection *connection, struct error *error);
/* Fills in fields that clients omit because the URL implies them (client-go sends neither kind nor
 * apiVersion), and generates a name for generateName. */
void body_complete(struct api *api, const struct resource_path *path, json_t *json);
/* Applies defaults to `json` and validates it. */
bool body_check(struct api_connection *connection, const struct resource_path *path, json_t *json,
                struct model_object *ret_object);
/* Reads resourceVersion and uid from metadata or DeleteOptions preconditions. `json` may be
 * NULL. */
bool body_preconditions(struct api_connection *connection, const json_t *json,
                        struct preconditions *ret_preconditions);

/* ---- write/write.c */
/* Copies dryRun and ack from the URL into `request`. Sends an error response and returns false if
 * they are invalid. */
bool write_begin(struct api_connection *connection, const struct model_kind_info *kind,
                 struct core_request *request);
/* Submits the write and responds with the object. If `present` is not NULL, it takes ownership of
 * the object and returns the response body. */
void write_submit(struct api_connection *connection, const struct model_kind_info *kind,
                  const struct core_request *request, json_t *(*present)(json_t *object));
/* Validates the document and stores its preconditions in `request`, which then points into
 * `preconditions`. Sends an error response and returns false on failure. This is the first half of
 * `write_document`. */
bool write_check(struct api_connection *connection, const struct resource_path *path, json_t *json,
                 struct core_request *request, struct preconditions *preconditions,
                 struct model_object *ret_object);
/* Runs admission and submits the write. This is the second half of `write_document`. */
void write_checked(struct api_connection *connection, const struct resource_path *path,
                   const struct model_object *object, struct core_request *request,
                   json_t *(*present)(json_t *object));
/* Validates and writes the document. `request` must have its verb set and have been passed to
 * `write_begin`. */
void write_document(struct api_connection *connection, const struct resource_path *path,
                    json_t *json, struct core_request *request, json_t *(*present)(json_t *object));
void write_object(struct api_connection *connection, const struct resource_path *path,
                  enum core_verb verb);
/* Returns a new reference to the stored object at `path`, as clients see it. Sends an error
 * response and returns NULL on failure. */
json_t *write_current(struct api_connection *connection, const struct resource_path *path);
bool write_patch(struct api_connection *connection, json_t **document,
                 const struct model_schema_object *schema);
void patch_object(struct api_connection *connection, const struct resource_path *path);
void delete_object(struct api_connection *connection, const struct resource_path *path);
void scale_handle(struct api_connection *connection, const struct resource_path *path);
json_t *object_find(struct api *api, const struct resource_path *path); /* NULL if not found. */
/* Returns a new reference to the object as stored, plus its resourceVersion, or NULL if not
 * found. */
json_t *object_stored(struct api *api, const char *key);

/* ---- read/computed_fields.c: fields that the server adds when it returns an object, such as a
 * pod's node */
/* Removes server-computed fields from `json`, the replacement for the object at `path`, so that
 * clients can write back what they read. */
void computed_fields_remove(struct api *api, const struct resource_path *path, json_t *json);
/* Adds the computed fields of the current object to `json`, the result of a proposed write. */
void computed_fields_add(struct api *api, const struct resource_path *path, json_t *json);

/* ---- write/apply.c */
void apply_object(struct api_connection *connection, const struct resource_path *path);
/* Updates managedFields in `object` for the fields that differ from the stored object. `document`
 * is the client's unvalidated input. */
void managed_update(struct api_connection *connection, const struct resource_path *path,
                    const json_t *document, struct model_object *object);

/* ---- read/view.c */
struct view {
    const struct model_kind_info *kind;
    struct model_query query;
    bool table;      /* Return Table rows instead of objects. */
    bool objects;    /* Include whole objects in the rows. */
    bool no_objects; /* Omit even the metadata from the rows. */
    /* The client's older API version, or NULL for the current one. */
    const struct model_legacy_version *old_version;
};
/* Parses the request's selectors and output format. Sends an error response and returns false if
 * they are invalid. */
bool view_parse(struct api_connection *connection, const struct model_kind_info *kind,
                struct view *ret_view);
void view_fini(struct view *view);
/* Returns the older API version in the URL, or NULL if the URL uses the current one. */
const struct model_legacy_version *view_old_version(const struct request *request,
                                                    const struct model_kind_info *kind);
/* Converts `item` to that version. Consumes one reference to `item`, which may be shared. */
json_t *view_in_version(const struct model_legacy_version *old_version, json_t *item);
json_t *view_columns(const struct view *view);
/* Format `item` as a list element, or as a standalone response or event. Both take ownership of
 * it. */
json_t *view_item(const struct view *view, struct api *api, json_t *item);
json_t *view_standalone(const struct view *view, struct api *api, json_t *item, bool columns);

/* Narrows `path` to a single object if the field selector names one. */
void view_narrow(const struct view *view, struct resource_path *path);

/* ---- server/work.c */
/* Returns false once requests have used their time budget for this event loop iteration. */
bool work_has_budget(struct api *api);
/* Starts a new time budget within the current iteration. */
void work_reset_budget(struct api *api);
/* Schedules `work` for a later iteration. */
void work_later(struct api *api, struct work *work);
void work_cancel(struct api *api, struct work *work);
void work_tick(struct api *api);

/* ---- read/list.c: iteration over the objects at a path */
/* A list position. Iteration resumes after the last key, even if that object was deleted. A zeroed
 * cursor starts at the beginning. */
struct list_cursor {
    unsigned part; /* Index of the source in a composite list, 0 to 9. */
    char after[MODEL_KEY_TEXT_BYTES_MAX];
};
/* Receives ownership of `item`, which is NULL for a scanned object that is not part of the list.
 * Returns false to pause; the list then resumes with the same item. */
typedef bool (*list_item)(void *context, json_t *item);
/* Returns false if `add` paused the iteration, and leaves the position in `*cursor`. */
bool list_each(struct api *api, const struct resource_path *path, struct list_cursor *cursor,
               list_item add, void *context);
/* Visits the stored objects of a kind, as clients see them. */
bool objects_each(struct api *api, const struct model_kind_info *kind, const char *namespace_name,
                  struct list_cursor *cursor, list_item add, void *context);
/* Responds with the list, or starts a watch. */
void list_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- read/watch.c */
/* Takes ownership of the contents of `view`. */
void watch_handle(struct api_connection *connection, const struct resource_path *path,
                  const struct view *view);
void watches_tick(struct api *api);
boot_ms_t watches_deadline(const struct api *api);

/* ---- read/changes.c. JSON results are new references. */
/* Returns the revision for a list or bookmark created now. */
uint64_t revision_now(struct api *api);
uint64_t revision_peer(struct api *api);
json_t *revision_json(uint64_t revision);
json_t *revision_of_object(struct api *api, const struct core_object *object);
/* Records a change to `key`. For a deletion, `last` is the final state from EFFECT_NOTIFY. */
struct journal_entry *change_note(struct api *api, const char *key, enum effect_change change,
                                  struct bytes last);
/* Returns the final state of the deleted object at `path`. Never returns NULL. */
json_t *change_last_state(struct api *api, const struct resource_path *path,
                          const struct journal_entry *entry);

void net_handle(struct api_connection *connection);
void leave_check(struct api_connection *connection);
void leave_handle(struct api_connection *connection);
void leases_handle(struct api_connection *connection);
void roster_reset_handle(struct api_connection *connection);
void logs_handle(struct api_connection *connection, const struct resource_path *path);
/* Serves the logs of a deleted pod that ran on this node. */
void logs_serve_terminated(struct api_connection *connection, const struct resource_path *path);
/* streams/logs_terminated.c: finds a node that kept the logs of a deleted pod with this name, and
 * serves them. */
void logs_find_terminated(struct api_connection *connection, const struct resource_path *path);
void logs_terminated_handle(struct api_connection *connection);
void exec_handle(struct api_connection *connection, const struct resource_path *path);
/* Adds a running pod's ephemeral containers to its spec. */
void ephemeral_show(const struct wire_assignment *assignment, json_t *spec);
void ephemeral_handle(struct api_connection *connection, const struct resource_path *path);
void attach_handle(struct api_connection *connection, const struct resource_path *path);
void portforward_handle(struct api_connection *connection, const struct resource_path *path);
/* Sends the error response for a pod that does not exist or is not assigned to a node. */
void pods_reject_unscheduled(struct api_connection *connection, const struct resource_path *path,
                             const char *consequence);
void images_list(struct api_connection *connection);
void images_load_begin(struct api_connection *connection);
void images_pull(struct api_connection *connection);
/* Remove the image named in the request, or all unused images. */
void images_remove(struct api_connection *connection);
void images_remove_unused(struct api_connection *connection);
void blobs_handle(struct api_connection *connection);
void gossip_handle(struct api_connection *connection);
/* Serve the Events of all live nodes, or of this node only. */
void events_read(struct api_connection *connection, const struct resource_path *path);
void events_local(struct api_connection *connection);
void trace_handle(struct api_connection *connection);
void traces_tick(struct api *api);
boot_ms_t traces_deadline(const struct api *api);
/* Forwards the request to another node and relays its response. After a 101 response, it also
 * relays all traffic in both directions. `who` describes the node in errors and must outlive the
 * request. */
void relay(struct api_connection *connection, uint64_t node, const char *who);
uint64_t relay_self(struct api *api);
void keys_list(struct api_connection *connection);
void keys_step(struct api_connection *connection);
void bans_list(struct api_connection *connection);
void bans_put(struct api_connection *connection);
void bans_delete(struct api_connection *connection);
void metrics_handle(struct api_connection *connection);
/* ---- metrics/ingress_requests.c: Ingress request statistics for all nodes, or for this node */
void requests_list(struct api_connection *connection);
void requests_local(struct api_connection *connection);
/* ---- volumes/disk_usage.c: PVC volumes on all nodes, or on this node */
void volumes_list(struct api_connection *connection);
void volumes_local(struct api_connection *connection);
/* ---- metrics/usage.c: resource usage of this node's pods, or of all pods */
void usage_handle(struct api_connection *connection);
void usage_all_handle(struct api_connection *connection);
void history_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- read/plan.c */
void plan_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- read/why.c */
void why_handle(struct api_connection *connection, const struct resource_path *path);
void backup_handle(struct api_connection *connection);
void health_handle(struct api_connection *connection);
void version_handle(struct api_connection *connection);
void core_versions_handle(struct api_connection *connection);
void groups_handle(struct api_connection *connection);
void group_handle(struct api_connection *connection);
void resources_handle(struct api_connection *connection);
void openapi_handle(struct api_connection *connection);
void openapi_v3_list(struct api_connection *connection);
void openapi_v3_document(struct api_connection *connection);

/* ---- admin/reseal.c: the next step in rotating the data key */
enum reseal_step {
    RESEAL_DONE,
    RESEAL_INSTALL, /* Install the new key `ret_key`. */
    RESEAL_WAIT,    /* Nodes or Secret writes are pending; call again. */
    RESEAL_REMOVE,  /* Remove `ret_key`, which is no longer used. */
};
enum reseal_step reseal_next(struct api *api, struct wire_ring_key *ret_key);

#endif
