/* The sockets of the peers. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/big_endian.h"
#include "tests/bench/thousand/peers.h"
#include "transport/token_file.h"
#include "transport/tunnel.h"

/* tests/release/thousand routes these ranges. */
#define FIRST_ADDRESS 0x0a4d8001u /* 10.77.128.1 */
#define FIRST_SUBNET  0x0a800000u /* 10.128.0.0/24 */
/* proto/probes.md */
#define PROBE_PORT  7603
#define PROBE_BYTES 13

struct world world;

struct instant now(void)
{
    struct timespec wall;
    clock_gettime(CLOCK_REALTIME, &wall);
    return (struct instant){.boot_ms = uv_hrtime() / 1000000,
                            .wall_ms = (uint64_t)(wall.tv_sec * 1000 + wall.tv_nsec / 1000000)};
}

void require(bool holds, const char *problem)
{
    if (holds)
        return;
    printf("error: %s\n", problem);
    exit(1);
}

struct peer *live_peer(void)
{
    const bool has_failed = world.peers[world.peers_count - 1].is_off;
    return &world.peers[prng_below(&world.prng,
                                   world.peers_count - (has_failed ? world.victims_count : 0))];
}

void send_stream(struct peer *from, const struct buf *payload)
{
    if (payload->size_bytes > 0)
        (void)net_send_stream_message(from->net, world.agent != NULL ? world.agent->value.node : 0,
                                      &world.agent_address, bytes_of_buf(payload), &ERROR_INIT);
}

void send_datagram(struct peer *from, const struct buf *payload)
{
    if (payload->size_bytes > DATAGRAM_BYTES_MAX || world.agent == NULL)
        send_stream(from, payload);
    else if (payload->size_bytes > 0)
        (void)net_send_datagram(from->net, world.agent->value.node, &world.agent_address,
                                bytes_of_buf(payload));
}

static bool admits(void *context, uint64_t id)
{
    return !((struct peer *)context)->is_off;
}

static bool find_key(void *context, uint64_t id, uint8_t ret_key[SEAL_PUBLIC_KEY_BYTES])
{
    if (world.agent != NULL)
        memcpy(ret_key, world.agent->value.public_key.data, SEAL_PUBLIC_KEY_BYTES);
    return world.agent != NULL;
}

static void on_datagram(void *context, const struct net_origin *from, struct bytes payload)
{
    protocol_receive(context, payload, false);
}

static void on_message(void *context, const struct net_origin *from, struct bytes payload)
{
    protocol_receive(context, payload, true);
}

/* Confirms the delivery of Events. Peers have nothing to read. */
static void on_request(void *context, struct net_tunnel *tunnel, struct bytes data)
{
    buf_auto_t response = BUF_INIT;
    buf_printf(&response, "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
               bytes_have_prefix(data, "POST ") ? "200 OK" : "404 Not Found");
    (void)net_tunnel_write(tunnel, bytes_of_buf(&response), &ERROR_INIT);
    net_tunnel_close(tunnel);
}

static void on_closed(void *context, struct net_tunnel *tunnel, const struct error *error)
{
}

static void on_tunnel(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer,
                      const struct address *from)
{
    net_tunnel_accept(
        tunnel, &(struct net_tunnel_callbacks){.on_data = on_request, .on_closed = on_closed});
}

/* Responds to a path probe from the address that it was sent to. */
static void on_probe(uv_poll_t *poll, int status, int events)
{
    uint8_t probe[PROBE_BYTES];
    alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(struct in_pktinfo))];
    struct sockaddr_in from;
    struct in_pktinfo to;
    struct msghdr header = {.msg_name = &from,
                            .msg_namelen = sizeof(from),
                            .msg_iov = &(struct iovec){probe, sizeof(probe)},
                            .msg_iovlen = 1,
                            .msg_control = control,
                            .msg_controllen = sizeof(control)};
    int fd = -1;
    uv_fileno((uv_handle_t *)poll, &fd);
    while (recvmsg(fd, &header, 0) == sizeof(probe)) {
        memcpy(&to, control + CMSG_LEN(0), sizeof(to));
        const uint32_t index = (ntohl(to.ipi_addr.s_addr) - FIRST_SUBNET) >> 8;
        probe[4] = 1;
        if (index < world.peers_count && !world.peers[index].is_off)
            (void)sendmsg(fd, &header, 0);
    }
}

static void listen_for_probes(void)
{
    static uv_poll_t poll;
    const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(PROBE_PORT)};
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    require(setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &(int){1}, sizeof(int)) == 0 &&
                bind(fd, (const struct sockaddr *)&any, sizeof(any)) == 0,
            "cannot listen for path probes");
    uv_poll_init(uv_default_loop(), &poll, fd);
    uv_poll_start(&poll, UV_READABLE, on_probe);
}

void network_open(const char *key_file)
{
    struct error error = ERROR_INIT;
    struct seal_cluster cluster;
    require(net_key_file_read(key_file, &cluster, &error) == 0, error.message);
    for (uint32_t i = 0; i < world.peers_count; i++) {
        struct peer *peer = &world.peers[i];
        uint8_t seed[SEAL_SEED_BYTES] = {0};
        struct net_config config = {.listen = world.agent_address,
                                    .identity = &peer->identity,
                                    .cluster = &cluster,
                                    .generation = PEERS_GENERATION};
        const struct net_callbacks callbacks = {.context = peer,
                                                .admits = admits,
                                                .find_key = find_key,
                                                .on_datagram = on_datagram,
                                                .on_stream_message = on_message,
                                                .on_tunnel = on_tunnel};
        store_be(seed, i, 4);
        store_be(config.listen.ip + 12, FIRST_ADDRESS + i, 4);
        peer->subnet = FIRST_SUBNET + (i << 8);
        peer->is_victim = i >= world.peers_count - world.victims_count;
        require(seal_identity_from_seed(seed, &peer->identity) &&
                    net_open(uv_default_loop(), &config, &callbacks, &peer->net, &error) == 0,
                error.message);
    }
    listen_for_probes();
}
