/* Starts and supervises the API proxy process.
 *
 * The proxy may be compromised. The agent takes no descriptors from it, never blocks on a socket
 * that it shares with it, and treats each channel as an unauthenticated client. */
#include "src/agent/listeners/api_child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <unistd.h>

#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/assert.h"
#include "base/memory.h"
#include "ingress/api_proxy.h"
#include "src/agent/agent_internal.h"
#include "src/agent/listeners/connections.h"

/* Minimum time between proxy starts, so that a crash loop uses little CPU. */
#define RESTART_MS 1000
/* Limits on what one proxy process may write to the agent's log. */
#define LOG_LINES_MAX      20
#define LOG_LINE_BYTES_MAX 256
#define FD_END             (API_PROXY_FD_LISTENERS + API_PROXY_LISTENERS_COUNT)

/* A descriptor that is polled for input. It outlives its owner until libuv has closed it. */
struct polled {
    uv_poll_t poll;
    int fd;
};

struct api_child {
    struct agent *agent;
    uv_timer_t restart;
    struct buf certificate;                              /* An API_PROXY_CERTIFICATE message. */
    struct polled *listeners[API_PROXY_LISTENERS_COUNT]; /* NULL if unused. */
    pid_t pid;                                           /* 0 if not running. */
    struct polled *exited;                               /* The pidfd, while `pid` is set. */
    struct polled *control;                              /* NULL if not running or being killed. */
    boot_ms_t started_boot_ms;
    unsigned log_lines_count;
};

static struct polled *polled_new(struct api_child *child, int fd)
{
    struct polled *polled = MEM_NEW(struct polled);
    polled->fd = fd;
    ASSERT(uv_poll_init(child->agent->loop, &polled->poll, fd) == 0);
    polled->poll.data = child;
    return polled;
}

static void polled_close(struct polled **polled)
{
    if (*polled == NULL)
        return;
    uv_close((uv_handle_t *)&(*polled)->poll, loop_free_handle);
    close((*polled)->fd);
    *polled = NULL;
}

/* ---- The control socket */

static void kill_child(struct api_child *child)
{
    if (child->pid != 0)
        (void)kill(child->pid, SIGKILL);
    polled_close(&child->control);
}

/* Sends a message to the proxy, and passes `fd` with it unless it is -1. Kills the proxy if it is
 * not reading its messages. */
static void send_message(struct api_child *child, struct iovec data, int fd)
{
    alignas(struct cmsghdr) char rights[CMSG_SPACE(sizeof(fd))] = {0};
    struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1};
    if (fd >= 0) {
        message.msg_control = rights;
        message.msg_controllen = sizeof(rights);
        struct cmsghdr *header = CMSG_FIRSTHDR(&message);
        header->cmsg_len = CMSG_LEN(sizeof(fd));
        header->cmsg_level = SOL_SOCKET;
        header->cmsg_type = SCM_RIGHTS;
        memcpy(CMSG_DATA(header), &fd, sizeof(fd));
    }
    if (sendmsg(child->control->fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0)
        kill_child(child);
}

static void send_certificate(struct api_child *child)
{
    send_message(child, (struct iovec){child->certificate.data, child->certificate.size_bytes}, -1);
}

static void send_channel(struct api_child *child)
{
    uint8_t kind = API_PROXY_CHANNEL;
    int ends[2] = {-1, -1};
    bool opened = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) == 0 &&
                  listeners_adopt(child->agent, ends[0]);
    send_message(child, (struct iovec){&kind, 1}, opened ? ends[1] : -1);
    if (ends[1] >= 0)
        close(ends[1]);
}

static void log_line(struct api_child *child, char *text, size_t size_bytes)
{
    if (child->log_lines_count == LOG_LINES_MAX)
        return;
    child->log_lines_count++;
    for (size_t i = 0; i < size_bytes; i++)
        if (text[i] < ' ' || text[i] > '~')
            text[i] = ' ';
    agent_warn("API proxy: %.*s", (int)size_bytes, text);
}

static void read_control(struct api_child *child)
{
    char data[LOG_LINE_BYTES_MAX];
    for (int i = 0; i < API_PROXY_REQUESTS_MAX && child->control != NULL; i++) {
        ssize_t size_bytes = recv(child->control->fd, data, sizeof(data), MSG_DONTWAIT);
        if (size_bytes < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        /* Keep reading after ECONNRESET: it is reported only once, and unread messages may
         * remain. */
        if (size_bytes < 0 && errno == ECONNRESET)
            continue;
        if (size_bytes <= 0)
            kill_child(child);
        else if (data[0] == API_PROXY_REQUEST)
            send_channel(child);
        else
            log_line(child, data, (size_t)size_bytes);
    }
}

static void on_control(uv_poll_t *poll, int status, int events)
{
    struct api_child *child = poll->data;
    read_control(child);
    if (status < 0)
        kill_child(child);
    agent_due(child->agent, WORK_API_DEADLINE);
}

/* ---- The process */

static void on_client(uv_poll_t *poll, int status, int events);

static void watch_listeners(struct api_child *child, bool watch)
{
    for (size_t i = 0; i < API_PROXY_LISTENERS_COUNT; i++)
        if (child->listeners[i] != NULL)
            (void)uv_poll_start(&child->listeners[i]->poll, watch ? UV_READABLE : 0, on_client);
}

static void on_restart(uv_timer_t *timer)
{
    struct api_child *child = timer->data;
    watch_listeners(child, child->pid == 0);
}

static void restart_later(struct api_child *child)
{
    boot_ms_t due_boot_ms = child->started_boot_ms + RESTART_MS, now_boot_ms = agent_now().boot_ms;
    uv_timer_start(&child->restart, on_restart,
                   due_boot_ms > now_boot_ms ? due_boot_ms - now_boot_ms : 0, 0);
}

/* Reaps the exited or killed process and returns its wait status. */
static int reap(struct api_child *child)
{
    int status = 0;
    while (waitpid(child->pid, &status, 0) < 0 && errno == EINTR)
        continue;
    child->pid = 0;
    polled_close(&child->exited);
    polled_close(&child->control);
    return status;
}

static void on_exited(uv_poll_t *poll, int poll_status, int events)
{
    struct api_child *child = poll->data;
    read_control(child);
    int status = reap(child);
    if (status != 0)
        agent_warn("the API proxy exited with %s %d; it restarts for the next client",
                   WIFEXITED(status) ? "status" : "signal",
                   WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    restart_later(child);
}

/* Duplicates the child's descriptors in two steps, because sources and targets may overlap. */
static void place_descriptors(const struct api_child *child, int control_fd,
                              posix_spawn_file_actions_t *actions)
{
    int sources[FD_END] = {-1, -1, control_fd, control_fd}, high = control_fd;
    for (size_t i = 0; i < API_PROXY_LISTENERS_COUNT; i++) {
        int fd = child->listeners[i] != NULL ? child->listeners[i]->fd : -1;
        sources[API_PROXY_FD_LISTENERS + i] = fd;
        high = fd > high ? fd : high;
    }
    high += FD_END;
    for (int fd = 0; fd < FD_END; fd++)
        if (sources[fd] >= 0)
            (void)posix_spawn_file_actions_adddup2(actions, sources[fd], high + fd);
    for (int fd = 0; fd < FD_END; fd++)
        if (sources[fd] >= 0)
            (void)posix_spawn_file_actions_adddup2(actions, high + fd, fd);
        else
            (void)posix_spawn_file_actions_addopen(actions, fd, "/dev/null", O_RDWR, 0);
    (void)posix_spawn_file_actions_addclosefrom_np(actions, FD_END);
}

/* Spawns the proxy and returns 0 or an errno value. /proc/self/exe is this build even after an
 * upgrade replaced the file. */
static int spawn(struct api_child *child, int control_fd)
{
    static char name[] = "shoal", role[] = API_PROXY_ROLE;
    static char *const argv[] = {name, role, NULL}, *const environment[] = {NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigemptyset(&none);
    ASSERT(posix_spawn_file_actions_init(&actions) == 0 && posix_spawnattr_init(&attributes) == 0);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
    posix_spawnattr_setsigmask(&attributes, &none);
    place_descriptors(child, control_fd, &actions);
    int errnum =
        posix_spawn(&child->pid, "/proc/self/exe", &actions, &attributes, argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return errnum;
}

/* Returns 0 or an errno value. */
static int start(struct api_child *child)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) < 0)
        return errno;
    int errnum = spawn(child, ends[1]);
    close(ends[1]);
    int pid_fd = errnum == 0 ? pidfd_open(child->pid, 0) : -1;
    if (pid_fd < 0) {
        errnum = errnum != 0 ? errnum : errno;
        close(ends[0]);
        return errnum;
    }
    child->log_lines_count = 0;
    child->exited = polled_new(child, pid_fd);
    child->control = polled_new(child, ends[0]);
    (void)uv_poll_start(&child->exited->poll, UV_READABLE, on_exited);
    (void)uv_poll_start(&child->control->poll, UV_READABLE, on_control);
    send_certificate(child);
    return 0;
}

static void stop(struct api_child *child)
{
    kill_child(child);
    if (child->pid != 0)
        (void)reap(child);
}

static void on_client(uv_poll_t *poll, int status, int events)
{
    struct api_child *child = poll->data;
    watch_listeners(child, false);
    child->started_boot_ms = agent_now().boot_ms;
    int errnum = start(child);
    if (errnum == 0)
        return;
    agent_warn("cannot start the API proxy: %s", strerror(errnum));
    stop(child);
    restart_later(child);
}

/* ---- The interface */

struct api_child *api_child_new(struct agent *agent)
{
    struct api_child *child = MEM_NEW(struct api_child);
    child->agent = agent;
    buf_init(&child->certificate, API_PROXY_MESSAGE_BYTES_MAX);
    loop_timer_init(agent, &child->restart, child);
    return child;
}

void api_child_set_certificate(struct api_child *child, const char *certificate, const char *key)
{
    buf_clear(&child->certificate);
    buf_append_byte(&child->certificate, API_PROXY_CERTIFICATE);
    buf_append(&child->certificate, certificate, strlen(certificate) + 1);
    buf_append(&child->certificate, key, strlen(key) + 1);
    ASSERT(!child->certificate.overflowed);
    if (child->control != NULL)
        send_certificate(child);
}

void api_child_set_listener(struct api_child *child, size_t index, int fd)
{
    ASSERT(index < API_PROXY_LISTENERS_COUNT && child->certificate.size_bytes > 0);
    stop(child);
    polled_close(&child->listeners[index]);
    if (fd >= 0)
        child->listeners[index] = polled_new(child, fd);
    watch_listeners(child, true);
}

void api_child_close(struct api_child *child)
{
    stop(child);
    for (size_t i = 0; i < API_PROXY_LISTENERS_COUNT; i++)
        polled_close(&child->listeners[i]);
    uv_close((uv_handle_t *)&child->restart, NULL);
}

void api_child_free(struct api_child *child)
{
    buf_fini(&child->certificate);
    mem_free(child);
}
