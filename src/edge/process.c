#include "edge/process.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "http.h"
#include "names.h"
#include "sandbox.h"
#include "stream.h"
#include "table.h"
#include "tls_memory.h"

/* The sockets passed by the shim (src/runtime/keeper/edge.c). A descriptor that is not a socket
 * marks a missing one. */
enum { FD_TABLE = 3, FD_DNS_UDP, FD_DNS_TCP, FD_HTTP, FD_HTTPS };

/* How long a replaced process may take to finish its requests. */
#define DRAIN_MS_MAX  ((uint64_t)3600 * 1000)
#define DRAIN_LOOK_MS 100
/* Interval between reports of the request counters. */
#define REPORT_MS 1000

/* No account has this user ID. The memory limit is a last resort, well above the budgets for
 * clients and the table. */
static const struct sandbox sandbox = {.uid = 64207, .memory_bytes_max = (size_t)1 << 30};

struct edge {
    uv_loop_t loop;
    uv_signal_t sigterm;
    uv_timer_t drain;
    uint64_t drained_ms; /* Deadline for draining. */
    uv_timer_t report;
    struct names *names;
    struct http *http;
    struct table *table;
};

static int socket_at(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? fd : -1;
}

/* ---- the table */

static bool set_domain(void *context, struct bytes key, struct bytes value)
{
    struct edge *edge = context;
    struct edge_reader reader = {value.data, value.data + value.size_bytes, false};
    (void)key;
    if (value.size_bytes > 0)
        names_set_domain(edge->names, edge_take_text(&reader));
    return !reader.bad;
}

static bool set_resolver(void *context, struct bytes key, struct bytes value)
{
    struct edge *edge = context;
    (void)key;
    names_set_resolver(edge->names, value);
    return true;
}

static bool set_name(void *context, struct bytes key, struct bytes value)
{
    struct edge *edge = context;
    struct dns_name name = {.size_bytes = (uint8_t)key.size_bytes};
    if (key.size_bytes == 0 || key.size_bytes > DNS_NAME_BYTES_MAX ||
        key.data[key.size_bytes - 1] != 0)
        return false;
    memcpy(name.data, key.data, key.size_bytes);
    return dns_zone_set(names_zone(edge->names), &name, value);
}

static void on_settled(void *context)
{
    http_settle(((struct edge *)context)->http);
}

static void tell_counts(struct edge *edge, bool all)
{
    struct buf frames = BUF_INIT;
    http_counts(edge->http, all, &frames);
    table_tell(edge->table, (struct bytes){frames.data, frames.size_bytes});
    buf_fini(&frames);
}

static void on_whole(void *context)
{
    struct edge *edge = context;
    names_start(edge->names);
    http_start(edge->http);
    tell_counts(edge, true); /* The table may be from a new agent. */
}

static void on_report(uv_timer_t *timer)
{
    tell_counts(timer->data, false);
}

/* ---- draining; a new process shares the sockets */

static void on_drain(uv_timer_t *timer)
{
    struct edge *edge = timer->data;
    if ((names_waiting_count(edge->names) == 0 && http_clients_count(edge->http) == 0 &&
         stream_sending_count() == 0) ||
        uv_now(&edge->loop) >= edge->drained_ms)
        uv_stop(&edge->loop);
}

static void on_sigterm(uv_signal_t *signal, int number)
{
    struct edge *edge = signal->data;
    (void)number;
    if (edge->drained_ms != 0)
        return;
    edge->drained_ms = uv_now(&edge->loop) + DRAIN_MS_MAX;
    table_stop(edge->table);
    names_stop(edge->names);
    http_stop(edge->http);
    ASSERT(uv_timer_start(&edge->drain, on_drain, 0, DRAIN_LOOK_MS) == 0);
}

/* ---- startup */

static void open_edge(struct edge *edge, size_t files_max)
{
    uint64_t seed = 0;
    ASSERT(getrandom(&seed, sizeof(seed), 0) == (ssize_t)sizeof(seed));
    ASSERT(uv_loop_init(&edge->loop) == 0);
    ASSERT(uv_signal_init(&edge->loop, &edge->sigterm) == 0);
    ASSERT(uv_timer_init(&edge->loop, &edge->drain) == 0);
    ASSERT(uv_timer_init(&edge->loop, &edge->report) == 0);
    edge->sigterm.data = edge->drain.data = edge->report.data = edge;
    ASSERT(uv_timer_start(&edge->report, on_report, REPORT_MS, REPORT_MS) == 0);
    ASSERT(uv_signal_start(&edge->sigterm, on_sigterm, SIGTERM) == 0);
    edge->names = names_new(&edge->loop, socket_at(FD_DNS_UDP), socket_at(FD_DNS_TCP), seed);
    edge->http = http_new(&edge->loop, socket_at(FD_HTTP), socket_at(FD_HTTPS), files_max, seed);
    const struct table_handlers handlers = {
        .kinds = {[EDGE_DOMAIN] = {set_domain, edge},
                  [EDGE_RESOLVER] = {set_resolver, edge},
                  [EDGE_NAME] = {set_name, edge},
                  [EDGE_BACKEND] = {http_set_backend, edge->http},
                  [EDGE_TRUSTED_PROXIES] = {http_set_trusted_proxies, edge->http},
                  [EDGE_ROUTES] = {http_set_routes, edge->http},
                  [EDGE_CERTIFICATE] = {http_set_certificate, edge->http}},
        .context = edge,
        .settled = on_settled,
        .whole = on_whole,
    };
    edge->table = table_new(&edge->loop, FD_TABLE, &handlers);
}

bool edge_wanted(int argc, char **argv)
{
    return argc == 2 && strcmp(argv[1], "edge") == 0 && socket_at(FD_TABLE) >= 0;
}

int edge_main(void)
{
    static struct edge edge;
    struct error error = ERROR_INIT;
    size_t files_max = 0;
    sigset_t term; /* Blocked until its handler is installed (src/runtime/keeper/edge.c). */
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    (void)sigprocmask(SIG_SETMASK, &term, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)prctl(PR_SET_NAME, "shoal-edge", 0, 0, 0);
    if (sandbox_enter(&sandbox, &files_max, &error) < 0) {
        (void)fprintf(stderr, "ingress proxy: %s\n", error.message);
        return 1;
    }
    tls_memory_init();
    open_edge(&edge, files_max);
    (void)sigprocmask(SIG_UNBLOCK, &term, NULL);
    (void)uv_run(&edge.loop, UV_RUN_DEFAULT);
    return 0;
}
