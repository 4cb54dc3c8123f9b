/* The `main()` of the ingress proxy and DNS server. The shim holds its sockets, so that a new
 * process can take over while this one finishes its requests. */
#include "ingress/process.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/ingress/dns/dns_server.h"
#include "src/ingress/heaps/tls_memory.h"
#include "src/ingress/http/http.h"
#include "src/ingress/http/password_worker.h"
#include "src/ingress/http/stream.h"
#include "src/ingress/process/sandbox.h"
#include "src/ingress/process/table.h"

/* The sockets passed by the shim (src/node/runtime/shim/ingress_proxy.c). An unused slot holds a
 * descriptor that is not a socket. */
enum { FD_TABLE = 3, FD_DNS_UDP, FD_DNS_TCP, FD_HTTP, FD_HTTPS };

/* How long a replaced process may take to finish its requests. */
#define DRAIN_MS_MAX   ((uint64_t)3600 * 1000)
#define DRAIN_CHECK_MS 100
/* Interval between reports of the request counters. */
#define REPORT_MS 1000

/* No account has this user ID. The memory limit is a last resort, well above the budgets for
 * clients and the table. */
static const struct sandbox sandbox = {.uid = 64207, .memory_bytes_max = (size_t)1 << 30};

struct ingress {
    uv_loop_t loop;
    uv_signal_t sigterm;
    uv_timer_t drain;
    uint64_t drained_ms; /* Deadline for draining. */
    uv_timer_t report;
    struct dns_server *dns_server;
    struct http *http;
    struct table *table;
};

static int socket_at(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? fd : -1;
}

static bool set_domain(void *context, struct bytes key, struct bytes value)
{
    struct ingress *ingress = context;
    struct ingress_reader reader = {value.data, value.data + value.size_bytes, false};
    if (value.size_bytes > 0)
        dns_server_set_domain(ingress->dns_server, ingress_take_string(&reader));
    return !reader.bad;
}

static bool set_resolver(void *context, struct bytes key, struct bytes value)
{
    struct ingress *ingress = context;
    dns_server_set_resolver(ingress->dns_server, value);
    return true;
}

static bool set_client(void *context, struct bytes key, struct bytes value)
{
    struct ingress *ingress = context;
    struct ingress_reader reader = {value.data, value.data + value.size_bytes, false};
    if (key.size_bytes != 4)
        return false;
    const char *own_domain = ingress_has_more(&reader) ? ingress_take_string(&reader) : NULL;
    const char *namespace_name = ingress_has_more(&reader) ? ingress_take_string(&reader) : NULL;
    dns_server_set_client(ingress->dns_server, key.data, own_domain, namespace_name);
    return !reader.bad;
}

static bool set_name(void *context, struct bytes key, struct bytes value)
{
    struct ingress *ingress = context;
    struct dns_name name = {.size_bytes = (uint8_t)key.size_bytes};
    if (key.size_bytes == 0 || key.size_bytes > DNS_NAME_BYTES_MAX ||
        key.data[key.size_bytes - 1] != 0)
        return false;
    memcpy(name.data, key.data, key.size_bytes);
    return dns_zone_set(dns_server_zone(ingress->dns_server), &name, value);
}

static void on_applied(void *context)
{
    http_commit(((struct ingress *)context)->http);
}

static void send_counts(void *context, struct bytes frames)
{
    table_send(((struct ingress *)context)->table, frames);
}

static void report_counts(struct ingress *ingress, bool all)
{
    buf_auto_t frames = BUF_INIT;
    http_counts(ingress->http, all, &frames);
    table_send(ingress->table, bytes_of_buf(&frames));
}

static void on_full_table(void *context)
{
    struct ingress *ingress = context;
    dns_server_start(ingress->dns_server,
                     (struct dns_tcp_handover){http_accept_peer, ingress->http});
    http_start(ingress->http);
    report_counts(ingress, true); /* Report all counters, because the agent may have restarted. */
}

static void on_report(uv_timer_t *timer)
{
    report_counts(timer->data, false);
}

/* ---- draining; a new process shares the sockets */

static void on_drain(uv_timer_t *timer)
{
    struct ingress *ingress = timer->data;
    if ((dns_server_pending_count(ingress->dns_server) == 0 &&
         http_clients_count(ingress->http) == 0 && stream_sending_count() == 0) ||
        uv_now(&ingress->loop) >= ingress->drained_ms)
        uv_stop(&ingress->loop);
}

static void on_sigterm(uv_signal_t *signal, int number)
{
    struct ingress *ingress = signal->data;
    if (ingress->drained_ms != 0)
        return;
    ingress->drained_ms = uv_now(&ingress->loop) + DRAIN_MS_MAX;
    table_stop(ingress->table);
    dns_server_stop(ingress->dns_server);
    http_stop(ingress->http);
    ASSERT(uv_timer_start(&ingress->drain, on_drain, 0, DRAIN_CHECK_MS) == 0);
}

static uint64_t random_seed(void)
{
    uint64_t seed = 0;
    ASSERT(getrandom(&seed, sizeof(seed), 0) == (ssize_t)sizeof(seed));
    return seed;
}

static void open_ingress(struct ingress *ingress, size_t files_max, struct password_worker *worker)
{
    uint64_t seed = random_seed();
    /* Pods and the clients of the Ingress must not be able to take each other's descriptors. */
    size_t dns_files_count =
        files_max / 4 < DNS_SERVER_FILES_MAX ? files_max / 4 : DNS_SERVER_FILES_MAX;
    ASSERT(uv_loop_init(&ingress->loop) == 0);
    ASSERT(uv_signal_init(&ingress->loop, &ingress->sigterm) == 0);
    ASSERT(uv_timer_init(&ingress->loop, &ingress->drain) == 0);
    ASSERT(uv_timer_init(&ingress->loop, &ingress->report) == 0);
    ingress->sigterm.data = ingress->drain.data = ingress->report.data = ingress;
    ASSERT(uv_timer_start(&ingress->report, on_report, REPORT_MS, REPORT_MS) == 0);
    ASSERT(uv_signal_start(&ingress->sigterm, on_sigterm, SIGTERM) == 0);
    ingress->dns_server = dns_server_new(&ingress->loop, socket_at(FD_DNS_UDP),
                                         socket_at(FD_DNS_TCP), dns_files_count, seed);
    ingress->http = http_new(&ingress->loop, socket_at(FD_HTTP), socket_at(FD_HTTPS),
                             files_max - dns_files_count, seed);
    http_enable_passwords(ingress->http, worker, random_seed());
    http_on_report(ingress->http, send_counts, ingress);
    const struct table_handlers handlers = {
        .kinds = {[INGRESS_DOMAIN] = {set_domain, ingress},
                  [INGRESS_RESOLVER] = {set_resolver, ingress},
                  [INGRESS_NAME] = {set_name, ingress},
                  [INGRESS_DNS_CLIENT] = {set_client, ingress},
                  [INGRESS_BACKEND] = {http_set_backend, ingress->http},
                  [INGRESS_TRUSTED_PROXIES] = {http_set_trusted_proxies, ingress->http},
                  [INGRESS_PROXY_PROTOCOL] = {http_set_proxy_protocol, ingress->http},
                  [INGRESS_CHALLENGE] = {http_set_challenge, ingress->http},
                  [INGRESS_ON_DEMAND] = {http_set_on_demand, ingress->http},
                  [INGRESS_LIMIT] = {http_set_limit, ingress->http},
                  [INGRESS_PEERS] = {http_set_peers, ingress->http},
                  [INGRESS_ROUTES] = {http_set_routes, ingress->http},
                  [INGRESS_CERTIFICATE] = {http_set_certificate, ingress->http}},
        .context = ingress,
        .applied = on_applied,
        .full_table = on_full_table,
    };
    ingress->table = table_new(&ingress->loop, FD_TABLE, &handlers);
}

bool ingress_wanted(int argc, char **argv)
{
    return argc == 2 && string_equal(argv[1], "edge") && socket_at(FD_TABLE) >= 0;
}

int ingress_main(void)
{
    static struct ingress ingress;
    struct error error = ERROR_INIT;
    size_t files_max = 0;
    /* Keep SIGTERM blocked until its handler is installed
     * (src/node/runtime/shim/ingress_proxy.c). */
    sigset_t term;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_SETMASK, &term, NULL);
    signal(SIGPIPE, SIG_IGN);
    (void)prctl(PR_SET_NAME, "shoal-edge", 0, 0, 0);
    struct password_worker *worker = password_worker_new(&error);
    if (worker == NULL || sandbox_enter(&sandbox, &files_max, &error) < 0) {
        fprintf(stderr, "ingress proxy: %s\n", error.message);
        return 1;
    }
    tls_memory_init();
    open_ingress(&ingress, files_max, worker);
    sigprocmask(SIG_UNBLOCK, &term, NULL);
    uv_run(&ingress.loop, UV_RUN_DEFAULT);
    return 0;
}
