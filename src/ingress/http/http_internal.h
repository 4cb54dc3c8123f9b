/* State shared by the files of the HTTP proxy.
 *
 *   client: [PROXY_HEADER] -> HEAD -> [LOGIN] -> CONNECT -> EXCHANGE -> HEAD | closed
 *                                       ^v        ^v           `------> TUNNEL -> closed
 *                                      MODEL     HELD
 *
 * A client has a pod if and only if it is in CONNECT, EXCHANGE or TUNNEL. The request is kept in
 * `sent` until the pod responds, unless it is too large.
 *
 * A client cannot be created without a charge (routing/connection_and_memory_budget.h), and has it
 * in every state. A new state therefore needs no limit of its own. Only its buffers must be added
 * to load_shedding.c. */
#ifndef SHOAL_INGRESS_HTTP_INTERNAL_H
#define SHOAL_INGRESS_HTTP_INTERNAL_H

#include <bsd/sys/queue.h>

#include "base/cidr.h"
#include "base/tree.h"
#include "http1/forward.h"
#include "http1/framing.h"
#include "ingress/feed.h"
#include "routing/model_endpoint.h"
#include "routing/upload_window.h"
#include "src/ingress/http/api_channels.h"
#include "src/ingress/http/backends.h"
#include "src/ingress/http/certificates.h"
#include "src/ingress/http/http.h"
#include "src/ingress/scheduler/read_scheduler.h"
#include "src/ingress/spool/spool.h"

/* Input buffer limit: a request head plus one read. A pipelining client is paused at half of
 * this. */
#define CLIENT_INPUT_BYTES_MAX (HTTP1_HEAD_BYTES_MAX + ((size_t)128 << 10))

/* A held request is no longer read once this much of its body is buffered. */
#define HELD_INPUT_BYTES ((size_t)8 << 10)

TAILQ_HEAD(client_queue, downstream);

/* The requests of one route that had to wait for a pod (held_requests.c). */
struct hold_queue {
    TAILQ_ENTRY(target) entry; /* In `holding.targets` unless both lists are empty. */
    struct client_queue waiting;
    struct client_queue released; /* Forwarded, and without a response so far. */
    uint32_t waiting_count, released_count;
    uint32_t window;     /* The limit of `released_count`. */
    bool is_reported;    /* Since the last `http_counts`, so that clients cannot flood the agent. */
    bool has_progressed; /* A request has left the queue since the last tick. */
};

/* A model has failed, and is not started again before this time. */
struct backoff {
    uint64_t until_wall_ms;
    char *reason; /* Owned. NULL if the model has not failed. */
};

struct holding {
    RB_HEAD(on_demand_keys, on_demand_key) keys; /* The INGRESS_ON_DEMAND entries. */
    TAILQ_HEAD(, target) targets;
    uv_timer_t tick;
    uv_idle_t soon;
};

/* What a route does besides forwarding (route_filters.c). A zeroed struct does nothing. */
struct filters {
    unsigned status; /* If not 0, the proxy responds itself. A 3xx is a redirect. */
    /* The parts of the redirect's URL; NULL and 0 for those of the request. */
    char *scheme, *host;
    uint16_t port;
    char *request_edits, *response_edits; /* See `http1_edit_fields`. May be NULL. */
    uint64_t limit_ms;                    /* Of the whole exchange; 0 for none. */
    struct target *mirror;                /* Or NULL. */
    uint32_t mirror_share;                /* Out of INGRESS_MIRROR_ALL. */
};

/* A route's requests by API key (selection/api_key_counts.c). */
struct key_counts {
    struct key_counter *items;
    size_t count, capacity;
    uint64_t wrong_count; /* Requests whose key was not valid. */
};

/* A route's options and request counters. It lives as long as any of its requests. */
struct target {
    RB_ENTRY(target) node;
    struct backend *backend;
    size_t references;
    struct account *account; /* Of the route's namespace. NULL if it belongs to no route. */
    char *replacement;       /* Path rewrite (routing/routes.h), or NULL. */
    bool replaces_all;
    struct buf folded_path; /* See `struct route`. */
    enum ingress_redirect redirect;
    bool pods_speak_h2, pods_speak_tls;
    char *model; /* The route's, or NULL. With one, the proxy's errors have OpenAI's format. */
    char *cookie_name, *cookie_attributes; /* For cookie affinity, or NULL. */
    uint64_t body_bytes_max;
    uint64_t timeout_ms; /* Idle timeout for the pod or client during a request. */
    struct filters filters;
    uint64_t codes[INGRESS_CODES_COUNT], buckets[INGRESS_BUCKETS_COUNT + 1], duration_ms;
    /* Admitted requests: their total, those that are open, and the integral of that number up to
     * `open_changed_ms`. */
    uint64_t admitted_count, open_count, open_ms, open_changed_ms;
    struct key_counts keys;
    bool is_on_demand;
    bool ignores_checks; /* Health checks and scrapes are no demand for its pods. */
    struct backoff backoff;
    struct hold_queue held;
    uint32_t queued_count; /* Requests that wait because of a concurrency limit. */
    bool reported;         /* The current counters have been sent to the agent. */
    char key[];            /* "INGRESS HOST PATH BACKEND", or "" if it belongs to no route. */
};
RB_HEAD(targets, target);
RB_HEAD(challenges, challenge);

enum client_state {
    CLIENT_PROXY_HEADER,
    CLIENT_HEAD,
    CLIENT_LOGIN,
    CLIENT_MODEL, /* Reading the body to find the model that it names. */
    CLIENT_HELD,
    CLIENT_CONNECT,
    CLIENT_EXCHANGE,
    CLIENT_TUNNEL
};

/* The authentication of a request by the server of an auth-url (auth_subrequest.c). */
struct subrequest {
    struct downstream *client; /* Whose request waits; NULL while the subrequest is canceled. */
    struct downstream *sender; /* Sends the subrequest; NULL once that has ended. */
    char *response_fields;     /* See `struct forward_auth`. */
    struct buf signin;
    struct buf response; /* The head of the server's response. */
};

/* What the access rules that a request has met require of it. */
struct clearance {
    uint64_t revision; /* Of the rules that were applied last, or 0. */
    char *key_name;    /* Of the API key that the request has presented, or NULL. */
    /* The names of the client's fields that pods must not get, each followed by a comma. */
    struct buf hidden_fields;
    /* Lines from the last server of an auth-url that was asked: */
    struct buf identity;   /* For the pod. */
    struct buf cookies;    /* For the client. */
    struct buf cors_edits; /* For any response; see `cors_write_edits`. */
};

struct downstream {
    LIST_ENTRY(downstream) entry;
    struct http *http;
    struct stream *stream;
    /* The TCP connection: `stream` itself, or its HTTP/2 connection. NULL for a mirrored
     * request. */
    struct stream *connection;
    /* Belongs to what is behind `stream`, which exists before the client and may outlive it: the
     * connection, the HTTP/2 stream or the mirror. A subrequest shares that of its request. */
    struct charge *charge;
    enum client_state state;
    struct reader next_step; /* Waits between `downstream_ready` and that step. */
    struct reader timeout;   /* Waits after `downstream_time_out`. */
    uint64_t idle_since_ms;  /* When the last request ended. */
    /* The client's end of the connection. Behind a load balancer, they are from its PROXY header.
     */
    bool secure;
    char address[46];
    uint16_t port; /* The port that the client connected to, or 0 for the scheme's default. */
    uint64_t deadline_ms;
    struct buf input; /* Received but not yet processed. */

    /* The current request: */
    struct target *target;  /* The matched route's target. Its options also apply to the canary. */
    struct target *version; /* Serves and counts the request: `target` or its canary. */
    /* The mirror target, which gets a copy of the request after the response; or NULL. */
    struct target *shadow;
    struct backend *backend;
    struct pod *pod;
    struct stream *upstream; /* The connection to the pod. */
    uint32_t request;        /* The request's number. */
    unsigned tries;
    bool reused;      /* The connection to the pod has served earlier requests. */
    bool idempotent;  /* The request may be sent twice (RFC 9110 9.2.2). */
    bool asks_access; /* It is the subrequest for an auth-url, whose status admits a client. */
    bool is_1_0, head_only, closes, upgrades, expects_continue;
    struct buf sent;
    bool sent_is_complete;
    struct http1_framing request_body, response_body;
    bool responded; /* The response head was sent to the client. */
    bool pod_closes;
    /* How `pod` has done so far. It counts for or against the pod when the request leaves it. */
    enum { OUTCOME_OPEN, OUTCOME_GOOD, OUTCOME_FAILED } outcome;
    struct buf response; /* The response head, until it is complete. */
    unsigned status;
    uint64_t started_ms;
    uint64_t limit_ms; /* When the route's time limit is over, or 0. */
    uint64_t held_ms;  /* Time from `started_ms` until the request last left a hold queue. */
    bool is_open;      /* The request counts in the `open_count` of `version`. */
    bool was_sent;     /* A pod may have received the request. */
    struct client_queue *held_in; /* A list of the target's `held`, or NULL. */
    TAILQ_ENTRY(downstream) in_held;
    struct ticket *ticket;    /* NULL unless the backend limits the requests of each pod. */
    struct rate_client *rate; /* Counts the request toward its Ingress's limits, or is NULL. */
    struct login *login;      /* Not NULL while the password is being verified. */
    char *realm;              /* For the response if that password is wrong. */
    bool has_valid_password;
    struct subrequest *subrequest; /* NULL unless an auth-url applies. */
    uint64_t rate_zone;            /* Of the limits that `rate` belongs to. */
    uint64_t affinity;             /* The hash of the pod that the request's cookie names, or 0. */
    struct model_lookup *lookup;   /* Until the model that the request needs is known; or NULL. */
    /* A body that was read to find the model, until all of it has been sent to a pod; or NULL. */
    struct spooled_body *body;
    struct clearance clearance;

    /* Only in the API proxy (api_dispatch.h), where `upstream` is a channel and there is no pod. */
    struct channel_user channel_user;
    TAILQ_ENTRY(downstream) in_queue;
    struct request_queue *queue; /* The queue in which the request waits for a channel, or NULL. */
    bool unverified;             /* The body is held until the agent accepts the credentials. */
    bool holds_slot; /* The request counts toward the agent's limit of unauthenticated requests. */
};
LIST_HEAD(clients, downstream);
struct h2;
LIST_HEAD(h2_list, h2);

struct listener {
    uv_poll_t poll; /* Must be first; callbacks get a pointer to it. */
    int fd;
};

struct owned_ranges {
    struct access_ranges ranges; /* Points into `memory`. */
    void *memory;
};

struct shedding {
    uint64_t measure_at_bytes; /* The `stream_traffic_bytes` at which memory is measured again. */
    size_t for_slots_count, for_memory_count; /* Dropped since the last log line. */
    uint64_t next_log_ms;
};

struct http {
    uv_loop_t *loop;
    struct listener plain, secure;
    bool has_plain, has_secure, started, stopping;
    uv_timer_t sweep;
    uv_timer_t limits;         /* Active while a request may have a time limit. */
    struct dispatch *dispatch; /* The API proxy's state; NULL in the ingress proxy. */
    struct backends *backends;
    struct certificates *certificates;
    struct challenges challenges;
    struct clients clients;
    /* HTTP/2 connections. Each request on them has its own entry in `clients`. */
    struct h2_list h2s;
    size_t clients_count; /* The entries of both lists. */
    struct budget *budget;
    size_t slots_max;
    struct shedding shedding;
    uint32_t requests_count;
    uint64_t seed; /* It is secret, so that a tenant cannot choose names whose hashes collide. */
    /* For generating request IDs. A pod can compute `ids_seed` from the IDs that it receives. */
    uint64_t ids_seed, ids_count;
    struct route_sets *sets;
    struct targets targets;
    /* The first `found_count` are the sorted ordinary routes; the rest are canaries. */
    struct route *routes;
    size_t routes_count, routes_capacity, found_count;
    struct route_set *changed_sets; /* Added or removed since `http_commit`. */
    bool are_all_routes_stale;
    struct buf dropped; /* The final INGRESS_COUNTS frames of removed targets. */
    /* Proxies whose X-Forwarded-* fields are trusted, and load balancers that send a PROXY header.
     */
    struct owned_ranges trusted, balancers;
    struct upload_pool uploads;
    struct body_spool *spool;
    uint64_t policies_count; /* Numbers the revisions of access rules. */
    bool has_access_rules;   /* Some route has them. */
    struct rate_limiter *limiter;
    struct logins *logins; /* NULL in the API proxy. */
    struct holding holding;
    struct tickets *tickets;
    http_report_fn *report; /* NULL in the API proxy. */
    void *report_context;
};

/* challenges.c: returns the response if the request is for an open ACME challenge, or NULL. */
const char *challenges_find(struct http *http, const struct http1_head *head);

/* routing_table.c */
void targets_init(struct http *http);
/* Returns a target whose requests are not reported, with no reference so far. */
struct target *target_new_unlisted(struct http *http, const char *backend_key, uint64_t timeout_ms);
void target_release(struct http *http, struct target *target); /* Accepts NULL. */
/* Counts a finished request. Status 0 means that there was no response. */
void target_count(struct target *target, unsigned status, uint64_t duration_ms);
/* Count an admitted request as open, and as no longer open. */
void target_open_request(struct http *http, struct target *target);
void target_close_request(struct http *http, struct target *target);
/* Sends the target's counters to the agent now. */
void target_report(struct http *http, struct target *target);

/* held_requests.c */
void holding_init(struct http *http);
/* Sets `is_on_demand`, `ignores_checks` and `backoff`. */
void holding_configure(struct http *http, struct target *target, const char *routes_key,
                       const char *backend_key);
/* Returns why the route's requests must not wait for a pod now, or NULL. */
const char *holding_failure(const struct target *target);
/* Makes a request that found no pod wait for one. Returns false if it may not wait. */
bool holding_begin(struct downstream *client);
/* Like `holding_begin`, before a pod is chosen. The request waits only if no pod is ready, or if
 * earlier requests still wait. */
bool holding_join(struct downstream *client);
/* Takes the request out of its hold queue, if any, because it has a response or has ended. */
void holding_end(struct downstream *client);
/* Tries the waiting requests again in the next loop iteration. */
void holding_retry(struct http *http);
/* Returns true if the request's route has no ready pod. */
bool holding_awaits_start(const struct downstream *client);
void holding_suspend(struct downstream *client); /* Enters CLIENT_HELD. */
void holding_resume(struct downstream *client);  /* The next step of a released request. */

/* limits/concurrency_tickets.c */
void tickets_init(struct http *http);
void tickets_start(struct http *http);
void tickets_stop(struct http *http);
/* Checks the waiting requests against the table in the next loop iteration. */
void tickets_review(void *http);
/* Returns false if the backend has no limit or no pod to wait for. Otherwise the request waits for
 * `exchange_connect`. */
bool ticket_begin(struct downstream *client);
/* Gives up the request's place in the queue or at its pod, if it has one. */
void ticket_end(struct downstream *client);

/* selection/cookie_affinity.c */
/* Sets or, if `name` is "", removes the target's cookie. */
void affinity_configure(struct target *target, const char *name, const char *path,
                        const char *attributes);
/* Returns the hash of the pod that the request's cookie names, or 0. */
uint64_t affinity_read(const struct target *target, const struct http1_head *head);
/* Returns that hash until the request has tried a pod, and then 0. */
uint64_t affinity_of(const struct downstream *client);
/* Adds a cookie to the head of the response, unless the client has that of its pod. */
void affinity_set_cookie(const struct downstream *client, struct buf *head);

/* selection/model_routing.c */
/* Notes that the request needs a model, before the access rules of its endpoint are applied. */
void models_prepare(struct downstream *client, const struct endpoint *endpoint,
                    const struct http1_head *head);
struct rejection {
    unsigned status; /* 0 for none. */
    const char *text;
};
/* Returns what is known to be wrong with the request so far. */
struct rejection models_check(const struct downstream *client);
/* Moves the body from `input` to `body`. Once it is complete, moves the head to `ret_head`. */
struct rejection models_scan(struct downstream *client, struct buf *ret_head);
struct model_request {
    const struct endpoint *endpoint;
    struct bytes method, target; /* The target is normalized. */
};
struct model_response {
    unsigned status;
    struct buf json;
};
/* Returns the route of a scanned request, or NULL if the proxy sends `ret_response` instead. */
const struct route *models_choose(const struct downstream *client,
                                  const struct model_request *request,
                                  struct model_response *ret_response);
/* Appends the Content-Type line for the pod, if the scanned request has a body. */
void models_write_type(const struct downstream *client, struct buf *fields);
/* Returns the memory of the lookup, apart from the body. */
size_t models_buffered_bytes(const struct downstream *client);
void models_end(struct downstream *client);

/* selection/api_key_counts.c */
/* Counts an admitted request. `name` is "" if it needed no key. */
void key_counts_note(struct target *target, const char *name);
/* Appends an INGRESS_KEY_COUNTS frame, unless nothing has been counted. */
void key_counts_put(const struct target *target, struct buf *frames);
void key_counts_fini(struct target *target); /* Call it while the target still has its account. */

/* load_shedding.c */
#define SHEDDING_NO_DISK_TEXT "The node has no disk space left for the body of this request."
void shedding_init(struct http *http); /* Creates the budget, with `slots_max`. */
/* A route can make a request a thousand times larger than what the client has sent. Call this once
 * the request is written, so that memory is measured soon enough. */
void shedding_note_request(const struct downstream *client);
void shedding_note_no_slot(struct http *http); /* Counts a dropped connection or request. */
/* These drop connections and requests until the slots, or the memory, are within the budget. They
 * can free any client, so call them only at the end of an event loop callback. */
void shed_surplus(struct http *http);
void shed_memory(struct http *http);
void shed_if_due(void *http); /* Both, but memory only after enough traffic. */

/* downstream.c */
/* Schedules the step that the client's state needs: its next pipelined request, the search for its
 * model, `access_control_conclude`, `holding_resume` or `exchange_send_spooled`. That waits for the
 * scheduler, like the client's input. */
void downstream_ready(struct downstream *client);
void downstream_unready(struct downstream *client);
/* Continues a request that has passed its route's access rules. May free the client. */
void downstream_admit(struct downstream *client);
/* Sends status 200 with this body, and ends the request. */
void downstream_respond_ok(struct downstream *client, const char *type, const char *body);
void downstream_accept(struct http *http, int fd, bool secure);
/* Creates a client on the stream. `charge` must stay open until the client releases the stream. */
struct downstream *downstream_begin(struct http *http, struct stream *stream, struct charge *charge,
                                    bool secure, const char *address);
/* Records that part of the request or response was transferred. */
void downstream_note_progress(const struct downstream *client);
/* Resumes reading from the client, unless too much input is buffered. */
void downstream_resume(struct downstream *client);
/* Schedules the reaction to a timeout, because thousands of requests may have the same one. */
void downstream_time_out(struct downstream *client);
/* Enforces the client's timeouts. */
void downstream_check_time(struct downstream *client, uint64_t now_ms);
/* Sends a response generated by the proxy. The request must not have a response yet. */
void downstream_respond(struct downstream *client, unsigned status, const char *text);
/* Like `downstream_respond`, with further `fields`, which are complete lines. */
void downstream_respond_with(struct downstream *client, unsigned status, const char *text,
                             const char *fields);
/* Moves on to the next request after a response, or closes the connection. */
void downstream_next(struct downstream *client);
void downstream_free(struct downstream *client);

/* request_start.c */
/* Generates a request ID of the same length as those of ingress-nginx. */
const char *downstream_next_id(struct http *http, char text[static 33]);
void downstream_note_request(struct downstream *client, const struct http1_head *head);
/* Returns the next request number, which is never 0 (routing/load_balancing.h). */
uint32_t downstream_next_number(struct http *http);

/* canary_version_switch.c */
struct target *canary_choose_version(struct downstream *client, const struct route *route,
                                     const struct http1_head *head);

/* headers_and_https_redirect.c */
bool request_head_is_idempotent(struct bytes method);
/* Writes the head for the pod. `normal` is the normalized target. Pods get the original one, unless
 * it is rewritten or they serve a model, whose path was checked in its normalized form. */
void request_head_write(struct downstream *client, const struct http1_head *head,
                        struct http1_client from, const struct route *route, struct bytes normal);
/* Notes the CORS fields of the response, and returns true if the request is a preflight that the
 * route allows. A browser sends those without credentials, so the access rules do not apply. */
bool request_head_apply_cors(struct downstream *client, const struct route *route,
                             const struct http1_head *head);
bool request_head_needs_https(const struct downstream *client, const struct route *route,
                              const struct http1_head *head);
/* Returns true if the route exposes only some paths of its pods, and they could read the target as
 * another one. */
bool request_head_may_leave_route(const struct route *route, struct bytes target);

/* response_head.c */
/* Returns true if another pod might have done better. A gRPC call that fails at once has status
 * 200, and its own code among the headers: UNKNOWN, RESOURCE_EXHAUSTED, INTERNAL or UNAVAILABLE. */
bool response_head_is_failure(const struct downstream *client, const struct http1_head *head);
/* Returns false if the route's edits make the head too large. */
bool response_head_write(const struct downstream *client, const struct http1_head *head,
                         struct buf *out);
/* Some servers close the connection after an event stream without announcing that. The next POST
 * could be on its way by then, and cannot be retried. */
bool response_head_is_event_stream(const struct http1_head *head);
/* Adds the route's CORS header fields to a response that the proxy has generated. Without them, a
 * browser would hide the proxy's error from the script that sent the request. */
void response_head_add_cors(const struct downstream *client, struct buf *response);

/* route_filters.c */
/* Writes the response of a route whose filters have a status. `normal` is the normalized target. */
void filters_write_response(const struct downstream *client, const struct route *route,
                            const struct http1_client *from, struct bytes normal, bool closes,
                            struct buf *out);
/* Applies the filters of the client's target to its request. Returns false if the head has become
 * too large. */
bool filters_begin(struct downstream *client);
/* Ends the request and returns true if it has exceeded the time limit of its route. */
bool filters_enforce_limit(struct downstream *client);

/* client_address.c */
/* Returns true if a connection from this address starts with a PROXY protocol header. */
bool forwarding_expects_header(const struct http *http, const char *address);
/* Applies that header once it is complete in `input`, and moves on to CLIENT_HEAD. May free the
 * client. */
void forwarding_take_header(struct downstream *client);
/* Returns the address to which a request from there is charged. */
struct charge_address forwarding_charged_address(const struct downstream *client,
                                                 const struct http1_client *from);
/* Describes who sent the request, and how. `ret_from` points into `head`, `client` and `space`. */
void forwarding_describe(const struct downstream *client, const struct http1_head *head,
                         char space[static ADDRESS_TEXT_BYTES_MAX], struct http1_client *ret_from);

/* auth_and_rate_limits.c */
/* Applies the route's access rules. Returns false if it has sent a response, and the client may be
 * freed. If the client is left in CLIENT_LOGIN, `downstream_admit` follows once its credentials
 * have been verified. */
bool access_control_begin(struct downstream *client, const struct route *route,
                          const struct http1_head *head, const struct http1_client *from);
/* Admits or rejects a request whose password or subrequest has been decided. */
void access_control_conclude(struct downstream *client);
/* Rejects a request whose credentials cannot be verified in time. */
void access_control_give_up(struct downstream *client);
/* Releases what `access_control_begin` holds for the request, if anything. */
void access_control_end(struct downstream *client);

/* auth_subrequest.c */
/* Asks the server of the route's auth-url about the request. Returns false if there is no such
 * server. Otherwise the client is queued with `downstream_ready` once the outcome is known. */
bool subrequest_begin(struct downstream *client, const struct route *route,
                      const struct http1_head *head, const struct http1_client *from);
/* Forwards or rejects the request according to the server's response; without one, rejects it. */
void subrequest_conclude(struct downstream *client);
void subrequest_free(struct subrequest *subrequest); /* Cancels it. Accepts NULL. */

/* mirror.c: sends a copy of the client's request to `version` and discards the response. */
void mirror_request(const struct downstream *client, struct target *version);

/* retry_rules.c */
/* Returns true if the request could be repeated even after all of its body has been sent. */
bool retries_is_repeatable(const struct downstream *client);
bool retries_may_retry(const struct downstream *client);
/* Keeps a copy of the forwarded data, up to SENT_BYTES_MAX. */
void retries_remember(struct downstream *client, struct bytes data);
/* Frees the copy of the request once it can be neither retried nor mirrored. */
void retries_forget_sent(struct downstream *client);

/* body_timeouts.c */
/* A pod may leave a body unread for as long as the route allows. Other requests keep the default,
 * so that they are retried if the pod becomes unreachable while its node stays a member. */
int body_unread_ms_max(const struct downstream *client);
void body_await_more(struct downstream *client);
/* Returns true if the client sends a body of known size so slowly that it only ties up the pod. */
bool exchange_is_too_slow(const struct downstream *client);

/* forward_to_pod.c */
/* Selects `version`, the route's target or its canary, as the request's destination. Replaces any
 * earlier choice. */
void exchange_choose(struct downstream *client, struct target *version);
/* Starts a request of the proxy itself, which is complete in `sent`. The client gets no other. */
void exchange_begin_internal(struct downstream *client, struct target *target);
/* Starts the request. Its head is in `sent`, and the start of its body is in `input`. */
void exchange_begin(struct downstream *client);
void exchange_connect(struct downstream *client); /* Continues it once it has a pod. */
/* Sends the request over a channel to the agent instead of to a pod. Takes the channel. */
void exchange_attach(struct downstream *client, struct stream *channel);
/* Sends "100 Continue" if the client waits for it. */
void exchange_invite_body(struct downstream *client);
/* Forwards more body or tunnel data. */
void exchange_send(struct downstream *client, struct bytes data);
/* Forwards the next piece of `body`, and schedules the rest. May free the client. */
void exchange_send_spooled(struct downstream *client);
void exchange_drained(struct downstream *client);
/* Repeats the request, if that is safe, when its pod is leaving and unreachable. */
void exchange_check_pod(struct downstream *client);
/* Handles an expired deadline. */
void exchange_check_time(struct downstream *client);
/* Releases the pod. If `finished`, the response was complete and the connection can be reused. */
void exchange_end(struct downstream *client, bool finished);

#endif
