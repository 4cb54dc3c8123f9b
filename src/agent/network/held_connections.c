/* Holds the connections to a Service whose workload has scaled to zero, and releases them once a
 * pod listens. */
#include "src/agent/network/held_connections.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/integer.h"
#include "base/memory.h"
#include "os/file.h"
#include "shoal/autoscaling.h"
#include "src/agent/agent_internal.h"

/* A connection beyond these limits is not lost, but waits for its next retransmission. */
#define HELD_PER_CLIENT_MAX 128
#define HELD_PER_PORT_MAX   512
#define HELD_TOTAL_MAX      (HOLD_QUEUE_PACKETS_MAX / 2)
/* Each port may have this many beyond the total, so that others cannot keep it from waking. */
#define HELD_RESERVED_COUNT 4
/* Linux retransmits a SYN at least every 64 s, until the client gives up. */
#define RETRANSMIT_MS_MAX 70000
/* Python's http.server has an accept queue of 5. */
#define RELEASES_PER_TICK   4
#define LISTEN_PROBE_MS_MAX 1000
/* How long a Ready pod may take to listen. This is the default wait of the ingress proxy. */
#define LISTEN_MS_MAX 60000

struct held_connection {
    struct held_packet packet;
    uint64_t arrived_ms;
    bool is_allowed; /* The NetworkPolicies are known to allow it. */
};

bool held_is_for(const struct held_context *ctx, uint32_t ip, uint16_t port)
{
    return service_port_at(ctx->services, ctx->service, ip, port) == ctx->port_index;
}

static bool has_same_path(const struct held_packet *a, const struct held_packet *b)
{
    return a->source_ip == b->source_ip && a->destination_ip == b->destination_ip &&
           a->destination_port == b->destination_port;
}

void held_add(struct held_connections *held, const struct held_context *ctx,
              const struct held_packet *packet, size_t total_count)
{
    size_t own_count = 0;
    for (size_t i = 0; i < held->count; i++) {
        struct held_connection *at = &held->items[i];
        if (has_same_path(&at->packet, packet) && at->packet.source_port == packet->source_port) {
            hold_queue_drop(ctx->queue, at->packet.id);
            at->packet = *packet;
            at->arrived_ms = uv_now(ctx->agent->loop);
            return;
        }
        own_count += at->packet.source_ip == packet->source_ip;
    }
    if (own_count >= HELD_PER_CLIENT_MAX || held->count >= HELD_PER_PORT_MAX ||
        (total_count >= HELD_TOTAL_MAX && held->count >= HELD_RESERVED_COUNT)) {
        hold_queue_drop(ctx->queue, packet->id);
        return;
    }
    MEM_GROW(held->items, held->count, held->capacity);
    /* A node can always connect to pods. */
    held->items[held->count++] =
        (struct held_connection){*packet, uv_now(ctx->agent->loop), packet->is_from_host};
}

static void end_listen_probe(struct held_connections *held)
{
    fd_close(held->probe_fd);
    held->probe_fd = -1;
}

/* A pod without a readiness probe is Ready before its program listens, and would refuse the
 * connections. Any other outcome of the probe is left for the clients to see. */
static void probe_listener(struct held_connections *held, uint32_t ip, uint16_t port,
                           uint64_t now_ms)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(ip)};
    int code = EINPROGRESS;
    if (held->probe_fd < 0) {
        held->probe_fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        held->probe_ms = now_ms;
        code = connect(held->probe_fd, (const struct sockaddr *)&to, sizeof(to)) < 0 ? errno : 0;
    }
    if (code == EINPROGRESS && poll(&(struct pollfd){held->probe_fd, POLLOUT, 0}, 1, 0) > 0)
        (void)getsockopt(held->probe_fd, SOL_SOCKET, SO_ERROR, &code, &(socklen_t){sizeof(code)});
    if (code == EINPROGRESS && now_ms - held->probe_ms < LISTEN_PROBE_MS_MAX)
        return;
    held->awaits_listener = code == ECONNREFUSED;
    end_listen_probe(held);
}

void held_advance(struct held_connections *held, const struct held_context *ctx)
{
    const uint64_t now_ms = uv_now(ctx->agent->loop);
    const struct service_endpoint *endpoint =
        service_lasting_endpoint(ctx->service, ctx->port_index);
    size_t kept_count = 0, released_count = 0;
    if (endpoint == NULL) {
        held->no_pod_ms = now_ms;
        held->awaits_listener = true;
    } else if (endpoint->pod_name[0] == '\0' || now_ms - held->no_pod_ms > LISTEN_MS_MAX) {
        held->awaits_listener =
            false; /* The agent does not connect to an address that a user chose. */
    } else if (held->awaits_listener) {
        probe_listener(held, endpoint->ip, endpoint->ports[ctx->port_index], now_ms);
    }
    for (size_t i = 0; i < held->count; i++) {
        const struct held_connection *connection = &held->items[i];
        if (now_ms - connection->arrived_ms > RETRANSMIT_MS_MAX)
            hold_queue_drop(ctx->queue, connection->packet.id);
        else if (!held->awaits_listener && released_count++ < RELEASES_PER_TICK)
            hold_queue_release(ctx->queue, connection->packet.id);
        else
            held->items[kept_count++] = *connection;
    }
    held->count = kept_count;
    held->awaits_listener = held->awaits_listener && kept_count > 0;
    if (!held->awaits_listener || endpoint == NULL)
        end_listen_probe(held);
}

bool held_has_allowed(const struct held_connections *held)
{
    for (size_t i = 0; i < held->count; i++)
        if (held->items[i].is_allowed)
            return true;
    return false;
}

void held_check_oldest(struct held_connections *held, const struct held_context *ctx)
{
    const struct held_packet oldest = held->items[0].packet;
    const struct waking_connection waking = {.service = ctx->service,
                                             .port_index = ctx->port_index,
                                             .target_key = ctx->target_key,
                                             .client_ip = oldest.source_ip,
                                             .node_ip =
                                                 load_be32(ctx->agent->local_address.ip + 12)};
    size_t kept_count = 0;
    if (core_may_wake(ctx->agent->core, ctx->services, &waking)) {
        held->items[0].is_allowed = true;
        return;
    }
    for (size_t i = 0; i < held->count; i++)
        if (has_same_path(&held->items[i].packet, &oldest))
            hold_queue_drop(ctx->queue, held->items[i].packet.id);
        else
            held->items[kept_count++] = held->items[i];
    held->count = kept_count;
}

void held_release_all(struct held_connections *held, struct hold_queue *queue)
{
    for (size_t i = 0; i < held->count && queue != NULL; i++)
        hold_queue_release(queue, held->items[i].packet.id);
    held->count = 0;
    held->awaits_listener = false;
    end_listen_probe(held);
}

void held_fini(struct held_connections *held, struct hold_queue *queue)
{
    held_release_all(held, queue);
    mem_free(held->items);
}
