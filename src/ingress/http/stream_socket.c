/* The options of a stream's socket, and what the kernel knows about its peer. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>

#include <sys/ioctl.h>

#include <linux/netfilter_ipv4.h>

#include "src/ingress/http/stream_internal.h"

/* Limits what the kernel holds beyond the bytes in flight (TCP_NOTSENT_LOWAT). */
#define KERNEL_UNSENT_BYTES (256 << 10)
#define KEEPALIVE_S         60
/* Keepalive probes repeat at this interval. The peer is considered dead after the stream's timeout
 * (tcp(7)). */
#define KEEPALIVE_INTERVAL_S 10
/* `stream_probe` gives up after this many probes or retransmissions. The latter start after 200 ms,
 * with exponential backoff. */
#define PROBES_MAX          3
#define RETRANSMISSIONS_MAX 4
/* The kernel counts from the last packet, which may precede the silence by KEEPALIVE_S. */
#define PROBED_TIMEOUT_MS ((KEEPALIVE_S + 60) * 1000)

void stream_set_options(struct stream *stream)
{
    static const int interval_s = KEEPALIVE_INTERVAL_S;
    static const int unsent_bytes = KERNEL_UNSENT_BYTES;
    int fd;
    (void)uv_tcp_nodelay(&stream->tcp, 1);
    (void)uv_tcp_keepalive(&stream->tcp, 1, KEEPALIVE_S);
    if (uv_fileno((uv_handle_t *)&stream->tcp, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof(unsent_bytes));
    }
    stream_set_timeout(stream, STREAM_TIMEOUT_MS);
}

void stream_set_timeout(struct stream *stream, int timeout_ms)
{
    int fd;
    if (stream->part == NULL && timeout_ms != stream->timeout_ms &&
        uv_fileno((uv_handle_t *)&stream->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
    stream->timeout_ms = timeout_ms;
}

bool stream_probe(struct stream *stream)
{
    static const int interval_s = 1;
    struct tcp_info info = {0};
    socklen_t size_bytes = sizeof(info);
    int fd, unread_bytes;
    if (stream->part != NULL)
        return stream->part->probe(stream->part_user);
    if (uv_fileno((uv_handle_t *)&stream->tcp, &fd) < 0)
        return false;
    if (stream->timeout_ms < PROBED_TIMEOUT_MS)
        stream_set_timeout(stream, PROBED_TIMEOUT_MS);
    /* A pod may have exited while its complete response still waits for a slow client. */
    if (ioctl(fd, FIONREAD, &unread_bytes) == 0 && unread_bytes > 0)
        return true;
    if (!stream->is_probed) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &interval_s, sizeof(interval_s));
    }
    stream->is_probed = true;
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size_bytes);
    return info.tcpi_probes < PROBES_MAX && info.tcpi_retransmits < RETRANSMISSIONS_MAX;
}

bool stream_has_hung_up(const struct stream *stream)
{
    struct pollfd hangup = {.events = POLLRDHUP};
    return stream->paused && stream->part == NULL &&
           uv_fileno((const uv_handle_t *)&stream->tcp, &hangup.fd) == 0 && poll(&hangup, 1, 0) > 0;
}

uint32_t stream_destination(struct stream *stream)
{
    struct sockaddr_in address = {.sin_port = 0};
    socklen_t size_bytes = sizeof(address);
    int fd;
    if (stream == NULL)
        return 0;
    if (!stream->has_destination && uv_fileno((uv_handle_t *)&stream->tcp, &fd) == 0 &&
        getsockopt(fd, IPPROTO_IP, SO_ORIGINAL_DST, &address, &size_bytes) == 0)
        stream->destination_ip = ntohl(address.sin_addr.s_addr);
    stream->has_destination = true;
    return stream->destination_ip;
}

void stream_peer_ip(const struct stream *stream, uint8_t ret_ip[static 16])
{
    struct sockaddr_storage address = {0};
    struct in6_addr ip = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    int size_bytes = sizeof(address);
    (void)uv_tcp_getpeername(&stream->tcp, (struct sockaddr *)&address, &size_bytes);
    if (address.ss_family == AF_INET6)
        ip = ((struct sockaddr_in6 *)&address)->sin6_addr;
    else
        memcpy(ip.s6_addr + 12, &((struct sockaddr_in *)&address)->sin_addr, 4);
    memcpy(ret_ip, ip.s6_addr, sizeof(ip.s6_addr));
}

void stream_peer(const struct stream *stream, char text[static 46])
{
    struct in6_addr ip;
    stream_peer_ip(stream, ip.s6_addr);
    if (IN6_IS_ADDR_V4MAPPED(&ip))
        inet_ntop(AF_INET, &ip.s6_addr[12], text, 46);
    else
        inet_ntop(AF_INET6, &ip, text, 46);
}
