/* The API proxy's `main()`, and its control socket to the agent. The process exits when it is idle,
 * so that it costs an idle node no memory. */
#include "ingress/api_proxy.h"

#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/ingress/heaps/tls_memory.h"
#include "src/ingress/http/api_dispatch.h"
#include "src/ingress/process/sandbox.h"

#define SWEEP_MS 1000
/* The process exits after this long without a connection, so that it costs an idle node nothing. */
#define IDLE_MS 30000
/* Open file limit. It allows about 4,000 connections and streams, far more than the agent
 * accepts. */
#define FILES_MAX 8192

/* The user ID belongs to no account. It differs from the ingress proxy's, because this process sees
 * tokens. The memory limit is a last resort. */
static const struct sandbox sandbox = {
    .uid = 64208, .memory_bytes_max = (size_t)1 << 30, .accepts_only = true};

struct api_proxy {
    uv_loop_t loop;
    uv_poll_t control;
    uv_timer_t sweep;
    uint64_t used_ms;        /* When the proxy last had a client. */
    uint32_t requests_count; /* Request and connection counts at the last sweep. */
    size_t connections_count;
    struct http *http;
    struct dispatch *dispatch;
};

static int socket_at(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? fd : -1;
}

static void set_certificate(struct api_proxy *proxy, struct bytes texts)
{
    buf_auto_t value = BUF_INIT;
    ingress_put_u64(&value, 0);
    /* An empty owner makes this the default certificate for every name. */
    ingress_put_string(&value, "");
    buf_append_bytes(&value, texts);
    certificates_set(proxy->http->certificates, (struct bytes){(const uint8_t *)"api", 3},
                     bytes_of_buf(&value));
    certificates_reindex(proxy->http->certificates);
    http_start(proxy->http);
}

/* Handles one message from the agent. Returns false if no message is waiting. */
static bool take_message(struct api_proxy *proxy)
{
    uint8_t data[API_PROXY_MESSAGE_BYTES_MAX];
    alignas(struct cmsghdr) char rights[CMSG_SPACE(sizeof(int))];
    struct iovec vector = {data, sizeof(data)};
    struct msghdr message = {.msg_iov = &vector,
                             .msg_iovlen = 1,
                             .msg_control = rights,
                             .msg_controllen = sizeof(rights)};
    int fd = -1;
    ssize_t size_bytes = recvmsg(API_PROXY_FD_CONTROL, &message, MSG_DONTWAIT);
    if (size_bytes <= 0) {
        if (size_bytes == 0 || (errno != EAGAIN && errno != EINTR)) /* The agent is gone. */
            uv_stop(&proxy->loop);
        return false;
    }
    const struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    if (header != NULL && header->cmsg_len == CMSG_LEN(sizeof(fd)))
        memcpy(&fd, CMSG_DATA(header), sizeof(fd));
    if (data[0] == API_PROXY_CERTIFICATE)
        set_certificate(proxy, (struct bytes){data + 1, (size_t)size_bytes - 1});
    else
        dispatch_take_channel(proxy->dispatch, fd);
    return true;
}

static void on_control(uv_poll_t *poll, int status, int events)
{
    struct api_proxy *proxy = poll->data;
    if (status < 0)
        uv_stop(&proxy->loop);
    for (int i = 0; i < API_PROXY_REQUESTS_MAX && take_message(proxy); i++)
        continue;
}

static void on_sweep(uv_timer_t *timer)
{
    struct api_proxy *proxy = timer->data;
    dispatch_sweep(proxy->dispatch);
    size_t connections_count = dispatch_connections_count(proxy->dispatch);
    if (connections_count > 0 || proxy->requests_count != proxy->http->requests_count)
        proxy->used_ms = uv_now(&proxy->loop);
    if (connections_count < proxy->connections_count) /* Release the memory used by a burst. */
        malloc_trim(0);
    proxy->connections_count = connections_count;
    proxy->requests_count = proxy->http->requests_count;
    /* Exit when idle. A client that connects meanwhile waits in the backlog until the agent starts
     * a new process. */
    if (uv_now(&proxy->loop) - proxy->used_ms >= IDLE_MS) {
        http_stop(proxy->http);
        uv_stop(&proxy->loop);
    }
}

static void open_proxy(struct api_proxy *proxy, size_t files_max)
{
    uint64_t seed = 0;
    ASSERT(getrandom(&seed, sizeof(seed), 0) == (ssize_t)sizeof(seed));
    ASSERT(uv_loop_init(&proxy->loop) == 0);
    ASSERT(uv_poll_init(&proxy->loop, &proxy->control, API_PROXY_FD_CONTROL) == 0);
    ASSERT(uv_timer_init(&proxy->loop, &proxy->sweep) == 0);
    proxy->control.data = proxy->sweep.data = proxy;
    proxy->used_ms = uv_now(&proxy->loop);
    proxy->http = http_new(&proxy->loop, socket_at(API_PROXY_FD_LISTENERS),
                           socket_at(API_PROXY_FD_LISTENERS + 1),
                           files_max < FILES_MAX ? files_max : FILES_MAX, seed);
    proxy->dispatch = dispatch_new(proxy->http, API_PROXY_FD_CONTROL);
    ASSERT(uv_poll_start(&proxy->control, UV_READABLE, on_control) == 0);
    ASSERT(uv_timer_start(&proxy->sweep, on_sweep, SWEEP_MS, SWEEP_MS) == 0);
}

bool api_proxy_wanted(int argc, char **argv)
{
    return argc == 2 && string_equal(argv[1], API_PROXY_ROLE) &&
           socket_at(API_PROXY_FD_CONTROL) >= 0;
}

int api_proxy_main(void)
{
    static struct api_proxy proxy;
    struct error error = ERROR_INIT;
    size_t files_max = 0;
    signal(SIGPIPE, SIG_IGN);
    (void)prctl(PR_SET_NAME, "shoal-api", 0, 0, 0);
    if (sandbox_enter(&sandbox, &files_max, &error) < 0) {
        fprintf(stderr, "%s\n", error.message);
        return 1;
    }
    tls_memory_init();
    open_proxy(&proxy, files_max);
    uv_run(&proxy.loop, UV_RUN_DEFAULT);
    return 0;
}
