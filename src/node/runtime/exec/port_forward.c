/* Opens connections to ports in a pod, within each namespace's share of them. */
#include "runtime/dial.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/integer.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/node/runtime/common/netns.h"
#include "src/node/runtime/lifecycle/open_requests.h"
#include "src/node/runtime/lifecycle/shared_network.h"
#include "src/node/runtime/runtime_internal.h"
#include "tcp/stream.h"

#define READ_BYTES ((size_t)32 << 10)
/* Each has a worker process. A namespace can take half of those that others leave. */
#define TLS_CONNECTIONS_MAX 64

struct runtime_dial {
    LIST_ENTRY(runtime_dial) in_runtime;
    char *namespace_name; /* A copy, because the dial can outlive the pod. */
    struct runtime_dial_callbacks callbacks;
    uint16_t port;
    bool tls;
    struct tcp_stream *stream;
};

static void dial_free(struct runtime_dial *dial)
{
    LIST_REMOVE(dial, in_runtime);
    mem_free(dial->namespace_name);
    mem_free(dial);
}

void runtime_dial_close(struct runtime_dial *dial)
{
    tcp_stream_close(dial->stream);
    dial_free(dial);
}

/* Frees the dial, and explains `status` in `error`. */
static int dial_fail(struct runtime_dial *dial, int status, struct error *error)
{
    error_set_cause(error, ERROR_UNAVAILABLE,
                    status == UV_ECONNREFUSED ? CAUSE_CONNECTION_REFUSED : CAUSE_NONE,
                    "cannot forward to port %u of the pod: %s", dial->port, uv_strerror(status));
    dial_free(dial);
    return -1;
}

static void on_ended(void *user, int status)
{
    struct runtime_dial *dial = user;
    const struct runtime_dial_callbacks callbacks = dial->callbacks;
    struct error error = ERROR_INIT;
    (void)dial_fail(dial, status, &error);
    callbacks.on_ended(callbacks.user, status == UV_EOF ? NULL : &error);
}

static void on_data(void *user, struct bytes data)
{
    const struct runtime_dial *dial = user;
    dial->callbacks.on_data(dial->callbacks.user, data);
}

static void on_writable(void *user)
{
    const struct runtime_dial *dial = user;
    dial->callbacks.on_writable(dial->callbacks.user);
}

void runtime_dial_pause(struct runtime_dial *dial, bool paused)
{
    tcp_stream_limit_reads(dial->stream, paused ? 0 : READ_BYTES);
}

void runtime_dial_write(struct runtime_dial *dial, struct bytes data)
{
    tcp_stream_write(dial->stream, data);
}

size_t runtime_dial_queued_bytes(const struct runtime_dial *dial)
{
    return tcp_stream_queued_bytes(dial->stream);
}

void runtime_dial_shutdown(struct runtime_dial *dial)
{
    tcp_stream_shutdown(dial->stream);
}

static bool is_below_limits(const struct runtime *runtime, const char *namespace_name, bool tls)
{
    const struct runtime_dial *dial = NULL;
    struct share_usage share = {0}, workers = {0};
    LIST_FOREACH (dial, &runtime->dials, in_runtime) {
        const bool is_own = string_equal(dial->namespace_name, namespace_name);
        share_count(&share, is_own);
        if (dial->tls)
            share_count(&workers, is_own);
    }
    return share_allows(SHARED_FORWARDED_CONNECTIONS, share, 1) &&
           (!tls || share_fits(TLS_CONNECTIONS_MAX, workers, 1));
}

/* Returns 0 if the pod has no address that other pods can reach. A connection to 0.0.0.0 would
 * arrive on the loopback interface. */
static uint32_t exposed_ip(const struct managed_pod *pod)
{
    const struct address address = shared_network_address(pod);
    const uint32_t ip = address_is_ipv4(&address) ? load_be32(address.ip + 12) : 0;
    return ip >> 24 == IN_LOOPBACKNET ? 0 : ip;
}

/* Takes ownership of `fd`. Returns an error of libuv if connecting fails at once, for example
 * without a route. */
static int connect_socket(uv_loop_t *loop, struct runtime_dial *dial, int fd, uint32_t ip)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(dial->port), .sin_addr.s_addr = htonl(ip)};
    const struct tcp_stream_options options = {.address = (const struct sockaddr *)&to,
                                               .fd = fd,
                                               .tls = dial->tls,
                                               .user = dial,
                                               .on_data = on_data,
                                               .on_writable = on_writable,
                                               .on_ended = on_ended};
    return tcp_stream_open(loop, &options, &dial->stream);
}

static uint16_t source_port_of(int fd)
{
    struct sockaddr_in source = {.sin_port = 0};
    (void)getsockname(fd, (struct sockaddr *)&source, &(socklen_t){sizeof(source)});
    return ntohs(source.sin_port);
}

int runtime_dial_open(struct runtime *runtime, const char *pod_id,
                      struct runtime_dial_target target,
                      const struct runtime_dial_callbacks *callbacks,
                      struct runtime_dial **ret_dial, struct error *error)
{
    const struct managed_pod *pod = runtime_find(runtime, pod_id);
    if (pod == NULL)
        return fail_absent_pod(runtime, pod_id, error);
    if (pod->stage != POD_UP)
        return error_set(error, ERROR_CONFLICT, "pod %s is not running", pod->spec.name);
    uint32_t ip = target.at_pod_ip ? exposed_ip(pod) : INADDR_LOOPBACK;
    if (ip == 0)
        return error_set(error, ERROR_CONFLICT, "pod %s has no IP address", pod->spec.name);
    const char *namespace_name = string_or_empty(pod->spec.namespace_name);
    if (!is_below_limits(runtime, namespace_name, target.tls))
        return error_set(error, ERROR_LIMIT,
                         "too many connections are forwarded to pods on this node; close some");
    int netns_fd = netns_open(pod->pause_pid, pod->spec.id, error);
    if (netns_fd < 0)
        return -1;
    int fd = netns_socket(netns_fd, AF_INET, SOCK_STREAM, 0, error);
    close(netns_fd);
    if (fd < 0)
        return -1;
    struct runtime_dial *dial = MEM_NEW(struct runtime_dial);
    *dial = (struct runtime_dial){.namespace_name = mem_strdup(namespace_name),
                                  .callbacks = *callbacks,
                                  .port = target.port,
                                  .tls = target.tls};
    LIST_INSERT_HEAD(&runtime->dials, dial, in_runtime);
    const int status = connect_socket(runtime->loop, dial, fd, ip);
    if (status < 0)
        return dial_fail(dial, status, error);
    if (!target.at_pod_ip)
        open_requests_note_forward(pod, source_port_of(fd));
    runtime_dial_pause(dial, false);
    *ret_dial = dial;
    return 0;
}
