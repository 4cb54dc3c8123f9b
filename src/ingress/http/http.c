/* The HTTP proxy's listeners and timers. */
#include "src/ingress/http/http.h"

#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/ingress/http/http_internal.h"
#include "src/ingress/http2/h2_downstream.h"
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

/* Accepts connections for one time slice. The kernel's queue treats all addresses alike, so with
 * less, an address that keeps the loop busy could also keep that queue full. uv_listen() cannot do
 * this: libuv 1.44 would never stop in a flood, and later versions accept one connection in each
 * iteration of the loop. */
static void on_connections(uv_poll_t *poll, int status, int events)
{
    struct listener *listener = (struct listener *)(void *)poll;
    struct http *http = poll->data;
    /* All listeners of the API proxy use TLS. */
    const bool is_secure = listener == &http->secure || http->dispatch != NULL;
    for (unsigned count = 1; count % ACCEPT_BATCH_COUNT != 0 || !read_scheduler_is_overdue();
         count++) {
        const int fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0)
            return;
        downstream_accept(http, fd, is_secure);
        shed_surplus(http);
    }
}

static void start_listener(struct listener *listener)
{
    ASSERT(listen(listener->fd, BACKLOG) == 0);
    ASSERT(uv_poll_start(&listener->poll, UV_READABLE, on_connections) == 0);
}

static void close_listener(struct listener *listener)
{
    uv_close((uv_handle_t *)&listener->poll, NULL);
    close(listener->fd);
}

static size_t slots_limit(size_t files_max)
{
    size_t count = files_max > 2 * FILES_KEPT ? (files_max - FILES_KEPT) / 2 : 1;
    return count < SLOTS_MAX ? count : SLOTS_MAX;
}

static void open_listener(struct http *http, struct listener *listener, int fd)
{
    ASSERT(uv_poll_init(http->loop, &listener->poll, fd) == 0);
    listener->poll.data = http;
    listener->fd = fd;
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
    http->spool = body_spool_new();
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
        start_listener(&http->plain);
    if (http->has_secure)
        start_listener(&http->secure);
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

void http_take_spool_file(struct http *http, int fd)
{
    body_spool_set_file(http->spool, fd);
}

/* An agent that could not create a file removes the entry. The previous file is still usable. */
bool http_set_spool(void *context, struct bytes key, struct bytes value)
{
    struct http *http = context;
    if (value.size_bytes == 0)
        return true;
    struct ingress_reader reader = {value.data, value.data + value.size_bytes, false};
    body_spool_set_reserve(http->spool, ingress_take_number(&reader, 8));
    (void)body_spool_measure(http->spool);
    return !reader.bad;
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
