/* The `main()` of the ingress proxy and DNS server. The shim holds its sockets, so that a new
 * process can take over while this one finishes its requests. */
#include "ingress/process.h"

#include <signal.h>
#include <stdio.h>

#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/text.h"
#include "ingress/limits_reached.h"
#include "src/ingress/dns/dns_server.h"
#include "src/ingress/heaps/tls_memory.h"
#include "src/ingress/http/http.h"
#include "src/ingress/http/password_worker.h"
#include "src/ingress/http/stream.h"
#include "src/ingress/process/dns_thread.h"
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
    struct dns_thread *dns;
    struct http *http;
    struct table *table;
};

static int socket_at(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? fd : -1;
}

static bool set_entry(void *context, const struct ingress_frame *frame)
{
    static bool (*const setters[INGRESS_KINDS_COUNT])(void *, struct bytes, struct bytes) = {
        [INGRESS_BACKEND] = http_set_backend,
        [INGRESS_TRUSTED_PROXIES] = http_set_trusted_proxies,
        [INGRESS_PROXY_PROTOCOL] = http_set_proxy_protocol,
        [INGRESS_CHALLENGE] = http_set_challenge,
        [INGRESS_ON_DEMAND] = http_set_on_demand,
        [INGRESS_LIMIT] = http_set_limit,
        [INGRESS_PEERS] = http_set_peers,
        [INGRESS_SPOOL] = http_set_spool,
        [INGRESS_ROUTES] = http_set_routes,
        [INGRESS_CERTIFICATE] = http_set_certificate,
    };
    struct ingress *ingress = context;
    dns_thread_queue(ingress->dns, frame);
    return setters[frame->kind] == NULL ||
           setters[frame->kind](ingress->http, frame->key, frame->value);
}

static void take_file(void *context, int fd)
{
    http_take_spool_file(((struct ingress *)context)->http, fd);
}

static bool on_applied(void *context)
{
    struct ingress *ingress = context;
    http_commit(ingress->http);
    return dns_thread_commit(ingress->dns);
}

static void send_counts(void *context, struct bytes frames)
{
    table_send(((struct ingress *)context)->table, frames);
}

static void report_counts(struct ingress *ingress, bool all)
{
    buf_auto_t frames = BUF_INIT;
    http_counts(ingress->http, all, &frames);
    if (table_has_agent(ingress->table))
        ingress_limits_take(&frames);
    table_send(ingress->table, bytes_of_buf(&frames));
}

static void on_full_table(void *context)
{
    struct ingress *ingress = context;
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
    if ((http_clients_count(ingress->http) == 0 && stream_sending_count() == 0 &&
         dns_thread_is_idle(ingress->dns)) ||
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
    dns_thread_stop(ingress->dns);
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
    ingress->http = http_new(&ingress->loop, socket_at(FD_HTTP), socket_at(FD_HTTPS),
                             files_max - dns_files_count, seed);
    http_enable_passwords(ingress->http, worker, random_seed());
    http_on_report(ingress->http, send_counts, ingress);
    dns_thread_open(ingress->dns, &(struct dns_thread_config){.proxy_loop = &ingress->loop,
                                                              .udp_fd = socket_at(FD_DNS_UDP),
                                                              .tcp_fd = socket_at(FD_DNS_TCP),
                                                              .files_count = dns_files_count,
                                                              .seed = seed,
                                                              .accept_peer = http_accept_peer,
                                                              .context = ingress->http});
    const struct table_handlers handlers = {.context = ingress,
                                            .set = set_entry,
                                            .take_file = take_file,
                                            .applied = on_applied,
                                            .full_table = on_full_table};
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
    ingress.dns = worker != NULL ? dns_thread_new(&error) : NULL;
    if (ingress.dns == NULL || sandbox_enter(&sandbox, &files_max, &error) < 0) {
        fprintf(stderr, "ingress proxy: %s\n", error.message);
        return 1;
    }
    tls_memory_init();
    open_ingress(&ingress, files_max, worker);
    sigprocmask(SIG_UNBLOCK, &term, NULL);
    uv_run(&ingress.loop, UV_RUN_DEFAULT);
    return 0;
}
