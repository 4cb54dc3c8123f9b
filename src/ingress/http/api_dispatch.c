/* Sends API requests to the agent, and limits unauthenticated clients. */
#include "src/ingress/http/api_dispatch.h"

#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "ingress/api_proxy.h"
#include "routing/unauthenticated_clients.h"

/* Maximum number of unauthenticated connections and HTTP/2 streams. Above this, the proxy closes a
 * connection to make room. */
#define POOL_WEIGHT_MAX 1024
/* Maximum concurrent requests from unauthenticated connections. The rest are queued. */
#define POOLED_REQUESTS_MAX 32
/* How long an authenticated client may leave data unread: a person may be paging through logs. */
#define UNREAD_MS_MAX 900000

/* A TCP connection. Its HTTP/2 streams share it. */
struct connection {
    struct stream_owner owner; /* Must be first; stream_owner() returns it. */
    struct anon_pool_member member;
    struct dispatch *dispatch;
    struct stream *stream;
};

struct request_queue {
    struct client_queue clients;
    size_t count;
};

struct dispatch {
    struct http *http;
    int control_fd;
    struct anon_pool pool;
    struct idle_channels idle;
    size_t connections_count;
    /* Requests waiting for a channel, from authenticated and unauthenticated connections. */
    struct request_queue authenticated, pooled;
    size_t pending_count;    /* Requests for a channel that the agent has not replied to. */
    size_t unverified_count; /* Unauthenticated requests that the agent is handling. */
    bool pooled_is_next;
    /* Supplies the size and time limits of API requests. The agent enforces its own. Its
     * account has the authenticated requests. All others stay in the listener's. */
    struct target target;
};

struct dispatch *dispatch_new(struct http *http, int control_fd)
{
    struct dispatch *dispatch = MEM_NEW(struct dispatch);
    size_t half = http->slots_max / 2;
    dispatch->http = http;
    dispatch->control_fd = control_fd;
    dispatch->target.account = budget_hold_account(http->budget, "");
    dispatch->target.body_bytes_max = UINT64_MAX;
    /* No idle timeout, because a watch may be silent for days. */
    dispatch->target.timeout_ms = UINT64_MAX / 2;
    anon_pool_init(&dispatch->pool, half < POOL_WEIGHT_MAX ? half : POOL_WEIGHT_MAX, http->seed);
    TAILQ_INIT(&dispatch->authenticated.clients);
    TAILQ_INIT(&dispatch->pooled.clients);
    http->dispatch = dispatch;
    return dispatch;
}

/* ---- Connections */

static struct connection *connection_of(const struct stream *stream)
{
    return (struct connection *)(void *)stream_owner(stream);
}

static void on_closed(struct stream_owner *owner)
{
    struct connection *connection = (struct connection *)(void *)owner;
    anon_pool_remove(&connection->dispatch->pool, &connection->member);
    idle_channels_close(&connection->dispatch->idle, owner);
    connection->dispatch->connections_count--;
    mem_free(connection);
}

static void on_sent(struct stream_owner *owner)
{
    ((struct connection *)(void *)owner)->member.sent_hello = true;
}

static void evict(struct anon_pool_member *member)
{
    struct connection *connection =
        (struct connection *)(void *)((char *)member - offsetof(struct connection, member));
    stream_abort(connection->stream); /* Calls `on_closed`. */
}

void dispatch_admit(struct dispatch *dispatch, struct stream *stream, const char *address)
{
    struct connection *connection = connection_of(stream);
    struct anon_pool_member *victim;
    if (connection != NULL) {
        anon_pool_charge(&dispatch->pool, &connection->member);
    } else {
        connection = MEM_NEW(struct connection);
        *connection = (struct connection){.owner = {.closed = on_closed, .sent = on_sent},
                                          .dispatch = dispatch,
                                          .stream = stream};
        stream_set_owner(stream, &connection->owner);
        anon_pool_add(&dispatch->pool, &connection->member, address, uv_now(dispatch->http->loop));
        dispatch->connections_count++;
    }
    while ((victim = anon_pool_overflow(&dispatch->pool, &connection->member)) != NULL)
        evict(victim);
}

size_t dispatch_connections_count(const struct dispatch *dispatch)
{
    return dispatch->connections_count;
}

/* ---- Requests */

static void request_channels(struct dispatch *dispatch)
{
    static const uint8_t message = API_PROXY_REQUEST;
    size_t free_count = POOLED_REQUESTS_MAX - dispatch->unverified_count;
    size_t wanted_count =
        dispatch->authenticated.count +
        (dispatch->pooled.count < free_count ? dispatch->pooled.count : free_count);
    while (dispatch->pending_count < wanted_count &&
           dispatch->pending_count < API_PROXY_REQUESTS_MAX &&
           write(dispatch->control_fd, &message, 1) == 1)
        dispatch->pending_count++;
}

static void leave_queue(struct downstream *client)
{
    if (client->queue == NULL)
        return;
    TAILQ_REMOVE(&client->queue->clients, client, in_queue);
    client->queue->count--;
    client->queue = NULL;
}

static void leave_slot(struct downstream *client)
{
    struct dispatch *dispatch = client->http->dispatch;
    if (!client->holds_slot)
        return;
    client->holds_slot = false;
    dispatch->unverified_count--;
    request_channels(dispatch);
}

static void enqueue(struct downstream *client)
{
    struct dispatch *dispatch = client->http->dispatch;
    bool pooled = connection_of(client->stream)->member.weight > 0;
    client->sent.size_bytes -= 2; /* Reopen the head by removing its final empty line. */
    buf_append_text(&client->sent, "Expect: 100-continue\r\n\r\n");
    if (!client->request_body.done)
        stream_pause(client->stream);
    client->queue = pooled ? &dispatch->pooled : &dispatch->authenticated;
    TAILQ_INSERT_TAIL(&client->queue->clients, client, in_queue);
    client->queue->count++;
    request_channels(dispatch);
}

void dispatch_begin(struct downstream *client, const struct http1_head *head)
{
    struct dispatch *dispatch = client->http->dispatch;
    client->state = CLIENT_CONNECT;
    client->deadline_ms = UINT64_MAX;
    client->target = &dispatch->target;
    client->idempotent = false; /* API requests are never retried. */
    client->channel_user = channel_user_of(stream_owner(client->stream), head);
    struct stream *channel = idle_channels_take(&dispatch->idle, &client->channel_user);
    client->unverified = channel == NULL;
    if (channel == NULL) {
        enqueue(client);
        return;
    }
    charge_move(client->charge, dispatch->target.account, client->charge->address);
    exchange_attach(client, channel);
}

/* Picks the next request, alternating between the queues, so that authenticated clients do not
 * starve new connections. */
static struct downstream *next_request(struct dispatch *dispatch)
{
    struct downstream *authenticated = TAILQ_FIRST(&dispatch->authenticated.clients);
    struct downstream *pooled = dispatch->unverified_count < POOLED_REQUESTS_MAX
                                    ? TAILQ_FIRST(&dispatch->pooled.clients)
                                    : NULL;
    dispatch->pooled_is_next = !dispatch->pooled_is_next;
    return authenticated == NULL || (pooled != NULL && dispatch->pooled_is_next) ? pooled
                                                                                 : authenticated;
}

void dispatch_take_channel(struct dispatch *dispatch, int fd)
{
    struct downstream *client = next_request(dispatch);
    ASSERT(dispatch->pending_count > 0);
    dispatch->pending_count--;
    if (client == NULL && fd >= 0) {
        close(fd);
    } else if (client != NULL && fd < 0) {
        client->closes = true;
        downstream_respond(client, 503, "The agent has too many open requests. Try again later.");
    } else if (client != NULL) {
        client->holds_slot = client->queue == &dispatch->pooled;
        dispatch->unverified_count += client->holds_slot;
        leave_queue(client);
        exchange_attach(client, stream_open(dispatch->http->loop, fd, &(struct stream_events){0}));
    }
    request_channels(dispatch);
}

void dispatch_verified(struct downstream *client, bool authenticated)
{
    struct connection *connection = connection_of(client->stream);
    leave_slot(client);
    if (!authenticated) {
        connection->member.was_served = true;
        return;
    }
    charge_move(client->charge, client->target->account, client->charge->address);
    if (connection->member.weight > 0) {
        anon_pool_remove(&connection->dispatch->pool, &connection->member);
        stream_charge(connection->stream)->is_preferred = true;
        stream_set_timeout(connection->stream, UNREAD_MS_MAX);
    }
}

void dispatch_end(struct downstream *client, bool finished)
{
    leave_queue(client);
    leave_slot(client);
    if (finished && !client->unverified && !client->upgrades && !client->head_only)
        idle_channels_put(&client->http->dispatch->idle, &client->channel_user, client->upstream);
    else
        stream_close(client->upstream);
    client->upstream = NULL;
    client->target = NULL;
}

void dispatch_sweep(struct dispatch *dispatch)
{
    struct anon_pool_member *victim;
    while ((victim = anon_pool_surplus(&dispatch->pool, uv_now(dispatch->http->loop))) != NULL)
        evict(victim);
    idle_channels_sweep(&dispatch->idle);
    request_channels(dispatch);
}
