/* What the rooms of this module share. */
#ifndef SHOAL_API_INTERNAL_H
#define SHOAL_API_INTERNAL_H

#include <jansson.h>

#include "api/api.h"
#include "journal.h"
#include "keyset.h"
#include "permits.h"
#include "proxy/framing.h"
#include "proxy/words.h"
#include "spec/kind.h"
#include "spec/load.h"
#include "spec/owner.h"
#include "spec/query.h"

#define PATH_PARTS_MAX 12
/* A slow reader of a long answer: no more is produced above this. */
#define WRITE_AHEAD_BYTES ((size_t)256 << 10)
/* Bytes that arrive while a request is being answered wait here (pipelining); beyond, the client is
 * cut off. */
#define PIPELINE_BYTES_MAX ((size_t)4 << 20)
/* An answer of the disk or of a peer that takes longer is a failure to report. */
#define REQUEST_TIMEOUT_MS 30000
/* ackTimeout, in seconds: within that. */
#define ACK_TIMEOUT_S_MAX 25

TAILQ_HEAD(watches, watch);
TAILQ_HEAD(works, work);

/* What is done over several turns of the agent's loop, see work.c. */
struct work {
    TAILQ_ENTRY(work) link;
    void (*run)(void *state);
    void *state;
    bool waits;
};

/* Objects that watches were told lately, as text. */
#define SHOWN_COUNT 32
struct shown {
    uint64_t changed; /* of the journal's entry: no two have the same */
    char *text;       /* NULL: none */
};

/* A member that is dead, and in which of its lives. */
struct absent {
    uint64_t node, generation;
};

/* A pod whose eviction a PodDisruptionBudget allowed here, see budgets.c. */
struct evicted {
    char pod_uid[SPEC_UID_TEXT_BYTES];
    boot_ms_t until_boot_ms; /* then it counts again */
};

/* All that were given out, by hash. */
struct accesses {
    struct access_user *users;
    size_t count, capacity;
    bool known;   /* else they are read again when one is needed */
    bool changed; /* requests under way are looked at again */
};

struct api {
    struct api_host host;
    struct api_connection *connections;
    size_t connections_count;
    struct watches watches;
    size_t watches_count;
    struct shown shown[SHOWN_COUNT];
    size_t shown_next;
    struct event_ring *events;
    struct recorder *recorder;
    struct volumes_review *volumes_review;
    struct trace *traces;
    size_t traces_count;
    uint64_t names_made_count; /* for metadata.generateName */
    struct accesses accesses;
    struct journal *journal;
    struct wire_arena arena;    /* of what is decoded for a moment */
    uint64_t peer;              /* names this start of the agent in revisions; 0: not known yet */
    uint64_t services_revision; /* up to there, the journal has what became of Services */
    bool services_known;
    struct keyset endpoints; /* hashes of the keys of Endpoints and EndpointSlices that there are */
    struct absent *absent;
    size_t absent_count, absent_capacity;
    struct evicted *evicted;
    size_t evicted_count, evicted_capacity;
    bool changed;              /* behind what the watches were told */
    boot_ms_t watches_boot_ms; /* they are told not before */
    struct works work;
    uint64_t turn, turn_began_us; /* of the loop, since it was first asked for */
    json_t *rights;               /* roles and bindings by key (rbac.c); NULL: none was needed */
};

struct query {
    char *name;
    char *value;
};

/* What a path below /api and /apis names. */
struct resource_path {
    const struct spec_kind_info *kind;
    const char *namespace_name; /* "" : all, or a cluster-wide kind */
    const char *name;           /* NULL: the collection */
    const char *subresource;    /* NULL: none */
};

/* A path below /api/VERSION or /apis/GROUP/VERSION, whether or not it is served. Authorization and
 * handlers both read this, so they cannot disagree. Absent parts are "". */
struct resource_url {
    const char *resource; /* "pods"; NULL: the path has another form, and the rest is not set */
    const char *group, *version, *namespace_name, *name, *subresource;
};

/* The request that a connection is busy with. */
struct request {
    enum http_method method;
    char *path; /* `parts` joined by slashes */
    /* Decoded. None is empty, "." or "..", or holds a slash or a control character. */
    char *parts[PATH_PARTS_MAX];
    size_t parts_count;
    bool resolved; /* the following members up to `name` are set */
    struct resource_url url;
    const struct route *route; /* NULL: a resource, or nothing that is served */
    bool other_method;         /* a route has this path, but not this method */
    enum access_rule rule;
    const char *name; /* of the parts: the one that the route calls {name}; may be NULL */
    struct query *queries;
    size_t queries_count, queries_capacity;
    struct buf content_type, accept, user_agent;
    struct buf authorization; /* of the client */
    struct buf on_behalf;     /* whose request another member passes on; empty: its own */
    struct buf upgrade, websocket_key;
    struct buf subprotocols;      /* of the protocol that `upgrade` names */
    struct buf as_user, as_group; /* whom the client wants to be, as `kubectl --as` */
    /* For the details of failures; kind NULL: it is about no object. */
    struct resource_path subject;
    char *subject_name; /* by the body, when the URL names none */
    struct buf body;
    bool too_large;
    const char *malformed; /* what is wrong with the URL; NULL: nothing */
    bool keep_alive;
};

/* What goes on after the handler returned; called when the connection dies before it ended. */
struct ongoing {
    void *state;
    void (*abandon)(void *state);
    void (*writable)(void *state);                /* may be NULL */
    void (*body)(void *state, struct bytes data); /* takes the body as it comes, when set in time */
    void (*body_end)(void *state);
    /* The connection has been upgraded: takes all that comes, which is no HTTP any more. */
    void (*input)(void *state, struct bytes data);
    bool times_out;           /* after REQUEST_TIMEOUT_MS the client is told so */
    void (*due)(void *state); /* called at due_boot_ms; NULL: never */
    boot_ms_t due_boot_ms;
};

/* What a connection waits for, see limits.c. */
enum turn {
    TURN_IDLE,   /* a request */
    TURN_HEAD,   /* the rest of its headers */
    TURN_BODY,   /* the rest of its body */
    TURN_ANSWER, /* us */
};

struct api_connection {
    struct api *api;
    struct api_connection *next, **link;
    struct api_transport transport;
    bool from_peer;
    bool closing;
    bool busy;                /* between a complete request and the end of its response */
    bool chunked;             /* the response under way */
    bool in_parser;           /* connection_feed is on the stack */
    struct http_framing body; /* of the request, while `turn` is TURN_BODY */
    struct request request;
    struct access_user user; /* who makes it */
    bool acts_as_other;      /* `user` is whom its client impersonates */
    struct buf waiting;      /* input that arrived while busy */
    struct buf warnings;     /* Warning headers of the response */
    struct ongoing ongoing;
    boot_ms_t busy_since_boot_ms;
    enum turn turn;
    uint64_t received_bytes, written_bytes;
    boot_ms_t checked_boot_ms; /* when the client last advanced, and how far it was then */
    uint64_t checked_bytes;
};

/* ---- http.c */
/* The next request in what waits, if none is being answered. */
void connection_feed(struct api_connection *connection);
/* After what was written is out. */
void connection_close(struct api_connection *connection);

/* ---- limits.c */
void limits_enter(struct api_connection *connection, enum turn turn);
/* All that is sent goes through here. */
void connection_send(struct api_connection *connection, struct bytes data);
/* When the client must have advanced; BOOT_MS_NEVER: it is not its turn. */
boot_ms_t limits_due(const struct api_connection *connection);
/* It has not, and its time is over. */
bool limits_passed(struct api_connection *connection);
/* The connection that holds most memory if all together hold too much, else NULL. O(connections).
 */
struct api_connection *limits_heaviest(struct api *api);
/* Returns false if the connection's user has too many open requests. O(connections). */
bool limits_admit(const struct api_connection *connection);

/* ---- request.c */
void request_clear(struct request *request);
void request_take_path(struct request *request, const char *path, size_t size_bytes);
void request_take_query(struct request *request, const char *query, size_t size_bytes);
const char *request_query(const struct request *request, const char *name); /* NULL: not given */
bool request_flag(const struct request *request, const char *name);         /* true, True, 1 */

/* ---- respond.c */
void respond(struct api_connection *connection, int status, const char *content_type,
             struct bytes body);
void respond_header(struct api_connection *connection, const char *name,
                    const char *value); /* before respond */
/* Takes `json`. */
void respond_json(struct api_connection *connection, int status, json_t *json);
/* A Kubernetes Status object, with the object that the request is about. `causes` (may be NULL) is
 * taken. */
void respond_failure(struct api_connection *connection, int status, const char *reason,
                     json_t *causes, const char *format, ...) __attribute__((format(printf, 5, 6)));
void respond_error(struct api_connection *connection, enum error_code code, const char *message);
/* 404, as Kubernetes words it: `deployments.apps "web" not found`. */
void respond_not_found(struct api_connection *connection, const struct spec_kind_info *kind,
                       const char *name);
void respond_begin(struct api_connection *connection, int status,
                   const char *content_type); /* chunked */
void respond_chunk(struct api_connection *connection, struct bytes data);
void respond_end(struct api_connection *connection);
/* Raw bytes of a response that somebody else made; the connection ends with it. */
void respond_raw(struct api_connection *connection, struct bytes data);
void respond_raw_end(struct api_connection *connection);

/* ---- route.c */
/* Finds the route once the headers are complete. May set connection->ongoing.body to take the body
 * as a stream. */
void route_headers(struct api_connection *connection);
void route(struct api_connection *connection);

/* ---- objects.c: what is wrong with a document, and what its author should know */
void respond_issues(struct api_connection *connection, int status, const char *reason,
                    const struct spec_issues *issues);
void respond_warning(struct api_connection *connection, const char *text);
void respond_warnings(struct api_connection *connection, const struct spec_issues *issues);

/* ---- limitranges.c */
/* Adds to a document that is about to be checked what the LimitRanges of its namespace say. */
void limitranges_complete(struct api *api, const struct resource_path *path, json_t *json);
/* False: answered. */
bool limitranges_allow(struct api_connection *connection, const struct spec_object *object);

/* ---- quotas.c */
/* Whether the object fits into the ResourceQuotas of its namespace. False: answered. */
bool quotas_allow(struct api_connection *connection, const char *key,
                  const struct spec_object *object);
json_t *quota_status(struct api *api, const struct brain_object *object);

/* ---- budgets.c */
json_t *budget_status(struct api *api, const struct brain_object *object);

/* ---- admission.c: whether the object's namespace allows its pods; false: answered. */
bool admission_allows(struct api_connection *connection, const char *key,
                      const struct spec_object *object);

/* ---- ack.c: what the request says of it; false: it is wrong and answered. 0 ms: the default. */
bool ack_take(struct api_connection *connection, enum brain_ack *ret_ack, uint32_t *ret_timeout_ms);

/* ---- the rooms */
void objects_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- body.c. What returns false or NULL has answered. */
struct preconditions {
    uint64_t hlc; /* 0: none */
    bool has_uid;
    uint8_t uid[16];
};
/* The one document of the body, JSON or YAML; new reference. */
json_t *body_document(struct api_connection *connection);
/* Parses the body, JSON or protobuf, within the limits of spec/bounds.h. Returns a new reference,
 * or NULL with `error`; it does not respond. */
json_t *body_json(const struct api_connection *connection, struct error *error);
/* Adds what clients leave out since the URL says it (client-go sends neither kind nor apiVersion),
 * and a name for a generateName. */
void body_complete(struct api *api, const struct resource_path *path, json_t *json);
/* Completes `json` and checks it. */
bool body_check(struct api_connection *connection, const struct resource_path *path, json_t *json,
                struct spec_object *ret_object);
/* resourceVersion and uid of metadata or of DeleteOptions' preconditions; `json` may be NULL. */
bool body_preconditions(struct api_connection *connection, const json_t *json,
                        struct preconditions *ret_preconditions);

/* ---- write.c */
/* Takes dryRun and ack from the URL into `request`; false: answered. */
bool write_begin(struct api_connection *connection, const struct spec_kind_info *kind,
                 struct brain_request *request);
/* Submits, and answers with what `present` (which takes the object) makes of it; NULL: the object.
 */
void write_submit(struct api_connection *connection, const struct spec_kind_info *kind,
                  const struct brain_request *request, json_t *(*present)(json_t *object));
/* The two halves of write_document, for what happens between them. The document is good, with its
 * preconditions in `request`, which point to `preconditions`; false: answered. */
bool write_check(struct api_connection *connection, const struct resource_path *path, json_t *json,
                 struct brain_request *request, struct preconditions *preconditions,
                 struct spec_object *ret_object);
/* The change is allowed, and submitted. */
void write_checked(struct api_connection *connection, const struct resource_path *path,
                   const struct spec_object *object, struct brain_request *request,
                   json_t *(*present)(json_t *object));
/* Checks the document and writes it by `request`, which has its verb and what write_begin took. */
void write_document(struct api_connection *connection, const struct resource_path *path,
                    json_t *json, struct brain_request *request,
                    json_t *(*present)(json_t *object));
void write_object(struct api_connection *connection, const struct resource_path *path,
                  enum brain_verb verb);
/* The stored object under the path, as it is presented; new reference. NULL: answered. */
json_t *write_current(struct api_connection *connection, const struct resource_path *path);
bool write_patch(struct api_connection *connection, json_t **document,
                 const struct spec_schema_object *schema);
void patch_object(struct api_connection *connection, const struct resource_path *path);
void delete_object(struct api_connection *connection, const struct resource_path *path);
void scale_handle(struct api_connection *connection, const struct resource_path *path);
json_t *object_find(struct api *api, const struct resource_path *path); /* NULL: there is none */
/* As it was written, with its resourceVersion. New reference; NULL: there is none. */
json_t *object_stored(struct api *api, const char *key);

/* ---- shown.c: objects are shown with more than their authors wrote, a pod with its node */
/* Takes out of `json`, which replaces the object under the path, what is there only because it was
 * shown: what was read can be written back. */
void shown_leave_out(struct api *api, const struct resource_path *path, json_t *json);
/* Adds to `json`, what a write would make of the object, what the present one is shown with. */
void shown_add(struct api *api, const struct resource_path *path, json_t *json);

/* ---- apply.c */
void apply_object(struct api_connection *connection, const struct resource_path *path);
/* Notes in `object` who manages what is different from the stored one. `document`: what the client
 * wants, unchecked. */
void managed_update(struct api_connection *connection, const struct resource_path *path,
                    const json_t *document, struct spec_object *object);

/* ---- view.c */
struct view {
    const struct spec_kind_info *kind;
    struct spec_query query;
    bool table;                       /* rows of a Table instead of objects */
    bool objects;                     /* with whole objects in the rows */
    bool no_objects;                  /* without even their metadata */
    const struct spec_former *former; /* in which the client speaks; NULL: in the current version */
};
/* What the request says of it; false: it is wrong and answered. */
bool view_take(struct api_connection *connection, const struct spec_kind_info *kind,
               struct view *ret_view);
void view_fini(struct view *view);
/* The older version that the URL names; NULL: it names the current one. */
const struct spec_former *view_former(const struct request *request,
                                      const struct spec_kind_info *kind);
/* The object in that version; takes `item`, which may be shared. */
json_t *view_in_version(const struct spec_former *former, json_t *item);
json_t *view_columns(const struct view *view);
/* Both take `item`: as it stands in a list, and as an answer or event of its own. */
json_t *view_item(const struct view *view, struct api *api, json_t *item);
json_t *view_alone(const struct view *view, struct api *api, json_t *item, bool columns);

/* A field selector may name the one object that is meant. */
void view_narrow(const struct view *view, struct resource_path *path);

/* ---- work.c */
/* False: the requests have had their share of this turn of the loop. */
bool work_goes_on(struct api *api);
/* What follows has a share of its own, whatever was done in this turn before. */
void work_begin_share(struct api *api);
/* Runs `work` in a later turn. */
void work_later(struct api *api, struct work *work);
void work_cancel(struct api *api, struct work *work);
void work_tick(struct api *api);

/* ---- list.c: what stands under a path, one item after the other. */
/* Where a list goes on: behind what was taken last, whatever became of it. Zeroed: it begins. */
struct list_place {
    unsigned part; /* of lists that are made from several, 0 to 9 */
    char after[SPEC_KEY_TEXT_BYTES_MAX];
};
/* Takes `item`; NULL: one was looked at that does not belong to the list. False: not this one now,
 * the list goes on with it later. */
typedef bool (*list_item)(void *context, json_t *item);
/* False: stopped by `add`, `*place` says where. */
bool list_each(struct api *api, const struct resource_path *path, struct list_place *place,
               list_item add, void *context);
/* The stored objects of a kind, as they are presented. */
bool objects_each(struct api *api, const struct spec_kind_info *kind, const char *namespace_name,
                  struct list_place *place, list_item add, void *context);
/* The whole of it as the answer, or a watch. */
void list_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- watch.c */
/* Takes what `view` holds. */
void watch_handle(struct api_connection *connection, const struct resource_path *path,
                  const struct view *view);
void watches_tick(struct api *api);
boot_ms_t watches_deadline(const struct api *api);

/* ---- changes.c: new references */
/* Of lists and bookmarks made now. */
uint64_t revision_now(struct api *api);
uint64_t revision_peer(struct api *api);
json_t *revision_json(uint64_t revision);
json_t *revision_of_object(struct api *api, const struct brain_object *object);
/* Something under this key has changed; `last`: what went, as it came with EFFECT_NOTIFY. */
struct journal_entry *change_note(struct api *api, const char *key, enum effect_change change,
                                  struct bytes last);
/* What was under the path before it went. Never NULL. */
json_t *last_of(struct api *api, const struct resource_path *path,
                const struct journal_entry *entry);

void net_handle(struct api_connection *connection);
void leave_check(struct api_connection *connection);
void leave_handle(struct api_connection *connection);
void leases_handle(struct api_connection *connection);
void roster_reset_handle(struct api_connection *connection);
void logs_handle(struct api_connection *connection, const struct resource_path *path);
/* Of a pod that ran here and is gone. */
void logs_serve_ended(struct api_connection *connection, const struct resource_path *path);
/* logs_ended.c: for a name that no pod has now: answers with what its node has kept, if any has. */
void logs_find_ended(struct api_connection *connection, const struct resource_path *path);
void logs_ended_handle(struct api_connection *connection);
void exec_handle(struct api_connection *connection, const struct resource_path *path);
/* Adds to a pod's spec what was added to it while it runs. */
void ephemeral_show(const struct wire_claim *claim, json_t *spec);
void ephemeral_handle(struct api_connection *connection, const struct resource_path *path);
void attach_handle(struct api_connection *connection, const struct resource_path *path);
void portforward_handle(struct api_connection *connection, const struct resource_path *path);
/* No node has the pod, or there is none: answers, with what follows from it. */
void pods_refuse_unplaced(struct api_connection *connection, const struct resource_path *path,
                          const char *so);
void images_list(struct api_connection *connection);
void images_load_begin(struct api_connection *connection);
void images_pull(struct api_connection *connection);
/* One that the request names, or all that are not used. */
void images_remove(struct api_connection *connection);
void images_remove_unused(struct api_connection *connection);
void blobs_handle(struct api_connection *connection);
void gossip_handle(struct api_connection *connection);
/* The events of all living members; of this one alone. */
void events_read(struct api_connection *connection, const struct resource_path *path);
void events_own(struct api_connection *connection);
void trace_handle(struct api_connection *connection);
void traces_tick(struct api *api);
boot_ms_t traces_deadline(const struct api *api);
/* Forwards the request to another node and returns its response; after a 101, all that follows in
 * both directions, too. `who` ("the node of this pod") must outlive the request. */
void relay(struct api_connection *connection, uint64_t node, const char *who);
uint64_t relay_self(struct api *api);
void keys_list(struct api_connection *connection);
void keys_step(struct api_connection *connection);
void bans_list(struct api_connection *connection);
void bans_put(struct api_connection *connection);
void bans_delete(struct api_connection *connection);
void metrics_handle(struct api_connection *connection);
/* ---- requests.c: to Ingresses, at all machines, and at this one */
void requests_list(struct api_connection *connection);
void requests_here(struct api_connection *connection);
/* ---- volumes_list.c: the data of claims on all machines, and on this one */
void volumes_list(struct api_connection *connection);
void volumes_here(struct api_connection *connection);
/* ---- usage.c: of this node's pods, and of all */
void usage_handle(struct api_connection *connection);
void usage_all_handle(struct api_connection *connection);
void history_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- plan.c */
void plan_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- why.c */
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

/* ---- reseal.c: what is to be done next for the key for data. */
enum reseal_step {
    RESEAL_DONE,
    RESEAL_INSTALL, /* of `ret_key`, a new one */
    RESEAL_WAIT,    /* for members, or for Secrets that are being written; ask again */
    RESEAL_REMOVE,  /* of `ret_key`, which nothing needs any more */
};
enum reseal_step reseal_next(struct api *api, struct wire_ring_key *ret_key);

#endif
