/* Runs TCP, HTTP and gRPC probes and hooks, connecting from the agent to the pod IP. An action with
 * an explicit host connects from the pod's network namespace instead, so it cannot reach anything
 * that only the node can (its loopback, its LAN, a cloud metadata service). A redirect can change
 * the port and the scheme, but neither the address nor the namespace. probe_worker.c parses the
 * responses. */
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include <netinet/in.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "grpc/health.h"
#include "http1/request.h"
#include "os/sockaddr.h"
#include "src/node/runtime/common/ip.h"
#include "src/node/runtime/common/netns.h"
#include "src/node/runtime/exec/action_internal.h"
#include "src/node/runtime/exec/probe_worker.h"
#include "src/node/runtime/lifecycle/open_requests.h"
#include "src/node/runtime/lifecycle/shared_network.h"
#include "tcp/query.h"

/* Maximum request size. The path and headers come from the pod spec. */
#define REQUEST_BYTES_MAX RUNTIME_POD_BYTES_MAX

/* A network probe in progress. Finishing its action frees it. */
struct socket_run {
    struct action_run *run;
    struct tcp_query *query;     /* May be NULL. */
    struct redirect_chain chain; /* The target of the first request may be truncated. */
};

void socket_cancel(struct socket_run *socket)
{
    socket->run->socket = NULL;
    tcp_query_cancel(socket->query);
    mem_free(socket);
}

uint64_t socket_take_delay_ms(struct socket_run *socket)
{
    return socket->query != NULL ? tcp_query_take_delay_ms(socket->query) : 0;
}

static void start_query(struct socket_run *socket);

/* A compromised worker can request no more than the pod could with a Location field. */
static void follow_redirect(struct socket_run *socket, const struct probe_reply *reply)
{
    struct redirect_chain *chain = &socket->chain;
    size_t length = 0;
    while (length < sizeof(reply->target) - 1 && reply->target[length] > ' ' &&
           reply->target[length] <= '~')
        length++;
    if (socket->run->action->kind != RUNTIME_ACTION_HTTP || reply->target[0] != '/' ||
        reply->target[length] != '\0' || ++chain->redirects_count == REDIRECT_CHAIN_MAX) {
        action_finish(socket->run, false, "the redirect is not valid");
        return;
    }
    chain->was_absolute = reply->was_absolute != 0;
    chain->url.tls = reply->tls != 0;
    chain->url.port = reply->port;
    memcpy(chain->url.target, reply->target, length + 1);
    start_query(socket);
}

static void on_query_done(void *user, enum tcp_outcome outcome, const void *result,
                          const char *reason)
{
    struct socket_run *socket = user;
    const struct probe_reply *reply = result;
    char message[sizeof(reply->message)];
    socket->query = NULL;
    if (reply != NULL && reply->redirects != 0) {
        follow_redirect(socket, reply);
        return;
    }
    TEXT_FORMAT(message, "%.*s", (int)sizeof(message) - 1, reply != NULL ? reply->message : reason);
    utf8_repair(message);
    socket->run->http_status = reply != NULL ? reply->http_status : 0;
    socket->run->is_inconclusive = outcome == TCP_QUERY_INCONCLUSIVE;
    action_finish(socket->run, reply != NULL ? reply->passed != 0 : outcome == TCP_QUERY_DONE,
                  message);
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

/* A TCP probe has no request. */
static int write_request(const struct socket_run *socket, struct buf *request, struct error *error)
{
    const struct runtime_action *action = socket->run->action;
    const struct http_url *url = &socket->chain.url;
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    TEXT_FORMAT(authority, strchr(url->host, ':') ? "[%s]:%u" : "%s:%u", url->host, url->port);
    if (action->kind == RUNTIME_ACTION_HTTP)
        write_http_request(socket, authority, request);
    else if (action->kind == RUNTIME_ACTION_GRPC)
        grpc_session_free(grpc_health_begin(authority, string_or_empty(action->path), request));
    return request->overflowed ? error_set(error, ERROR_LIMIT, "the request is too long") : 0;
}

/* Sets the host of `url`, and the address for its port. Returns 1 if the connection must come from
 * the pod's network namespace, 0 if not, or -1. */
static int target_of(const struct action_run *run, struct http_url *url, union sockaddr_any *ret_to,
                     struct error *error)
{
    struct address address = shared_network_address(run->container->pod);
    const char *wanted = run->action->host;
    if (wanted == NULL && !address_is_set(&address))
        wanted = "127.0.0.1"; /* The pod has only a loopback interface. */
    if (wanted != NULL && address_parse(wanted, 0, &address, error) < 0)
        return -1;
    (void)ip_format(&address, url->host);
    address.port = url->port;
    (void)sockaddr_from(&address, sockaddr_family(&address), ret_to);
    /* A probe from the node could look like a request, and the model would never be idle. */
    return wanted != NULL || open_requests_are_watched(run->container->pod);
}

/* Creates a socket in the pod's network namespace. */
static int open_inside(const struct managed_pod *pod, int family, struct error *error)
{
    int netns_fd = netns_open(pod->pause_pid, pod->spec.id, error);
    if (netns_fd < 0)
        return -1;
    int fd = netns_socket(netns_fd, family, SOCK_STREAM, 0, error);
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

/* Sends the current request. */
static void start_query(struct socket_run *socket)
{
    struct action_run *run = socket->run;
    const struct managed_pod *pod = run->container->pod;
    const bool is_http = run->action->kind == RUNTIME_ACTION_HTTP;
    buf_auto_t request = {.limit_bytes = REQUEST_BYTES_MAX};
    union sockaddr_any to;
    int fd = -1;
    int inside = target_of(run, &socket->chain.url, &to, &run->failure);
    if (inside >= 0 && write_request(socket, &request, &run->failure) < 0)
        inside = -1;
    if (inside > 0)
        fd = open_inside(pod, to.sa.sa_family, &run->failure);
    if (inside < 0 || (inside > 0 && fd < 0)) {
        fail_soon(run);
        return;
    }
    /* Like the kubelet, an HTTPS probe does not verify the certificate. */
    const struct tcp_query_options options = {
        .address = &to.sa,
        .fd = fd,
        .tls = socket->chain.url.tls,
        .namespace_name = string_or_empty(pod->spec.namespace_name),
        .pod = pod,
        .request = bytes_of_buf(&request),
        .setup = {(const uint8_t *)&socket->chain, is_http ? sizeof(socket->chain) : 0},
        .user = socket,
        .on_done = on_query_done};
    /* If this fails at once, the probe fails by its timeout. */
    (void)tcp_query_start(pod->runtime->parsers, &options, &socket->query);
}

void socket_start(struct action_run *run)
{
    struct socket_run *socket = MEM_NEW(struct socket_run);
    struct http_url *url = &socket->chain.url;
    socket->run = run;
    run->socket = socket;
    url->tls = run->action->tls;
    url->port = run->action->port;
    TEXT_COPY(url->target, run->action->path != NULL ? run->action->path : "/");
    start_query(socket);
}
