/* Supervises the ingress proxy (ingress/process.h) and holds its listening sockets. The proxy
 * parses untrusted input, so it runs unprivileged and opens no listeners itself. The sockets stay
 * open across restarts of the agent or the proxy. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/pidfd.h>
#include <sys/socket.h>

#include "base/backoff.h"
#include "base/text.h"
#include "os/file.h"
#include "os/sockaddr.h"
#include "src/node/runtime/child/step.h"
#include "src/node/runtime/child/sys.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/common/unix_socket.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim/shim_internal.h"

#define DNS_PORT 53
#define BACKLOG  4096
/* Initial restart delay. It doubles while the proxy keeps exiting early. */
#define PAUSE_MS     100
#define PAUSE_MS_MAX 10000
#define STABLE_MS    30000

void ingress_proxy_init(struct ingress_proxy *ingress_proxy)
{
    *ingress_proxy = (struct ingress_proxy){.exe_fd = -1, .restart_ms = UINT64_MAX};
    ingress_proxy->process =
        (struct process){.kind = PROCESS_INGRESS_PROXY, .pidfd = -1, .start.fd = -1};
    for (int i = 0; i < INGRESS_PROXY_SOCKETS_COUNT; i++)
        ingress_proxy->sockets[i].fd = -1;
}

bool ingress_proxy_is_needed(const struct ingress_proxy *ingress_proxy)
{
    return ingress_proxy->sockets[INGRESS_PROXY_HTTP].fd >= 0 ||
           ingress_proxy->sockets[INGRESS_PROXY_HTTPS].fd >= 0;
}

/* ---- Sockets */

/* Binds to `ip`, or to all addresses if it is 0 (dual-stack if the kernel supports IPv6). */
static int bind_socket(int type, uint32_t ip, uint16_t port)
{
    static const int one = 1;
    struct address address = {.port = port};
    union sockaddr_any at;
    if (ip != 0) {
        address.ip[10] = address.ip[11] = 0xff;
        const uint32_t big_endian = htonl(ip);
        memcpy(address.ip + 12, &big_endian, sizeof(big_endian));
    }
    int fd = sockaddr_socket(&address, type | SOCK_NONBLOCK, &at);
    if (fd < 0)
        return -1;
    if (ip != 0) /* IP_FREEBIND allows binding while the gateway interface is being recreated. */
        (void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one));
    /* For UDP, SO_REUSEADDR allows binding one address while another DNS server listens on all
     * addresses. */
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
    if (bind(fd, &at.sa, sizeof(at)) == 0 && (type != SOCK_STREAM || listen(fd, BACKLOG) == 0))
        return fd;
    fd_close(fd);
    return -1;
}

/* Rebinds a socket if its address changed, or closes it if `port` is 0. Returns true if the socket
 * changed. Appends failures to `problem`. */
static bool set_socket(struct ingress_proxy_socket *held, int type, uint32_t ip, uint16_t port,
                       struct buf *problem)
{
    if (held->fd >= 0 && held->ip == ip && held->port == port)
        return false;
    bool changed = held->fd >= 0;
    if (changed)
        close(held->fd);
    *held = (struct ingress_proxy_socket){.fd = -1, .ip = ip, .port = port};
    if (port == 0)
        return changed;
    held->fd = bind_socket(type, ip, port);
    if (held->fd < 0)
        buf_printf(problem, "%s%s port %u: %s", problem->size_bytes > 0 ? "; " : "",
                   type == SOCK_STREAM ? "TCP" : "UDP", port, strerror(errno));
    return changed || held->fd >= 0;
}

static bool set_sockets(struct ingress_proxy *ingress_proxy,
                        const struct launch_ingress_proxy *launch, struct buf *problem)
{
    struct ingress_proxy_socket *sockets = ingress_proxy->sockets;
    uint16_t dns_port = launch->dns_ip == 0     ? 0
                        : launch->dns_port != 0 ? launch->dns_port
                                                : DNS_PORT;
    bool changed = false;
    if (sockets[INGRESS_PROXY_TABLE].fd < 0) {
        fd_auto_t dir_fd = open(launch->dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
        sockets[INGRESS_PROXY_TABLE].fd = dir_fd >= 0 ? unix_socket_listen(dir_fd, "edge") : -1;
        if (sockets[INGRESS_PROXY_TABLE].fd < 0)
            buf_printf(problem, "%s: %s", launch->dir, strerror(errno));
    }
    changed |=
        set_socket(&sockets[INGRESS_PROXY_DNS_UDP], SOCK_DGRAM, launch->dns_ip, dns_port, problem);
    changed |=
        set_socket(&sockets[INGRESS_PROXY_DNS_TCP], SOCK_STREAM, launch->dns_ip, dns_port, problem);
    changed |= set_socket(&sockets[INGRESS_PROXY_HTTP], SOCK_STREAM, 0, launch->http_port, problem);
    changed |=
        set_socket(&sockets[INGRESS_PROXY_HTTPS], SOCK_STREAM, 0, launch->https_port, problem);
    return changed;
}

/* ---- Process */

/* Executes the proxy in the child, with its sockets at descriptors 3 and up. /dev/null replaces
 * missing sockets. */
[[noreturn]] static void exec_proxy(const struct ingress_proxy *ingress_proxy)
{
    static char name[] = "shoal", role[] = "edge";
    static char *const argv[] = {name, role, NULL}, *const environment[] = {NULL};
    int fds[INGRESS_PROXY_SOCKETS_COUNT];
    int exe_fd = fcntl(ingress_proxy->exe_fd, F_DUPFD_CLOEXEC, 3 + INGRESS_PROXY_SOCKETS_COUNT);
    bool placed = exe_fd >= 0;
    /* Move the sockets out of the target range first, so that dup2() cannot overwrite one. */
    for (int i = 0; i < INGRESS_PROXY_SOCKETS_COUNT; i++)
        fds[i] = fcntl(ingress_proxy->sockets[i].fd >= 0 ? ingress_proxy->sockets[i].fd : 0,
                       F_DUPFD_CLOEXEC, 3 + INGRESS_PROXY_SOCKETS_COUNT);
    for (int i = 0; i < INGRESS_PROXY_SOCKETS_COUNT; i++)
        placed = placed && fds[i] >= 0 && dup2(fds[i], 3 + i) == 3 + i;
    (void)close_range(3 + INGRESS_PROXY_SOCKETS_COUNT, ~0u, CLOSE_RANGE_CLOEXEC);
    if (placed)
        (void)sys_execveat(exe_fd, argv, environment, AT_EMPTY_PATH);
    _exit(127);
}

static void start(struct shim *shim)
{
    struct ingress_proxy *ingress_proxy = &shim->ingress_proxy;
    ingress_proxy->started_ms = shim_boot_ms();
    ingress_proxy->restart_ms = UINT64_MAX;
    /* The child inherits SIG_IGN for SIGTERM. Blocking the signal keeps an early SIGTERM pending
     * until the child installs its handler. */
    sigset_t term, before;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, &before);
    pid_t pid = fork();
    if (pid == 0)
        exec_proxy(ingress_proxy);
    sigprocmask(SIG_SETMASK, &before, NULL);
    if (pid < 0) {
        ingress_proxy->restart_ms = ingress_proxy->started_ms + PAUSE_MS_MAX;
        return;
    }
    ingress_proxy->process.pid = pid;
    ingress_proxy->process.pidfd = pidfd_open(pid, 0);
    process_track(shim, &ingress_proxy->process);
}

void ingress_proxy_exited(struct shim *shim)
{
    struct ingress_proxy *ingress_proxy = &shim->ingress_proxy;
    uint64_t now_ms = shim_boot_ms();
    fd_close(ingress_proxy->process.pidfd);
    ingress_proxy->process.pidfd = -1;
    ingress_proxy->pause_ms =
        now_ms - ingress_proxy->started_ms >= STABLE_MS
            ? PAUSE_MS
            : backoff_next_ms(ingress_proxy->pause_ms, PAUSE_MS, PAUSE_MS_MAX);
    ingress_proxy->restart_ms = now_ms + ingress_proxy->pause_ms;
}

uint64_t ingress_proxy_resume(struct shim *shim, uint64_t now_ms)
{
    if (shim->ingress_proxy.restart_ms <= now_ms)
        start(shim);
    return shim->ingress_proxy.restart_ms;
}

/* Tells the proxy to drain and exit, without waiting for it. */
static void drain_proxy(struct shim *shim)
{
    struct ingress_proxy *ingress_proxy = &shim->ingress_proxy;
    if (ingress_proxy->process.pid == 0)
        return;
    process_kill(&ingress_proxy->process, SIGTERM);
    process_release(shim, &ingress_proxy->process);
}

void ingress_proxy_fini(struct shim *shim)
{
    struct ingress_proxy *ingress_proxy = &shim->ingress_proxy;
    process_kill(&ingress_proxy->process, SIGKILL);
    process_release(shim, &ingress_proxy->process);
    for (int i = 0; i < INGRESS_PROXY_SOCKETS_COUNT; i++)
        fd_close(ingress_proxy->sockets[i].fd);
    fd_close(ingress_proxy->exe_fd);
}

static bool has_failed(const struct ingress_proxy_socket *held)
{
    return held->port != 0 && held->fd < 0;
}

static void reply_serving(struct shim *shim, uint64_t call_id, const struct buf *problem)
{
    const struct ingress_proxy_socket *sockets = shim->ingress_proxy.sockets;
    const char *text = problem->size_bytes > 0 ? buf_text(problem) : NULL;
    serve_send(shim,
               &(struct shim_message){.type = SHIM_REPLY,
                                      .id = call_id,
                                      .pid = shim->ingress_proxy.process.pid,
                                      .http_failed = has_failed(&sockets[INGRESS_PROXY_HTTP]),
                                      .https_failed = has_failed(&sockets[INGRESS_PROXY_HTTPS]),
                                      .failure.text = text});
}

void ingress_proxy_serve(struct shim *shim, uint64_t call_id, struct bytes body,
                         struct arena *arena)
{
    struct ingress_proxy *ingress_proxy = &shim->ingress_proxy;
    struct launch_ingress_proxy launch;
    buf_auto_t problem = BUF_INIT;
    if (launch_ingress_proxy_decode(body, arena, &launch) != CODEC_OK ||
        strlen(launch.build) >= sizeof(ingress_proxy->build)) {
        reply_error(shim, call_id, ERROR_INVALID, "malformed request to the shim");
        return;
    }
    bool changed = set_sockets(ingress_proxy, &launch, &problem);
    if (!string_equal(ingress_proxy->build, launch.build)) {
        int exe_fd = open(launch.exe, O_RDONLY | O_CLOEXEC);
        if (exe_fd < 0) {
            struct step_failure failure;
            step_fail(&failure, STEP_NONE, errno, "%s", launch.exe);
            reply_failure(shim, call_id, ERROR_IO, &failure);
            return;
        }
        fd_close(ingress_proxy->exe_fd);
        ingress_proxy->exe_fd = exe_fd;
        TEXT_COPY(ingress_proxy->build, launch.build);
        changed = true;
    }
    if (changed || (ingress_proxy->process.pid == 0 && ingress_proxy->restart_ms == UINT64_MAX)) {
        drain_proxy(shim);
        ingress_proxy->pause_ms = PAUSE_MS / 2;
        start(shim);
    }
    reply_serving(shim, call_id, &problem);
}
