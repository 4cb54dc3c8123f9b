/* The HTTP proxy's listeners and timers. */
#include "src/ingress/http/http.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/ingress/http/h2_downstream.h"
#include "src/ingress/http/http_internal.h"
#include "src/ingress/scheduler/read_scheduler.h"

#define BACKLOG  4096
#define SWEEP_MS 1000
/* Connections that are accepted even if the time slice is over. That takes about 2 ms. */
#define ACCEPT_BATCH_COUNT 64
/* Descriptors reserved for the proxy itself. Each slot of the budget may need two of the rest. */
#define FILES_KEPT 256
/* Maximum connections and requests, which bounds the time to scan them all. */
#define SLOTS_MAX 32768

static void on_sweep(uv_timer_t *timer)
{
    struct http *http = timer->data;
    struct downstream *client, *next;
    LIST_FOREACH_SAFE(client, &http->clients, entry, next)
    downstream_check_time(client, uv_now(http->loop));
    h2_check_time(http);
    backends_sweep(http->backends);
    rate_limiter_sweep(http->limiter, uv_now(http->loop));
    shed_surplus(http);
    shed_memory(http);
}

/* All listeners of the API proxy use TLS. */
static void accept_client(struct listener *listener)
{
    struct http *http = listener->tcp.data;
    downstream_accept(http, (uv_stream_t *)&listener->tcp,
                      listener == &http->secure || http->dispatch != NULL);
    shed_surplus(http);
}

static void accept_deferred(uv_idle_t *idle)
{
    uv_idle_stop(idle);
    accept_client(idle->data);
}

/* Accepts a connection. In a flood, libuv would keep accepting forever, so one connection is
 * deferred to end its loop. The kernel's queue treats all addresses alike, so accepting gets a
 * whole time slice: with less, an address that keeps the loop busy could also keep that queue full.
 */
static void on_connection(uv_stream_t *tcp, int status)
{
    struct listener *listener = (struct listener *)(void *)tcp;
    if (status < 0)
        return;
    if (++listener->accepted_count % ACCEPT_BATCH_COUNT == 0 && read_scheduler_is_overdue())
        uv_idle_start(&listener->deferred, accept_deferred);
    else
        accept_client(listener);
}

static void close_listener(struct listener *listener)
{
    if (uv_is_active((uv_handle_t *)&listener->deferred))
        accept_deferred(&listener->deferred);
    uv_close((uv_handle_t *)&listener->tcp, NULL);
}

static size_t slots_limit(size_t files_max)
{
    size_t count = files_max > 2 * FILES_KEPT ? (files_max - FILES_KEPT) / 2 : 1;
    return count < SLOTS_MAX ? count : SLOTS_MAX;
}

static void open_listener(struct http *http, struct listener *listener, int fd)
{
    ASSERT(uv_tcp_init(http->loop, &listener->tcp) == 0);
    ASSERT(uv_idle_init(http->loop, &listener->deferred) == 0);
    listener->tcp.data = http;
    listener->deferred.data = listener;
    ASSERT(uv_tcp_open(&listener->tcp, fd) == 0);
}

static const char *owner_of(void *context, uint32_t ip, struct bytes host)
{
    const struct http *http = context;
    size_t count = http->found_count;
    const struct route *routes = routes_at(http->routes, &count, ip);
    return routes_owner(routes, count, host);
}

struct http *http_new(uv_loop_t *loop, int plain_fd, int secure_fd, size_t files_max, uint64_t seed)
{
    struct http *http = MEM_NEW(struct http);
    http->loop = loop;
    http->slots_max = slots_limit(files_max);
    shedding_init(http);
    http->seed = seed;
    http->ids_seed = secure_hash64(bytes_of_string("request IDs"), seed);
    http->has_plain = plain_fd >= 0;
    http->has_secure = secure_fd >= 0;
    http->backends = backends_new(loop, budget_listener(http->budget), seed);
    http->certificates = certificates_new(owner_of, http);
    http->limiter = rate_limiter_new();
    LIST_INIT(&http->clients);
    LIST_INIT(&http->h2s);
    RB_INIT(&http->challenges);
    read_scheduler_init(loop);
    targets_init(http);
    holding_init(http);
    tickets_init(http);
    ASSERT(uv_timer_init(loop, &http->sweep) == 0);
    ASSERT(uv_timer_init(loop, &http->limits) == 0);
    http->sweep.data = http->limits.data = http;
    ASSERT(uv_timer_start(&http->sweep, on_sweep, SWEEP_MS, SWEEP_MS) == 0);
    if (http->has_plain)
        open_listener(http, &http->plain, plain_fd);
    if (http->has_secure)
        open_listener(http, &http->secure, secure_fd);
    return http;
}

void http_start(struct http *http)
{
    if (http->started)
        return;
    http->started = true;
    tickets_start(http);
    if (http->has_plain)
        ASSERT(uv_listen((uv_stream_t *)&http->plain.tcp, BACKLOG, on_connection) == 0);
    if (http->has_secure)
        ASSERT(uv_listen((uv_stream_t *)&http->secure.tcp, BACKLOG, on_connection) == 0);
}

void http_stop(struct http *http)
{
    http->stopping = true;
    h2_stop(http);
    holding_retry(http);
    tickets_stop(http);
    if (http->has_plain)
        close_listener(&http->plain);
    if (http->has_secure)
        close_listener(&http->secure);
}

size_t http_clients_count(const struct http *http)
{
    return http->clients_count;
}

bool http_set_backend(void *context, struct bytes key, struct bytes value)
{
    return backends_set(((struct http *)context)->backends, key, value);
}

/* Never fails: the agent reports an unusable certificate, and the others are still served. */
bool http_set_certificate(void *context, struct bytes key, struct bytes value)
{
    certificates_set(((struct http *)context)->certificates, key, value);
    return true;
}

static bool set_ranges(struct owned_ranges *owned, struct bytes value)
{
    mem_free(owned->memory);
    owned->memory = mem_dup(value.data, value.size_bytes);
    owned->ranges = (struct access_ranges){owned->memory, value.size_bytes / sizeof(struct cidr)};
    return value.size_bytes % sizeof(struct cidr) == 0;
}

bool http_set_trusted_proxies(void *context, struct bytes key, struct bytes value)
{
    return set_ranges(&((struct http *)context)->trusted, value);
}

bool http_set_proxy_protocol(void *context, struct bytes key, struct bytes value)
{
    return set_ranges(&((struct http *)context)->balancers, value);
}
