/* Holds the requests of a route whose pods start on demand (docs/adr/0120) or are on unreachable
 * nodes (docs/adr/0309), until a pod accepts them. A server that has just started may not listen
 * yet, or may have a short accept queue. The requests are therefore released through a window that
 * grows while connections succeed, and a request that cannot connect waits again. */
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "ingress/feed.h"
#include "src/ingress/http/http_internal.h"

/* A request waits for as long as its route waits for a response, but no longer than this. */
#define HELD_MS_MAX 600000
/* Twice the longest backoff of a model. */
#define BACKOFF_S_MAX 600
/* Python's http.server has an accept queue of 5. */
#define WINDOW_INITIAL 4
/* The interval at which windows grow. A connection that takes longer suggests a full accept
 * queue. */
#define TICK_MS 10

struct on_demand_key {
    RB_ENTRY(on_demand_key) node;
    char *key;
    bool is_model;
    struct backoff backoff;
};

TREE_GENERATE_BY_STRING(on_demand_keys, on_demand_key, node, key)

void holding_init(struct http *http)
{
    struct holding *holding = &http->holding;
    RB_INIT(&holding->keys);
    TAILQ_INIT(&holding->targets);
    ASSERT(uv_timer_init(http->loop, &holding->tick) == 0);
    ASSERT(uv_idle_init(http->loop, &holding->soon) == 0);
    holding->tick.data = holding->soon.data = http;
}

/* ---- The routes that are on demand */

static void key_free(struct on_demand_key *entry)
{
    mem_free(entry->key);
    mem_free(entry->backoff.reason);
    mem_free(entry);
}

bool http_set_on_demand(void *context, struct bytes key, struct bytes value)
{
    struct http *http = context;
    struct on_demand_key *entry = MEM_NEW(struct on_demand_key);
    entry->key = mem_strndup((const char *)key.data, key.size_bytes);
    entry->is_model = value.size_bytes > 0 && value.data[0] == 'm';
    if (value.size_bytes > 1) {
        struct ingress_reader reader = {value.data + 1, value.data + value.size_bytes, false};
        entry->backoff.until_wall_ms = ingress_take_number(&reader, 8);
        entry->backoff.reason = mem_strdup(ingress_take_string(&reader));
    }
    struct on_demand_key *old = RB_FIND(on_demand_keys, &http->holding.keys, entry);
    if (old != NULL)
        key_free(RB_REMOVE(on_demand_keys, &http->holding.keys, old));
    if (value.size_bytes > 0)
        RB_INSERT(on_demand_keys, &http->holding.keys, entry);
    else
        key_free(entry);
    http->are_all_routes_stale = true;
    return true;
}

static const struct on_demand_key *find_key(struct http *http, const char *prefix, const char *name,
                                            size_t name_bytes)
{
    if (RB_EMPTY(&http->holding.keys))
        return NULL;
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, prefix);
    buf_append(&text, name, name_bytes);
    buf_append_byte(&text, 0);
    return RB_FIND(on_demand_keys, &http->holding.keys,
                   &(struct on_demand_key){.key = (char *)text.data});
}

void holding_configure(struct http *http, struct target *target, const char *routes_key,
                       const char *backend_key)
{
    const struct on_demand_key *entry =
        find_key(http, "b/", backend_key, strcspn(backend_key, ":"));
    if (entry == NULL)
        entry = find_key(http, "r/", routes_key, strlen(routes_key));
    target->is_on_demand = entry != NULL;
    target->ignores_checks = entry != NULL && entry->is_model;
    mem_free(target->backoff.reason);
    target->backoff = (struct backoff){.reason = NULL};
    if (entry != NULL && entry->backoff.reason != NULL)
        target->backoff =
            (struct backoff){entry->backoff.until_wall_ms, mem_strdup(entry->backoff.reason)};
}

/* An end far in the future means that this host's clock is wrong. */
const char *holding_failure(const struct target *target)
{
    return target->backoff.reason != NULL &&
                   target->backoff.until_wall_ms / 1000 - (uint64_t)time(NULL) <= BACKOFF_S_MAX
               ? target->backoff.reason
               : NULL;
}

/* ---- Queues */

/* Returns true if a request may wait for the target to get a pod. A proxy process that is being
 * replaced holds no requests: it gets no more table updates, so it would never learn of the pod. */
static bool may_hold(const struct http *http, const struct target *target)
{
    return (target->is_on_demand || backend_is_silent(target->backend)) && !http->stopping &&
           holding_failure(target) == NULL;
}

/* Moves a request between the lists of its queue. If `to` is NULL, it is in neither list
 * afterward. */
static void move(struct downstream *client, struct client_queue *to)
{
    struct hold_queue *queue = &client->target->held;
    struct client_queue *from = client->held_in;
    if (from != NULL) {
        TAILQ_REMOVE(from, client, in_held);
        (*(from == &queue->waiting ? &queue->waiting_count : &queue->released_count))--;
    }
    client->held_in = to;
    if (to == NULL)
        return;
    (*(to == &queue->waiting ? &queue->waiting_count : &queue->released_count))++;
    if (from == &queue->released)
        TAILQ_INSERT_HEAD(to, client, in_held); /* The request keeps its place in line. */
    else
        TAILQ_INSERT_TAIL(to, client, in_held);
}

static bool is_empty(const struct hold_queue *queue)
{
    return queue->waiting_count + queue->released_count == 0;
}

static void open_queue(struct http *http, struct target *target)
{
    TAILQ_INIT(&target->held.waiting);
    TAILQ_INIT(&target->held.released);
    target->held.window = WINDOW_INITIAL;
    TAILQ_INSERT_TAIL(&http->holding.targets, target, held.entry);
}

static void on_tick(uv_timer_t *timer);

static void start_ticking(struct http *http)
{
    if (!uv_is_active((uv_handle_t *)&http->holding.tick))
        uv_timer_start(&http->holding.tick, on_tick, TICK_MS, 0);
}

static uint64_t held_until_ms(const struct downstream *client)
{
    return client->started_ms + min_u64(client->target->timeout_ms, HELD_MS_MAX);
}

void holding_suspend(struct downstream *client)
{
    client->state = CLIENT_HELD;
    client->deadline_ms = held_until_ms(client);
    if (client->input.size_bytes > HELD_INPUT_BYTES)
        stream_pause(client->stream);
}

static bool enqueue(struct downstream *client)
{
    struct http *http = client->http;
    struct target *target = client->target;
    const bool is_mirrored = client->connection == NULL;
    if (!may_hold(http, target) || client->was_sent || is_mirrored ||
        uv_now(http->loop) >= held_until_ms(client))
        return false;
    if (is_empty(&target->held))
        open_queue(http, target);
    move(client, &target->held.waiting);
    holding_suspend(client);
    return true;
}

/* Only ready pods count. A workload that is being scaled to zero may still have a terminating pod
 * that accepts requests, but that pod could exit before it has responded. The request should wait
 * for a new pod instead. */
bool holding_awaits_start(const struct downstream *client)
{
    return client->version == client->target && backend_ready_count(client->backend) == 0;
}

bool holding_join(struct downstream *client)
{
    const struct target *target = client->target;
    if (client->version != target)
        return false;
    if (holding_awaits_start(client))
        return holding_begin(client);
    return target->held.waiting_count > 0 && client->held_in == NULL && client->tries == 0 &&
           enqueue(client);
}

bool holding_begin(struct downstream *client)
{
    struct http *http = client->http;
    struct target *target = client->target;
    if (!enqueue(client))
        return false;
    if (backend_ready_count(target->backend) > 0) { /* They are busy, or do not listen yet. */
        target->held.window = 0;
        start_ticking(http);
    } else if (!target->held.is_reported) {
        target->held.is_reported = true;
        target_report(http, target);
    }
    return true;
}

void holding_end(struct downstream *client)
{
    struct http *http = client->http;
    struct target *target = client->target;
    if (client->held_in == NULL)
        return;
    move(client, NULL);
    target->held.has_progressed = true;
    if (is_empty(&target->held))
        TAILQ_REMOVE(&http->holding.targets, target, held.entry);
    else
        holding_retry(http);
}

/* ---- Releasing requests */

static bool is_due(const struct http *http, const struct target *target)
{
    return target->held.waiting_count > 0 &&
           (!may_hold(http, target) || (backend_ready_count(target->backend) > 0 &&
                                        target->held.released_count < target->held.window));
}

void holding_resume(struct downstream *client)
{
    client->held_ms = uv_now(client->http->loop) - client->started_ms;
    /* With a new number, the request may try every pod again. */
    client->request = downstream_next_number(client->http);
    client->tries = 0;
    exchange_begin(client);
}

/* Thousands of routes may try again at every tick, so each request waits for the scheduler. */
static void release(struct http *http, struct target *target)
{
    while (is_due(http, target)) {
        struct downstream *client = TAILQ_FIRST(&target->held.waiting);
        move(client, &target->held.released);
        downstream_ready(client);
    }
    if (target->held.waiting_count > 0 && backend_ready_count(target->backend) > 0)
        start_ticking(http);
}

static bool has_slow_connection(const struct http *http, const struct hold_queue *queue)
{
    const struct downstream *client;
    TAILQ_FOREACH (client, &queue->released, in_held)
        if (client->next_step.group != NULL ||
            (client->state == CLIENT_CONNECT &&
             client->started_ms + client->held_ms + TICK_MS <= uv_now(http->loop)))
            return true;
    return false;
}

static void release_all(struct http *http)
{
    struct target *target;
    TAILQ_FOREACH (target, &http->holding.targets, held.entry)
        release(http, target);
}

static void on_tick(uv_timer_t *timer)
{
    struct http *http = timer->data;
    struct target *target;
    TAILQ_FOREACH (target, &http->holding.targets, held.entry) {
        struct hold_queue *queue = &target->held;
        /* Pods that accept connections but take long to respond get the rest quickly. */
        const uint32_t step = 1 + (queue->has_progressed ? 0 : queue->released_count / 8);
        if (queue->window <= queue->released_count && !has_slow_connection(http, queue))
            queue->window = queue->released_count + step;
        queue->has_progressed = false;
    }
    release_all(http);
}

static void on_soon(uv_idle_t *idle)
{
    uv_idle_stop(idle);
    release_all(idle->data);
}

void holding_retry(struct http *http)
{
    if (!TAILQ_EMPTY(&http->holding.targets))
        uv_idle_start(&http->holding.soon, on_soon);
}
