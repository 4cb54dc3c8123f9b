/* Makes the requests of a Service with a concurrency limit wait until the Service's coordinator
 * grants them a pod (docs/adr/0278). A request has a ticket from then until it leaves that pod. */
#include <string.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/ingress/http/http_internal.h"
#include "src/ingress/limits/proxy_links.h"

/* The coordinator knows only this many of a backend's oldest waiting requests. */
#define ANNOUNCED_COUNT 16
/* A replaced process gets no table updates, so its requests stop waiting after this time. */
#define STOPPING_WAIT_MS 30000

struct ticket {
    RB_ENTRY(ticket) node; /* In `tickets.announced` unless `id` is 0. */
    TAILQ_ENTRY(ticket) entry;
    struct downstream *client;
    struct pod_limit *limit;
    uint64_t id;
    size_t turn;             /* See `backend_take_turn`. */
    uint64_t announced_hash; /* Of the limit and the pods. */
    uint32_t ip;             /* The pod, or 0 while the request waits. */
};
TAILQ_HEAD(ticket_list, ticket);

struct pod_limit {
    LIST_ENTRY(pod_limit) in_used, in_due;
    bool is_used, is_due;
    struct backend *backend;
    char *service;
    uint32_t requests_max; /* 0 once the limit has been removed. */
    struct link_choice coordinator;
    bool had_coordinator;
    struct ticket_list waiting, running; /* The former has the oldest first. */
};

struct tickets {
    struct proxy_links *links;
    RB_HEAD(ticket_tree, ticket) announced;
    LIST_HEAD(, pod_limit) used, due; /* Those that have had a request, and those to review. */
    uv_idle_t soon;
    uint64_t last_id;
};

static int compare_tickets(const struct ticket *a, const struct ticket *b)
{
    return a->id < b->id ? -1 : a->id > b->id;
}

TREE_GENERATE(ticket_tree, ticket, node, compare_tickets)

static void on_review(uv_idle_t *idle);

static void review_soon(struct tickets *tickets, struct pod_limit *limit)
{
    if (!limit->is_used)
        LIST_INSERT_HEAD(&tickets->used, limit, in_used);
    if (!limit->is_due)
        LIST_INSERT_HEAD(&tickets->due, limit, in_due);
    limit->is_used = limit->is_due = true;
    uv_idle_start(&tickets->soon, on_review);
}

void tickets_review(void *http)
{
    struct tickets *tickets = ((struct http *)http)->tickets;
    struct pod_limit *limit;
    LIST_FOREACH (limit, &tickets->used, in_used)
        review_soon(tickets, limit);
}

/* ---- Messages to the coordinator */

static void withdraw(struct tickets *tickets, struct ticket *ticket)
{
    if (ticket->id == 0)
        return;
    proxy_links_send(tickets->links, ticket->limit->coordinator.link, LINK_REMOVE,
                     &(struct slot_request){.id = ticket->id});
    RB_REMOVE(ticket_tree, &tickets->announced, ticket);
    ticket->id = 0;
}

/* The ticket gets a new ID, so that a grant for its earlier state is ignored. */
static void announce(struct tickets *tickets, struct ticket *ticket, struct bytes pods)
{
    const struct pod_limit *limit = ticket->limit;
    withdraw(tickets, ticket);
    ticket->id = ++tickets->last_id;
    RB_INSERT(ticket_tree, &tickets->announced, ticket);
    const struct slot_request request = {
        .id = ticket->id,
        .service = limit->service,
        .limit = ticket->ip == 0 ? limit->requests_max : 0,
        .age_ms = (uint32_t)(uv_now(tickets->soon.loop) - ticket->client->started_ms),
        .pods = pods};
    proxy_links_send(tickets->links, limit->coordinator.link, LINK_ADD, &request);
}

/* Both coordinators pause, because the other proxies do not move at the same instant. */
static void follow_coordinator(struct tickets *tickets, struct pod_limit *limit)
{
    const struct slot_request pause = {.service = limit->service};
    struct link_choice choice = limit->coordinator;
    struct ticket *ticket;
    proxy_links_choose(tickets->links, limit->service, &choice);
    limit->coordinator.revision = choice.revision;
    if (choice.link == limit->coordinator.link)
        return;
    proxy_links_send(tickets->links, limit->coordinator.link, LINK_PAUSE, &pause);
    if (limit->had_coordinator)
        proxy_links_send(tickets->links, choice.link, LINK_PAUSE, &pause);
    TAILQ_FOREACH (ticket, &limit->waiting, entry)
        withdraw(tickets, ticket);
    TAILQ_FOREACH (ticket, &limit->running, entry)
        withdraw(tickets, ticket);
    limit->coordinator = choice;
    limit->had_coordinator = true;
    TAILQ_FOREACH (ticket, &limit->running, entry) {
        uint8_t pod[4];
        store_be(pod, ticket->ip, 4);
        announce(tickets, ticket, (struct bytes){pod, sizeof(pod)});
    }
}

/* ---- Requests */

/* Appends the pods that the request may wait for. Returns false if it has no reason to wait. */
static bool list_candidates(const struct downstream *client, const struct pod_limit *limit,
                            size_t turn, struct buf *pods)
{
    /* A broken pod is always free, and would use up the tries of a request that waits long. */
    const uint64_t time_ms = client->tries > 0 ? client->started_ms : uv_now(client->http->loop);
    if (limit->requests_max > 0)
        backend_list_pods(client->backend, client->request, turn, affinity_of(client), time_ms,
                          pods);
    return pods->size_bytes > 0;
}

static void add_waiting(struct pod_limit *limit, struct ticket *ticket)
{
    struct ticket *before = TAILQ_LAST(&limit->waiting, ticket_list);
    while (before != NULL && before->client->started_ms > ticket->client->started_ms)
        before = TAILQ_PREV(before, ticket_list, entry);
    if (before != NULL)
        TAILQ_INSERT_AFTER(&limit->waiting, before, ticket, entry);
    else
        TAILQ_INSERT_HEAD(&limit->waiting, ticket, entry);
    ticket->client->version->queued_count++;
}

bool ticket_begin(struct downstream *client)
{
    struct pod_limit *limit = *backend_limit(client->backend);
    if (limit == NULL || limit->requests_max == 0)
        return false;
    buf_auto_t pods = BUF_INIT;
    const size_t turn = backend_take_turn(client->backend);
    if (!list_candidates(client, limit, turn, &pods))
        return false;
    client->ticket = MEM_NEW(struct ticket);
    *client->ticket = (struct ticket){.client = client, .limit = limit, .turn = turn};
    add_waiting(limit, client->ticket);
    holding_suspend(client);
    review_soon(client->http->tickets, limit);
    return true;
}

static void stop_waiting(struct ticket *ticket)
{
    struct downstream *client = ticket->client;
    TAILQ_REMOVE(&ticket->limit->waiting, ticket, entry);
    client->version->queued_count--;
    client->held_ms = uv_now(client->http->loop) - client->started_ms;
    review_soon(client->http->tickets, ticket->limit);
}

void ticket_end(struct downstream *client)
{
    struct ticket *ticket = client->ticket;
    if (ticket == NULL)
        return;
    withdraw(client->http->tickets, ticket);
    if (ticket->ip == 0)
        stop_waiting(ticket);
    else
        TAILQ_REMOVE(&ticket->limit->running, ticket, entry);
    mem_free(ticket);
    client->ticket = NULL;
}

/* The pod must be in this node's own table, whatever the coordinator says. */
static void on_granted(void *user, uint64_t id, uint32_t ip)
{
    struct tickets *tickets = ((struct http *)user)->tickets;
    struct ticket *ticket = RB_FIND(ticket_tree, &tickets->announced, &(struct ticket){.id = id});
    if (ticket == NULL || ticket->ip != 0)
        return;
    struct downstream *client = ticket->client;
    if (ip == 0) {
        downstream_respond(client, 503, "Too many requests are waiting for a pod.");
    } else if (stream_has_hung_up(client->stream)) {
        downstream_free(client);
    } else if ((client->pod = backend_take_pod(client->backend, ip, client->request)) == NULL) {
        withdraw(tickets, ticket);
    } else {
        stop_waiting(ticket);
        ticket->ip = ip;
        TAILQ_INSERT_TAIL(&ticket->limit->running, ticket, entry);
        exchange_connect(client);
    }
}

/* Returns false if the ticket has ended, in which case its limit is reviewed again. */
static bool review_ticket(struct tickets *tickets, struct ticket *ticket)
{
    struct downstream *client = ticket->client;
    buf_auto_t pods = BUF_INIT;
    if (holding_awaits_start(client) && holding_begin(client)) {
        ticket_end(client);
        return false;
    }
    if (!list_candidates(client, ticket->limit, ticket->turn, &pods)) {
        ticket_end(client);
        exchange_begin(client);
        return false;
    }
    const uint64_t hash = hash64(pods.data, pods.size_bytes, ticket->limit->requests_max);
    if (ticket->id == 0 || hash != ticket->announced_hash)
        announce(tickets, ticket, bytes_of_buf(&pods));
    ticket->announced_hash = hash;
    return true;
}

/* ---- Limits */

static void review_limit(struct http *http, struct pod_limit *limit)
{
    struct ticket *ticket = TAILQ_FIRST(&limit->waiting);
    if (limit->requests_max == 0 && ticket == NULL && TAILQ_EMPTY(&limit->running)) {
        LIST_REMOVE(limit, in_used);
        *backend_limit(limit->backend) = NULL;
        backend_release(http->backends, limit->backend);
        mem_free(limit->service);
        mem_free(limit);
        return;
    }
    follow_coordinator(http->tickets, limit);
    for (size_t i = 0; i < ANNOUNCED_COUNT && ticket != NULL; i++)
        ticket = review_ticket(http->tickets, ticket) ? TAILQ_NEXT(ticket, entry) : NULL;
}

static void on_review(uv_idle_t *idle)
{
    struct http *http = idle->data;
    struct pod_limit *limit;
    while ((limit = LIST_FIRST(&http->tickets->due)) != NULL) {
        LIST_REMOVE(limit, in_due);
        limit->is_due = false;
        review_limit(http, limit);
    }
    uv_idle_stop(idle);
}

bool http_set_limit(void *context, struct bytes key, struct bytes value)
{
    struct http *http = context;
    char *name = mem_strndup((const char *)key.data, key.size_bytes);
    struct backend *backend = backends_hold(http->backends, name);
    struct pod_limit *limit = *backend_limit(backend);
    if (limit == NULL) {
        limit = *backend_limit(backend) = MEM_NEW(struct pod_limit);
        limit->backend = backend;
        limit->service = mem_strndup(name, strcspn(name, ":"));
        TAILQ_INIT(&limit->waiting);
        TAILQ_INIT(&limit->running);
    } else {
        backend_release(http->backends, backend);
    }
    mem_free(name);
    limit->requests_max = value.size_bytes == 4 ? load_be32(value.data) : 0;
    if (limit->requests_max == 0)
        review_soon(http->tickets, limit);
    return true;
}

bool http_set_peers(void *http, struct bytes key, struct bytes value)
{
    return proxy_links_set_peers(((struct http *)http)->tickets->links, value);
}

void http_accept_peer(void *http, int fd, struct bytes greeting)
{
    proxy_links_accept(((struct http *)http)->tickets->links, fd, greeting);
}

void tickets_init(struct http *http)
{
    const struct link_events events = {http, on_granted, tickets_review};
    http->tickets = MEM_NEW(struct tickets);
    http->tickets->links = proxy_links_new(http->loop, &events, http->seed);
    ASSERT(uv_idle_init(http->loop, &http->tickets->soon) == 0);
    http->tickets->soon.data = http;
}

void tickets_start(struct http *http)
{
    proxy_links_start(http->tickets->links);
}

void tickets_stop(struct http *http)
{
    struct downstream *client;
    proxy_links_stop(http->tickets->links);
    LIST_FOREACH (client, &http->clients, entry)
        if (client->state == CLIENT_HELD)
            client->deadline_ms =
                min_u64(client->deadline_ms, uv_now(http->loop) + STOPPING_WAIT_MS);
}
