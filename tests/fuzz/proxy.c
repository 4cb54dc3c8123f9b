/* Fuzzes the whole ingress proxy on loopback sockets, with HTTP/1 and HTTP/2 on both sides,
 * passwords, auth subrequests and request queues. Checks that a closed route gets no request, that
 * pods get well-formed ones, and that no client outlives its connection. FUZZ_VERBOSE=1 prints what
 * the proxy sends.
 *
 * The input is a list of steps. Each starts with "~" and a letter: "a" and "b" are clients, and "c"
 * to "h" are the proxy's connections to pods, in the order of their creation. A lowercase letter
 * sends the rest of the step, and an uppercase one closes the connection. The connection to the
 * coordinator of "/limited" gets a letter too, and so does one from another proxy, which "~+"
 * opens. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "http1/head.h"
#include "ingress/feed.h"
#include "src/ingress/http/http.h"
#include "src/ingress/http/password_worker.h"

#define CLIENTS_COUNT  2
#define ENDS_COUNT     8
#define STEPS_MAX      32
#define TURNS_PER_STEP 6
#define ID_AT          3 /* See proto/request-queues.md. */
#define ID_END         (ID_AT + 8)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

enum server { PROXY, POD, H2_POD, CLOSED_POD, LIMITED_POD, COORDINATOR, SERVERS_COUNT };
static const char *const backends[] = {"none", "pod", "h2", "closed", "limited"};
static const uint8_t greeting[INGRESS_GREETING_BYTES];

static const struct fuzzed_route {
    const char *path, *replacement;
    enum server server;
    bool needs_password, needs_subrequest;
    const char *model; /* NULL for a route with cookie affinity. */
} routes[] = {
    {"/", "", POD, false, false, NULL},           {"/h2", "", H2_POD, false, false, NULL},
    {"/strip", "/new/", POD, false, false, NULL}, {"/password", "", POD, true, false, NULL},
    {"/auth", "", POD, false, true, NULL},        {"/closed", "", CLOSED_POD, false, false, NULL},
    {"/none", "", PROXY, false, false, NULL},     {"/limited", "", LIMITED_POD, false, false, NULL},
    {"/v1", "", POD, false, false, "a"},          {"/v1", "", H2_POD, true, false, "b"},
    {"/v2", "", POD, false, true, "c"},           {"/v2", "", LIMITED_POD, false, true, "d"},
};

static uv_loop_t loop;
static struct http *http;
static struct {
    int fd;
    struct sockaddr_in address;
} servers[SERVERS_COUNT];
static struct end {
    int fd;
    bool expects_head, is_coordinator;
    uint64_t last_id; /* Of the requests that the coordinator got. */
} ends[ENDS_COUNT];
static size_t ends_count;

static void put_zeros(struct buf *value, size_t count)
{
    while (count-- > 0)
        ingress_put_u8(value, 0);
}

/* See INGRESS_ROUTES. */
static void add_route(const struct fuzzed_route *route)
{
    static const char *const subrequest[] = {"/check", "auth",   "pod",
                                             "GET",    "X-User", "https://login/"};
    buf_auto_t value = BUF_INIT;
    ingress_put_u64(&value, 0);
    ingress_put_u8(&value, route->server == H2_POD);
    ingress_put_u8(&value, 0); /* No TLS. */
    ingress_put_u64(&value, 1000);
    ingress_put_u64(&value, 60000);
    ingress_put_string(&value, "owner");
    put_zeros(&value, 12); /* No canary. */
    ingress_put_string(&value, route->model != NULL ? route->model : "");
    ingress_put_string(&value, route->model != NULL ? "" : "pod");
    put_zeros(&value, 2); /* The cookie has no attributes. */
    ingress_put_string(&value, route->needs_password ? "https://*.a,null," : "");
    ingress_put_string(&value, "-Access-Control-Max-Age\n+Access-Control-Max-Age: 1\n");
    ingress_put_u8(&value, route->server == CLOSED_POD);
    put_zeros(&value, 8); /* No address ranges. */
    ingress_put_u8(&value, route->needs_password);
    ingress_put_bytes(&value, bytes_of_string(route->needs_password ? "ann:{PLAIN}secret\n" : ""));
    ingress_put_string(&value, "realm");
    for (size_t i = 0; i < ARRAY_LENGTH(subrequest); i++)
        ingress_put_string(&value, route->needs_subrequest ? subrequest[i] : "");
    put_zeros(&value, 21); /* No rate limits. */
    ingress_put_string(&value, "");
    ingress_put_string(&value, route->path);
    put_zeros(&value, 2);
    ingress_put_string(&value, backends[route->server]);
    ingress_put_string(&value, route->replacement);
    put_zeros(&value, 2);
    ASSERT(http_set_routes(http, bytes_of_string(route->model != NULL ? route->model : route->path),
                           bytes_of_buf(&value)));
}

/* Removes the pods first, so that the proxy forgets their failures. */
static void reset_backends(void)
{
    for (size_t i = POD; i < COORDINATOR; i++) {
        buf_auto_t value = BUF_INIT;
        ASSERT(http_set_backend(http, bytes_of_string(backends[i]), bytes_of_string("")));
        ingress_put_u32(&value, INADDR_LOOPBACK);
        ingress_put_u16(&value, ntohs(servers[i].address.sin_port));
        ingress_put_u8(&value, INGRESS_POD_READY);
        ASSERT(http_set_backend(http, bytes_of_string(backends[i]), bytes_of_buf(&value)));
    }
    http_commit(http);
}

static void reset_peers(void)
{
    buf_auto_t value = BUF_INIT;
    ingress_put_bytes(&value, (struct bytes){greeting, sizeof(greeting)});
    ASSERT(http_set_peers(http, bytes_of_string(""), bytes_of_buf(&value)));
    ingress_put_u32(&value, INADDR_LOOPBACK);
    ingress_put_u16(&value, ntohs(servers[COORDINATOR].address.sin_port));
    ingress_put_u8(&value, 0);
    ASSERT(http_set_peers(http, bytes_of_string(""), bytes_of_buf(&value)));
}

static void set_limit(uint8_t count)
{
    const uint8_t value[4] = {[3] = count};
    ASSERT(http_set_limit(http, bytes_of_string(backends[LIMITED_POD]), (struct bytes){value, 4}));
}

static void start_proxy(void)
{
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < SERVERS_COUNT; i++) {
        struct sockaddr *address = (struct sockaddr *)&servers[i].address;
        socklen_t size_bytes = sizeof(servers[i].address);
        const int fd = servers[i].fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        ASSERT(fd >= 0 && uv_ip4_addr("127.0.0.1", 0, &servers[i].address) == 0);
        ASSERT(bind(fd, address, size_bytes) == 0 && listen(fd, 1024) == 0 &&
               getsockname(fd, address, &size_bytes) == 0);
    }
    ASSERT(uv_loop_init(&loop) == 0);
    http = http_new(&loop, servers[PROXY].fd, -1, 1024, 1);
    http_enable_passwords(http, password_worker_new(&ERROR_INIT), 1);
    for (size_t i = 0; i < ARRAY_LENGTH(routes); i++)
        add_route(&routes[i]);
    http_start(http);
}

/* Closing resets the connection, so that no port stays in TIME_WAIT. */
static void add_end(int fd, enum server server)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (ends_count < ENDS_COUNT)
        ends[ends_count++] =
            (struct end){fd, server == POD || server == LIMITED_POD, server == COORDINATOR, 0};
    else
        close(fd);
}

static void read_end(struct end *end)
{
    static uint8_t data[1 << 16];
    static struct http1_head head;
    unsigned status = 0;
    const ssize_t count = end->fd >= 0 ? recv(end->fd, data, sizeof(data), MSG_DONTWAIT) : 0;
    if (count <= 0)
        return;
    if (getenv("FUZZ_VERBOSE") != NULL && printf("\n~%c", (int)('a' + (end - ends))) > 0)
        fwrite(data, (size_t)count, 1, stdout);
    ASSERT(!end->expects_head ||
           http1_read_request((struct bytes){data, (size_t)count}, &head, &status) !=
               HTTP1_REJECTED ||
           status == 431);
    end->expects_head = false;
    for (size_t at = 0; end->is_coordinator && at + ID_END <= (size_t)count;
         at += 2 + load_be(data + at, 2))
        end->last_id = max_u64(end->last_id, load_be(data + at + ID_AT, 8));
}

static void settle(void)
{
    for (size_t i = 0; i < TURNS_PER_STEP; i++)
        uv_run(&loop, UV_RUN_NOWAIT);
    for (size_t i = POD; i < SERVERS_COUNT; i++) {
        for (int fd; (fd = accept(servers[i].fd, NULL, NULL)) >= 0;) {
            ASSERT(i != CLOSED_POD);
            add_end(fd, (enum server)i);
        }
    }
    for (size_t i = 0; i < ends_count; i++)
        read_end(&ends[i]);
}

static void connect_peer(void)
{
    int fds[2];
    ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    http_accept_peer(http, fds[0], (struct bytes){greeting, sizeof(greeting)});
    close(fds[0]);
    add_end(fds[1], PROXY);
}

/* IDs grow from one input to the next, so the coordinator's count back from the last one. */
static void send_step(const struct end *end, const uint8_t *data, size_t size_bytes)
{
    buf_auto_t out = BUF_INIT;
    buf_append(&out, data, size_bytes);
    if (end->is_coordinator && size_bytes >= ID_END)
        store_be(out.data + ID_AT, end->last_id - load_be(data + ID_AT, 8), 8);
    (void)send(end->fd, out.data, size_bytes, MSG_DONTWAIT);
}

static void take_step(uint8_t letter, const uint8_t *data, size_t size_bytes)
{
    struct end *end = &ends[(letter - 1u) % ENDS_COUNT];
    if (end >= ends + ends_count || end->fd < 0)
        return;
    if (letter >= 'a') {
        send_step(end, data, size_bytes);
    } else {
        (void)shutdown(end->fd, SHUT_WR);
        settle();
        close(end->fd);
        end->fd = -1;
    }
    settle();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    if (http == NULL)
        start_proxy();
    reset_backends();
    reset_peers();
    set_limit(1);
    while (ends_count < CLIENTS_COUNT) {
        const int fd = socket(AF_INET, SOCK_STREAM, 0);
        while (connect(fd, (struct sockaddr *)&servers[PROXY].address,
                       sizeof(servers[PROXY].address)) < 0)
            ASSERT(errno == EINTR); /* libFuzzer has a timer. */
        add_end(fd, PROXY);
    }
    for (size_t at = 0, count = 0; at + 2 <= size_bytes && count < STEPS_MAX; count++) {
        const uint8_t *next = memchr(data + at + 2, '~', size_bytes - at - 2);
        const size_t end = next != NULL ? (size_t)(next - data) : size_bytes;
        if (data[at + 1] == '+')
            connect_peer();
        else
            take_step(data[at + 1], data + at + 2, end - at - 2);
        at = end;
    }
    set_limit(0);
    /* A client that the proxy never frees shows as a timeout. */
    while (ends_count > 0 || http_clients_count(http) > 0) {
        for (; ends_count > 0; ends_count--)
            if (ends[ends_count - 1].fd >= 0)
                close(ends[ends_count - 1].fd);
        settle();
    }
    return 0;
}
