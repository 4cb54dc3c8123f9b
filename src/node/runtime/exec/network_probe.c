/* Runs TCP, HTTP and gRPC probes and hooks, connecting from the agent to the pod IP. An action with
 * an explicit host connects from the pod's network namespace instead, so it cannot reach anything
 * that only the node can (its loopback, its LAN, a cloud metadata service). A redirect can change
 * the port and the scheme, but neither the address nor the namespace. */
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include <netinet/in.h>

#include "action_internal.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "common/ip.h"
#include "common/netns.h"
#include "http1/request.h"
#include "http1/response.h"
#include "os/sockaddr.h"
#include "policy/grpc_health.h"
#include "policy/redirect.h"
#include "tcp/stream.h"

/* Maximum request size. The path and headers come from the pod spec. */
#define REQUEST_BYTES_MAX       RUNTIME_POD_BYTES_MAX
#define GRPC_RESPONSE_BYTES_MAX 65536

/* A network probe in progress. Finishing its action frees it. */
struct socket_run {
    struct action_run *run;
    struct tcp_stream *stream; /* NULL once it has ended. */
    bool is_open;
    struct redirect_chain chain; /* The target of the first request may be truncated. */
    struct http1_response response;
    char body[PROBE_MESSAGE_BYTES_MAX]; /* Its beginning. */
    size_t body_bytes;
    struct grpc_health health;
    size_t received_bytes;
};

void socket_cancel(struct socket_run *socket)
{
    socket->run->socket = NULL;
    tcp_stream_close(socket->stream);
    http1_response_fini(&socket->response);
    mem_free(socket);
}

static void read_health(struct socket_run *socket, struct bytes data)
{
    const char *message = "";
    enum grpc_health_verdict verdict = grpc_health_feed(&socket->health, data, &message);
    socket->received_bytes += data.size_bytes;
    if (verdict != GRPC_HEALTH_MORE)
        action_finish(socket->run, verdict == GRPC_HEALTH_SERVING, message);
    else if (socket->received_bytes > GRPC_RESPONSE_BYTES_MAX)
        action_finish(socket->run, false, "the response is not gRPC");
}

static void keep_body(void *context, struct bytes data)
{
    struct socket_run *socket = context;
    for (size_t i = 0; i < data.size_bytes && socket->body_bytes < sizeof(socket->body) - 1; i++)
        socket->body[socket->body_bytes++] = (char)data.data[i];
}

/* Only the status counts, even if the body is malformed. The message of a redirect is its body. */
static void finish_http(struct socket_run *socket)
{
    const int status = socket->response.status;
    if (status / 100 == 3)
        socket->body[socket->body_bytes] = '\0';
    else
        (void)snprintf(socket->body, sizeof(socket->body), "HTTP status %d", status);
    socket->run->http_status = status;
    action_finish(socket->run, status >= 200 && status < 400, socket->body);
}

static void open_stream(struct socket_run *socket);

static void read_http(struct socket_run *socket, struct bytes data)
{
    struct http1_response *response = &socket->response;
    const bool failed = http1_response_feed(response, data, &ERROR_INIT) < 0;
    if (!response->head_complete && !response->upgraded) {
        if (failed)
            action_finish(socket->run, false, "the response is not HTTP");
        return;
    }
    const enum redirect_verdict verdict = redirect_advance(
        &socket->chain, response->status, http1_response_header(response, "location", 0));
    if (verdict == REDIRECT_FOLLOW)
        open_stream(socket);
    else if (verdict == REDIRECT_TOO_MANY)
        action_finish(socket->run, false, "stopped after 10 redirects");
    else if (response->status / 100 != 3 || response->complete || failed ||
             socket->body_bytes == sizeof(socket->body) - 1)
        finish_http(socket);
}

static void on_data(void *user, struct bytes data)
{
    struct socket_run *socket = user;
    if (socket->run->action->kind == RUNTIME_ACTION_GRPC)
        read_health(socket, data);
    else
        read_http(socket, data);
}

static void on_ended(void *user, int status)
{
    struct socket_run *socket = user;
    socket->stream = NULL;
    if (socket->response.head_complete)
        finish_http(socket);
    else if (socket->is_open || status == UV_EOF)
        action_finish(socket->run, false, "the connection was closed without a response");
    else
        action_finish(socket->run, false,
                      status == UV_EPROTO ? "the TLS handshake failed" : uv_strerror(status));
}

static void write_http_request(const struct socket_run *socket, const char *authority,
                               struct buf *request)
{
    const struct runtime_action *action = socket->run->action;
    const struct redirect_chain *chain = &socket->chain;
    const char *target =
        chain->redirects_count == 0 && action->path != NULL ? action->path : chain->url.target;
    bool has_host = false;
    http1_request_begin(request, "GET", NULL, "%s", target);
    for (size_t i = 0; i < action->headers_count; i++) {
        const bool is_host = strcasecmp(action->headers[i].name, "host") == 0;
        if (is_host && chain->was_absolute)
            continue;
        has_host = has_host || is_host;
        (void)http1_request_field(request, action->headers[i].name, action->headers[i].value);
    }
    (void)http1_request_field(request, "Host", has_host ? NULL : authority);
    buf_append_text(request, "User-Agent: shoal-probe\r\nAccept: */*\r\nConnection: close\r\n");
    http1_request_end(request, HTTP1_BODY_NONE, 0);
}

static void on_open(void *user)
{
    struct socket_run *socket = user;
    const struct runtime_action *action = socket->run->action;
    const struct http_url *url = &socket->chain.url;
    buf_auto_t request = {.limit_bytes = REQUEST_BYTES_MAX};
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    socket->is_open = true;
    (void)snprintf(authority, sizeof(authority), strchr(url->host, ':') ? "[%s]:%u" : "%s:%u",
                   url->host, url->port);
    if (action->kind == RUNTIME_ACTION_HTTP)
        write_http_request(socket, authority, &request);
    else if (action->kind == RUNTIME_ACTION_GRPC)
        grpc_health_request(authority, action->path != NULL ? action->path : "", &request);
    if (action->kind == RUNTIME_ACTION_TCP)
        action_finish(socket->run, true, "");
    else if (request.overflowed)
        action_finish(socket->run, false, "the request is too long");
    else
        tcp_stream_write(socket->stream, bytes_of_buf(&request));
}

/* Sets the host of `url`, and the address for its port. Returns 1 if the connection must come from
 * the pod's network namespace, 0 if not, or -1. */
static int target_of(const struct action_run *run, struct http_url *url, union sockaddr_any *ret_to,
                     struct error *error)
{
    struct address address = run->container->pod->record.ip;
    const char *wanted = run->action->host;
    if (wanted == NULL && !address_is_set(&address))
        wanted = "127.0.0.1"; /* The pod has only a loopback interface. */
    if (wanted != NULL && address_parse(wanted, 0, &address, error) < 0)
        return -1;
    (void)ip_format(&address, url->host);
    address.port = url->port;
    (void)sockaddr_from(&address, sockaddr_family(&address), ret_to);
    return wanted != NULL;
}

/* Creates a socket in the pod's network namespace. */
static int open_inside(const struct managed_pod *pod, int family, struct error *error)
{
    int netns_fd = netns_open(pod->pause_pid, pod->spec.id, error);
    if (netns_fd < 0)
        return -1;
    int fd = netns_socket(netns_fd, family, error);
    close(netns_fd);
    return fd;
}

static void report_failure(void *user)
{
    struct action_run *run = user;
    action_finish(run, false, run->failure.message);
}

/* Defers the failure, so that the callback does not run inside socket_start(). */
static void fail_soon(struct action_run *run)
{
    run->deadline.expired = report_failure;
    deadline_set(&run->container->pod->runtime->deadlines, &run->deadline, 0);
}

/* Connects for the current request, and closes the connection of the previous one. */
static void open_stream(struct socket_run *socket)
{
    struct action_run *run = socket->run;
    union sockaddr_any to;
    int fd = -1;
    tcp_stream_close(socket->stream);
    socket->stream = NULL;
    socket->is_open = false;
    socket->body_bytes = 0;
    http1_response_clear(&socket->response);
    socket->response.may_upgrade = true; /* Status 101 is reported like any other. */
    int inside = target_of(run, &socket->chain.url, &to, &run->failure);
    if (inside > 0)
        fd = open_inside(run->container->pod, to.sa.sa_family, &run->failure);
    if (inside < 0 || (inside > 0 && fd < 0)) {
        fail_soon(run);
        return;
    }
    /* Like the kubelet, an HTTPS probe does not verify the certificate. */
    const struct tcp_stream_options options = {.address = &to.sa,
                                               .fd = fd,
                                               .tls = socket->chain.url.tls,
                                               .user = socket,
                                               .on_open = on_open,
                                               .on_data = on_data,
                                               .on_ended = on_ended};
    /* If this fails at once, the probe fails by its timeout. */
    (void)tcp_stream_open(run->container->pod->runtime->loop, &options, &socket->stream);
}

void socket_start(struct action_run *run)
{
    struct socket_run *socket = MEM_NEW(struct socket_run);
    struct http_url *url = &socket->chain.url;
    socket->run = run;
    run->socket = socket;
    socket->response.on_body = keep_body;
    socket->response.context = socket;
    url->tls = run->action->tls;
    url->port = run->action->port;
    (void)snprintf(url->target, sizeof(url->target), "%s",
                   run->action->path != NULL ? run->action->path : "/");
    open_stream(socket);
}
