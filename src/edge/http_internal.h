/*
 * What the files of the proxy share.
 *
 *   client:  HEAD -> CONNECT -> EXCHANGE -> HEAD | gone
 *                                 `------> TUNNEL -> gone
 *
 * Invariants: a client has a pod exactly while it is in CONNECT, EXCHANGE or TUNNEL; what the pod
 * was sent is kept in `sent` until it answers, unless there was too much.
 */
#ifndef SHOAL_EDGE_HTTP_INTERNAL_H
#define SHOAL_EDGE_HTTP_INTERNAL_H

#include <bsd/sys/queue.h>

#include "backends.h"
#include "base/cidr.h"
#include "base/tree.h"
#include "certificates.h"
#include "edge/feed.h"
#include "http.h"
#include "proxy/forward.h"
#include "proxy/framing.h"
#include "proxy/routes.h"

/* More than a head and what is read at once: a client that sends ahead is paused at half of it. */
#define CLIENT_INPUT_BYTES_MAX (HTTP_HEAD_BYTES_MAX + ((size_t)128 << 10))

/* A path of a host, and what has come of its requests. It stays as long as one is under way. */
struct target {
    RB_ENTRY(target) node;
    struct backend *backend;
    size_t references;
    char *replacement; /* of the path; NULL: it stays (proxy/routes.h) */
    bool replaces_all;
    enum edge_redirect redirect;
    bool pods_speak_h2;
    uint64_t body_bytes_max;
    uint64_t silence_ms_max; /* of pod or client, in the middle of a request */
    uint64_t codes[EDGE_CODES_COUNT], buckets[EDGE_BUCKETS_COUNT + 1], duration_ms;
    bool told;  /* to the agent, as it is now */
    char key[]; /* "INGRESS HOST PATH BACKEND" */
};
RB_HEAD(targets, target);

enum client_state { CLIENT_HEAD, CLIENT_CONNECT, CLIENT_EXCHANGE, CLIENT_TUNNEL };

struct downstream {
    LIST_ENTRY(downstream) entry;
    struct http *http;
    struct stream *stream;
    struct stream *connection; /* `stream`, or the one it is a part of; NULL: a mirrored request */
    enum client_state state;
    TAILQ_ENTRY(downstream) in_ready;
    bool is_ready;
    TAILQ_ENTRY(downstream) in_idle;
    bool is_idle; /* it has no request under way, or only a part of its head */
    uint64_t idle_since_ms;
    bool secure;
    char address[46];
    uint64_t deadline_ms;
    struct buf input; /* that nobody has used yet */

    /* The request under way. */
    struct target *target;  /* its options hold for all versions */
    struct target *version; /* that answers and counts: `target`, or its canary */
    struct target *shadow;  /* gets a copy of the request when it has been answered; or NULL */
    struct backend *backend;
    struct pod *pod;
    struct stream *upstream; /* to the pod */
    uint32_t request;        /* its number */
    unsigned tries;
    bool reused; /* the pod's connection has served others before */
    bool safe;   /* may be sent twice (RFC 9110 9.2.1) */
    bool head_only, closes, upgrades, expects_continue;
    struct buf sent;
    bool sent_is_whole;
    struct http_framing request_body, response_body;
    uint64_t request_bytes; /* of the body */
    bool responded;         /* the client has the head of the response */
    bool pod_closes;
    struct buf response; /* its head, until it is whole */
    unsigned status;
    uint64_t started_ms;

    /* Only in the API proxy (dispatch.h), where `upstream` is a channel and there is no pod. */
    TAILQ_ENTRY(downstream) in_queue;
    struct request_queue *queue; /* where it waits for a channel, or NULL */
    bool unverified;             /* the agent has not accepted its credentials: the body is held */
    bool holds_slot;             /* it counts toward the unverified requests at the agent */
};
LIST_HEAD(clients, downstream);
TAILQ_HEAD(client_queue, downstream);
struct h2;
LIST_HEAD(h2_list, h2);

struct listener {
    uv_tcp_t tcp;       /* first: callbacks get a pointer to it */
    uv_idle_t deferred; /* active while a connection waits for the next turn of the loop */
    unsigned accepted_count;
};

struct http {
    uv_loop_t *loop;
    struct listener plain, secure;
    bool has_plain, has_secure, started, stopping;
    uv_timer_t sweep;
    uv_idle_t next;            /* runs while there are `ready` ones */
    struct client_queue ready; /* have sent the next request already */
    struct client_queue idle;  /* the one that has been idle longest comes first */
    struct dispatch *dispatch; /* NULL: this is the ingress proxy */
    struct backends *backends;
    struct certificates *certificates;
    struct clients clients;
    struct h2_list h2s; /* connections of HTTP/2; each of their requests is a client, too */
    size_t clients_count, clients_max, mirrors_count, mirrors_bytes;
    size_t shed_count; /* connections closed since the last log line */
    uint64_t next_log_ms;
    uint32_t requests_count;
    uint64_t seed, ids_count; /* of request ids */
    struct route_sets *sets;
    struct targets targets;
    struct route *routes; /* sorted; canaries stand behind the `found_count` others */
    size_t routes_count, found_count;
    bool routes_stale;
    struct buf dropped;   /* EDGE_COUNTS frames for the targets that are gone */
    struct cidr *trusted; /* proxies whose X-Forwarded-Proto counts */
    size_t trusted_count;
};

/* targets.c */
void targets_init(struct http *http);
void target_release(struct http *http, struct target *target);
/* A request has ended; status 0: without an answer. */
void target_count(struct target *target, unsigned status, uint64_t duration_ms);

/* http.c: at the next turn downstream_take_request is called, so that thousands of requests in one
 * packet do not call each other. */
void downstream_ready(struct downstream *client);
void downstream_unready(struct downstream *client);

/* shed.c: closes the connections that exceed the memory budget. `context` is the struct http. Call
 * it only from the top of the loop. */
void shed_connections(void *context);

/* downstream.c */
/* Takes a request off the input, if it is whole. */
void downstream_take_request(struct downstream *client);
void downstream_accept(struct http *http, uv_stream_t *listener, bool secure);
/* A client on that stream. Returns NULL if there are too many. */
struct downstream *downstream_begin(struct http *http, struct stream *stream, bool secure,
                                    const char *address);
/* The next request's number; not 0, which is none (proxy/balance.h). */
uint32_t downstream_number(struct http *http);
/* Reads from the client again, unless it has sent too far ahead. */
void downstream_resume(struct downstream *client);
/* Ends what is too slow. */
void downstream_check_time(struct downstream *client, uint64_t now_ms);
/* An answer of our own to the request under way, which has none yet. */
void downstream_answer(struct downstream *client, unsigned status, const char *text);
/* The response has gone out: on to the next request, if there may be one. */
void downstream_next(struct downstream *client);
void downstream_free(struct downstream *client);

/* mirror.c: sends what the client's pod was sent to that version, too, and drops the answer. */
void mirror_request(const struct downstream *client, struct target *version);

/* exchange.c */
/* Which version of the client's target gets the request, instead of the one chosen before. */
void exchange_choose(struct downstream *client, struct target *version);
/* The request stands in `sent` (its head) and `input` (the beginning of its body). */
void exchange_begin(struct downstream *client);
/* Sends the request over the channel `fd` instead of to a pod. Takes the descriptor. */
void exchange_attach(struct downstream *client, int fd);
/* More of the body, or of the tunnel. */
void exchange_send(struct downstream *client, struct bytes data);
void exchange_drained(struct downstream *client);
/* Returns true if the client sends a body of known size so slowly that it only holds the pod. */
bool exchange_trickles(const struct downstream *client);
/* Gives up a pod that is not there any more, if nothing comes from it. */
void exchange_check_pod(struct downstream *client);
/* The deadline has passed. */
void exchange_check_time(struct downstream *client);
/* Lets go of the pod. `finished`: with an answer, so its connection can serve the next request. */
void exchange_end(struct downstream *client, bool finished);

#endif
