/* Relays a UDP port. UDP has no connections, so each client gets a socket of its own toward the
 * server, whose responses on that socket then go back to that client. */
#include <poll.h>
#include <string.h>

#include "os/file.h"
#include "os/sockaddr.h"
#include "src/cmd/local/local.h"

#define DATAGRAM_BYTES_MAX 65536

/* Nothing tells the relay that a client has finished, so a flow lasts until its place is needed. */
struct flow {
    union sockaddr_any client;
    socklen_t client_bytes; /* 0 if the place is free. */
    uint64_t last_use;      /* The value of `uses_count` at its last datagram. */
};

enum { WAIT_LISTENER = LOCAL_FLOWS_MAX, WAIT_CANCEL, WAITS_COUNT };

struct relay {
    struct address server;
    struct flow flows[LOCAL_FLOWS_MAX];
    struct pollfd waits[WAITS_COUNT]; /* Begins with the socket of each flow, or -1. */
    uint64_t uses_count;
    uint8_t datagram[DATAGRAM_BYTES_MAX];
};

/* Returns the index of the client's flow. A new flow replaces the least recently used one. */
static size_t ensure_flow(struct relay *relay, const struct flow *wanted)
{
    size_t oldest = 0;
    for (size_t i = 0; i < LOCAL_FLOWS_MAX; i++) {
        const struct flow *flow = &relay->flows[i];
        if (relay->waits[i].fd >= 0 && flow->client_bytes == wanted->client_bytes &&
            memcmp(&flow->client, &wanted->client, wanted->client_bytes) == 0)
            return i;
        if (flow->last_use < relay->flows[oldest].last_use)
            oldest = i;
    }
    /* The new socket is opened first, so that it cannot get the old one's port and responses. */
    const int fd = local_connect(relay->server, "", SOCK_DGRAM);
    fd_close(relay->waits[oldest].fd);
    relay->waits[oldest] = (struct pollfd){.fd = fd, .events = POLLIN};
    relay->flows[oldest] = *wanted;
    return oldest;
}

static void forward_to_server(struct relay *relay)
{
    struct flow sender = {.client_bytes = sizeof(sender.client)};
    const ssize_t size_bytes =
        recvfrom(relay->waits[WAIT_LISTENER].fd, relay->datagram, sizeof(relay->datagram),
                 MSG_DONTWAIT, &sender.client.sa, &sender.client_bytes);
    if (size_bytes < 0)
        return;
    const size_t index = ensure_flow(relay, &sender);
    relay->flows[index].last_use = ++relay->uses_count;
    send(relay->waits[index].fd, relay->datagram, (size_t)size_bytes, MSG_DONTWAIT);
}

static void forward_to_client(struct relay *relay, size_t index)
{
    struct flow *flow = &relay->flows[index];
    const ssize_t size_bytes =
        recv(relay->waits[index].fd, relay->datagram, sizeof(relay->datagram), MSG_DONTWAIT);
    if (size_bytes < 0)
        return;
    flow->last_use = ++relay->uses_count;
    sendto(relay->waits[WAIT_LISTENER].fd, relay->datagram, (size_t)size_bytes, MSG_DONTWAIT,
           &flow->client.sa, flow->client_bytes);
}

void local_relay_datagrams(int listener_fd, struct address server, int cancel_fd)
{
    struct relay relay = {.server = server};
    for (size_t i = 0; i < WAITS_COUNT; i++)
        relay.waits[i] = (struct pollfd){.fd = -1, .events = POLLIN};
    relay.waits[WAIT_LISTENER].fd = listener_fd;
    relay.waits[WAIT_CANCEL].fd = cancel_fd;
    while (poll(relay.waits, WAITS_COUNT, -1) > 0 && relay.waits[WAIT_CANCEL].revents == 0) {
        for (size_t i = 0; i < LOCAL_FLOWS_MAX; i++)
            if (relay.waits[i].revents != 0)
                forward_to_client(&relay, i);
        if (relay.waits[WAIT_LISTENER].revents != 0)
            forward_to_server(&relay);
    }
    for (size_t i = 0; i < LOCAL_FLOWS_MAX; i++)
        fd_close(relay.waits[i].fd);
}
