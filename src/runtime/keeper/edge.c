/* Supervises the ingress proxy (edge/process.h) and holds its listening sockets. The proxy parses
 * untrusted input, so it runs unprivileged and opens no listeners itself. The sockets stay open
 * across restarts of the agent or the proxy. */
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

#include "../child/step.h"
#include "../child/sys.h"
#include "../common/unix_socket.h"
#include "../launch/launch.h"
#include "keeper_internal.h"
#include "proto.h"

#define DNS_PORT 53
#define BACKLOG  4096
/* Initial restart delay. It doubles while the proxy keeps exiting early. */
#define PAUSE_MS     100
#define PAUSE_MS_MAX 10000
#define CALM_MS      30000

void edge_init(struct edge *edge)
{
    *edge = (struct edge){.exe_fd = -1, .restart_ms = UINT64_MAX};
    edge->process = (struct process){.kind = PROCESS_EDGE, .pidfd = -1, .start.fd = -1};
    for (int i = 0; i < EDGE_SOCKETS_COUNT; i++)
        edge->sockets[i].fd = -1;
}

bool edge_is_needed(const struct edge *edge)
{
    return edge->sockets[EDGE_HTTP].fd >= 0 || edge->sockets[EDGE_HTTPS].fd >= 0;
}

/* ---- Sockets */

/* Binds to `ip`, or to all addresses if it is 0 (dual-stack if the kernel supports IPv6). */
static int bind_socket(int type, uint32_t ip, uint16_t port)
{
    static const int one = 1, zero = 0;
    struct sockaddr_in6 any = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(ip)};
    int fd = ip == 0 ? socket(AF_INET6, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
    bool both = fd >= 0;
    if (!both)
        fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    if (both)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof(zero));
    else /* The gateway interface may be recreated at any time. */
        (void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one));
    /* For UDP, this allows binding one address while another resolver is bound to the wildcard. */
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
    int bound = both ? bind(fd, (struct sockaddr *)&any, sizeof(any))
                     : bind(fd, (struct sockaddr *)&address, sizeof(address));
    if (bound == 0 && (type != SOCK_STREAM || listen(fd, BACKLOG) == 0))
        return fd;
    int errnum = errno;
    close(fd);
    errno = errnum;
    return -1;
}

/* Rebinds a socket if its address changed, or closes it if `port` is 0. Returns true if the socket
 * changed. Appends failures to `problem`. */
static bool set_socket(struct edge_socket *held, int type, uint32_t ip, uint16_t port,
                       struct buf *trouble)
{
    if (held->fd >= 0 && held->ip == ip && held->port == port)
        return false;
    bool changed = held->fd >= 0;
    if (changed)
        close(held->fd);
    *held = (struct edge_socket){.fd = -1, .ip = ip, .port = port};
    if (port == 0)
        return changed;
    held->fd = bind_socket(type, ip, port);
    if (held->fd < 0)
        buf_printf(trouble, "%s%s port %u: %s", trouble->size_bytes > 0 ? "; " : "",
                   type == SOCK_STREAM ? "TCP" : "UDP", port, strerror(errno));
    return changed || held->fd >= 0;
}

static bool set_sockets(struct edge *edge, const struct launch_edge *launch, struct buf *trouble)
{
    struct edge_socket *sockets = edge->sockets;
    uint16_t dns_port = launch->dns_ip != 0 ? DNS_PORT : 0;
    bool changed = false;
    if (sockets[EDGE_TABLE].fd < 0) {
        int dir_fd = open(launch->dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
        sockets[EDGE_TABLE].fd = dir_fd >= 0 ? unix_socket_listen(dir_fd, "edge") : -1;
        if (sockets[EDGE_TABLE].fd < 0)
            buf_printf(trouble, "%s: %s", launch->dir, strerror(errno));
        if (dir_fd >= 0)
            close(dir_fd);
    }
    changed |= set_socket(&sockets[EDGE_DNS_UDP], SOCK_DGRAM, launch->dns_ip, dns_port, trouble);
    changed |= set_socket(&sockets[EDGE_DNS_TCP], SOCK_STREAM, launch->dns_ip, dns_port, trouble);
    changed |= set_socket(&sockets[EDGE_HTTP], SOCK_STREAM, 0, launch->http_port, trouble);
    changed |= set_socket(&sockets[EDGE_HTTPS], SOCK_STREAM, 0, launch->https_port, trouble);
    return changed;
}

/* ---- Process */

/* Executes the proxy in the child, with its sockets at descriptors 3 and up. /dev/null replaces
 * missing sockets. */
static _Noreturn void become_edge(const struct edge *edge)
{
    static char name[] = "shoal", role[] = "edge";
    static char *const argv[] = {name, role, NULL}, *const environment[] = {NULL};
    int fds[EDGE_SOCKETS_COUNT];
    int exe_fd = fcntl(edge->exe_fd, F_DUPFD_CLOEXEC, 3 + EDGE_SOCKETS_COUNT);
    bool placed = exe_fd >= 0;
    /* Move the sockets out of the target range first, so that dup2() cannot overwrite one. */
    for (int i = 0; i < EDGE_SOCKETS_COUNT; i++)
        fds[i] = fcntl(edge->sockets[i].fd >= 0 ? edge->sockets[i].fd : 0, F_DUPFD_CLOEXEC,
                       3 + EDGE_SOCKETS_COUNT);
    for (int i = 0; i < EDGE_SOCKETS_COUNT; i++)
        placed = placed && fds[i] >= 0 && dup2(fds[i], 3 + i) == 3 + i;
    (void)close_range(3 + EDGE_SOCKETS_COUNT, ~0u, CLOSE_RANGE_CLOEXEC);
    if (placed)
        (void)sys_execveat(exe_fd, argv, environment, AT_EMPTY_PATH);
    _exit(127);
}

static void start(struct keeper *keeper)
{
    struct edge *edge = &keeper->edge;
    edge->started_ms = keeper_boot_ms();
    edge->restart_ms = UINT64_MAX;
    /* The child inherits SIG_IGN for SIGTERM. Blocking the signal keeps an early SIGTERM pending
     * until the child installs its handler. */
    sigset_t term, before;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &term, &before);
    pid_t pid = fork();
    if (pid == 0)
        become_edge(edge);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    if (pid < 0) {
        edge->restart_ms = edge->started_ms + PAUSE_MS_MAX;
        return;
    }
    edge->process.pid = pid;
    edge->process.pidfd = pidfd_open(pid, 0);
    process_track(keeper, &edge->process);
}

void edge_ended(struct keeper *keeper)
{
    struct edge *edge = &keeper->edge;
    uint64_t now_ms = keeper_boot_ms();
    if (edge->process.pidfd >= 0)
        close(edge->process.pidfd);
    edge->process.pidfd = -1;
    edge->pause_ms = now_ms - edge->started_ms >= CALM_MS ? PAUSE_MS : 2 * edge->pause_ms;
    if (edge->pause_ms > PAUSE_MS_MAX)
        edge->pause_ms = PAUSE_MS_MAX;
    edge->restart_ms = now_ms + edge->pause_ms;
}

uint64_t edge_resume(struct keeper *keeper, uint64_t now_ms)
{
    if (keeper->edge.restart_ms <= now_ms)
        start(keeper);
    return keeper->edge.restart_ms;
}

/* Tells the proxy to drain and exit, without waiting for it. */
static void dismiss(struct keeper *keeper)
{
    struct edge *edge = &keeper->edge;
    if (edge->process.pid == 0)
        return;
    process_kill(&edge->process, SIGTERM);
    process_release(keeper, &edge->process);
}

void edge_fini(struct keeper *keeper)
{
    struct edge *edge = &keeper->edge;
    process_kill(&edge->process, SIGKILL);
    process_release(keeper, &edge->process);
    for (int i = 0; i < EDGE_SOCKETS_COUNT; i++)
        if (edge->sockets[i].fd >= 0)
            close(edge->sockets[i].fd);
    if (edge->exe_fd >= 0)
        close(edge->exe_fd);
}

static void reply_serving(struct keeper *keeper, uint64_t call_id, const struct buf *trouble)
{
    struct frame frame;
    frame_begin(&frame, KEEPER_REPLY, call_id);
    encode_u64(&frame.encoder, KEEPER_PID, (uint64_t)keeper->edge.process.pid);
    if (trouble->size_bytes > 0)
        encode_text(&frame.encoder, KEEPER_TEXT, buf_text(trouble));
    frame_send(keeper, &frame);
}

void edge_serve(struct keeper *keeper, uint64_t call_id, const struct decoded *body)
{
    struct edge *edge = &keeper->edge;
    struct launch_edge launch;
    struct buf trouble = BUF_INIT;
    launch_edge_decode(body, &launch);
    if (body->decoder->bad || strlen(launch.build) >= sizeof(edge->build)) {
        reply_error(keeper, call_id, ERROR_INVALID, "malformed request to the shim");
        return;
    }
    bool changed = set_sockets(edge, &launch, &trouble);
    if (strcmp(edge->build, launch.build) != 0) {
        int exe_fd = open(launch.exe, O_RDONLY | O_CLOEXEC);
        if (exe_fd < 0) {
            struct step_failure failure;
            step_fail(&failure, STEP_NONE, errno, "%s", launch.exe);
            reply_failure(keeper, call_id, ERROR_IO, &failure);
            buf_fini(&trouble);
            return;
        }
        if (edge->exe_fd >= 0)
            close(edge->exe_fd);
        edge->exe_fd = exe_fd;
        (void)snprintf(edge->build, sizeof(edge->build), "%s", launch.build);
        changed = true;
    }
    if (changed || (edge->process.pid == 0 && edge->restart_ms == UINT64_MAX)) {
        dismiss(keeper);
        edge->pause_ms = PAUSE_MS / 2;
        start(keeper);
    }
    reply_serving(keeper, call_id, &trouble);
    buf_fini(&trouble);
}
